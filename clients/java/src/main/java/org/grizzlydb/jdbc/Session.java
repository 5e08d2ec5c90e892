package org.grizzlydb.jdbc;

import java.io.IOException;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantLock;
import java.util.logging.Level;
import org.grizzlydb.jdbc.Hrana.Response;
import org.grizzlydb.jdbc.Hrana.Result;
import org.grizzlydb.jdbc.Hrana.Step;
import org.grizzlydb.jdbc.Sql.Kind;

/**
 * A stream of Hrana, and its transaction. Threads take turns at the lock.
 *
 * <p>Invariants: (1) Nothing that could write is sent twice; only the proxy replays. (2) A failure that has ended a
 * transaction, or may have, rolls it back, and no statement runs until the program has ended it too. (3) A failure
 * says that nothing was committed, unless its SQLSTATE is 08007.
 */
final class Session {
    /** A node takes 10,000 statements and 16 MiB in a request, and a character may need three bytes. */
    private static final int BATCH_STEPS_MAX = 9990;
    private static final int BATCH_CHARS_MAX = 4 << 20;
    /** The proxy can repeat a COMMIT only if its response is below 1 MiB. */
    private static final int ATOMIC_STEPS_MAX = 3000;
    private static final int TURN_MS = 1000;
    private static final Step PING = Step.parse("SELECT 1");

    /** What the program has chosen for its transactions. kindPath selects their kind together with begin. */
    record Mode(boolean isAutoCommit, boolean isReadOnly, Step begin, String kindPath) {
    }

    private final ReentrantLock lock = new ReentrantLock();
    private final Requests requests;
    private volatile Mode mode;
    private String baton;
    /** The last baton from outside a transaction. */
    private String outerBaton;
    /** The server has a transaction, or may have one. */
    private volatile boolean isOpen;
    /** The error that has ended a transaction which the program still has to end (2). */
    private volatile SQLException loss;
    private boolean hasLostTemporaries;
    /** The result that is still arriving, or null. */
    private volatile Download download;

    private record Download(Rows rows, Cursor cursor, Call call) {
    }

    Session(Requests requests) {
        this.requests = requests;
    }

    void setMode(Mode mode) {
        this.mode = mode;
    }

    boolean isOpen() {
        return isOpen;
    }

    boolean isInTransaction() {
        return isOpen || loss != null;
    }

    private interface Action<T, E extends Exception> {
        T run() throws E;
    }

    /** An unchecked exception, such as a lack of memory, leaves open how much was sent or read. */
    private <T, E extends Exception> T locked(Call call, Action<T, E> action) throws E {
        lock.lock();
        try {
            return action.run();
        } catch (RuntimeException | Error e) {
            abandonDownload(lose(requests.broken(new IOException(e)), call, false));
            throw e;
        } finally {
            lock.unlock();
        }
    }

    // ---- queries

    /** Returns once the first rows have arrived. Without mayBegin, the query joins only an open transaction. */
    Rows query(Step step, Call call, boolean mayBegin) throws SQLException {
        return locked(call, () -> sendQuery(prepare(List.of(step), mayBegin && !mode.isAutoCommit()), call));
    }

    private Rows sendQuery(List<Step> steps, Call call) throws SQLException {
        for (int attempt = 1;; attempt++) {
            Cursor cursor = null;
            try {
                cursor = requests.cursor(mode.kindPath(), Hrana.cursor(baton, steps), call, !isOpen, steps.size());
                return startDownload(cursor, call);
            } catch (Failure failure) {
                if (!isOpen && failure.isRefusedAsRead()) {
                    baton = outerBaton;
                    Result result = execute(steps.get(0), call);
                    return new Rows(result.columns(), result.rows());
                }
                if (isOpen || !requests.isWorthRepeating(failure, attempt)) {
                    throw cursor == null ? lose(failure, call, false)
                            : fail(failure, call, steps.size() > 1 && cursor.stepsDone == 0, false);
                }
                baton = outerBaton;
            }
        }
    }

