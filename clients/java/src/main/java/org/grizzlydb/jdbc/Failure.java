package org.grizzlydb.jdbc;

import java.io.IOException;
import java.net.ProtocolException;
import java.net.SocketTimeoutException;
import java.util.Set;

/** An error of the server or the network. Errors turns it into what the program sees. */
final class Failure extends Exception {
    /** The driver's own codes: a request was not sent, or no complete response of Grizzly has arrived. */
    static final String UNSENT = "UNSENT";
    static final String UNANSWERED = "UNANSWERED";

    private static final long serialVersionUID = 1;
    /** After these errors a transaction can go on. Any other fails the whole request. */
    private static final Set<String> STATEMENT_ERRORS = Set.of("SQLITE_ERROR", "SQLITE_READONLY", "SQLITE_AUTH",
            "SQLITE_CONSTRAINT", "SQLITE_MISMATCH", "SQLITE_TOOBIG", "SQLITE_MISUSE", "ARGS_INVALID",
            "SQL_NO_STATEMENT", "SQL_MANY_STATEMENTS");

    final String code;
    final String extendedCode;
    final boolean isOutcomeUnknown;
    String reason;

    Failure(String code, String message, IOException cause) {
        super(message, cause);
        this.code = code;
        this.extendedCode = code;
        this.reason = cause instanceof SocketTimeoutException && code.equals(UNANSWERED) ? "silent" : "";
        this.isOutcomeUnknown = code.equals(UNANSWERED);
    }

    /** Takes an error object of the server. */
    Failure(Object error) throws ProtocolException {
        super(Json.as(String.class, Json.get(error, "message")));
        code = Json.as(String.class, Json.get(error, "code"));
        extendedCode = Json.text(error, "extended_code", code);
        reason = Json.text(error, "reason", "");
        isOutcomeUnknown = Json.text(error, "outcome", "").equals("unknown");
    }

    boolean isStatementError() {
        return !isOutcomeUnknown && (STATEMENT_ERRORS.contains(code) || reason.equals("locked"));
    }

    /** The header Grizzly-Only-Reads has stopped a query in which an extension's function writes. */
    boolean isRefusedAsRead() {
        return getMessage().startsWith("not executed, because an extension's function may write");
    }
}
