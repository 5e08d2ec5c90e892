package org.grizzlydb.jdbc;

import java.io.IOException;
import java.io.InputStream;
import java.io.Reader;
import java.math.BigDecimal;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import java.sql.Array;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.Date;
import java.sql.NClob;
import java.sql.ParameterMetaData;
import java.sql.PreparedStatement;
import java.sql.Ref;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.RowId;
import java.sql.SQLException;
import java.sql.SQLType;
import java.sql.SQLXML;
import java.sql.Time;
import java.sql.Timestamp;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Calendar;
import java.util.List;

/** SQL and the values of its parameters. The server first sees it when it runs, and caches it by its text. */
public final class GrizzlyPreparedStatement extends GrizzlyStatement implements PreparedStatement {
    private static final Object UNSET = new Object();
    /** Like any negative length of a stream, it means up to the end. */
    private static final long ALL = -1;
    private static final int CHUNK_CHARS = 8192;

    private final List<Sql> script;
    private final Keys keys;
    private final Dates dates;
    private final Object[] values;

    GrizzlyPreparedStatement(GrizzlyConnection connection, String text, Keys keys) {
        super(connection);
        this.script = Sql.split(text);
        this.keys = keys;
        this.dates = connection.settings.dates;
        this.values = new Object[script.stream().mapToInt(Sql::parameterCount).sum()];
        clearParameters();
        setPoolable(true);
    }

    @Override
    List<Bound> parse(String script) throws SQLException {
        throw Errors.create("a prepared statement cannot run other SQL", Errors.WRONG_STATE);
    }

    private List<Bound> bound() throws SQLException {
        checkOpen();
        for (int i = 0; i < values.length; i++) {
            if (values[i] == UNSET) {
                throw Errors.create("the parameter " + (i + 1) + " has no value", "07001");
            }
        }
        List<Bound> bound = new ArrayList<>(script.size());
        int first = 0;
        for (Sql sql : script) {
            bound.add(new Bound(sql, Arrays.copyOfRange(values, first, first + sql.parameterCount())));
            first += sql.parameterCount();
        }
        return bound;
    }

    @Override
    public long executeLargeUpdate() throws SQLException {
        if (script.size() == 1 && script.get(0).kind() == Sql.Kind.QUERY) {
            throw Errors.create("executeUpdate() cannot run a query", "0100E");
        }
        return runUpdate(bound(), keys);
    }

    @Override public int executeUpdate() throws SQLException { return narrow(executeLargeUpdate()); }
    @Override public ResultSet executeQuery() throws SQLException { return runQuery(bound()); }
    @Override public boolean execute() throws SQLException { return run(bound(), keys); }
    @Override public void addBatch() throws SQLException { addToBatch(bound()); }
    @Override public long[] executeLargeBatch() throws SQLException { return runBatch(keys); }
    @Override public ParameterMetaData getParameterMetaData() { return new GrizzlyParameterMetaData(values.length); }

    @Override
    public ResultSetMetaData getMetaData() throws SQLException {
        ResultSet current = getResultSet();
        if (current != null && !current.isClosed()) {
            return current.getMetaData();
        }
        List<Column> columns = script.isEmpty() ? List.of()
                : connection.session().describe(script.get(0), connection.newCall(getQueryTimeout()));
        return columns.isEmpty() ? null : new GrizzlyResultSetMetaData(columns, null);
    }

    // ---- values

    private void set(int index, Object value) throws SQLException {
        checkOpen();
        values[GrizzlyParameterMetaData.checkIndex(index, values.length) - 1] = value;
    }

    @Override
    public void setObject(int index, Object x) throws SQLException {
        set(index, x instanceof InputStream in ? bytes(in, ALL)
                : x instanceof Reader in ? text(in, ALL) : Values.store(x, dates));
    }

    @Override public void clearParameters() { Arrays.fill(values, UNSET); }
    @Override public void setArray(int index, Array x) throws SQLException { throw Errors.unsupported("Array"); }
    @Override public void setRef(int index, Ref x) throws SQLException { throw Errors.unsupported("Ref"); }
    @Override public void setRowId(int index, RowId x) throws SQLException { throw Errors.unsupported("RowId"); }
    @Override public void setSQLXML(int index, SQLXML x) throws SQLException { throw Errors.unsupported("SQLXML"); }
    @Override public void setByte(int index, byte x) throws SQLException { setLong(index, x); }
    @Override public void setInt(int index, int x) throws SQLException { setLong(index, x); }
    @Override public void setLong(int index, long x) throws SQLException { set(index, x); }
    @Override public void setBoolean(int index, boolean x) throws SQLException { setObject(index, x); }
    @Override public void setShort(int index, short x) throws SQLException { setObject(index, x); }
    @Override public void setFloat(int index, float x) throws SQLException { setObject(index, x); }
    @Override public void setDouble(int index, double x) throws SQLException { setObject(index, x); }
    @Override public void setBigDecimal(int index, BigDecimal x) throws SQLException { setObject(index, x); }
    @Override public void setString(int index, String x) throws SQLException { setObject(index, x); }
    @Override public void setNString(int index, String x) throws SQLException { setObject(index, x); }
    @Override public void setBytes(int index, byte[] x) throws SQLException { setObject(index, x); }
    @Override public void setDate(int index, Date x) throws SQLException { setObject(index, x); }
    @Override public void setTime(int index, Time x) throws SQLException { setObject(index, x); }
    @Override public void setTimestamp(int index, Timestamp x) throws SQLException { setObject(index, x); }
    @Override public void setBlob(int index, Blob x) throws SQLException { setObject(index, x); }
    @Override public void setClob(int index, Clob x) throws SQLException { setObject(index, x); }
    @Override public void setURL(int index, URL x) throws SQLException { setObject(index, x); }
    @Override public void setNClob(int index, NClob x) throws SQLException { setObject(index, x); }
    @Override public void setNull(int index, int type) throws SQLException { set(index, null); }
    @Override public void setNull(int index, int type, String name) throws SQLException { set(index, null); }
    @Override public void setObject(int index, Object x, int type) throws SQLException { setObject(index, x); }
    @Override public void setObject(int index, Object x, SQLType type) throws SQLException { setObject(index, x); }