    private Rows startDownload(Cursor cursor, Call call) throws Failure {
        baton = cursor.baton;
        Rows rows = new Rows(this);
        try {
            if (rows.takeBlock(cursor)) {
                download = new Download(rows, cursor, call);
            } else {
                rows.detach(null);
                requests.finish();
            }
            return rows;
        } catch (IOException e) {
            throw requests.broken(e);
        }
    }

    /** The time limit includes the sending of a result, so a slow reader gets the rest from a file. */
    void supply(Rows rows, boolean needsBlock) {
        Download current = download;
        boolean isLate = current != null && current.call().elapsedMs() > current.call().timeoutMs / 4;
        if (needsBlock || isLate) {
            receive(rows, cursor -> {
                if (isLate) {
                    rows.takeRest(cursor);
                }
                return !isLate && rows.takeBlock(cursor);
            });
        }
    }

    /** To close the socket is the quick way, but it would end a transaction. */
    void discard(Rows rows) {
        receive(rows, cursor -> {
            if (!isOpen) {
                requests.disconnect();
            }
            while (isOpen && cursor.nextRow()) {
                continue;
            }
            return false;
        });
    }

    private interface Receiver {
        /** Returns whether the cursor may have more rows. */
        boolean receive(Cursor cursor) throws IOException, Failure;
    }

    /** An error goes to the reader of the rows, who need not be the caller. */
    private void receive(Rows rows, Receiver receiver) {
        Download current = download;
        if (current != null && current.rows() == rows) {
            locked(current.call(), () -> download == current && receive(current, receiver));
        }
    }

    /** Returns whether the download goes on. */
    private boolean receive(Download current, Receiver receiver) {
        Failure failure = null;
        try {
            if (receiver.receive(current.cursor())) {
                return true;
            }
        } catch (IOException e) {
            failure = requests.broken(e);
        } catch (Failure e) {
            failure = e;
        }
        requests.finish();
        current.rows().detach(failure == null ? null : fail(failure, current.call(), false, false));
        download = null;
        return false;
    }

    private void finishDownload() {
        Download current = download;
        if (current != null) {
            receive(current.rows(), cursor -> {
                current.rows().takeRest(cursor);
                return false;
            });
        }
    }

    private void abandonDownload(SQLException cause) {
        if (download != null) {
            download.rows().detach(cause);
            download = null;
        }
    }

    // ---- other statements

    Result execute(Step step, Call call) throws SQLException {
        Kind kind = step.sql().kind();
        if (kind == Kind.COMMIT || kind == Kind.ROLLBACK) {
            return locked(call, () -> end(step, call));
        }
        // A pool sends its settings without a commit, and its idle connections must not hold the write lock.
        boolean needsTransaction = !mode.isAutoCommit() && kind != Kind.BEGIN && kind != Kind.SETTING;
        return locked(call, () -> send(List.of(step), call, needsTransaction, false, new ArrayList<>())).get(0);
    }

    /** Outside a transaction, all writes take effect or none does. Adds the results of those that remain in effect. */
    void executeWrites(List<Step> steps, Call call, List<Result> results) throws SQLException {
        locked(call, () -> sendWrites(steps, call, results));
    }

    private List<Result> sendWrites(List<Step> steps, Call call, List<Result> results) throws SQLException {
        boolean isAtomic = mode.isAutoCommit() && !isInTransaction() && steps.size() > 1;
        try {
            for (int start = 0, end; start < steps.size(); start = end) {
                end = endOfRequest(steps, start);
                boolean isWhole = start == 0 && end == steps.size() && end <= ATOMIC_STEPS_MAX;
                send(steps.subList(start, end), call, isAtomic || !mode.isAutoCommit(), isAtomic && isWhole, results);
            }
            if (isAtomic && isOpen) {
                end(Step.COMMIT, call);
            }
            return results;
        } catch (SQLException e) {
            if (isAtomic) {
                rollBack(Requests.CLEAN_UP_MS);
                loss = null;
            }
            if (!isOpen) {
                results.clear();
            }
            throw e;
        }
    }

