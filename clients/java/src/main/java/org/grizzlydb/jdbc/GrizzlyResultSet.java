package org.grizzlydb.jdbc;

import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.io.Reader;
import java.io.StringReader;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.math.RoundingMode;
import java.net.MalformedURLException;
import java.net.URI;
import java.net.URL;
import java.nio.ByteBuffer;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.Date;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Time;
import java.sql.Timestamp;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.OffsetTime;
import java.time.ZonedDateTime;
import java.util.Calendar;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;

/** The position in a result, and the getters of its current row. */
public final class GrizzlyResultSet extends ForwardOnlyResultSet {
    private interface Getter {
        Object get(GrizzlyResultSet result, int column) throws SQLException;
    }

    private static final Map<Class<?>, Getter> GETTERS = Map.ofEntries(
            getter(Object.class, ResultSet::getObject), getter(String.class, ResultSet::getString),
            getter(Boolean.class, ResultSet::getBoolean), getter(Byte.class, ResultSet::getByte),
            getter(Short.class, ResultSet::getShort), getter(Integer.class, ResultSet::getInt),
            getter(Long.class, ResultSet::getLong), getter(Float.class, ResultSet::getFloat),
            getter(Double.class, ResultSet::getDouble), getter(BigDecimal.class, ResultSet::getBigDecimal),
            getter(BigInteger.class, (r, c) -> r.getBigDecimal(c).toBigInteger()),
            getter(byte[].class, ResultSet::getBytes), getter(UUID.class, GrizzlyResultSet::getUuid),
            getter(Blob.class, ResultSet::getBlob), getter(Clob.class, ResultSet::getClob),
            getter(Date.class, ResultSet::getDate), getter(Time.class, ResultSet::getTime),
            getter(Timestamp.class, ResultSet::getTimestamp), getter(java.util.Date.class, ResultSet::getTimestamp),
            getter(LocalDateTime.class, (r, c) -> r.dates.toLocal(r.value(c))),
            getter(LocalDate.class, (r, c) -> map(r.dates.toLocal(r.value(c)), LocalDateTime::toLocalDate)),
            getter(LocalTime.class, (r, c) -> map(r.dates.toLocal(r.value(c)), LocalDateTime::toLocalTime)),
            getter(OffsetDateTime.class, (r, c) -> r.dates.toOffset(r.value(c))),
            getter(OffsetTime.class, (r, c) -> map(r.dates.toOffset(r.value(c)), OffsetDateTime::toOffsetTime)),
            getter(ZonedDateTime.class, (r, c) -> map(r.dates.toOffset(r.value(c)), OffsetDateTime::toZonedDateTime)),
            getter(Instant.class, (r, c) -> map(r.getTimestamp(c), Timestamp::toInstant)));
    private static final int UUID_BYTES = 16;

    /** It is null for the results of DatabaseMetaData. */
    private final GrizzlyStatement statement;
    private final Rows rows;
    private final Dates dates;
    private final long maxRows;
    private Map<String, Integer> columnsByLabel;
    /** It is null before the first row, after the last, and once the result is closed. */
    private Object[] row;
    private long rowNumber;
    private int fetchSize;
    private boolean wasNull;
    private boolean isClosed;

    /** A maxRows of 0 means no limit. */
    GrizzlyResultSet(GrizzlyStatement statement, Rows rows, Dates dates, long maxRows) {
        this.statement = statement;
        this.rows = rows;
        this.dates = dates;
        this.maxRows = maxRows == 0 ? Long.MAX_VALUE : maxRows;
    }

    static ResultSet of(List<String> labels, List<Object[]> rows) {
        List<Column> columns = labels.stream().map(label -> new Column(label, "")).toList();
        return new GrizzlyResultSet(null, new Rows(columns, rows), new Dates("integer", "milliseconds", null), 0);
    }

    private static Map.Entry<Class<?>, Getter> getter(Class<?> type, Getter getter) {
        return Map.entry(type, getter);
    }

    private static <A, B> B map(A value, Function<A, B> function) {
        return value == null ? null : function.apply(value);
    }

    // ---- the position

    @Override
    public boolean next() throws SQLException {
        checkOpen();
        row = null;
        if (rowNumber == maxRows) {
            rows.close();
        }
        row = rows.next();
        rowNumber += row == null ? 0 : 1;
        return row != null;
    }

    @Override
    public void close() throws SQLException {
        if (!isClosed) {
            isClosed = true;
            row = null;
            rows.close();
            if (statement != null) {
                statement.onClosed(this);
            }
        }
    }

    private void checkOpen() throws SQLException {
        if (isClosed()) {
            throw Errors.create("the result is closed", "24000");
        }
    }

    @Override
    public void setFetchDirection(int direction) throws SQLException {
        if (direction != FETCH_FORWARD) {
            throw scrolling();
        }
    }

    @Override
    public boolean isLast() throws SQLException {
        return row != null && (rowNumber == maxRows || rows.peek() == null);
    }

    @Override public boolean isClosed() { return isClosed || statement != null && statement.isClosed(); }
    @Override public boolean isBeforeFirst() throws SQLException { return rowNumber == 0 && rows.peek() != null; }
    @Override public boolean isFirst() { return row != null && rowNumber == 1; }
    @Override public boolean isAfterLast() { return row == null && rowNumber > 0; }
    @Override public int getRow() { return row == null ? 0 : GrizzlyStatement.narrow(rowNumber); }
    @Override public void setFetchSize(int n) throws SQLException { fetchSize = GrizzlyStatement.checkNotNegative(n); }
    @Override public int getFetchSize() { return fetchSize; }
    @Override public Statement getStatement() { return statement; }

    // ---- columns

