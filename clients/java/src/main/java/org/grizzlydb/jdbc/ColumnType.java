package org.grizzlydb.jdbc;

import java.sql.Types;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A declared type, such as DECIMAL(10, 2). The precision and the scale are 0 if it has none. */
record ColumnType(String name, int precision, int scale) {
    private static final Pattern SIZE = Pattern.compile("\\(\\s*(\\d{1,9})\\s*(?:,\\s*(\\d{1,9})\\s*)?\\)");

    static ColumnType parse(String declared) {
        String name = declared.split("\\(", 2)[0].strip().toUpperCase(Locale.ROOT);
        Matcher size = SIZE.matcher(declared);
        if (!size.find()) {
            return new ColumnType(name, 0, 0);
        }
        int scale = size.group(2) == null ? 0 : Integer.parseInt(size.group(2));
        return new ColumnType(name, Integer.parseInt(size.group(1)), scale);
    }

    /** Gives the JDBC type of a table's column. Schemas that tools have validated with sqlite-jdbc depend on it. */
    int storageType() {
        if (mentions("INT", "BOOL")) {
            return Types.INTEGER;
        }
        if (mentions("CHAR", "CLOB", "TEXT")) {
            return Types.VARCHAR;
        }
        if (mentions("BLOB")) {
            return Types.BLOB;
        }
        return mentions("REAL", "FLOA", "DOUB", "DEC", "NUM") ? Types.FLOAT : Types.VARCHAR;
    }

    /** Gives the JDBC type of a result's column. Any column can hold any value, so the value may overrule the name. */
    int resultType(Object value) {
        int named = namedType();
        boolean suits = value == null || switch (named) {
            case Types.BOOLEAN, Types.TINYINT, Types.SMALLINT, Types.INTEGER -> valueType(value) == Types.INTEGER;
            case Types.BIGINT -> value instanceof Long;
            case Types.DECIMAL, Types.NUMERIC -> value instanceof Number && !name.isEmpty();
            case Types.DOUBLE, Types.REAL -> value instanceof Double;
            case Types.DATE, Types.TIMESTAMP -> !(value instanceof byte[]);
            case Types.CHAR, Types.CLOB -> value instanceof String;
            case Types.BINARY -> value instanceof byte[];
            default -> false;
        };
        return suits ? named : valueType(value);
    }

    private int namedType() {
        return switch (name) {
            case "BOOLEAN" -> Types.BOOLEAN;
            case "TINYINT" -> Types.TINYINT;
            case "SMALLINT", "INT2" -> Types.SMALLINT;
            case "BIGINT", "INT8", "UNSIGNED BIG INT" -> Types.BIGINT;
            case "DECIMAL" -> Types.DECIMAL;
            case "NUMERIC", "" -> Types.NUMERIC;
            case "DOUBLE", "DOUBLE PRECISION" -> Types.DOUBLE;
            case "REAL" -> Types.REAL;
            case "DATE" -> Types.DATE;
            case "DATETIME", "TIMESTAMP" -> Types.TIMESTAMP;
            case "CHAR", "CHARACTER", "NCHAR", "NATIVE CHARACTER" -> Types.CHAR;
            case "CLOB" -> Types.CLOB;
            case "BINARY" -> Types.BINARY;
            default -> storageType();
        };
    }

    private static int valueType(Object value) {
        if (value instanceof Long number) {
            return number == number.intValue() ? Types.INTEGER : Types.BIGINT;
        }
        if (value instanceof Double) {
            return Types.FLOAT;
        }
        return value instanceof String ? Types.VARCHAR : Types.BLOB;
    }

    private boolean mentions(String... parts) {
        return Stream.of(parts).anyMatch(name::contains);
    }
}