    private static int endOfRequest(List<Step> steps, int start) {
        int end = start + 1;
        for (long size = steps.get(start).json().length(); end < steps.size() && end - start < BATCH_STEPS_MAX; end++) {
            size += steps.get(end).json().length();
            if (size > BATCH_CHARS_MAX) {
                break;
            }
        }
        return end;
    }

    /** Returns the columns of a statement without running it. */
    List<Column> describe(Sql sql, Call call) throws SQLException {
        return locked(call, () -> {
            prepare(List.of(), false);
            try {
                Response response = requests.pipeline(mode.kindPath(), Hrana.describe(baton, sql), call, 1);
                baton = response.baton();
                if (response.failure() != null) {
                    throw response.failure();
                }
                return response.results().get(0).columns();
            } catch (Failure failure) {
                throw fail(failure, call, false, false);
            }
        });
    }

    /** Checks that the statements may run, and puts a BEGIN before them if they need one. */
    private List<Step> prepare(List<Step> statements, boolean needsTransaction) throws SQLException {
        finishDownload();
        if (loss != null) {
            throw Errors.lost(loss);
        }
        for (Step step : statements) {
            if (mode.isReadOnly() && step.sql().kind().writes()) {
                throw Errors.create("the connection is read-only", "25006");
            }
        }
        if (isOpen) {
            return statements;
        }
        outerBaton = baton;
        List<Step> steps = new ArrayList<>(needsTransaction ? List.of(mode.begin()) : List.of());
        steps.addAll(statements);
        isOpen = !steps.isEmpty() && List.of(Kind.BEGIN, Kind.SAVEPOINT).contains(steps.get(0).sql().kind());
        return steps;
    }

    /** Adds to the results, also before an error, and returns them. */
    private List<Result> send(List<Step> statements, Call call, boolean needsTransaction, boolean isAtomic,
            List<Result> results) throws SQLException {
        boolean wasOpen = isOpen;
        List<Step> steps = prepare(statements, needsTransaction);
        int first = steps.size() - statements.size();
        if (isAtomic) {
            steps.add(Step.COMMIT);
        }
        Kind last = steps.get(steps.size() - 1).sql().kind();
        boolean mayCommit = !isOpen && last != Kind.SETTING || last == Kind.COMMIT
                || last == Kind.RELEASE && mode.isAutoCommit();
        Response response;
        try {
            response = requests.pipeline(mode.kindPath(), Hrana.pipeline(baton, steps, isAtomic), call, steps.size());
        } catch (Failure failure) {
            throw lose(failure, call, mayCommit);
        }
        baton = response.baton();
        int done = response.results().size();
        results.addAll(response.results().subList(Math.min(first, done), Math.min(first + statements.size(), done)));
        Failure failure = response.failure();
        if (failure == null) {
            isOpen = !response.isAutocommit();
            return results;
        }
        if (isAtomic && response.isAutocommit() && failure.isStatementError()) {
            isOpen = false;
            throw Errors.of(failure, false, call);
        }
        if (isOpen && response.isAutocommit() && (wasOpen || done > 0)) {
            throw lose(failure, call, mayCommit);
        }
        throw fail(failure, call, isOpen && !wasOpen && done == 0, mayCommit);
    }

    // ---- the end of a transaction

    /** A COMMIT that fails ends its transaction too, unless a deferred foreign key is violated. */
    private Result end(Step step, Call call) throws SQLException {
        finishDownload();
        boolean isRollback = step.sql().kind() == Kind.ROLLBACK;
        try {
            if (isRollback && isInTransaction()) {
                rollBack(call.timeoutMs);
            } else if (isInTransaction() || mode.isAutoCommit()) {
                send(List.of(step), call, false, false, new ArrayList<>());
            }
            return Result.EMPTY;
        } finally {
            loss = null;
        }
    }

