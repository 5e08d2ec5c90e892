package org.grizzlydb.jdbc;

import static org.grizzlydb.jdbc.Errors.unsupported;

import java.sql.Array;
import java.sql.Blob;
import java.sql.CallableStatement;
import java.sql.Clob;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.NClob;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.SQLXML;
import java.sql.Savepoint;
import java.sql.Statement;
import java.sql.Struct;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.logging.Level;
import org.grizzlydb.jdbc.Hrana.Step;

/** Turns JDBC's settings into the mode of a Session. A transaction begins with its first statement. */
public final class GrizzlyConnection implements Connection, Unwrappable {
    private static final Step BEGIN = Step.parse("BEGIN");
    private static final Step BEGIN_IMMEDIATE = Step.parse("BEGIN IMMEDIATE");
    private static final Step BEGIN_READONLY = Step.parse("BEGIN READONLY");

    final Settings settings;

    private final Requests requests;
    private final Session session;
    private final Properties clientInfo = new Properties();
    private boolean isAutoCommit = true;
    private boolean isReadOnly;
    private int isolation;
    private int savepointCount;
    private volatile boolean isClosed;

    private GrizzlyConnection(Settings settings) throws SQLException {
        this.settings = settings;
        requests = new Requests(settings);
        session = new Session(requests);
        isolation = defaultIsolation();
        applyMode();
    }

    /** It fails if the URL, the token or a certificate is wrong. */
    static GrizzlyConnection open(String url, Properties properties, int timeoutSeconds) throws SQLException {
        Settings settings = new Settings(url, properties == null ? new Properties() : properties, System.getenv());
        GrizzlyConnection connection = new GrizzlyConnection(settings);
        try {
            connection.session.open(connection.newCall(timeoutSeconds));
        } catch (SQLException e) {
            connection.close();
            throw e;
        }
        return connection;
    }

    /** 0 stands for the option `timeout`. */
    Call newCall(int timeoutSeconds) {
        return new Call(timeoutSeconds > 0 ? TimeUnit.SECONDS.toMillis(timeoutSeconds) : settings.timeoutMs);
    }

    Session session() throws SQLException {
        checkOpen();
        return session;
    }

    void cancel(Call call) throws SQLException {
        try {
            requests.cancel(call);
        } catch (Failure failure) {
            throw Errors.of(failure, false, call);
        }
    }

    /** Reads the catalog. It begins no transaction, because that would take the write lock. */
    ResultSet lookUp(String sql, Object... arguments) throws SQLException {
        Object[] values = new Object[arguments.length];
        for (int i = 0; i < values.length; i++) {
            values[i] = Values.store(arguments[i], settings.dates);
        }
        return new GrizzlyResultSet(null, session().query(Step.parse(sql, values), newCall(0), false),
                settings.dates, 0);
    }

    String url() {
        return settings.urlWithoutToken;
    }

    int defaultIsolation() {
        return settings.kindPath.equals(Settings.READ_COMMITTED_PATH) ? TRANSACTION_READ_COMMITTED
                : TRANSACTION_SERIALIZABLE;
    }

    private void checkOpen() throws SQLException {
        if (isClosed) {
            throw Errors.create("the connection is closed", Errors.CLOSED);
        }
    }

    // ---- transactions

    private void applyMode() {
        boolean isReadCommitted = isolation == TRANSACTION_READ_COMMITTED;
        session.setMode(new Session.Mode(isAutoCommit, isReadOnly,
                isReadOnly ? BEGIN_READONLY : isReadCommitted ? BEGIN : BEGIN_IMMEDIATE,
                isReadCommitted ? Settings.READ_COMMITTED_PATH : settings.kindPath));
    }

    @Override
    public void setAutoCommit(boolean autoCommit) throws SQLException {
        if (session().isInTransaction() && autoCommit && !isAutoCommit) {
            commit();
        }
        isAutoCommit = autoCommit;
        applyMode();
    }

    @Override
    public void setReadOnly(boolean readOnly) throws SQLException {
        refuseInTransaction(readOnly != isReadOnly, "read-only mode");
        isReadOnly = readOnly;
        applyMode();
    }

