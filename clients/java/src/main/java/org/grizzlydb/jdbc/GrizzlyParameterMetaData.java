package org.grizzlydb.jdbc;

import java.sql.ParameterMetaData;
import java.sql.SQLException;
import java.sql.Types;

/** A parameter of SQLite has no type, so only their number is known. */
public record GrizzlyParameterMetaData(int count) implements ParameterMetaData, Unwrappable {
    static int checkIndex(int index, int count) throws SQLException {
        if (index < 1 || index > count) {
            throw Errors.create("the index " + index + " is not between 1 and " + count, "07009");
        }
        return index;
    }

    private <T> T at(int index, T value) throws SQLException {
        checkIndex(index, count);
        return value;
    }

    @Override public int getParameterCount() { return count; }
    @Override public int isNullable(int index) throws SQLException { return at(index, parameterNullable); }
    @Override public boolean isSigned(int index) throws SQLException { return at(index, true); }
    @Override public int getPrecision(int index) throws SQLException { return at(index, 0); }
    @Override public int getScale(int index) throws SQLException { return at(index, 0); }
    @Override public int getParameterType(int index) throws SQLException { return at(index, Types.VARCHAR); }
    @Override public String getParameterTypeName(int index) throws SQLException { return at(index, "VARCHAR"); }
    @Override public String getParameterClassName(int i) throws SQLException { return at(i, String.class.getName()); }
    @Override public int getParameterMode(int index) throws SQLException { return at(index, parameterModeIn); }
}
