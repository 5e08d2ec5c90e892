package org.grizzlydb.jdbc;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * One statement, and what the driver must know about it before the server has seen it. Pure.
 *
 * @param isUpsert it has DO UPDATE, so it may change a row without inserting one
 */
record Sql(String text, Kind kind, int parameterCount, boolean hasReturning, boolean isUpsert) {
    enum Kind {
        QUERY, INSERT, UPDATE_OR_DELETE, DDL, BEGIN, COMMIT, ROLLBACK, SAVEPOINT, RELEASE,
        /** It needs no transaction: SHOW, or a PRAGMA that only concerns the connection. */
        SETTING,
        /** Any other PRAGMA, EXPLAIN, ROLLBACK TO, Grizzly's own statements, and mistakes. */
        OTHER;

        boolean writes() {
            return this == INSERT || this == UPDATE_OR_DELETE || this == DDL;
        }

        boolean mayReturnRows() {
            return this == QUERY || this == SETTING || this == OTHER;
        }
    }

    /** For the driver's own statements. */
    static Sql parse(String text) {
        return split(text).get(0);
    }

    /** Returns the statements of a script, without empty ones. */
    static List<Sql> split(String script) {
        List<Sql> statements = new ArrayList<>();
        SqlTokens tokens = new SqlTokens(script);
        for (int start = 0; start < script.length(); start = tokens.position()) {
            Analysis analysis = new Analysis();
            String token = tokens.next();
            for (; token != null && !analysis.endsWith(token); token = tokens.next()) {
                analysis.take(token);
            }
            if (!analysis.verb.isEmpty()) {
                String text = script.substring(start, tokens.position() - (token == null ? 0 : 1));
                statements.add(new Sql(text, analysis.kind(), analysis.parameterCount, analysis.hasReturning,
                        analysis.isUpsert));
            }
        }
        return statements;
    }

    static String quoteName(String name) {
        return '"' + name.replace("\"", "\"\"") + '"';
    }

    /** The line break ends a comment. */
    Sql returning(String columns) {
        return new Sql(text + "\nRETURNING " + columns, kind, parameterCount, true, isUpsert);
    }

    /** Follows the tokens of one statement. */
    private static final class Analysis {
        private static final Set<String> BEFORE_TRIGGER = Set.of("EXPLAIN", "QUERY", "PLAN", "CREATE", "TEMP",
                "TEMPORARY");
        private static final Set<String> AFTER_WITH = Set.of("SELECT", "VALUES", "INSERT", "REPLACE", "UPDATE",
                "DELETE");

        private static final Set<String> SETTINGS = Set.of("BUSY_TIMEOUT", "GRIZZLY_TURN_MS", "RECURSIVE_TRIGGERS",
                "JOURNAL_MODE", "JOURNAL_SIZE_LIMIT", "SYNCHRONOUS", "CACHE_SIZE", "MMAP_SIZE", "TEMP_STORE");
        /** OFF is left to the transaction, because an ON within one could not undo an OFF from before it. */
        private static final Set<String> ON = Set.of("ON", "1", "TRUE", "YES");

        private final Set<String> parameterNames = new HashSet<>();
        private String verb = "";
        private String previous = "";
        private int depth;
        private int parameterCount;
        private boolean mayBeTrigger = true;
        private boolean isInTrigger;
        private boolean hasReturning;
        private boolean isUpsert;

        boolean endsWith(String token) {
            return token.equals(";") && !isInTrigger;
        }

        void take(String token) {
            if (verb.isEmpty() || verb.equals("WITH") && depth == 0 && previous.equals(")")
                    && AFTER_WITH.contains(token)) {
                verb = token;
            } else if (verb.equals("ROLLBACK") && token.equals("TO")) {
                verb = "ROLLBACK TO";
            } else if (verb.equals("PRAGMA") && previous.equals(verb) && token.equals("FOREIGN_KEYS")) {
                verb = token;
            } else if (verb.equals("PRAGMA") && previous.equals(verb) && SETTINGS.contains(token)
                    || verb.equals("FOREIGN_KEYS") && ON.contains(token)) {
                verb = "SETTING";
            }
            isInTrigger |= mayBeTrigger && !previous.isEmpty() && token.equals("TRIGGER");
            isInTrigger &= !(previous.equals(";") && token.equals("END"));
            mayBeTrigger &= BEFORE_TRIGGER.contains(token);
            hasReturning |= token.equals("RETURNING");
            isUpsert |= previous.equals("DO") && token.equals("UPDATE");
            switch (token.charAt(0)) {
                case '(' -> depth++;
                case ')' -> depth--;
                case '?' -> parameterCount = token.length() == 1 ? parameterCount + 1
                        : Math.max(parameterCount, Integer.parseInt(token.substring(1)));
                case ':', '@', '$' -> parameterCount += token.length() > 1 && parameterNames.add(token) ? 1 : 0;
                default -> { }
            }
            previous = token;
        }

        Kind kind() {
            return switch (verb) {
                case "SELECT", "VALUES" -> Kind.QUERY;
                case "INSERT", "REPLACE" -> Kind.INSERT;
                case "UPDATE", "DELETE" -> Kind.UPDATE_OR_DELETE;
                case "CREATE", "DROP", "ALTER", "VACUUM", "ANALYZE", "REINDEX" -> Kind.DDL;
                case "BEGIN" -> Kind.BEGIN;
                case "COMMIT", "END" -> Kind.COMMIT;
                case "ROLLBACK" -> Kind.ROLLBACK;
                case "SAVEPOINT" -> Kind.SAVEPOINT;
                case "RELEASE" -> Kind.RELEASE;
                case "SETTING", "SHOW" -> Kind.SETTING;
                default -> Kind.OTHER;
            };
        }
    }
}