    /** hasNotBegun: the step that failed was the transaction's BEGIN. */
    private SQLException fail(Failure failure, Call call, boolean hasNotBegun, boolean mayCommit) {
        requests.finish();
        if (hasNotBegun && failure.code.equals("SQLITE_BUSY")) {
            failure.reason = "locked"; // The server omits it, because it cannot know that no later step runs.
        }
        if (!failure.isStatementError()) {
            return lose(failure, call, mayCommit);
        }
        if (hasNotBegun) {
            rollBack(Requests.CLEAN_UP_MS);
        }
        return Errors.of(failure, false, call);
    }

    private SQLException lose(Failure failure, Call call, boolean mayCommit) {
        boolean wasOpen = isOpen;
        requests.finish();
        hasLostTemporaries |= failure.reason.equals("temporaries_lost");
        requests.recoverFrom(failure, wasOpen || mayCommit);
        if (failure.code.equals(Failure.UNSENT)) {
            isOpen = false;
            baton = outerBaton;
        }
        rollBack(Requests.CLEAN_UP_MS);
        boolean isUnknown = mayCommit && failure.isOutcomeUnknown && !(wasOpen && mode.isReadOnly());
        SQLException error = isUnknown ? Errors.unknownOutcome(failure) : Errors.of(failure, wasOpen, call);
        loss = wasOpen ? error : null;
        return error;
    }

    /**
     * It cannot fail, because no later request names the transaction, and the master ends one whose client is silent.
     * A new baton needs it even outside a transaction, because a node cannot tell whether a refused body had a BEGIN.
     */
    private void rollBack(long timeoutMs) {
        String last = baton;
        boolean isNeeded = isOpen || !Objects.equals(last, outerBaton);
        isOpen = false;
        baton = outerBaton;
        if (!isNeeded) {
            return;
        }
        try {
            String body = Hrana.pipeline(last, List.of(Step.ROLLBACK), false);
            Response response = requests.pipeline(mode.kindPath(), body, new Call(timeoutMs), 1);
            if (response.isAutocommit()) {
                baton = response.baton();
                outerBaton = baton;
            }
        } catch (Failure failure) {
            GrizzlyDriver.LOGGER.log(Level.FINE, "ROLLBACK has failed, so the transaction must expire", failure);
        }
    }

    // ---- the session itself

    /** A host that is cut off or paused still accepts connections, so each of several first gets a short turn. */
    void open(Call call) throws SQLException {
        for (int turn = 0; requests.hostCount > 1 && turn < requests.hostCount; turn++) {
            try {
                ping(new Call(Math.min(call.timeoutMs, TURN_MS)));
                return;
            } catch (Failure failure) {
                if (failure.code.equals(Failure.UNSENT) || failure.code.equals("UNAUTHORIZED")) {
                    throw Errors.of(failure, false, call);
                }
                requests.recoverFrom(failure, false);
            }
        }
        check(call);
    }

    void check(Call call) throws SQLException {
        lock.lock();
        try {
            if (hasLostTemporaries) {
                throw Errors.create("the connection has lost its temporary tables", Errors.CLOSED);
            }
            finishDownload();
            ping(call);
        } catch (Failure failure) {
            requests.recoverFrom(failure, false);
            throw Errors.of(failure, false, call);
        } finally {
            lock.unlock();
        }
    }

    /** Asks on a stream of its own, so that an open or lost transaction stays as it is. */
    private void ping(Call call) throws Failure {
        String body = Hrana.pipeline(null, List.of(PING), false);
        Failure failure = requests.pipeline(mode.kindPath(), body, call, 1).failure();
        if (failure != null) {
            throw failure;
        }
    }

    /** Frees the transaction and the temporary tables at once. Otherwise they expire. */
    void close() {
        lock.lock();
        try {
            abandonDownload(Errors.create("the connection is closed", Errors.CLOSED));
            if (baton != null) {
                requests.pipeline(mode.kindPath(), Hrana.close(baton), new Call(Requests.CLEAN_UP_MS), 0);
            }
        } catch (Failure failure) {
            GrizzlyDriver.LOGGER.log(Level.FINE, "cannot close the stream, so it must expire", failure);
        } finally {
            requests.close();
            lock.unlock();
        }
    }
}
