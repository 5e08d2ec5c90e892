package org.grizzlydb.jdbc;

import java.sql.DatabaseMetaData;
import java.util.ArrayList;
import java.util.List;

/** Reads what no PRAGMA tells from a stored CREATE statement. It looks only for words that cannot be bare names. */
final class Definition {
    private final String sql;
    private final List<Token> tokens = new ArrayList<>();

    /** The statement is null for an object that SQLite has made itself, and for one that does not exist. */
    Definition(String sql) {
        this.sql = sql == null ? "" : sql;
        SqlTokens source = new SqlTokens(this.sql);
        for (String word = source.next(); word != null; word = source.next()) {
            // SqlTokens ends a token at a doubled quote.
            int start = source.start();
            int last = tokens.size() - 1;
            if ("\"'`".contains(word) && is(last, word) && tokens.get(last).end() == start) {
                start = tokens.remove(last).start();
            }
            tokens.add(new Token(word, start, source.position()));
        }
    }

    private record Token(String word, int start, int end) { }

    record ForeignKey(String name, int deferrability) { }

    boolean hasAutoincrement() {
        return find("AUTOINCREMENT") >= 0;
    }

    /** Gives the name of the primary key, or null. */
    String primaryKeyName() {
        return constraintName(find("PRIMARY"));
    }

    /** Gives the condition of a partial index, or null. */
    String indexCondition() {
        int where = find("WHERE");
        return where < 0 ? null : sql.substring(tokens.get(where + 1).start(), tokens.get(tokens.size() - 1).end());
    }

    /** Gives the key with this id of PRAGMA foreign_key_list, which counts from the statement's end. */
    ForeignKey foreignKey(int id) {
        List<ForeignKey> keys = new ArrayList<>();
        int foreign = -1;
        for (int i = 0; i < tokens.size(); i++) {
            if (is(i, "FOREIGN")) {
                foreign = i;
            } else if (is(i, "REFERENCES")) {
                String name = constraintName(foreign >= 0 ? foreign : i);
                keys.add(0, new ForeignKey(name, DatabaseMetaData.importedKeyNotDeferrable));
            } else if (is(i, "DEFERRABLE") && !is(i - 1, "NOT") && !keys.isEmpty()) {
                int deferrability = is(i + 1, "INITIALLY") && is(i + 2, "DEFERRED")
                        ? DatabaseMetaData.importedKeyInitiallyDeferred
                        : DatabaseMetaData.importedKeyInitiallyImmediate;
                keys.set(0, new ForeignKey(keys.get(0).name(), deferrability));
            }
        }
        return keys.get(id);
    }

    private String constraintName(int firstWord) {
        if (!is(firstWord - 2, "CONSTRAINT")) {
            return null;
        }
        Token token = tokens.get(firstWord - 1);
        String name = sql.substring(token.start(), token.end());
        String quote = token.word();
        return switch (quote) {
            case "\"", "'", "`" -> name.substring(1, name.length() - 1).replace(quote + quote, quote);
            case "[" -> name.substring(1, name.length() - 1);
            default -> name;
        };
    }

    private int find(String word) {
        for (int i = 0; i < tokens.size(); i++) {
            if (is(i, word)) {
                return i;
            }
        }
        return -1;
    }

    private boolean is(int position, String word) {
        return position >= 0 && position < tokens.size() && tokens.get(position).word().equals(word);
    }
}
