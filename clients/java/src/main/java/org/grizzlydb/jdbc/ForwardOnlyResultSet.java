package org.grizzlydb.jdbc;

import static org.grizzlydb.jdbc.Errors.unsupported;

import java.io.InputStream;
import java.io.Reader;
import java.math.BigDecimal;
import java.net.URL;
import java.sql.Array;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.Date;
import java.sql.NClob;
import java.sql.Ref;
import java.sql.ResultSet;
import java.sql.RowId;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.SQLXML;
import java.sql.Time;
import java.sql.Timestamp;
import java.util.Calendar;
import java.util.Map;

/** The methods of ResultSet that only look up a label, return a constant, or refuse. */
public abstract class ForwardOnlyResultSet implements ResultSet, Unwrappable {
    ForwardOnlyResultSet() {
    }

    static SQLException scrolling() {
        return unsupported("results that scroll");
    }

    private static SQLException updates() {
        return unsupported("results that can be updated");
    }

    @Override public int getType() { return TYPE_FORWARD_ONLY; }
    @Override public int getConcurrency() { return CONCUR_READ_ONLY; }
    @Override public int getHoldability() { return HOLD_CURSORS_OVER_COMMIT; }
    @Override public int getFetchDirection() { return FETCH_FORWARD; }
    @Override public SQLWarning getWarnings() { return null; }
    @Override public void clearWarnings() { }

    // ---- values by label

    @Override public boolean getBoolean(String label) throws SQLException { return getBoolean(findColumn(label)); }
    @Override public byte getByte(String label) throws SQLException { return getByte(findColumn(label)); }
    @Override public short getShort(String label) throws SQLException { return getShort(findColumn(label)); }
    @Override public int getInt(String label) throws SQLException { return getInt(findColumn(label)); }
    @Override public long getLong(String label) throws SQLException { return getLong(findColumn(label)); }
    @Override public float getFloat(String label) throws SQLException { return getFloat(findColumn(label)); }
    @Override public double getDouble(String label) throws SQLException { return getDouble(findColumn(label)); }
    @Override public String getString(String label) throws SQLException { return getString(findColumn(label)); }
    @Override public String getNString(String label) throws SQLException { return getNString(findColumn(label)); }
    @Override public byte[] getBytes(String label) throws SQLException { return getBytes(findColumn(label)); }
    @Override public Date getDate(String label) throws SQLException { return getDate(findColumn(label)); }
    @Override public Time getTime(String label) throws SQLException { return getTime(findColumn(label)); }
    @Override public Object getObject(String label) throws SQLException { return getObject(findColumn(label)); }
    @Override public Blob getBlob(String label) throws SQLException { return getBlob(findColumn(label)); }
    @Override public Clob getClob(String label) throws SQLException { return getClob(findColumn(label)); }
    @Override public URL getURL(String label) throws SQLException { return getURL(findColumn(label)); }

    @Override
    public BigDecimal getBigDecimal(String label) throws SQLException { return getBigDecimal(findColumn(label)); }

    @Override
    public Timestamp getTimestamp(String label) throws SQLException { return getTimestamp(findColumn(label)); }

    @Override
    public InputStream getAsciiStream(String label) throws SQLException { return getAsciiStream(findColumn(label)); }

    @Override
    public InputStream getBinaryStream(String label) throws SQLException { return getBinaryStream(findColumn(label)); }

    @Override
    public Reader getCharacterStream(String label) throws SQLException { return getCharacterStream(findColumn(label)); }

    @Override
    public Reader getNCharacterStream(String label) throws SQLException {
        return getNCharacterStream(findColumn(label));
    }

    @Override
    public Date getDate(String label, Calendar c) throws SQLException { return getDate(findColumn(label), c); }

    @Override
    public Time getTime(String label, Calendar c) throws SQLException { return getTime(findColumn(label), c); }

    @Override
    public Timestamp getTimestamp(String label, Calendar c) throws SQLException {
        return getTimestamp(findColumn(label), c);
    }

    @Override
    public <T> T getObject(String label, Class<T> type) throws SQLException {
        return getObject(findColumn(label), type);
    }

    @Override
    public Object getObject(String label, Map<String, Class<?>> map) throws SQLException {
        return getObject(findColumn(label), map);
    }

    @Override @Deprecated
    public BigDecimal getBigDecimal(String label, int scale) throws SQLException {
        return getBigDecimal(findColumn(label), scale);
    }

    // ---- what SQLite does not have