    /** As in PostgreSQL, a level may give more than it asks for. */
    @Override
    public void setTransactionIsolation(int level) throws SQLException {
        int given = switch (level) {
            case TRANSACTION_READ_UNCOMMITTED, TRANSACTION_READ_COMMITTED -> TRANSACTION_READ_COMMITTED;
            case TRANSACTION_REPEATABLE_READ, TRANSACTION_SERIALIZABLE -> TRANSACTION_SERIALIZABLE;
            default -> throw unsupported("the isolation level " + level);
        };
        refuseInTransaction(given != isolation, "the isolation level");
        isolation = given;
        applyMode();
    }

    private void refuseInTransaction(boolean isChange, String what) throws SQLException {
        if (session().isOpen() && isChange) {
            throw Errors.create(what + " cannot change in a transaction", "25001");
        }
    }

    @Override public void commit() throws SQLException { control(Step.COMMIT); }
    @Override public void rollback() throws SQLException { control(Step.ROLLBACK); }

    private void control(Step step) throws SQLException {
        if (!session().isInTransaction() && isAutoCommit) {
            throw Errors.create(step.sql().text() + " needs a transaction, but auto-commit is on", "25P01");
        }
        session.execute(step, newCall(0));
    }

    /** Each has a name of its own in SQL, because a program may use one twice. */
    public record Mark(GrizzlyConnection connection, int id, String name) implements Savepoint {
        @Override
        public int getSavepointId() throws SQLException {
            if (name != null) {
                throw Errors.create("a named savepoint has no id", Errors.WRONG_STATE);
            }
            return id;
        }

        @Override
        public String getSavepointName() throws SQLException {
            if (name == null) {
                throw Errors.create("the savepoint has no name", Errors.WRONG_STATE);
            }
            return name;
        }
    }

    @Override
    public Savepoint setSavepoint(String name) throws SQLException {
        Savepoint savepoint = new Mark(this, ++savepointCount, name);
        control("SAVEPOINT ", savepoint);
        return savepoint;
    }

    @Override public Savepoint setSavepoint() throws SQLException { return setSavepoint(null); }
    @Override public void rollback(Savepoint savepoint) throws SQLException { control("ROLLBACK TO ", savepoint); }
    @Override public void releaseSavepoint(Savepoint savepoint) throws SQLException { control("RELEASE ", savepoint); }

    private void control(String verb, Savepoint savepoint) throws SQLException {
        if (!(savepoint instanceof Mark mark) || mark.connection != this) {
            throw Errors.create("the savepoint is not one of this connection", "3B001");
        }
        control(Step.parse(verb + "jdbc_savepoint_" + mark.id));
    }

    @Override
    public boolean getAutoCommit() throws SQLException {
        checkOpen();
        return isAutoCommit;
    }

    @Override public boolean isReadOnly() { return isReadOnly; }
    @Override public int getTransactionIsolation() { return isolation; }

    // ---- statements

    @Override
    public Statement createStatement(int type, int concurrency, int holdability) throws SQLException {
        checkResults(type, concurrency);
        return new GrizzlyStatement(this);
    }

    @Override
    public PreparedStatement prepareStatement(String sql, int type, int concurrency, int holdability)
            throws SQLException {
        checkResults(type, concurrency);
        return prepare(sql, Keys.NOT_REQUESTED);
    }

    private void checkResults(int type, int concurrency) throws SQLException {
        checkOpen();
        if (type != ResultSet.TYPE_FORWARD_ONLY || concurrency != ResultSet.CONCUR_READ_ONLY) {
            throw unsupported("results that scroll or can be updated");
        }
    }

    private PreparedStatement prepare(String sql, Keys keys) throws SQLException {
        checkOpen();
        return new GrizzlyPreparedStatement(this, sql, keys);
    }

    @Override
    public Statement createStatement() throws SQLException {
        return createStatement(ResultSet.TYPE_FORWARD_ONLY, ResultSet.CONCUR_READ_ONLY);
    }

    @Override
    public Statement createStatement(int type, int concurrency) throws SQLException {
        return createStatement(type, concurrency, getHoldability());
    }

    @Override
    public PreparedStatement prepareStatement(String sql, int type, int concurrency) throws SQLException {
        return prepareStatement(sql, type, concurrency, getHoldability());
    }

    @Override
    public PreparedStatement prepareStatement(String sql) throws SQLException {
        return prepare(sql, Keys.NOT_REQUESTED);
    }

    @Override
    public PreparedStatement prepareStatement(String sql, int autoGeneratedKeys) throws SQLException {
        return prepare(sql, Keys.of(autoGeneratedKeys));
    }

