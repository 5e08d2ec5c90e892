package org.grizzlydb.jdbc;

import java.sql.DatabaseMetaData;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/** Reads what no PRAGMA tells from a stored CREATE statement. It looks only for words that cannot be bare names. */
final class Definition {
    private static final Pattern TOKEN = Pattern.compile("""
            --[^\\n]*+ | /\\*.*?(?:\\*/|\\z) | (?:'[^']*+')++ | (?:"[^"]*+")++ | (?:`[^`]*+`)++ | \\[[^\\]]*+\\]
            | [\\w$\\P{ASCII}]++ | \\S""", Pattern.COMMENTS | Pattern.DOTALL);

    private final String sql;
    private final List<MatchResult> tokens;

    /** The statement is null for an object that SQLite has made itself, and for one that does not exist. */
    Definition(String sql) {
        this.sql = sql == null ? "" : sql;
        this.tokens = TOKEN.matcher(this.sql).results()
                .filter(token -> !token.group().startsWith("--") && !token.group().startsWith("/*")).toList();
    }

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
        String name = tokens.get(firstWord - 1).group();
        String quote = name.substring(0, 1);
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
        return position >= 0 && position < tokens.size() && tokens.get(position).group().equalsIgnoreCase(word);
    }
}