    @Override public Array getArray(int column) throws SQLException { throw unsupported("Array"); }
    @Override public Array getArray(String label) throws SQLException { throw unsupported("Array"); }
    @Override public NClob getNClob(int column) throws SQLException { throw unsupported("NClob"); }
    @Override public NClob getNClob(String label) throws SQLException { throw unsupported("NClob"); }
    @Override public Ref getRef(int column) throws SQLException { throw unsupported("Ref"); }
    @Override public Ref getRef(String label) throws SQLException { throw unsupported("Ref"); }
    @Override public RowId getRowId(int column) throws SQLException { throw unsupported("RowId"); }
    @Override public RowId getRowId(String label) throws SQLException { throw unsupported("RowId"); }
    @Override public SQLXML getSQLXML(int column) throws SQLException { throw unsupported("SQLXML"); }
    @Override public SQLXML getSQLXML(String label) throws SQLException { throw unsupported("SQLXML"); }
    @Override public String getCursorName() throws SQLException { throw unsupported("named cursors"); }
    @Override public void beforeFirst() throws SQLException { throw scrolling(); }
    @Override public void afterLast() throws SQLException { throw scrolling(); }
    @Override public boolean first() throws SQLException { throw scrolling(); }
    @Override public boolean last() throws SQLException { throw scrolling(); }
    @Override public boolean previous() throws SQLException { throw scrolling(); }
    @Override public boolean absolute(int row) throws SQLException { throw scrolling(); }
    @Override public boolean relative(int rows) throws SQLException { throw scrolling(); }

    @Override @Deprecated
    public InputStream getUnicodeStream(int column) throws SQLException { throw unsupported("getUnicodeStream"); }

    @Override @Deprecated
    public InputStream getUnicodeStream(String label) throws SQLException { throw unsupported("getUnicodeStream"); }

    // ---- updates