    @Override
    public void setObject(int index, Object x, int type, int scale) throws SQLException { setObject(index, x); }

    @Override
    public void setObject(int index, Object x, SQLType type, int scale) throws SQLException { setObject(index, x); }

    @Override
    public void setDate(int index, Date x, Calendar zone) throws SQLException { set(index, dates.store(x, zone)); }

    @Override
    public void setTime(int index, Time x, Calendar zone) throws SQLException { set(index, dates.store(x, zone)); }

    @Override
    public void setTimestamp(int index, Timestamp x, Calendar zone) throws SQLException {
        set(index, dates.store(x, zone));
    }

    // ---- streams

    private static long limitOf(long length) {
        return length < 0 ? Long.MAX_VALUE : length;
    }

    private static byte[] bytes(InputStream in, long length) throws SQLException {
        try {
            byte[] bytes = in == null ? null : in.readNBytes(narrow(limitOf(length)));
            checkLength(in == null ? length : bytes.length, length);
            return bytes;
        } catch (IOException e) {
            throw unreadable(e);
        }
    }

    private static String text(InputStream in, long length) throws SQLException {
        return in == null ? null : new String(bytes(in, length), StandardCharsets.UTF_8);
    }

    private static String text(Reader in, long length) throws SQLException {
        if (in == null) {
            return null;
        }
        StringBuilder text = new StringBuilder();
        char[] chunk = new char[CHUNK_CHARS];
        long limit = limitOf(length);
        try {
            for (int count = 0; count >= 0 && text.length() < limit;) {
                count = in.read(chunk, 0, (int) Math.min(chunk.length, limit - text.length()));
                text.append(chunk, 0, Math.max(count, 0));
            }
        } catch (IOException e) {
            throw unreadable(e);
        }
        return text.toString();
    }

    private static void checkLength(long found, long announced) throws IOException {
        if (announced >= 0 && found != announced) {
            throw new IOException("it has " + found + " bytes instead of " + announced);
        }
    }

    private static SQLException unreadable(IOException cause) {
        return new SQLException("cannot read the stream of a parameter: " + cause.getMessage(), "58030", cause);
    }

    @Override public void setBinaryStream(int i, InputStream x) throws SQLException { set(i, bytes(x, ALL)); }
    @Override public void setBinaryStream(int i, InputStream x, long n) throws SQLException { set(i, bytes(x, n)); }
    @Override public void setBinaryStream(int i, InputStream x, int n) throws SQLException { set(i, bytes(x, n)); }
    @Override public void setBlob(int i, InputStream x) throws SQLException { set(i, bytes(x, ALL)); }
    @Override public void setBlob(int i, InputStream x, long n) throws SQLException { set(i, bytes(x, n)); }
    @Override public void setAsciiStream(int i, InputStream x) throws SQLException { set(i, text(x, ALL)); }
    @Override public void setAsciiStream(int i, InputStream x, long n) throws SQLException { set(i, text(x, n)); }
    @Override public void setAsciiStream(int i, InputStream x, int n) throws SQLException { set(i, text(x, n)); }
    @Override public void setCharacterStream(int i, Reader x) throws SQLException { set(i, text(x, ALL)); }
    @Override public void setCharacterStream(int i, Reader x, long n) throws SQLException { set(i, text(x, n)); }
    @Override public void setCharacterStream(int i, Reader x, int n) throws SQLException { set(i, text(x, n)); }
    @Override public void setNCharacterStream(int i, Reader x) throws SQLException { set(i, text(x, ALL)); }
    @Override public void setNCharacterStream(int i, Reader x, long n) throws SQLException { set(i, text(x, n)); }
    @Override public void setClob(int i, Reader x) throws SQLException { set(i, text(x, ALL)); }
    @Override public void setClob(int i, Reader x, long n) throws SQLException { set(i, text(x, n)); }
    @Override public void setNClob(int i, Reader x) throws SQLException { set(i, text(x, ALL)); }
    @Override public void setNClob(int i, Reader x, long n) throws SQLException { set(i, text(x, n)); }

    @Override @Deprecated
    public void setUnicodeStream(int i, InputStream x, int n) throws SQLException { set(i, text(x, n)); }
}
