import com.google.gson.Gson;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.Reader;
import java.io.StringReader;
import java.io.StringWriter;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.sql.Connection;
import java.sql.Date;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Time;
import java.sql.Timestamp;
import java.sql.Types;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Calendar;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TimeZone;
import java.util.UUID;

/**
 * Calls each setter and each getter of this driver and of sqlite-jdbc, and prints the differences. The getters read a
 * file that sqlite-jdbc has written. The scenario imports it after the line "written", and judges the differences.
 */
public final class BesideSqlite {
    private static final String FILE_URL = "jdbc:sqlite:values.db";
    /** quote() stops at a NUL. */
    private static final String STORED = """
        SELECT DISTINCT v, typeof(v) AS type, quote(v) || iif(instr(v, char(0)), ' ' || hex(v), '') AS quoted
        FROM\s""";
    private static final String REFUSED = "refused";
    private static final List<Map<String, String>> OPTIONS = List.of(
        Map.of(),
        Map.of("date_precision", "seconds"),
        Map.of("date_class", "real"),
        Map.of("date_class", "text"),
        Map.of("date_class", "TEXT", "date_string_format", "yyyy-MM-dd'T'HH:mm:ss"));
    /** They are in winter, in summer, and before 1970. */
    private static final long[] MOMENTS = {1_704_164_645_678L, 1_720_000_000_000L, -86_400_500L};
    private static final List<Object> OBJECTS = Arrays.asList(
        null, true, false, (byte) -7, (short) 300, 42, Integer.MIN_VALUE, 1L << 40, Long.MAX_VALUE, Long.MIN_VALUE,
        1.5f, 0.1f, 0.1, 0.1 + 0.2, -2.75, 3.0, 1e300, 1e-7, -0.0,
        Double.NaN, Double.POSITIVE_INFINITY, Double.NEGATIVE_INFINITY,
        new BigDecimal("12.50"), new BigDecimal("1E+3"), new BigDecimal("12345678901234567890.123"),
        new BigInteger("123"), 'c', "", "text", "it's \"\\\n\t\u0001", "Bär 熊 🐻", "a\0b", "17", " 17 ", "-1.5", "12abc",
        "true", new byte[0], new byte[] {0, -1, 65}, new byte[] {'4', '2'}, new UUID(1, 2), Thread.State.NEW);
    private static final List<Object> OTHER_DATES = Arrays.asList(
        null, "", "2024-01-02 03:04:05.678", "2024-01-02 03:04:05", LocalDate.of(2024, 1, 2), LocalTime.of(3, 4, 5),
        LocalDateTime.of(2024, 1, 2, 3, 4, 5), LocalDateTime.of(2024, 1, 2, 3, 4), Instant.ofEpochMilli(MOMENTS[0]),
        OffsetDateTime.parse("2024-01-02T03:04:05+02:00"));

    private interface Setter {
        void set(PreparedStatement statement) throws SQLException;
    }

    private interface Getter {
        Object get(ResultSet row) throws SQLException;
    }

    private BesideSqlite() { }

    private static Calendar tokyo() {
        return Calendar.getInstance(TimeZone.getTimeZone("Asia/Tokyo"));
    }

    private static Setter typedSetter(Object value) {
        return switch (value.getClass().getSimpleName()) {
            case "Boolean" -> s -> s.setBoolean(1, (Boolean) value);
            case "Byte" -> s -> s.setByte(1, (Byte) value);
            case "Short" -> s -> s.setShort(1, (Short) value);
            case "Integer" -> s -> s.setInt(1, (Integer) value);
            case "Long" -> s -> s.setLong(1, (Long) value);
            case "Float" -> s -> s.setFloat(1, (Float) value);
            case "Double" -> s -> s.setDouble(1, (Double) value);
            case "BigDecimal" -> s -> s.setBigDecimal(1, (BigDecimal) value);
            case "byte[]" -> s -> s.setBytes(1, (byte[]) value);
            default -> s -> s.setString(1, value.toString());
        };
    }