    @Override public void insertRow() throws SQLException { throw updates(); }
    @Override public void updateRow() throws SQLException { throw updates(); }
    @Override public void deleteRow() throws SQLException { throw updates(); }
    @Override public void refreshRow() throws SQLException { throw updates(); }
    @Override public void cancelRowUpdates() throws SQLException { throw updates(); }
    @Override public void moveToInsertRow() throws SQLException { throw updates(); }
    @Override public void moveToCurrentRow() throws SQLException { throw updates(); }
    @Override public boolean rowUpdated() throws SQLException { throw updates(); }
    @Override public boolean rowInserted() throws SQLException { throw updates(); }
    @Override public boolean rowDeleted() throws SQLException { throw updates(); }
    @Override public void updateNull(int c) throws SQLException { throw updates(); }
    @Override public void updateNull(String c) throws SQLException { throw updates(); }
    @Override public void updateBoolean(int c, boolean x) throws SQLException { throw updates(); }
    @Override public void updateBoolean(String c, boolean x) throws SQLException { throw updates(); }
    @Override public void updateByte(int c, byte x) throws SQLException { throw updates(); }
    @Override public void updateByte(String c, byte x) throws SQLException { throw updates(); }
    @Override public void updateShort(int c, short x) throws SQLException { throw updates(); }
    @Override public void updateShort(String c, short x) throws SQLException { throw updates(); }
    @Override public void updateInt(int c, int x) throws SQLException { throw updates(); }
    @Override public void updateInt(String c, int x) throws SQLException { throw updates(); }
    @Override public void updateLong(int c, long x) throws SQLException { throw updates(); }
    @Override public void updateLong(String c, long x) throws SQLException { throw updates(); }
    @Override public void updateFloat(int c, float x) throws SQLException { throw updates(); }
    @Override public void updateFloat(String c, float x) throws SQLException { throw updates(); }
    @Override public void updateDouble(int c, double x) throws SQLException { throw updates(); }
    @Override public void updateDouble(String c, double x) throws SQLException { throw updates(); }
    @Override public void updateBigDecimal(int c, BigDecimal x) throws SQLException { throw updates(); }
    @Override public void updateBigDecimal(String c, BigDecimal x) throws SQLException { throw updates(); }
    @Override public void updateString(int c, String x) throws SQLException { throw updates(); }
    @Override public void updateString(String c, String x) throws SQLException { throw updates(); }
    @Override public void updateNString(int c, String x) throws SQLException { throw updates(); }
    @Override public void updateNString(String c, String x) throws SQLException { throw updates(); }
    @Override public void updateBytes(int c, byte[] x) throws SQLException { throw updates(); }
    @Override public void updateBytes(String c, byte[] x) throws SQLException { throw updates(); }
    @Override public void updateDate(int c, Date x) throws SQLException { throw updates(); }
    @Override public void updateDate(String c, Date x) throws SQLException { throw updates(); }
    @Override public void updateTime(int c, Time x) throws SQLException { throw updates(); }
    @Override public void updateTime(String c, Time x) throws SQLException { throw updates(); }
    @Override public void updateTimestamp(int c, Timestamp x) throws SQLException { throw updates(); }
    @Override public void updateTimestamp(String c, Timestamp x) throws SQLException { throw updates(); }
    @Override public void updateObject(int c, Object x) throws SQLException { throw updates(); }
    @Override public void updateObject(String c, Object x) throws SQLException { throw updates(); }
    @Override public void updateBlob(int c, Blob x) throws SQLException { throw updates(); }
    @Override public void updateBlob(String c, Blob x) throws SQLException { throw updates(); }
    @Override public void updateClob(int c, Clob x) throws SQLException { throw updates(); }
    @Override public void updateClob(String c, Clob x) throws SQLException { throw updates(); }
    @Override public void updateArray(int c, Array x) throws SQLException { throw updates(); }
    @Override public void updateArray(String c, Array x) throws SQLException { throw updates(); }
    @Override public void updateNClob(int c, NClob x) throws SQLException { throw updates(); }
    @Override public void updateNClob(String c, NClob x) throws SQLException { throw updates(); }
    @Override public void updateRef(int c, Ref x) throws SQLException { throw updates(); }
    @Override public void updateRef(String c, Ref x) throws SQLException { throw updates(); }
    @Override public void updateRowId(int c, RowId x) throws SQLException { throw updates(); }
    @Override public void updateRowId(String c, RowId x) throws SQLException { throw updates(); }
    @Override public void updateSQLXML(int c, SQLXML x) throws SQLException { throw updates(); }
    @Override public void updateSQLXML(String c, SQLXML x) throws SQLException { throw updates(); }
    @Override public void updateObject(int c, Object x, int scale) throws SQLException { throw updates(); }
    @Override public void updateObject(String c, Object x, int scale) throws SQLException { throw updates(); }
    @Override public void updateAsciiStream(int c, InputStream x) throws SQLException { throw updates(); }
    @Override public void updateAsciiStream(String c, InputStream x) throws SQLException { throw updates(); }
    @Override public void updateAsciiStream(int c, InputStream x, long n) throws SQLException { throw updates(); }
    @Override public void updateAsciiStream(String c, InputStream x, long n) throws SQLException { throw updates(); }
    @Override public void updateAsciiStream(int c, InputStream x, int n) throws SQLException { throw updates(); }
    @Override public void updateAsciiStream(String c, InputStream x, int n) throws SQLException { throw updates(); }
    @Override public void updateBinaryStream(int c, InputStream x) throws SQLException { throw updates(); }
    @Override public void updateBinaryStream(String c, InputStream x) throws SQLException { throw updates(); }
    @Override public void updateBinaryStream(int c, InputStream x, long n) throws SQLException { throw updates(); }
    @Override public void updateBinaryStream(String c, InputStream x, long n) throws SQLException { throw updates(); }
    @Override public void updateBinaryStream(int c, InputStream x, int n) throws SQLException { throw updates(); }
    @Override public void updateBinaryStream(String c, InputStream x, int n) throws SQLException { throw updates(); }
    @Override public void updateCharacterStream(int c, Reader x) throws SQLException { throw updates(); }
    @Override public void updateCharacterStream(String c, Reader x) throws SQLException { throw updates(); }
    @Override public void updateCharacterStream(int c, Reader x, long n) throws SQLException { throw updates(); }
    @Override public void updateCharacterStream(String c, Reader x, long n) throws SQLException { throw updates(); }
    @Override public void updateCharacterStream(int c, Reader x, int n) throws SQLException { throw updates(); }
    @Override public void updateCharacterStream(String c, Reader x, int n) throws SQLException { throw updates(); }
    @Override public void updateNCharacterStream(int c, Reader x) throws SQLException { throw updates(); }
    @Override public void updateNCharacterStream(String c, Reader x) throws SQLException { throw updates(); }
    @Override public void updateNCharacterStream(int c, Reader x, long n) throws SQLException { throw updates(); }
    @Override public void updateNCharacterStream(String c, Reader x, long n) throws SQLException { throw updates(); }
    @Override public void updateBlob(int c, InputStream x) throws SQLException { throw updates(); }
    @Override public void updateBlob(String c, InputStream x) throws SQLException { throw updates(); }
    @Override public void updateBlob(int c, InputStream x, long n) throws SQLException { throw updates(); }
    @Override public void updateBlob(String c, InputStream x, long n) throws SQLException { throw updates(); }
    @Override public void updateClob(int c, Reader x) throws SQLException { throw updates(); }
    @Override public void updateClob(String c, Reader x) throws SQLException { throw updates(); }
    @Override public void updateClob(int c, Reader x, long n) throws SQLException { throw updates(); }
    @Override public void updateClob(String c, Reader x, long n) throws SQLException { throw updates(); }
    @Override public void updateNClob(int c, Reader x) throws SQLException { throw updates(); }
    @Override public void updateNClob(String c, Reader x) throws SQLException { throw updates(); }
    @Override public void updateNClob(int c, Reader x, long n) throws SQLException { throw updates(); }
    @Override public void updateNClob(String c, Reader x, long n) throws SQLException { throw updates(); }
}
