package org.grizzlydb.jdbc;

import java.io.IOException;
import java.io.InputStream;
import java.sql.SQLException;
import java.util.UUID;
import java.util.concurrent.Executor;
import java.util.logging.Level;
import org.grizzlydb.jdbc.Hrana.Response;

/** Sends a session's requests with their time limit and cancel key. Only cancel() and abort() may run beside one. */
final class Requests {
    /** For what follows a failure. The program waits for its error meanwhile. */
    static final int CLEAN_UP_MS = 1000;

    final int hostCount;

    private final Transport transport;
    private final LineReader lines = new LineReader(null);
    private final Entries entries = new Entries();
    /** 0 means no limit beyond that of each call. */
    private volatile int networkTimeoutMs;
    /** The monitor guards these two, so that a cancellation cannot hit the call after the one that it was meant for. */
    private String cancelKey = UUID.randomUUID().toString();
    private Call running;

    Requests(Settings settings) throws SQLException {
        transport = new Transport(settings, settings.usesTls ? new Tls(settings) : null);
        hostCount = settings.hosts.size();
    }

    int networkTimeoutMs() {
        return networkTimeoutMs;
    }

    void setNetworkTimeoutMs(int timeoutMs) {
        networkTimeoutMs = timeoutMs;
    }

    /** The call runs until finish(). A pipeline finishes by itself. */
    Cursor cursor(String kindPath, String body, Call call, boolean onlyReads, int stepCount) throws Failure {
        try {
            String headers = onlyReads ? "Grizzly-Only-Reads: 1\r\n" : "";
            return new Cursor(post(kindPath + "/v3/cursor", headers, body, call), lines, entries, stepCount);
        } catch (IOException e) {
            throw broken(e);
        }
    }

    Response pipeline(String kindPath, String body, Call call, int stepCount) throws Failure {
        try {
            return Hrana.parseResponse(post(kindPath + "/v3/pipeline", "", body, call).readAllBytes(), stepCount);
        } catch (IOException e) {
            throw broken(e);
        } finally {
            finish();
        }
    }

    private InputStream post(String path, String headers, String body, Call call) throws Failure {
        String key = start(call);
        long waitMs = Math.min(call.waitMs, networkTimeoutMs > 0 ? networkTimeoutMs : Integer.MAX_VALUE);
        return transport.post(path, headers + "Grizzly-Timeout-Ms: " + call.timeoutMs + "\r\nGrizzly-Cancel-Key: "
                + key + "\r\n", body, (int) waitMs);
    }

    private synchronized String start(Call call) throws Failure {
        if (call.isCancelled) {
            throw new Failure("CANCELLED", "the statement was cancelled", null);
        }
        running = call;
        return cancelKey;
    }

    synchronized void finish() {
        running = null;
    }

    Failure broken(IOException cause) {
        return transport.broken(cause);
    }

    void disconnect() {
        transport.disconnect();
    }

    /** For a read outside a transaction whose rows the program has not seen. */
    boolean isWorthRepeating(Failure failure, int attempt) {
        return failure.code.equals(Failure.UNANSWERED) && !failure.reason.equals("silent") && attempt <= hostCount;
    }

    /** Without a response, the request may still be running or hold locks, and its transaction may have no baton. */
    void recoverFrom(Failure failure, boolean mayHaveEffects) {
        if (failure.code.equals("NO_MASTER") || failure.code.equals("NO_QUORUM")) {
            transport.changeHost();
        } else if (failure.code.equals(Failure.UNANSWERED) && mayHaveEffects) {
            cancelAll();
        }
    }

    /** Stops the call, and with it the open transaction. A call that has ended is left alone. */
    void cancel(Call call) throws Failure {
        String key;
        synchronized (this) {
            call.isCancelled = true;
            if (running != call) {
                return;
            }
            key = replaceKey();
        }
        sendCancel(key);
    }

    private void cancelAll() {
        try {
            sendCancel(replaceKey());
        } catch (Failure failure) {
            GrizzlyDriver.LOGGER.log(Level.FINE, "cannot cancel a request, so it must expire", failure);
        }
    }

    private synchronized String replaceKey() {
        String old = cancelKey;
        cancelKey = UUID.randomUUID().toString();
        return old;
    }

    private void sendCancel(String key) throws Failure {
        Transport other = transport.copy();
        try {
            other.post("/cancel", "", "{\"cancel_key\":\"" + key + "\"}", (int) new Call(CLEAN_UP_MS).waitMs);
        } finally {
            other.close();
        }
    }

    /** Fails the running request at once, and has the executor end its work on the server. */
    void abort(Executor executor) {
        transport.close();
        executor.execute(this::cancelAll);
    }

    void close() {
        transport.close();
    }
}
