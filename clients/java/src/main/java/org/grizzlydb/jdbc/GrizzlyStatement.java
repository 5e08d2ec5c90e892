package org.grizzlydb.jdbc;

import java.sql.BatchUpdateException;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.grizzlydb.jdbc.Hrana.Result;
import org.grizzlydb.jdbc.Hrana.Step;
import org.grizzlydb.jdbc.Sql.Kind;

/** Runs a statement, a script or a batch, and holds its results. */
public class GrizzlyStatement implements Statement, Unwrappable {
    private static final Object[] NO_ARGUMENTS = {};

    /** A statement with the values of its parameters. */
    record Bound(Sql sql, Object[] arguments) {
    }

    /** The result of one statement: its rows, or null and the number of changed rows. */
    private record Outcome(GrizzlyResultSet rows, long count) {
    }

    final GrizzlyConnection connection;

    private final List<Bound> batch = new ArrayList<>();
    /** The first one is the current one. */
    private final ArrayDeque<Outcome> outcomes = new ArrayDeque<>();
    private final List<GrizzlyResultSet> openResults = new ArrayList<>();
    private volatile Call call;
    private Result generatedKeys = Result.EMPTY;
    private SQLWarning warnings;
    private int timeoutSeconds;
    private int fetchSize;
    private long maxRows;
    private boolean isPoolable;
    private boolean closesOnCompletion;
    private boolean isClosed;

    GrizzlyStatement(GrizzlyConnection connection) {
        this.connection = connection;
    }

    static int checkNotNegative(int value) throws SQLException {
        return (int) checkNotNegative((long) value);
    }

    private static long checkNotNegative(long value) throws SQLException {
        if (value < 0) {
            throw Errors.create("the value must not be negative", Errors.WRONG_ARGUMENT);
        }
        return value;
    }

    void checkOpen() throws SQLException {
        connection.session();
        if (isClosed) {
            throw Errors.create("the statement is closed", Errors.WRONG_STATE);
        }
    }

    /** A prepared statement refuses it. */
    List<Bound> parse(String script) throws SQLException {
        return Sql.split(script).stream().map(sql -> new Bound(sql, NO_ARGUMENTS)).toList();
    }

    // ---- running

    /** Returns whether the first result has rows. A script stops at its first error, as in SQLite. */
    final boolean run(List<Bound> script, Keys keys) throws SQLException {
        start();
        for (Bound bound : script) {
            outcomes.add(runOne(bound, keys));
        }
        if (script.isEmpty()) {
            outcomes.add(new Outcome(null, 0));
        }
        return outcomes.element().rows != null;
    }

    final ResultSet runQuery(List<Bound> script) throws SQLException {
        Sql sql = script.size() == 1 ? script.get(0).sql : null;
        boolean mayHaveRows = sql != null && (sql.hasReturning() || sql.kind().mayReturnRows());
        if (!mayHaveRows || !run(script, Keys.NOT_REQUESTED)) {
            throw Errors.create("executeQuery() needs one statement that returns rows", "02000");
        }
        return getResultSet();
    }

    /** Rows are read and dropped, because scripts have PRAGMAs and queries among their writes. */
    final long runUpdate(List<Bound> script, Keys keys) throws SQLException {
        start();
        long count = 0;
        for (Bound bound : script) {
            count += drain(runOne(bound, keys));
        }
        outcomes.add(new Outcome(null, count));
        return count;
    }

    private long drain(Outcome outcome) throws SQLException {
        if (outcome.rows != null) {
            while (outcome.rows.next()) {
                continue;
            }
            openResults.remove(outcome.rows);
            outcome.rows.close();
        }
        return outcome.count;
    }

    private void start() throws SQLException {
        checkOpen();
        closeResults();
        warnings = null;
        generatedKeys = Result.EMPTY;
        call = connection.newCall(timeoutSeconds);
    }

    private Outcome runOne(Bound bound, Keys keys) throws SQLException {
        if (bound.sql.kind() == Kind.QUERY) {
            return new Outcome(open(connection.session().query(Step.of(bound.sql, bound.arguments), call, true)), 0);
        }
        List<Result> results = new ArrayList<>();
        runTogether(List.of(bound), keys, results);
        Result result = results.get(0);
        boolean hasRows = !result.columns().isEmpty() && !keys.takesRowsOf(bound.sql);
        return new Outcome(hasRows ? open(new Rows(result.columns(), result.rows())) : null, result.changes());
    }