    private static Map<String, Setter> plainSetters() throws IOException {
        Map<String, Setter> setters = new LinkedHashMap<>();
        for (Object value : OBJECTS) {
            setters.put("setObject " + describe(value), s -> s.setObject(1, value));
            setters.put("set " + describe(value), value == null ? s -> s.setNull(1, Types.BLOB) : typedSetter(value));
        }
        setters.put("setObject INTEGER", s -> s.setObject(1, 5, Types.INTEGER));
        setters.put("setObject VARCHAR", s -> s.setObject(1, "5", Types.VARCHAR));
        setters.put("setString null", s -> s.setString(1, null));
        setters.put("setBytes null", s -> s.setBytes(1, null));
        setters.put("setBigDecimal null", s -> s.setBigDecimal(1, null));
        setters.put("setTimestamp null", s -> s.setTimestamp(1, null));
        setters.put("setBinaryStream", s -> s.setBinaryStream(1, new ByteArrayInputStream(new byte[] {1, 2, 3}), 2));
        setters.put("setAsciiStream", s -> s.setAsciiStream(1, new ByteArrayInputStream(new byte[] {65, 66}), 2));
        setters.put("setCharacterStream", s -> s.setCharacterStream(1, new StringReader("Bär"), 3));
        setters.put("no setter", s -> { });
        return setters;
    }

    private static Map<String, Setter> dateSetters() throws IOException {
        Map<String, Setter> setters = new LinkedHashMap<>();
        for (Object value : OTHER_DATES) {
            setters.put("setObject " + describe(value), s -> s.setObject(1, value));
        }
        for (long at : MOMENTS) {
            setters.put("setDate " + at, s -> s.setDate(1, new Date(at)));
            setters.put("setTime " + at, s -> s.setTime(1, new Time(at)));
            setters.put("setTimestamp " + at, s -> s.setTimestamp(1, new Timestamp(at)));
            setters.put("setDate in Tokyo " + at, s -> s.setDate(1, new Date(at), tokyo()));
            setters.put("setTime in Tokyo " + at, s -> s.setTime(1, new Time(at), tokyo()));
            setters.put("setTimestamp in Tokyo " + at, s -> s.setTimestamp(1, new Timestamp(at), tokyo()));
            setters.put("setObject Timestamp " + at, s -> s.setObject(1, new Timestamp(at)));
            setters.put("setObject java.util.Date " + at, s -> s.setObject(1, new java.util.Date(at)));
        }
        return setters;
    }

    private static Map<String, Getter> plainGetters() {
        Map<String, Getter> getters = new LinkedHashMap<>();
        getters.put("getObject", row -> row.getObject(1));
        getters.put("getString", row -> row.getString(1));
        getters.put("getBoolean", row -> row.getBoolean(1));
        getters.put("getByte", row -> row.getByte(1));
        getters.put("getShort", row -> row.getShort(1));
        getters.put("getInt", row -> row.getInt(1));
        getters.put("getLong", row -> row.getLong(1));
        getters.put("getFloat", row -> row.getFloat(1));
        getters.put("getDouble", row -> row.getDouble(1));
        getters.put("getBigDecimal", row -> row.getBigDecimal(1));
        getters.put("getBytes", row -> row.getBytes(1));
        getters.put("getBinaryStream", row -> row.getBinaryStream(1));
        getters.put("getCharacterStream", row -> row.getCharacterStream(1));
        getters.put("wasNull", row -> row.getObject(1) == null == row.wasNull());
        addClasses(getters, String.class, Boolean.class, Integer.class, Long.class, Float.class, Double.class,
            BigDecimal.class, byte[].class);
        return getters;
    }

    private static Map<String, Getter> dateGetters() {
        Map<String, Getter> getters = new LinkedHashMap<>();
        getters.put("getDate", row -> row.getDate(1));
        getters.put("getTime", row -> row.getTime(1));
        getters.put("getTimestamp", row -> row.getTimestamp(1));
        getters.put("getDate in Tokyo", row -> row.getDate(1, tokyo()));
        getters.put("getTime in Tokyo", row -> row.getTime(1, tokyo()));
        getters.put("getTimestamp in Tokyo", row -> row.getTimestamp(1, tokyo()));
        addClasses(getters, Date.class, Time.class, Timestamp.class, LocalDate.class, LocalTime.class,
            LocalDateTime.class);
        return getters;
    }

    private static void addClasses(Map<String, Getter> getters, Class<?>... types) {
        for (Class<?> type : types) {
            getters.put("getObject " + type.getSimpleName(), row -> row.getObject(1, type));
        }
    }

