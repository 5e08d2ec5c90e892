package org.grizzlydb.jdbc;

import java.util.concurrent.TimeUnit;

/** One execution of a statement, a script or a batch. The time limit applies to each of its requests. */
final class Call {
    /** The server's own TIMEOUT should arrive first, because it tells the outcome. */
    private static final int GRACE_MS = 2000;

    final long timeoutMs;
    /** How long a host may be silent. */
    final long waitMs;
    volatile boolean isCancelled;

    private final long startedAt = System.nanoTime();

    Call(long timeoutMs) {
        this(timeoutMs, timeoutMs + GRACE_MS);
    }

    Call(long timeoutMs, long waitMs) {
        this.timeoutMs = timeoutMs;
        this.waitMs = waitMs;
    }

    long elapsedMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startedAt);
    }
}
