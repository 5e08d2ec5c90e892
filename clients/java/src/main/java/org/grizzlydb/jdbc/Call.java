package org.grizzlydb.jdbc;

import java.util.concurrent.TimeUnit;

/** One execution of a statement, a script or a batch. The time limit applies to each of its requests. */
final class Call {
    final long timeoutMs;
    volatile boolean isCancelled;

    private final long startedAt = System.nanoTime();

    Call(long timeoutMs) {
        this.timeoutMs = timeoutMs;
    }

    long elapsedMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startedAt);
    }
}
