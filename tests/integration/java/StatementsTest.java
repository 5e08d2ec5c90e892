import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.StringReader;
import java.sql.BatchUpdateException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.SQLIntegrityConstraintViolationException;
import java.sql.SQLSyntaxErrorException;
import java.sql.SQLTimeoutException;
import java.sql.Statement;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.grizzlydb.jdbc.GrizzlyDataSource;
import org.junit.Test;

/** Statements, their keys, batches, errors and time limits. */
public class StatementsTest extends Fixture {
    private List<Object> keysOf(String sql) throws SQLException {
        statement.executeUpdate(sql, Statement.RETURN_GENERATED_KEYS);
        return column(statement.getGeneratedKeys());
    }

    @Test
    public void generatedKeysAreThoseOfTheStatement() throws SQLException {
        statement.executeUpdate("CREATE TABLE w(k PRIMARY KEY) WITHOUT ROWID; CREATE VIRTUAL TABLE f USING fts5(x)");
        assertEquals(List.of(1, 2, 3), keysOf("INSERT INTO t(a) VALUES (1), (2), (3); -- three"));
        assertEquals(List.of(2), keysOf("INSERT INTO t(a) VALUES (2) ON CONFLICT DO UPDATE SET a = 20 -- one"));
        assertEquals(List.of(), keysOf("INSERT OR IGNORE INTO t(a) VALUES (1)"));
        assertEquals(List.of(), keysOf("UPDATE t SET a = a"));
        assertEquals(List.of(), keysOf("INSERT INTO w VALUES ('k')"));
        assertEquals("1", Database.value(db, "SELECT count(*) FROM w"));
        assertEquals(List.of(7), keysOf("INSERT INTO f(rowid, x) VALUES (7, 'x')"));
        assertEquals(List.of("z"), keysOf("INSERT INTO t(a) VALUES ('z') RETURNING a"));
        insert(5);
        assertEquals(List.of(5), column(statement.getGeneratedKeys()));

        PreparedStatement named = db.prepareStatement("INSERT INTO w VALUES (? || '!')", new String[] {"K"});
        for (String k : List.of("a", "b")) {
            named.setString(1, k);
            named.addBatch();
        }
        assertArrayEquals(new int[] {1, 1}, named.executeBatch());
        assertEquals(List.of("a!", "b!"), column(named.getGeneratedKeys()));
        fails("42703", () -> statement.execute("INSERT INTO w VALUES (1)", new String[] {"nowhere"}));
        statement.execute("INSERT INTO f VALUES ('y')", new String[] {"ROWID"});
        assertEquals(List.of(8), column(statement.getGeneratedKeys()));
    }

    private PreparedStatement batchOf(int count, int last) throws SQLException {
        PreparedStatement insert = db.prepareStatement("INSERT INTO t(a) VALUES (?)");
        for (int i = 1; i <= count; i++) {
            insert.setInt(1, i == count ? last : i);
            insert.addBatch();
        }
        return insert;
    }

    @Test
    public void aBatchOutsideATransactionIsAtomic() throws SQLException {
        for (int count : new int[] {3, 10_500}) {
            BatchUpdateException error = (BatchUpdateException) fails("23505", batchOf(count, 1)::executeBatch);
            assertEquals(0, error.getUpdateCounts().length);
            assertTrue(error.getNextException() instanceof SQLIntegrityConstraintViolationException);
            assertEquals("", committed());
            assertEquals(count, batchOf(count, 0).executeBatch().length);
            assertEquals(count, other.createStatement().executeUpdate("DELETE FROM t"));
        }
    }

    @Test
    public void aBatchInATransactionStopsAtItsError() throws SQLException {
        db.setAutoCommit(false);
        PreparedStatement batch = batchOf(3, 1);
        BatchUpdateException error = (BatchUpdateException) fails("23505", batch::executeBatch);
        assertArrayEquals(new int[] {1, 1}, error.getUpdateCounts());
        assertEquals(0, batch.executeBatch().length);
        db.commit();
        assertEquals("1,2", committed());
    }

    @Test
    public void aScriptHasAResultForEachStatement() throws SQLException {
        assertFalse(statement.execute("INSERT INTO t(a) VALUES (1), (2); SELECT a FROM t; DELETE FROM t RETURNING a"));
        assertEquals(2, statement.getUpdateCount());
        for (int i = 0; i < 2; i++) {
            assertTrue(statement.getMoreResults());
            assertEquals(List.of(1, 2), column(statement.getResultSet()));
        }
        assertFalse(statement.getMoreResults());
        assertEquals(-1, statement.getUpdateCount());
        assertEquals(0, statement.executeUpdate("-- nothing"));
        fails("02000", () -> statement.executeQuery("INSERT INTO t(a) VALUES (3)"));
        PreparedStatement two = db.prepareStatement("INSERT INTO t(a) VALUES (?); INSERT INTO t(a) VALUES (?)");
        two.setInt(1, 4);
        two.setInt(2, 5);
        assertEquals(2, two.executeUpdate());
        assertEquals("4,5", committed());
    }