    /** Takes several writes, or one statement of any kind but a query. */
    private void runTogether(List<Bound> statements, Keys keys, List<Result> results) throws SQLException {
        try {
            send(statements, keys, results);
        } catch (SQLException e) {
            if (!keys.isMissingIn(e)) {
                throw e;
            }
            send(statements, Keys.NOT_REQUESTED, results);
        }
        generatedKeys = keys.collect(statements.get(0).sql, results);
        for (Result result : results) {
            if (result.warning() != null && warnings == null) {
                warnings = new SQLWarning(result.warning(), "01000");
            }
        }
    }

    private void send(List<Bound> statements, Keys keys, List<Result> results) throws SQLException {
        List<Step> steps = statements.stream().map(bound -> Step.of(keys.addTo(bound.sql), bound.arguments)).toList();
        if (steps.size() == 1) {
            results.add(connection.session().execute(steps.get(0), call));
        } else {
            connection.session().executeWrites(steps, call, results);
        }
    }

    private GrizzlyResultSet open(Rows rows) {
        GrizzlyResultSet result = new GrizzlyResultSet(this, rows, connection.settings.dates, maxRows);
        openResults.add(result);
        return result;
    }

    /** A batch of writes is one request. Any other runs statement by statement, because it may end a transaction. */
    final long[] runBatch(Keys keys) throws SQLException {
        start();
        List<Result> results = new ArrayList<>();
        try {
            if (!batch.isEmpty() && batch.stream().allMatch(bound -> bound.sql.kind().writes())) {
                runTogether(batch, keys, results);
            } else {
                for (Bound bound : batch) {
                    results.add(new Result(List.of(), List.of(), drain(runOne(bound, keys)), null, null));
                }
            }
            return counts(results);
        } catch (SQLException e) {
            SQLException failure = new BatchUpdateException(e.getMessage(), e.getSQLState(), e.getErrorCode(),
                    counts(results), e);
            failure.setNextException(e);
            throw failure;
        } finally {
            batch.clear();
        }
    }

    private static long[] counts(List<Result> results) {
        return results.stream().mapToLong(Result::changes).toArray();
    }

    static int narrow(long count) {
        return (int) Math.min(count, Integer.MAX_VALUE);
    }

    final void addToBatch(List<Bound> statements) throws SQLException {
        checkOpen();
        if (statements.size() != 1) {
            throw Errors.create("each entry of a batch must be one statement", "42601");
        }
        batch.addAll(statements);
    }

    @Override
    public void cancel() throws SQLException {
        Call last = call;
        if (last != null) {
            connection.cancel(last);
        }
    }

    @Override
    public int[] executeBatch() throws SQLException {
        return Arrays.stream(executeLargeBatch()).mapToInt(GrizzlyStatement::narrow).toArray();
    }

    @Override public long[] executeLargeBatch() throws SQLException { return runBatch(Keys.NOT_REQUESTED); }
    @Override public void addBatch(String sql) throws SQLException { addToBatch(parse(sql)); }
    @Override public void clearBatch() { batch.clear(); }
    @Override public ResultSet executeQuery(String sql) throws SQLException { return runQuery(parse(sql)); }
    @Override public boolean execute(String sql) throws SQLException { return run(parse(sql), Keys.NOT_REQUESTED); }
    @Override public int executeUpdate(String sql) throws SQLException { return narrow(executeLargeUpdate(sql)); }

    @Override
    public boolean execute(String sql, int keys) throws SQLException { return run(parse(sql), Keys.of(keys)); }

    @Override
    public boolean execute(String sql, int[] keys) throws SQLException { return run(parse(sql), Keys.of(keys)); }

    @Override
    public boolean execute(String sql, String[] keys) throws SQLException { return run(parse(sql), Keys.of(keys)); }

    @Override
    public int executeUpdate(String sql, int keys) throws SQLException { return narrow(executeLargeUpdate(sql, keys)); }

    @Override
    public int executeUpdate(String sql, int[] keys) throws SQLException {
        return narrow(executeLargeUpdate(sql, keys));
    }

    @Override
    public int executeUpdate(String sql, String[] keys) throws SQLException {
        return narrow(executeLargeUpdate(sql, keys));
    }

    @Override
    public long executeLargeUpdate(String sql) throws SQLException { return runUpdate(parse(sql), Keys.NOT_REQUESTED); }

    @Override
    public long executeLargeUpdate(String sql, int keys) throws SQLException {
        return runUpdate(parse(sql), Keys.of(keys));
    }

    @Override
    public long executeLargeUpdate(String sql, int[] keys) throws SQLException {
        return runUpdate(parse(sql), Keys.of(keys));
    }

    @Override
    public long executeLargeUpdate(String sql, String[] keys) throws SQLException {
        return runUpdate(parse(sql), Keys.of(keys));
    }

    // ---- results

