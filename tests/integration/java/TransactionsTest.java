import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Savepoint;
import org.junit.Test;

/** The kinds of transaction, and their ends. */
public class TransactionsTest extends Fixture {
    /** The statement fails if another transaction has the write lock. */
    private void writeBeside(String sql) throws SQLException {
        Database.execute(other, "PRAGMA busy_timeout = 1", sql);
    }

    @Test
    public void theFirstStatementTakesTheWriteLock() throws SQLException {
        db.setAutoCommit(false);
        assertTrue(db.isValid(0));
        statement.execute("PRAGMA foreign_keys = ON; pragma busy_timeout=20000; SHOW QUERIES");
        db.getMetaData().getTables(null, null, "%", null).close();
        writeBeside("INSERT INTO t(a) VALUES (1)");
        assertEquals("1", Database.value(db, "SELECT count(*) FROM t"));
        fails("55P03", () -> writeBeside("INSERT INTO t(a) VALUES (2)"));
        fails("25001", () -> db.setReadOnly(true));

        other.setAutoCommit(false);
        fails("55P03", () -> Database.execute(other, "INSERT INTO t(a) VALUES (2)"));
        fails("55P03", () -> Database.value(other, "SELECT 1"));
        db.commit();
        Database.execute(other, "INSERT INTO t(a) VALUES (3)");
        other.rollback();
        assertEquals("1", committed());
    }

    @Test
    public void aReadOnlyTransactionHasOneSnapshot() throws SQLException {
        db.setReadOnly(true);
        fails("25006", () -> insert(1));
        db.setAutoCommit(false);
        assertEquals("0", Database.value(db, "SELECT count(*) FROM t"));
        writeBeside("INSERT INTO t(a) VALUES (2)");
        assertEquals("0", Database.value(db, "SELECT count(*) FROM t"));
        fails("25006", () -> statement.execute("PRAGMA user_version = 1"));
        db.commit();
        assertEquals("1", Database.value(db, "SELECT count(*) FROM t"));
    }

    @Test
    public void readCommittedSeesNewCommits() throws SQLException {
        assertEquals(Connection.TRANSACTION_SERIALIZABLE, db.getTransactionIsolation());
        db.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        try (Connection byPath = Database.connect(Database.URL + "read-committed/")) {
            for (Connection reader : new Connection[] {db, byPath}) {
                assertEquals(Connection.TRANSACTION_READ_COMMITTED, reader.getTransactionIsolation());
                reader.setAutoCommit(false);
                int before = Integer.parseInt(Database.value(reader, "SELECT count(*) FROM t"));
                writeBeside("INSERT INTO t DEFAULT VALUES");
                assertEquals("" + (before + 1), Database.value(reader, "SELECT count(*) FROM t"));
                reader.commit();
            }
        }
    }

    @Test
    public void savepointsAndErrorsUndoOnlyTheirPart() throws SQLException {
        fails("25P01", db::setSavepoint);
        db.setAutoCommit(false);
        Savepoint first = db.setSavepoint("a'\"");
        insert(1);
        Savepoint second = db.setSavepoint("a'\"");
        insert(2);
        db.rollback(second);
        fails("23505", () -> insert(1));
        insert(3);
        db.releaseSavepoint(first);
        fails("3B001", () -> db.rollback(second));
        assertEquals("", committed());
        db.setAutoCommit(true);
        assertEquals("1,3", committed());
    }

    @Test
    public void nothingRunsOutsideATransactionThatAnErrorHasEnded() throws SQLException {
        for (boolean isAutoCommit : new boolean[] {false, true}) {
            db.setAutoCommit(isAutoCommit);
            statement.execute("BEGIN");
            insert(1);
            fails("23505", () -> statement.execute("INSERT OR ROLLBACK INTO t(a) VALUES (1)"));
            fails("40001", () -> insert(2));
            fails("40001", () -> statement.execute("SELECT 1"));
            assertTrue(db.isValid(0));
            fails("40001", () -> statement.execute("COMMIT"));
            assertEquals("", committed());
        }
        insert(3);
        assertEquals("3", committed());
    }

    @Test
    public void aDeferredForeignKeyKeepsTheTransactionOpen() throws SQLException {
        statement.execute("CREATE TABLE child(id REFERENCES t DEFERRABLE INITIALLY DEFERRED)");
        statement.addBatch("INSERT INTO t(a) VALUES (0)");
        statement.addBatch("INSERT INTO child VALUES (9)");
        fails("23503", statement::executeBatch);
        db.setAutoCommit(false);
        statement.execute("INSERT INTO child VALUES (1)");
        fails("23503", db::commit);
        insert(1);
        statement.execute("DROP TABLE child");
        db.commit();
        assertEquals("1", committed());
    }

    @Test
    public void theSessionOutlivesItsTransactions() throws SQLException {
        statement.execute("PRAGMA foreign_keys = OFF; CREATE TEMP TABLE scratch AS SELECT 7");
        db.setAutoCommit(false);
        insert(1);
        Thread.currentThread().interrupt();
        db.rollback();
        assertTrue(Thread.interrupted());
        insert(2);
        fails("23505", () -> statement.execute("INSERT OR ROLLBACK INTO t(a) VALUES (2)"));
        db.rollback();
        assertEquals("0", Database.value(db, "PRAGMA foreign_keys"));
        assertEquals("7", Database.value(db, "SELECT * FROM scratch"));
    }

    @Test
    public void closeRollsBackAndFreesTheLock() throws SQLException {
        db.setAutoCommit(false);
        insert(1);
        db.close();
        writeBeside("INSERT INTO t(a) VALUES (2)");
        assertEquals("2", committed());
    }
}