    @Test
    public void aPreparedStatementDescribesItself() throws SQLException {
        PreparedStatement query = db.prepareStatement("SELECT id AS n, ? FROM t");
        assertEquals("n", query.getMetaData().getColumnLabel(1));
        assertNull(db.prepareStatement("DELETE FROM t").getMetaData());
        fails("07001", query::executeQuery);
        fails("07009", () -> query.setInt(2, 0));
    }

    @Test
    public void aStreamWithANegativeLengthIsReadToItsEnd() throws SQLException {
        PreparedStatement query = db.prepareStatement("SELECT ? || hex(?)");
        query.setCharacterStream(1, new StringReader("abc"), -1);
        query.setBinaryStream(2, new ByteArrayInputStream(new byte[] {1, 2}), -1);
        assertEquals(List.of("abc0102"), column(query.executeQuery()));
    }

    @Test
    public void aLargeObjectIsReadUpToItsEnd() throws SQLException {
        ResultSet rows = statement.executeQuery("SELECT '', 'abc'");
        assertTrue(rows.next());
        assertEquals("", rows.getClob(1).getSubString(1, 0));
        assertEquals("bc", rows.getClob(2).getSubString(2, 100));
        assertArrayEquals(new byte[0], rows.getBlob(1).getBytes(1, 0));
        assertArrayEquals(new byte[] {'b', 'c'}, rows.getBlob(2).getBytes(2, 100));
    }

    @Test
    public void aRealReadsAsInSql() throws SQLException {
        ResultSet rows = statement.executeQuery("SELECT column1, CAST(column1 AS TEXT) FROM (VALUES "
                + "(0.1234567890123456), (0.1 + 0.2), (49.47), "
                + "(1e16), (1e17), (-1e-4), (1e-5), (0.0), (-1e999))");
        assertTrue(rows.next());
        assertEquals("0.1234567890123456", rows.getBigDecimal(1).toString());
        do {
            assertEquals(rows.getString(2), rows.getString(1));
        } while (rows.next());
        fails("22018", () -> statement.executeQuery("SELECT '12abc'").getObject(1, Integer.class));
    }

    @Test
    public void errorsHaveStatesAndClasses() throws SQLException {
        assertTrue(fails("42601", () -> statement.execute("SELEC 1")) instanceof SQLSyntaxErrorException);
        fails("42P01", () -> statement.execute("SELECT * FROM nowhere"));
        insert(1);
        assertEquals(19, fails("23505", () -> insert(1)).getErrorCode());
        fails("28000", () -> DriverManager.getConnection(Database.URL, "", "wrong"));
        assertThrows(SQLFeatureNotSupportedException.class, () -> db.prepareCall("{call p()}"));
        PreparedStatement large = db.prepareStatement("INSERT INTO t(a) VALUES (?)");
        large.setString(1, "BEGIN ".repeat(3 << 20));
        fails("54000", large::execute);
        insert(2);
        assertEquals("1,2", committed());
        db.close();
        assertFalse(db.isValid(1));
        fails("08003", () -> insert(3));
    }

    @Test
    public void aTimeLimitEndsAStatement() throws SQLException {
        statement.setQueryTimeout(1);
        assertTrue(fails("57014", () -> statement.execute(ENDLESS.formatted("max(i)"))) instanceof SQLTimeoutException);
        insert(1);
    }

    @Test
    public void cancelEndsAStatementAndItsTransaction() throws Exception {
        db.setAutoCommit(false);
        insert(1);
        statement.cancel();
        insert(2);
        FutureTask<SQLException> running = new FutureTask<>(
                () -> fails("57014", () -> statement.execute(ENDLESS.formatted("min(i)"))));
        new Thread(running).start();
        for (boolean isRunning = false; !isRunning;) {
            ResultSet queries = other.createStatement().executeQuery("SHOW QUERIES");
            while (queries.next()) {
                isRunning |= String.valueOf(queries.getString("sql")).contains("min(i)");
            }
        }
        statement.cancel();
        running.get();
        fails("40001", () -> insert(3));
        db.rollback();
        insert(4);
        db.commit();
        assertEquals("4", committed());
    }

    @Test
    public void aDataSourceConnects() throws SQLException {
        GrizzlyDataSource source = new GrizzlyDataSource();
        source.setUrl(Database.URL);
        source.setPassword(Database.TOKEN);
        try (Connection connection = source.getConnection()) {
            assertTrue(connection.isValid(0));
        }
        fails("28000", () -> source.getConnection("", "wrong"));
    }
}
