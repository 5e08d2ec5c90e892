package org.grizzlydb.jdbc;

import static java.util.Map.entry;

import java.sql.SQLDataException;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.SQLIntegrityConstraintViolationException;
import java.sql.SQLInvalidAuthorizationSpecException;
import java.sql.SQLNonTransientConnectionException;
import java.sql.SQLNonTransientException;
import java.sql.SQLSyntaxErrorException;
import java.sql.SQLTimeoutException;
import java.sql.SQLTransactionRollbackException;
import java.sql.SQLTransientConnectionException;
import java.sql.SQLTransientException;
import java.util.Map;
import java.util.stream.Stream;

/** Chooses an error's SQLSTATE, which is PostgreSQL's, and its class. Its vendor code is SQLite's. */
final class Errors {
    static final String LOST = "40001";
    static final String UNKNOWN_OUTCOME = "08007";
    static final String TIMEOUT = "HYT00";
    static final String CLOSED = "08003";
    static final String WRONG_STATE = "55000";
    static final String WRONG_ARGUMENT = "22023";

    private static final String NO_RESPONSE = "08006";
    private static final String LOCKED = "55P03";
    private static final String CANCELLED = "57014";

    /** A key is a reason, an extended code or a code. Any other failure may pass, so its transaction is only lost. */
    private static final Map<String, String> STATES = Map.ofEntries(
            entry("locked", LOCKED), entry("deadlock", "40P01"), entry("temporaries_lost", CLOSED),
            entry("too_long", TIMEOUT), entry("TIMEOUT", TIMEOUT), entry("CANCELLED", CANCELLED),
            entry("UNAUTHORIZED", "28000"), entry("FORBIDDEN", "42501"), entry("SQLITE_AUTH", "42501"),
            entry("SQLITE_READONLY", "25006"), entry("SQLITE_MISMATCH", "22000"), entry("SQLITE_TOOBIG", "22001"),
            entry("TOO_LARGE", "54000"), entry("ARGS_INVALID", "07001"), entry("NOT_FOUND", "42704"),
            entry("BAD_REQUEST", "42000"), entry("SQL_ERROR", "42000"), entry("SQLITE_ERROR", "42000"),
            entry("SQLITE_MISUSE", "42000"), entry("SQL_NO_STATEMENT", "42601"), entry("SQL_MANY_STATEMENTS", "42601"),
            entry("CONSTRAINT", "23000"), entry("SQLITE_CONSTRAINT", "23000"), entry("INTERNAL", "XX000"),
            entry("SQLITE_CONSTRAINT_NOTNULL", "23502"), entry("SQLITE_CONSTRAINT_FOREIGNKEY", "23503"),
            entry("SQLITE_CONSTRAINT_UNIQUE", "23505"), entry("SQLITE_CONSTRAINT_PRIMARYKEY", "23505"),
            entry("SQLITE_CONSTRAINT_ROWID", "23505"), entry("SQLITE_CONSTRAINT_CHECK", "23514"));

    /** SQLite has one code for all of these. A key is a part of a message. */
    private static final Map<String, String> STATES_OF_MESSAGES = Map.of(
            "near \"", "42601", "no such table", "42P01", "no such column", "42703", "no such function", "42883",
            "no such savepoint", "3B001", "integer overflow", "22003", "malformed JSON", "22032");

    private static final Map<String, Integer> SQLITE_CODES = Map.of(
            "SQLITE_ERROR", 1, "SQLITE_ABORT", 4, "SQLITE_BUSY", 5, "SQLITE_READONLY", 8, "CANCELLED", 9,
            "SQLITE_TOOBIG", 18, "SQLITE_CONSTRAINT", 19, "SQLITE_MISMATCH", 20, "SQLITE_MISUSE", 21,
            "SQLITE_AUTH", 23);

    private Errors() {
    }

    static SQLException create(String message, String state) {
        return create(message, state, 0, null);
    }

    static SQLFeatureNotSupportedException unsupported(String what) {
        return new SQLFeatureNotSupportedException("Grizzly's driver does not support " + what, "0A000");
    }

    /** For a request that has certainly committed nothing. */
    static SQLException of(Failure failure, boolean hasLostTransaction, Call call) {
        String state = stateOf(failure, hasLostTransaction);
        boolean hasTimedOut = call.elapsedMs() >= call.timeoutMs
                && (state.equals(LOCKED) || failure.reason.equals("silent") && !hasLostTransaction);
        return create(failure, hasTimedOut ? TIMEOUT : state, hasLostTransaction ? "; the transaction has ended" : "");
    }

    static SQLException unknownOutcome(Failure failure) {
        boolean saysSo = failure.getMessage().contains("may have been committed");
        return create(failure, UNKNOWN_OUTCOME, saysSo ? "" : "; the write may have been committed");
    }

    /** For the statements that follow the failure. */
    static SQLException lost(SQLException cause) {
        return create("the transaction was lost, so roll it back and run it again: " + cause.getMessage(), LOST,
                cause.getErrorCode(), cause);
    }

    private static String stateOf(Failure failure, boolean hasLostTransaction) {
        boolean isGeneric = failure.code.equals("SQLITE_ERROR") || failure.code.equals("REMOTE_ERROR");
        for (Map.Entry<String, String> known : STATES_OF_MESSAGES.entrySet()) {
            if (isGeneric && failure.getMessage().contains(known.getKey())) {
                return known.getValue();
            }
        }
        boolean isSilent = failure.code.equals(Failure.UNSENT) || failure.code.equals(Failure.UNANSWERED);
        return Stream.of(failure.reason, failure.extendedCode, failure.code).filter(STATES::containsKey)
                .findFirst().map(STATES::get).orElse(isSilent && !hasLostTransaction ? NO_RESPONSE : LOST);
    }

    private static SQLException create(Failure failure, String state, String suffix) {
        return create("[" + failure.extendedCode + "] " + failure.getMessage() + suffix, state,
                SQLITE_CODES.getOrDefault(failure.code, 0), failure.getCause());
    }

    /** An unknown outcome is not transient, because a framework would then repeat the write. */
    private static SQLException create(String message, String state, int code, Throwable cause) {
        return switch (state) {
            case TIMEOUT -> new SQLTimeoutException(message, CANCELLED, code, cause);
            case LOCKED -> new SQLTransientException(message, state, code, cause);
            case NO_RESPONSE -> new SQLTransientConnectionException(message, state, code, cause);
            default -> switch (state.substring(0, 2)) {
                case "08" -> new SQLNonTransientConnectionException(message, state, code, cause);
                case "22" -> new SQLDataException(message, state, code, cause);
                case "23" -> new SQLIntegrityConstraintViolationException(message, state, code, cause);
                case "28" -> new SQLInvalidAuthorizationSpecException(message, state, code, cause);
                case "40" -> new SQLTransactionRollbackException(message, state, code, cause);
                case "42" -> new SQLSyntaxErrorException(message, state, code, cause);
                default -> new SQLNonTransientException(message, state, code, cause);
            };
        };
    }
}
