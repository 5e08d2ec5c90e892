package org.grizzlydb.jdbc;

import java.math.BigDecimal;
import java.math.MathContext;
import java.net.URI;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.SQLException;
import java.time.ZoneId;
import java.time.temporal.TemporalAccessor;
import java.time.temporal.TemporalAmount;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.sql.rowset.serial.SerialBlob;
import javax.sql.rowset.serial.SerialClob;
import javax.sql.rowset.serial.SerialException;

/**
 * Converts between Java's values and SQLite's, which are null, Long, Double, String and byte[]. It stores what
 * sqlite-jdbc stores, and reads by SQLite's rules, except that it refuses a number that does not fit. Pure.
 */
final class Values {
    private static final List<Class<?>> STORED_AS_TEXT = List.of(CharSequence.class, Character.class, Number.class,
            UUID.class, TemporalAccessor.class, TemporalAmount.class, ZoneId.class, Enum.class, URI.class, URL.class,
            Locale.class);
    private static final Pattern INTEGER_PREFIX = Pattern.compile("\\s*+([+-]?\\d+)");
    private static final Pattern REAL_PREFIX = Pattern.compile("\\s*+([+-]?(\\d+\\.?\\d*|\\.\\d+)([eE][+-]?\\d+)?)");
    private static final int PLAIN_EXPONENT_MIN = -4;
    private static final int PLAIN_EXPONENT_MAX = 16;

    private Values() {
    }

    static Object store(Object value, Dates dates) throws SQLException {
        if (value == null || value instanceof String || value instanceof Long || value instanceof Double) {
            return value;
        } else if (value instanceof Integer || value instanceof Short) {
            return ((Number) value).longValue();
        } else if (value instanceof Float real) {
            return real.doubleValue();
        } else if (value instanceof Boolean truth) {
            return truth ? 1L : 0L;
        } else if (value instanceof byte[] bytes) {
            return bytes.clone();
        } else if (value instanceof java.util.Date date) {
            return dates.store(date, null);
        } else if (value instanceof Blob blob) {
            return blob.length() == 0 ? new byte[0] : blob.getBytes(1, Math.toIntExact(blob.length()));
        } else if (value instanceof Clob clob) {
            return clob.length() == 0 ? "" : clob.getSubString(1, Math.toIntExact(clob.length()));
        } else if (STORED_AS_TEXT.stream().anyMatch(type -> type.isInstance(value))) {
            return value.toString();
        }
        throw Errors.unsupported("a parameter of " + value.getClass());
    }

    static Object toObject(Object value) {
        return value instanceof Long number && number == number.intValue() ? (Object) number.intValue() : value;
    }

    static String toText(Object value) {
        if (value instanceof byte[] bytes) {
            return new String(bytes, StandardCharsets.UTF_8);
        }
        return value instanceof Double real ? format(real, 15, 17) : value == null ? null : value.toString();
    }

    /** Takes the first of these numbers of digits that loses nothing. SQLite tries 15 and 17. */
    private static String format(double real, int... precisions) {
        if (Double.isInfinite(real)) {
            return real < 0 ? "-Inf" : "Inf";
        }
        BigDecimal rounded = Arrays.stream(precisions).mapToObj(count -> new BigDecimal(real, new MathContext(count)))
                .filter(number -> number.doubleValue() == real).findFirst().orElseThrow().stripTrailingZeros();
        int exponent = rounded.precision() - rounded.scale() - 1;
        boolean isPlain = exponent >= PLAIN_EXPONENT_MIN && exponent <= PLAIN_EXPONENT_MAX;
        BigDecimal digits = isPlain ? rounded : rounded.scaleByPowerOfTen(-exponent);
        String text = digits.setScale(Math.max(digits.scale(), 1)).toPlainString();
        return isPlain ? text : text + String.format(Locale.ROOT, "e%+03d", exponent);
    }

    static byte[] toBytes(Object value) {
        if (value instanceof byte[] bytes) {
            return bytes;
        }
        return value == null ? null : toText(value).getBytes(StandardCharsets.UTF_8);
    }

    /** JDBC's length is only a limit, but the JDK's class fails beyond the end, and cannot read an empty value. */
    static Blob toBlob(Object value) throws SQLException {
        return value == null ? null : new SerialBlob(toBytes(value)) {
            @Override
            public byte[] getBytes(long position, int length) throws SerialException {
                int count = (int) Math.min(length, length() - position + 1);
                return count == 0 ? new byte[0] : super.getBytes(position, count);
            }
        };
    }

    /** The JDK's class has the same limits as that for a Blob. */
    static Clob toClob(Object value) throws SQLException {
        return value == null ? null : new SerialClob(toText(value).toCharArray()) {
            @Override
            public String getSubString(long position, int length) throws SerialException {
                int count = (int) Math.min(length, length() - position + 1);
                return count == 0 ? "" : super.getSubString(position, count);
            }
        };
    }

    static long toLong(Object value, long min, long max) throws SQLException {
        long number = 0;
        boolean fits = true;
        if (value instanceof Long integer) {
            number = integer;
        } else if (value instanceof Double real) {
            number = real.longValue();
            fits = real >= Long.MIN_VALUE && real < Long.MAX_VALUE;
        } else if (value != null) {
            Matcher prefix = INTEGER_PREFIX.matcher(toText(value));
            try {
                number = prefix.lookingAt() ? Long.parseLong(prefix.group(1)) : 0;
            } catch (NumberFormatException e) {
                fits = false;
            }
        }
        if (!fits || number < min || number > max) {
            throw Errors.create("the value " + toText(value) + " is not between " + min + " and " + max, "22003");
        }
        return number;
    }

    static double toDouble(Object value) {
        if (value instanceof Number number) {
            return number.doubleValue();
        }
        Matcher prefix = REAL_PREFIX.matcher(value == null ? "" : toText(value));
        return prefix.lookingAt() ? Double.parseDouble(prefix.group(1)) : 0;
    }

    static BigDecimal toDecimal(Object value) throws SQLException {
        try {
            String text = value instanceof Double real ? format(real, 15, 16, 17) : toText(value);
            return text == null ? null : new BigDecimal(text.strip());
        } catch (NumberFormatException e) {
            throw isNot("a decimal number", value);
        }
    }

    static SQLException isNot(String what, Object value) {
        return Errors.create(String.format(Locale.ROOT, "the value '%.100s' is not %s", toText(value), what), "22018");
    }
}
