package org.grizzlydb.jdbc;

import java.sql.SQLException;
import java.sql.Timestamp;
import java.text.ParsePosition;
import java.text.SimpleDateFormat;
import java.time.DateTimeException;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.Calendar;
import java.util.Date;
import java.util.GregorianCalendar;
import java.util.Locale;
import java.util.TimeZone;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Stores times as sqlite-jdbc does with the options of the same names, and reads whichever form a value has. A text
 * without an offset is in the calendar's zone, or without a calendar in the JVM's. An empty text counts as NULL.
 */
final class Dates {
    private static final String DEFAULT_FORMAT = "yyyy-MM-dd HH:mm:ss.SSS";
    /** The forms of SQLite's date functions, and of toString() in java.time. */
    private static final Pattern ISO = Pattern.compile("(?:(?<year>[+-]?\\d{4,9})-(?<month>\\d\\d?)-(?<day>\\d\\d?))?"
            + "[ T]?(?<time>\\d\\d:\\d\\d(?::\\d\\d(?:\\.\\d{1,9})?)?)?"
            + " ?(?<offset>Z|[+-]\\d\\d(?::?\\d\\d){0,2})?(?:\\[.+])?");
    private static final double DAY_MS = 86_400_000;
    private static final double JULIAN_DAY_OF_1970 = 2_440_587.5;
    /** A larger REAL is a count since 1970 that its column has converted. */
    private static final double JULIAN_DAY_MAX = 5_373_484.5;

    private final String storageClass;
    private final int unitMs;
    private final String format;

    /** The format may be null. An invalid one causes an IllegalArgumentException. */
    Dates(String storageClass, String precision, String format) {
        this.storageClass = storageClass;
        this.unitMs = precision.equals("seconds") ? 1000 : 1;
        this.format = format == null ? DEFAULT_FORMAT : format;
        formatter(null);
    }

    Object store(Date date, Calendar calendar) {
        if (date == null) {
            return null;
        }
        return switch (storageClass) {
            case "text" -> formatter(calendar).format(date);
            case "real" -> (Object) (date.getTime() / DAY_MS + JULIAN_DAY_OF_1970);
            default -> (Object) (date.getTime() / unitMs);
        };
    }

    Timestamp toTimestamp(Object value, Calendar calendar) throws SQLException {
        if (value == null || value.equals("")) {
            return null;
        }
        if (value instanceof Double day && day <= JULIAN_DAY_MAX && day >= 0) {
            return new Timestamp(Math.round((day - JULIAN_DAY_OF_1970) * DAY_MS));
        }
        if (value instanceof Number) {
            return sinceEpoch(value);
        }
        String text = Values.toText(value);
        if (!format.equals(DEFAULT_FORMAT)) {
            ParsePosition position = new ParsePosition(0);
            Date date = formatter(calendar).parse(text, position);
            if (date != null && position.getIndex() == text.length()) {
                return new Timestamp(date.getTime());
            }
        }
        Written written = parse(value);
        if (written != null) {
            return written.offset == null ? inZone(written.time, zoneOf(calendar))
                    : Timestamp.from(written.time.toInstant(written.offset));
        }
        if (text.matches("-?\\d+")) {
            return sinceEpoch(value);
        }
        throw Values.isNot("a date or a time", value);
    }

    /** A text gives the time that it shows, whatever the JVM's zone is. */
    LocalDateTime toLocal(Object value) throws SQLException {
        Written written = format.equals(DEFAULT_FORMAT) ? parse(value) : null;
        if (written != null && written.offset == null) {
            return written.time;
        }
        Timestamp timestamp = toTimestamp(value, null);
        return timestamp == null ? null : timestamp.toLocalDateTime();
    }

    OffsetDateTime toOffset(Object value) throws SQLException {
        Written written = parse(value);
        if (written != null && written.offset != null) {
            return written.time.atOffset(written.offset);
        }
        Timestamp timestamp = toTimestamp(value, null);
        return timestamp == null ? null : OffsetDateTime.ofInstant(timestamp.toInstant(), ZoneId.systemDefault());
    }

    private Timestamp sinceEpoch(Object count) throws SQLException {
        return new Timestamp(Values.toLong(count, Long.MIN_VALUE / unitMs, Long.MAX_VALUE / unitMs) * unitMs);
    }

    /** The offset may be null. */
    private record Written(LocalDateTime time, ZoneOffset offset) {
    }

    /** Returns null for a value of another form. */
    private static Written parse(Object value) throws SQLException {
        Matcher parts = ISO.matcher(value instanceof String text ? text : "");
        if (!parts.matches() || parts.group("year") == null && parts.group("time") == null) {
            return null;
        }
        try {
            LocalDate date = parts.group("year") == null ? LocalDate.EPOCH
                    : LocalDate.of(Integer.parseInt(parts.group("year")), Integer.parseInt(parts.group("month")),
                            Integer.parseInt(parts.group("day")));
            LocalTime time = parts.group("time") == null ? LocalTime.MIDNIGHT : LocalTime.parse(parts.group("time"));
            String offset = parts.group("offset");
            return new Written(date.atTime(time), offset == null ? null : ZoneOffset.of(offset));
        } catch (DateTimeException e) {
            throw Values.isNot("a valid date or time", value);
        }
    }

    /** Unlike java.time, a Timestamp has the Julian calendar before 1582. */
    private static Timestamp inZone(LocalDateTime time, TimeZone zone) {
        Calendar fields = new GregorianCalendar(zone);
        fields.clear();
        fields.set(time.getYear(), time.getMonthValue() - 1, time.getDayOfMonth(), time.getHour(), time.getMinute(),
                time.getSecond());
        Timestamp timestamp = new Timestamp(fields.getTimeInMillis());
        timestamp.setNanos(time.getNano());
        return timestamp;
    }

    private SimpleDateFormat formatter(Calendar calendar) {
        SimpleDateFormat formatter = new SimpleDateFormat(format, Locale.US);
        formatter.setTimeZone(zoneOf(calendar));
        return formatter;
    }

    private static TimeZone zoneOf(Calendar calendar) {
        return calendar == null ? TimeZone.getDefault() : calendar.getTimeZone();
    }
}