    @Override
    public ResultSetMetaData getMetaData() throws SQLException {
        checkOpen();
        return new GrizzlyResultSetMetaData(rows.columns(), row == null ? rows.peek() : row);
    }

    @Override
    public int findColumn(String label) throws SQLException {
        checkOpen();
        columnsByLabel = columnsByLabel == null ? new HashMap<>() : columnsByLabel;
        Integer known = columnsByLabel.get(label);
        if (known != null) {
            return known;
        }
        for (int i = 0; i < rows.columns().size(); i++) {
            if (rows.columns().get(i).name().equalsIgnoreCase(label)) {
                columnsByLabel.put(label, i + 1);
                return i + 1;
            }
        }
        throw Errors.create("the result has no column " + label, "42703");
    }

    /** Programs for sqlite-jdbc may read the first row without next(), as in executeQuery(sql).getInt(1). */
    private Object value(int column) throws SQLException {
        Object[] current = row == null && rowNumber == 0 ? rows.peek() : row;
        if (current == null) {
            checkOpen();
            throw Errors.create("the result is not on a row", "24000");
        }
        Object value = current[GrizzlyParameterMetaData.checkIndex(column, current.length) - 1];
        wasNull = value == null;
        return value;
    }

    @Override
    public <T> T getObject(int column, Class<T> type) throws SQLException {
        Getter getter = type == null ? null : GETTERS.get(type);
        if (getter == null) {
            throw Errors.unsupported("reading a value as " + type);
        }
        Object value = value(column);
        if (value != null && !(value instanceof Number) && Number.class.isAssignableFrom(type)) {
            Values.toDecimal(value); // It refuses what getInt() would read as 0, or only in part.
        }
        return value == null ? null : type.cast(getter.get(this, column));
    }

    @Override
    public Object getObject(int column, Map<String, Class<?>> map) throws SQLException {
        if (map != null && !map.isEmpty()) {
            throw Errors.unsupported("user-defined types");
        }
        return getObject(column);
    }

    private UUID getUuid(int column) throws SQLException {
        if (value(column) instanceof byte[] bytes && bytes.length == UUID_BYTES) {
            ByteBuffer halves = ByteBuffer.wrap(bytes);
            return new UUID(halves.getLong(), halves.getLong());
        }
        try {
            return UUID.fromString(getString(column));
        } catch (IllegalArgumentException e) {
            throw Values.isNot("a UUID", value(column));
        }
    }

    @Override
    public URL getURL(int column) throws SQLException {
        try {
            return value(column) == null ? null : URI.create(getString(column)).toURL();
        } catch (IllegalArgumentException | MalformedURLException e) {
            throw Values.isNot("a URL", value(column));
        }
    }

    @Override @Deprecated
    public BigDecimal getBigDecimal(int column, int scale) throws SQLException {
        return map(getBigDecimal(column), number -> number.setScale(scale, RoundingMode.HALF_UP));
    }

    @Override
    public byte getByte(int column) throws SQLException {
        return (byte) Values.toLong(value(column), Byte.MIN_VALUE, Byte.MAX_VALUE);
    }

    @Override
    public short getShort(int column) throws SQLException {
        return (short) Values.toLong(value(column), Short.MIN_VALUE, Short.MAX_VALUE);
    }

    @Override
    public int getInt(int column) throws SQLException {
        return (int) Values.toLong(value(column), Integer.MIN_VALUE, Integer.MAX_VALUE);
    }

    @Override
    public long getLong(int column) throws SQLException {
        return Values.toLong(value(column), Long.MIN_VALUE, Long.MAX_VALUE);
    }

    @Override
    public Timestamp getTimestamp(int column, Calendar zone) throws SQLException {
        return dates.toTimestamp(value(column), zone);
    }

    @Override
    public Date getDate(int column, Calendar zone) throws SQLException {
        return map(getTimestamp(column, zone), timestamp -> new Date(timestamp.getTime()));
    }

    @Override
    public Time getTime(int column, Calendar zone) throws SQLException {
        return map(getTimestamp(column, zone), timestamp -> new Time(timestamp.getTime()));
    }

    @Override
    public InputStream getBinaryStream(int column) throws SQLException {
        return map(getBytes(column), ByteArrayInputStream::new);
    }

    @Override
    public Reader getCharacterStream(int column) throws SQLException {
        return map(getString(column), StringReader::new);
    }

    @Override public boolean wasNull() { return wasNull; }
    @Override public Object getObject(int column) throws SQLException { return Values.toObject(value(column)); }
    @Override public String getString(int column) throws SQLException { return Values.toText(value(column)); }
    @Override public String getNString(int column) throws SQLException { return getString(column); }
    @Override public byte[] getBytes(int column) throws SQLException { return Values.toBytes(value(column)); }
    @Override public Blob getBlob(int column) throws SQLException { return Values.toBlob(value(column)); }
    @Override public Clob getClob(int column) throws SQLException { return Values.toClob(value(column)); }
    @Override public double getDouble(int column) throws SQLException { return Values.toDouble(value(column)); }
    @Override public float getFloat(int column) throws SQLException { return (float) getDouble(column); }
    @Override public boolean getBoolean(int column) throws SQLException { return getDouble(column) != 0; }
    @Override public BigDecimal getBigDecimal(int at) throws SQLException { return Values.toDecimal(value(at)); }
    @Override public Date getDate(int column) throws SQLException { return getDate(column, null); }
    @Override public Time getTime(int column) throws SQLException { return getTime(column, null); }
    @Override public Timestamp getTimestamp(int column) throws SQLException { return getTimestamp(column, null); }
    @Override public InputStream getAsciiStream(int column) throws SQLException { return getBinaryStream(column); }
    @Override public Reader getNCharacterStream(int column) throws SQLException { return getCharacterStream(column); }
}
