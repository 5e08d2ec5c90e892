import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.lang.reflect.Field;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.Test;

/** Its results are larger than the heap that its scenario allows. */
public class StreamingTest extends Fixture {
    private static final int COUNT = 30_000;
    private static final String LARGE = ENDLESS.formatted("i, printf('%.1000c', 'x')") + " LIMIT " + COUNT;

    private static void readRest(ResultSet rows, int first) throws SQLException {
        for (int i = first; i <= COUNT; i++) {
            assertTrue(rows.next());
            assertEquals(i, rows.getInt(1));
            assertEquals(i == COUNT, rows.isLast());
        }
        assertFalse(rows.next());
    }

    @Test
    public void aResultOutlivesOtherStatementsAndItsCommit() throws SQLException {
        readRest(statement.executeQuery(LARGE), 1);
        db.setAutoCommit(false);
        ResultSet rows = db.createStatement().executeQuery(LARGE);
        assertTrue(rows.next());
        insert(1);
        db.commit();
        readRest(rows, 2);
        assertEquals("1", committed());
    }

    private static Field field(Object owner, String name) throws NoSuchFieldException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    @Test
    public void aSlowReaderGetsTheRestFromAFile() throws SQLException, ReflectiveOperationException {
        statement.setQueryTimeout(120);
        ResultSet rows = statement.executeQuery(LARGE);
        // The test moves the start of the call back, so that it need not wait for a part of the time limit.
        Object call = field(statement, "call").get(statement);
        field(call, "startedAt").setLong(call, System.nanoTime() - TimeUnit.SECONDS.toNanos(60));
        assertTrue(rows.next());
        // Like the time limit, this would fail a result that is still with the server.
        statement.cancel();
        readRest(rows, 2);
    }

    @Test
    public void aResultCanBeLeft() throws SQLException {
        statement.setMaxRows(2);
        assertEquals(List.of(1, 2), column(statement.executeQuery(ENDLESS.formatted("i"))));
        db.setAutoCommit(false);
        insert(1);
        assertEquals(List.of(1, 2), column(statement.executeQuery(LARGE)));
        db.commit();
        assertEquals("1", committed());
    }

    @Test
    public void aLateErrorIsNoEndOfTheRows() throws SQLException {
        String sql = ENDLESS.formatted("iif(i < 100000, i, abs(-9223372036854775807 - i / i))");
        ResultSet streamed = statement.executeQuery(sql);
        fails("22003", () -> column(streamed));
        ResultSet saved = db.createStatement().executeQuery(sql);
        insert(1);
        fails("22003", () -> column(saved));
    }

    @Test
    public void aLackOfMemoryEndsTheTransactionAndTheResult() throws SQLException {
        db.setAutoCommit(false);
        insert(1);
        ResultSet rows = statement.executeQuery("VALUES (zeroblob(200000)), (zeroblob(20000000)), (1)");
        assertThrows(OutOfMemoryError.class, () -> column(rows));
        fails("40001", rows::next);
        fails("40001", db::commit);
        assertEquals("", committed());
    }
}