    private static String describe(Object value) throws IOException {
        if (value instanceof InputStream stream) {
            return describe(stream.readAllBytes());
        } else if (value instanceof Reader reader) {
            StringWriter text = new StringWriter();
            reader.transferTo(text);
            return describe(text.toString());
        } else if (value instanceof byte[] bytes) {
            return "bytes " + HexFormat.of().formatHex(bytes);
        } else if (value instanceof java.util.Date date) {
            return value.getClass().getSimpleName() + " " + Instant.ofEpochMilli(date.getTime());
        }
        return value == null ? "null" : value.getClass().getSimpleName() + " " + value;
    }

    /** The two libraries' quote() writes a REAL differently, so Java does that. */
    private static String describeStored(ResultSet row) throws SQLException {
        String type = row.getString("type");
        return type + " " + (type.equals("real") ? row.getDouble("v") : row.getString("quoted"));
    }

    /** Returns the stored value of each setter. */
    private static Map<String, String> store(Connection db, String table, Map<String, Setter> setters)
            throws SQLException {
        Map<String, String> stored = new LinkedHashMap<>();
        db.setAutoCommit(false);
        Database.execute(db, "CREATE TABLE " + table + "(v)");
        for (Map.Entry<String, Setter> setter : setters.entrySet()) {
            try (PreparedStatement insert = db.prepareStatement("INSERT INTO " + table + " VALUES (?)")) {
                setter.getValue().set(insert);
                insert.executeUpdate();
                try (Statement statement = db.createStatement();
                        ResultSet row = statement.executeQuery(STORED + table + " ORDER BY rowid DESC LIMIT 1")) {
                    row.next();
                    stored.put(setter.getKey(), describeStored(row));
                }
            } catch (SQLException error) {
                stored.put(setter.getKey(), REFUSED);
            }
        }
        db.setAutoCommit(true);
        return stored;
    }

    /** Each getter has its own query, because SQLite's conversions change a row. */
    private static Map<String, String> read(Connection db, String table, Map<String, Getter> getters)
            throws SQLException, IOException {
        Map<String, String> results = new LinkedHashMap<>();
        for (Map.Entry<String, Getter> getter : getters.entrySet()) {
            try (Statement statement = db.createStatement(); ResultSet rows = statement.executeQuery(STORED + table)) {
                while (rows.next()) {
                    String result = get(getter.getValue(), rows);
                    results.put(getter.getKey() + " of " + describeStored(rows), result);
                }
            }
        }
        return results;
    }

    /** Only sqlite-jdbc may refuse with an unchecked exception. */
    private static String get(Getter getter, ResultSet row) throws IOException {
        try {
            return describe(getter.get(row));
        } catch (SQLException error) {
            return REFUSED;
        } catch (RuntimeException error) {
            return row.getClass().getName().startsWith("org.sqlite.") ? REFUSED : error.toString();
        }
    }

    private static Connection connect(String url, Map<String, String> options) throws SQLException {
        Properties properties = new Properties();
        properties.putAll(options);
        properties.put("password", Database.TOKEN);
        return DriverManager.getConnection(url, properties);
    }

    /** Some setters and getters, with the options of both drivers. */
    private record Round(Map<String, String> options, Map<String, Setter> setters, Map<String, Getter> getters) {
        void printDifferences(Map<String, String> theirs, Map<String, String> ours) {
            theirs.forEach((call, result) -> {
                if (!result.equals(ours.get(call))) {
                    System.out.println(new Gson().toJson(Arrays.asList(options, call, result, ours.get(call))));
                }
            });
        }
    }

    public static void main(String[] arguments) throws Exception {
        List<Round> rounds = new ArrayList<>(List.of(new Round(Map.of(), plainSetters(), plainGetters())));
        for (Map<String, String> options : OPTIONS) {
            rounds.add(new Round(options, dateSetters(), dateGetters()));
        }
        List<Map<String, String>> stored = new ArrayList<>();
        for (Round round : rounds) {
            try (Connection file = connect(FILE_URL, round.options)) {
                stored.add(store(file, "theirs" + stored.size(), round.setters));
            }
        }
        System.out.println("written");
        System.in.read();
        for (int i = 0; i < rounds.size(); i++) {
            Round round = rounds.get(i);
            try (Connection file = connect(FILE_URL, round.options);
                    Connection db = connect(Database.URL, round.options)) {
                round.printDifferences(stored.get(i), store(db, "ours" + i, round.setters));
                round.printDifferences(read(file, "theirs" + i, round.getters), read(db, "theirs" + i, round.getters));
            }
        }
        System.out.println("compared");
    }
}