    @Override
    public PreparedStatement prepareStatement(String sql, int[] columns) throws SQLException {
        return prepare(sql, Keys.of(columns));
    }

    @Override
    public PreparedStatement prepareStatement(String sql, String[] columns) throws SQLException {
        return prepare(sql, Keys.of(columns));
    }

    @Override
    public DatabaseMetaData getMetaData() throws SQLException {
        checkOpen();
        return new GrizzlyDatabaseMetaData(this);
    }

    // ---- the connection itself

    @Override
    public boolean isValid(int timeoutSeconds) throws SQLException {
        GrizzlyStatement.checkNotNegative(timeoutSeconds);
        try {
            long timeoutMs = newCall(timeoutSeconds).timeoutMs;
            session().check(new Call(timeoutMs, timeoutMs));
            return true;
        } catch (SQLException e) {
            GrizzlyDriver.LOGGER.log(Level.FINE, "the connection is not valid", e);
            return false;
        }
    }

    @Override
    public void setNetworkTimeout(Executor executor, int timeoutMs) throws SQLException {
        checkOpen();
        requests.setNetworkTimeoutMs(GrizzlyStatement.checkNotNegative(timeoutMs));
    }

    @Override
    public void close() {
        if (!isClosed) {
            isClosed = true;
            session.close();
        }
    }

    @Override
    public void abort(Executor executor) throws SQLException {
        if (executor == null) {
            throw Errors.create("the executor is missing", Errors.WRONG_ARGUMENT);
        }
        if (!isClosed) {
            isClosed = true;
            requests.abort(executor);
        }
    }

    /** Results outlive their transaction whichever value is set. */
    @Override
    public void setHoldability(int holdability) throws SQLException {
        if (holdability != ResultSet.HOLD_CURSORS_OVER_COMMIT && holdability != ResultSet.CLOSE_CURSORS_AT_COMMIT) {
            throw unsupported("the holdability " + holdability);
        }
    }

    @Override
    public void setClientInfo(String name, String value) {
        clientInfo.compute(name, (key, old) -> value);
    }

    @Override
    public void setClientInfo(Properties properties) {
        clientInfo.clear();
        clientInfo.putAll(properties);
    }

    @Override
    public void setTypeMap(Map<String, Class<?>> map) throws SQLException {
        if (map != null && !map.isEmpty()) {
            throw unsupported("user-defined types");
        }
    }

    @Override public boolean isClosed() { return isClosed; }
    @Override public int getNetworkTimeout() { return requests.networkTimeoutMs(); }
    @Override public int getHoldability() { return ResultSet.HOLD_CURSORS_OVER_COMMIT; }
    @Override public String getClientInfo(String name) { return clientInfo.getProperty(name); }
    @Override public Properties getClientInfo() { return (Properties) clientInfo.clone(); }
    @Override public Map<String, Class<?>> getTypeMap() { return new HashMap<>(); }
    @Override public String nativeSQL(String sql) { return sql; }
    @Override public SQLWarning getWarnings() { return null; }
    @Override public void clearWarnings() { }

    // JDBC has a driver without catalogs and schemas ignore them.
    @Override public void setCatalog(String catalog) { }
    @Override public String getCatalog() { return null; }
    @Override public void setSchema(String schema) { }
    @Override public String getSchema() { return null; }

    @Override public Blob createBlob() throws SQLException { throw unsupported("createBlob; use setBytes"); }
    @Override public Clob createClob() throws SQLException { throw unsupported("createClob; use setString"); }
    @Override public NClob createNClob() throws SQLException { throw unsupported("createNClob; use setString"); }
    @Override public SQLXML createSQLXML() throws SQLException { throw unsupported("XML"); }
    @Override public Array createArrayOf(String type, Object[] all) throws SQLException { throw unsupported("arrays"); }
    @Override public Struct createStruct(String type, Object[] all) throws SQLException { throw unsupported("Struct"); }
    @Override public CallableStatement prepareCall(String sql) throws SQLException { throw unsupported("procedures"); }

    @Override
    public CallableStatement prepareCall(String sql, int type, int concurrency) throws SQLException {
        return prepareCall(sql);
    }

    @Override
    public CallableStatement prepareCall(String sql, int type, int concurrency, int holdability) throws SQLException {
        return prepareCall(sql);
    }
}
