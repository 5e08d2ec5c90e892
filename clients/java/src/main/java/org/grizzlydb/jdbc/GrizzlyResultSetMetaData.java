package org.grizzlydb.jdbc;

import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Types;
import java.util.List;

/** Describes a result's columns by their declared types, and by the values of one row if there is one. */
public final class GrizzlyResultSetMetaData implements ResultSetMetaData, Unwrappable {
    private final List<Column> columns;
    private final Object[] sampleRow;

    GrizzlyResultSetMetaData(List<Column> columns, Object[] sampleRow) {
        this.columns = columns;
        this.sampleRow = sampleRow == null ? new Object[columns.size()] : sampleRow;
    }

    // The server sends only the name and the declared type of a column, and not its table or constraints.
    @Override public String getCatalogName(int column) { return ""; }
    @Override public String getSchemaName(int column) { return ""; }
    @Override public String getTableName(int column) { return ""; }
    @Override public int getColumnDisplaySize(int column) { return Integer.MAX_VALUE; }
    @Override public int isNullable(int column) { return columnNullableUnknown; }
    @Override public boolean isAutoIncrement(int column) { return false; }
    @Override public boolean isCaseSensitive(int column) { return true; }
    @Override public boolean isCurrency(int column) { return false; }
    @Override public boolean isSearchable(int column) { return true; }
    @Override public boolean isReadOnly(int column) { return false; }
    @Override public boolean isWritable(int column) { return true; }
    @Override public boolean isDefinitelyWritable(int column) { return false; }

    @Override
    public int getColumnCount() {
        return columns.size();
    }

    @Override
    public String getColumnName(int column) throws SQLException {
        return columns.get(index(column)).name();
    }

    @Override
    public String getColumnLabel(int column) throws SQLException {
        return getColumnName(column);
    }

    @Override
    public int getColumnType(int column) throws SQLException {
        return declared(column).resultType(sampleRow[index(column)]);
    }

    @Override
    public String getColumnTypeName(int column) throws SQLException {
        String name = declared(column).name();
        return !name.isEmpty() ? name : switch (getColumnType(column)) {
            case Types.INTEGER, Types.BIGINT -> "INTEGER";
            case Types.FLOAT -> "FLOAT";
            case Types.VARCHAR -> "TEXT";
            case Types.BLOB -> "BLOB";
            default -> "NUMERIC";
        };
    }

    @Override
    public String getColumnClassName(int column) throws SQLException {
        Object value = sampleRow[index(column)];
        if (!(value instanceof Long number)) {
            return (value == null || value instanceof byte[] ? Object.class : value.getClass()).getName();
        }
        // Mappers read all rows as this class, but later rows of a DECIMAL, a BIGINT or a sum may not fit an Integer.
        Class<?> type = declared(column).name().isEmpty() ? Number.class : switch (getColumnType(column)) {
            case Types.BOOLEAN, Types.TINYINT, Types.SMALLINT, Types.INTEGER -> Integer.class;
            case Types.DECIMAL, Types.NUMERIC -> Number.class;
            default -> number == number.intValue() ? Number.class : Long.class;
        };
        return type.getName();
    }

    @Override
    public int getPrecision(int column) throws SQLException {
        return declared(column).precision();
    }

    @Override
    public int getScale(int column) throws SQLException {
        return declared(column).scale();
    }

    @Override
    public boolean isSigned(int column) throws SQLException {
        return switch (getColumnType(column)) {
            case Types.TINYINT, Types.SMALLINT, Types.INTEGER, Types.BIGINT -> true;
            case Types.DECIMAL, Types.NUMERIC, Types.REAL, Types.FLOAT, Types.DOUBLE -> true;
            default -> false;
        };
    }

    private ColumnType declared(int column) throws SQLException {
        return ColumnType.parse(columns.get(index(column)).declaredType());
    }

    private int index(int column) throws SQLException {
        return GrizzlyParameterMetaData.checkIndex(column, columns.size()) - 1;
    }
}
