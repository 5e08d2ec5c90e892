package org.grizzlydb.jdbc;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import com.google.gson.GsonBuilder;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.stream.IntStream;
import org.grizzlydb.jdbc.Sql.Kind;
import org.junit.Test;

/** Tests and fuzzes the driver's parsers. A damaged input may cause only the parser's own exception. */
public class ParsersTest {
    private static final int ROUNDS = Integer.getInteger("rounds", 2000);
    private static final String CHUNKED = "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n"
            + "transfer-encoding: chunked\r\n\r\n3;x=y\r\nabc\r\nA\r\n0123456789\r\n0\r\nT: 1\r\n\r\n";
    private static final String CURSOR = """
            {"baton":"b","base_url":null}
            {"type":"step_begin","step":0,"cols":[{"name":"a","decltype":null},{"name":"b","decltype":"BLOB"}]}
            [-1,{"$blob":"AP8="}]
            {"type":"row","row":[{"type":"float","value":1},{"type":"blob","base64":"AP8"}]}
            {"type":"step_end","affected_row_count":0,"last_insert_rowid":"0"}
            {"type":"replication_index","replication_index":null}
            """;
    private static final String PIPELINE = """
            {"results":[{"type":"ok","response":{"type":"batch","result":{"step_results":[{"cols":[{"name":"id"}],
            "rows":[[{"type":"integer","value":"1"}]],"affected_row_count":2,"last_insert_rowid":"2"},null],
            "step_errors":[null,{"message":"m","code":"SQLITE_BUSY","reason":"locked"}]}}},
            {"type":"ok","response":{"type":"get_autocommit","is_autocommit":true}}],"baton":"0"}""";

    private final Random random = new Random(Long.getLong("seed", 1));
    private final Entries entries = new Entries();

    private interface Parser {
        void parse(String input) throws Exception;
    }

    private void fuzz(String sample, Class<? extends Exception> allowed, Parser parser) throws Exception {
        parser.parse(sample);
        for (int i = 0; i < ROUNDS; i++) {
            StringBuilder input = new StringBuilder(sample);
            for (int edits = 1 + random.nextInt(3); edits > 0 && input.length() > 0; edits--) {
                int at = random.nextInt(input.length());
                int from = random.nextInt(sample.length());
                input.replace(at, at + random.nextInt(6), pick(pick("", "null", "9".repeat(20), "-", "[]", "\\", "é"),
                        sample.substring(from, Math.min(sample.length(), from + random.nextInt(12)))));
            }
            try {
                parser.parse(input.toString());
            } catch (Exception e) {
                if (!allowed.isInstance(e) && !(e instanceof Failure)) {
                    throw new AssertionError(input.toString(), e);
                }
            }
        }
    }

    private String pick(String... choices) {
        return choices[random.nextInt(choices.length)];
    }

    /** It arrives in small pieces. */
    private InputStream stream(String text) {
        return new ByteArrayInputStream(text.getBytes(UTF_8)) {
            @Override
            public synchronized int read(byte[] bytes, int offset, int length) {
                return super.read(bytes, offset, Math.min(length, 1 + random.nextInt(40)));
            }
        };
    }

    private static Object json(String text) throws ProtocolException {
        byte[] bytes = text.getBytes(UTF_8);
        return Json.parse(bytes, 0, bytes.length);
    }

    private Object randomValue(int depth) {
        return switch (random.nextInt(depth > 3 ? 5 : 7)) {
            case 0 -> (Object) (random.nextLong() >> random.nextInt(64));
            case 1 -> (Object) (random.nextGaussian() * Math.pow(10, random.nextInt(600) - 300));
            case 2 -> (Object) ((random.nextLong() >> random.nextInt(64)) / Math.pow(10, random.nextInt(8)));
            case 3 -> pick("", "a\"", "\\", "\0\n\u2028", "é🐻") + pick("", "<", "\t");
            case 4 -> random.nextBoolean();
            case 5 -> Map.of(pick("a", "\"é"), randomValue(depth + 1));
            default -> Arrays.asList(randomValue(depth + 1), null, randomValue(depth + 1));
        };
    }

