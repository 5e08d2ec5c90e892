import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import org.junit.After;
import org.junit.Before;
import org.junit.function.ThrowingRunnable;

/** Gives each test two connections, and an empty table. */
public abstract class Fixture {
    static final String ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT %s FROM n";

    Connection db;
    Connection other;
    Statement statement;

    @Before
    public void connect() throws SQLException {
        db = Database.connect();
        other = Database.connect();
        statement = db.createStatement();
        statement.executeUpdate("DROP TABLE IF EXISTS t; CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)");
    }

    @After
    public void disconnect() throws SQLException {
        db.close();
        other.close();
    }

    String committed() throws SQLException {
        return Database.value(other, "SELECT coalesce(group_concat(a), '') FROM (SELECT a FROM t ORDER BY id)");
    }

    void insert(int a) throws SQLException {
        assertEquals(1, statement.executeUpdate("INSERT INTO t(a) VALUES (" + a + ")"));
    }

    static List<Object> column(ResultSet rows) throws SQLException {
        List<Object> values = new ArrayList<>();
        while (rows.next()) {
            values.add(rows.getObject(1));
        }
        return values;
    }

    static SQLException fails(String state, ThrowingRunnable action) {
        SQLException error = assertThrows(SQLException.class, action);
        assertEquals(error.getMessage(), state, error.getSQLState());
        return error;
    }
}