    @Override
    public ResultSet getResultSet() throws SQLException {
        checkOpen();
        return outcomes.isEmpty() ? null : outcomes.element().rows;
    }

    @Override
    public long getLargeUpdateCount() throws SQLException {
        return getResultSet() != null || outcomes.isEmpty() ? -1 : outcomes.element().count;
    }

    @Override
    public boolean getMoreResults(int current) throws SQLException {
        if (current != CLOSE_CURRENT_RESULT && current != KEEP_CURRENT_RESULT && current != CLOSE_ALL_RESULTS) {
            throw Errors.create("invalid value for the current result", Errors.WRONG_ARGUMENT);
        }
        ResultSet last = getResultSet();
        outcomes.poll();
        for (GrizzlyResultSet result : List.copyOf(openResults)) {
            boolean isEarlier = current == CLOSE_ALL_RESULTS && outcomes.stream().noneMatch(o -> o.rows == result);
            if (isEarlier || current == CLOSE_CURRENT_RESULT && result == last) {
                openResults.remove(result);
                result.close();
            }
        }
        return getResultSet() != null;
    }

    @Override
    public ResultSet getGeneratedKeys() throws SQLException {
        checkOpen();
        Rows rows = new Rows(generatedKeys.columns(), generatedKeys.rows());
        return new GrizzlyResultSet(this, rows, connection.settings.dates, 0);
    }

    /** A result calls it when it is closed. The statement removes those that it closes itself from its list first. */
    final void onClosed(GrizzlyResultSet result) throws SQLException {
        if (openResults.remove(result) && openResults.isEmpty() && closesOnCompletion) {
            close();
        }
    }

    private void closeResults() throws SQLException {
        outcomes.clear();
        while (!openResults.isEmpty()) {
            openResults.remove(openResults.size() - 1).close();
        }
    }

    @Override
    public void close() throws SQLException {
        isClosed = true;
        closeResults();
    }

    @Override public int getUpdateCount() throws SQLException { return narrow(getLargeUpdateCount()); }
    @Override public boolean getMoreResults() throws SQLException { return getMoreResults(CLOSE_CURRENT_RESULT); }
    @Override public boolean isClosed() { return isClosed || connection.isClosed(); }
    @Override public SQLWarning getWarnings() { return warnings; }
    @Override public void clearWarnings() { warnings = null; }

    // ---- settings

    @Override
    public void setMaxFieldSize(int max) throws SQLException {
        if (checkNotNegative(max) > 0) {
            throw Errors.unsupported("truncating values");
        }
    }

    /** The direction and the size are only hints. Rows always arrive in blocks. */
    @Override
    public void setFetchDirection(int direction) throws SQLException {
        if (!List.of(ResultSet.FETCH_FORWARD, ResultSet.FETCH_REVERSE, ResultSet.FETCH_UNKNOWN).contains(direction)) {
            throw Errors.create("invalid direction", Errors.WRONG_ARGUMENT);
        }
    }

    @Override public int getFetchDirection() { return ResultSet.FETCH_FORWARD; }
    @Override public void setFetchSize(int rows) throws SQLException { fetchSize = checkNotNegative(rows); }
    @Override public int getFetchSize() { return fetchSize; }
    @Override public int getMaxFieldSize() { return 0; }
    @Override public void setQueryTimeout(int s) throws SQLException { timeoutSeconds = checkNotNegative(s); }
    @Override public int getQueryTimeout() { return timeoutSeconds; }
    @Override public void setLargeMaxRows(long max) throws SQLException { maxRows = checkNotNegative(max); }
    @Override public long getLargeMaxRows() { return maxRows; }
    @Override public void setMaxRows(int max) throws SQLException { setLargeMaxRows(max); }
    @Override public int getMaxRows() { return narrow(maxRows); }
    @Override public void setPoolable(boolean poolable) { isPoolable = poolable; }
    @Override public boolean isPoolable() { return isPoolable; }
    @Override public void closeOnCompletion() { closesOnCompletion = true; }
    @Override public boolean isCloseOnCompletion() { return closesOnCompletion; }
    @Override public Connection getConnection() { return connection; }
    @Override public int getResultSetType() { return ResultSet.TYPE_FORWARD_ONLY; }
    @Override public int getResultSetConcurrency() { return ResultSet.CONCUR_READ_ONLY; }
    @Override public int getResultSetHoldability() { return ResultSet.HOLD_CURSORS_OVER_COMMIT; }
    @Override public void setCursorName(String name) throws SQLException { throw Errors.unsupported("named cursors"); }

    /** Liquibase and Flyway call it for each statement. An escape is never processed, and so is a syntax error. */
    @Override public void setEscapeProcessing(boolean isOn) { }
}