    @Test
    public void jsonReadsWhatGsonWrites() throws Exception {
        var gson = new GsonBuilder().setPrettyPrinting().create();
        for (int i = 0; i < ROUNDS; i++) {
            Object value = randomValue(0);
            assertEquals(value, json(gson.toJson(value)));
            assertEquals(value.toString(), json(Json.quote(new StringBuilder(), value.toString()).toString()));
        }
        assertEquals(List.of(Long.MIN_VALUE, Long.MAX_VALUE, Double.NEGATIVE_INFINITY, -0.0, "🐻"),
                json("[-9223372036854775808,9223372036854775807,-1e999,-0.0,\"\\ud83d\\udc3b\"]"));
        for (String bad : List.of("", "[1,]", "{1:2}", "\"a", "9223372036854775808", "1 2", "1.2.3", "[".repeat(999))) {
            assertThrows(bad, ProtocolException.class, () -> json(bad));
        }
    }

    @Test
    public void httpReadsEachFraming() throws Exception {
        for (String text : List.of(CHUNKED, "HTTP/1.1 200 OK\r\nContent-Length: 13\r\n\r\nabc0123456789")) {
            HttpResponse response = new HttpResponse(new LineReader(stream(text)));
            assertEquals("abc0123456789", new String(response.readAllBytes(), UTF_8));
            assertTrue(response.keepsConnection());
            for (int length = 0; length < text.length(); length++) {
                InputStream part = stream(text.substring(0, length));
                assertThrows(IOException.class, () -> new HttpResponse(new LineReader(part)).readAllBytes());
            }
            fuzz(text, IOException.class, input -> new HttpResponse(new LineReader(stream(input))).readAllBytes());
        }
        HttpResponse untilClose = new HttpResponse(new LineReader(stream("HTTP/1.0 404 X\r\n\r\nabc")));
        assertEquals(3, untilClose.readAllBytes().length);
        assertFalse(untilClose.keepsConnection());
    }

    private List<Object[]> readCursor(String text) throws IOException, Failure {
        Cursor cursor = new Cursor(stream(text), new LineReader(null), entries, 1);
        List<Object[]> rows = new ArrayList<>();
        while (cursor.nextRow()) {
            rows.add(Cursor.parseRow(cursor.lines, cursor.columns.size()));
        }
        return rows;
    }

    @Test
    public void hranaReadsBothFormsOfRows() throws Exception {
        byte[] blob = {0, -1};
        assertArrayEquals(new Object[][] {{-1L, blob}, {1.0, blob}}, readCursor(CURSOR).toArray());
        assertThrows(IOException.class, () -> readCursor(CURSOR.substring(0, CURSOR.indexOf("{\"type\":\"step_end"))));
        assertThrows(Failure.class, () -> readCursor(CURSOR.replace("\"replication_index\",\"replication_index\":null",
                "\"error\",\"error\":{\"code\":\"NO_QUORUM\",\"message\":\"after the last step\"}")));
        fuzz(CURSOR, IOException.class, this::readCursor);

        Hrana.Response response = Hrana.parseResponse(PIPELINE.getBytes(UTF_8), 2);
        assertEquals(2, response.results().get(0).changes());
        assertTrue(response.failure().isStatementError());
        fuzz(PIPELINE, IOException.class, input -> Hrana.parseResponse(input.getBytes(UTF_8), 2));
    }

    @Test
    public void scriptsAreSplitAsBySqlite() throws Exception {
        List<String> statements = List.of("\uFEFF-- a;\nselect ';', \";\", [;], `;` /* ; */",
                "CREATE TEMP TRIGGER t AFTER INSERT ON a BEGIN SELECT CASE WHEN 1 THEN 2 END; DELETE FROM b; END",
                " WITH replace(a) AS (SELECT 1) INSERT INTO b SELECT ? ON CONFLICT DO UPDATE SET a = 1 RETURNING a",
                "DROP TRIGGER t", "ROLLBACK TRANSACTION TO s", "end", "WITH a AS (SELECT 1) VALUES (2)");
        List<Sql> found = Sql.split(String.join(";", statements) + ";; -- the end");
        assertEquals(statements, found.stream().map(Sql::text).toList());
        assertEquals(List.of(Kind.QUERY, Kind.DDL, Kind.INSERT, Kind.DDL, Kind.OTHER, Kind.COMMIT, Kind.QUERY),
                found.stream().map(Sql::kind).toList());
        assertTrue(found.get(2).hasReturning() && found.get(2).isUpsert());
        assertEquals(1, Sql.parse("SELECT * FROM db:8080@t, [::1]:80@\"u\" WHERE a = ?").parameterCount());
        fuzz(String.join(";", statements), IOException.class, Sql::split);
    }

    @Test
    public void parametersAreCountedAsBySqlite() throws Exception {
        try (Connection file = DriverManager.getConnection("jdbc:sqlite::memory:")) {
            for (int i = 0; i < ROUNDS / 10; i++) {
                String sql = "SELECT " + String.join(",", IntStream.rangeClosed(0, random.nextInt(6))
                        .mapToObj(n -> pick("?", "?3", "?12", ":a", ":A", "@a", "$é", "'?''?'", "1 a$b", "/*?*/1"))
                        .toList());
                try (PreparedStatement reference = file.prepareStatement(sql)) {
                    assertEquals(sql, reference.getParameterMetaData().getParameterCount(),
                            Sql.parse(sql).parameterCount());
                }
            }
        }
    }

    @Test
    public void datesAreReadOrRefused() throws Exception {
        Dates dates = new Dates("integer", "seconds", null);
        assertEquals(1_500, dates.toTimestamp("1970-01-01T01:00:01.5+01:00", null).getTime());
        assertThrows(SQLException.class, () -> dates.toTimestamp("2023-02-30", null));
        fuzz("2024-02-29 12:30:59.123456 -03:30", SQLException.class, text -> dates.toTimestamp(text, null));
    }

    private static Settings settings(String url, String... environment) throws SQLException {
        return new Settings("jdbc:grizzly://" + url, new Properties(), environment.length == 0
                ? Map.of("GRIZZLY_TOKEN", "t") : Map.of("GRIZZLY_TOKEN", "t", environment[0], environment[1]));
    }

    @Test
    public void urlsAreReadOrRefused() throws Exception {
        String url = "a,[::1]:9/db/parallel/?password=secret&ca_file=/a+b%20c.pem&timeout=0.5";
        Settings all = settings(url);
        assertEquals("[a:8080, [::1]:9] /db /parallel secret /a+b c.pem 500 true", String.join(" ", "" + all.hosts,
                all.rootPath, all.kindPath, all.token, all.caFile, "" + all.timeoutMs, "" + all.usesTls));
        assertFalse(all.urlWithoutToken.contains("secret"));
        assertEquals("", settings("a:1/").rootPath + settings("a").kindPath);
        for (String bad : List.of(":secret@a/", "a:secret/", "a/?secret", "a/?token=secret", "a:70000", "a,/",
                "a/?tls=secret", "a/?tls=false&ca_file=secret", "a/?timeout=0", "a/?date_string_format=q")) {
            SQLException refusal = assertThrows(bad, SQLException.class, () -> settings(bad));
            assertEquals("08001", refusal.getSQLState());
            assertFalse(refusal.getMessage(), refusal.getMessage().contains("secret"));
        }
        fuzz(url, SQLException.class, ParsersTest::settings);
    }

    @Test
    public void aTokenIsNotSentWhereItWasNotMeantToGo() throws Exception {
        Properties postgresql = new Properties();
        postgresql.putAll(Map.of("password", "t", "sslmode", "require"));
        assertThrows(SQLException.class, () -> new Settings("jdbc:grizzly://a/", postgresql, Map.of()));
        assertEquals(1, settings("a:1/", "GRIZZLY_TEMPORARY_URLS", "http://b:2,http://a:1").hosts.size());
        assertThrows(SQLException.class, () -> settings("a:1,c:1/", "GRIZZLY_TEMPORARY_URLS", "http://a:1"));
    }
}
