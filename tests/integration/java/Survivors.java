import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Writes through failovers without the proxy, always on the same connections. Each transaction stores three rows,
 * and what the driver has told it must match the stored rows.
 */
public final class Survivors {
    private static final String LOST = "40001";
    private static final String UNKNOWN = "08007";
    private static final Set<Integer> ALL = Set.of(3);
    private static final Set<Integer> NONE = Set.of(0);
    private static final Set<Integer> ALL_OR_NONE = Set.of(0, 3);

    private interface Action {
        void run() throws SQLException;
    }

    private final AtomicInteger ids = new AtomicInteger();
    private final Map<Integer, Set<Integer>> allowedRowCounts = new ConcurrentHashMap<>();

    private static void insert(Connection db, int id) throws SQLException {
        Database.execute(db, "INSERT INTO part VALUES (" + id + ")");
    }

    private static void expect(String state, SQLException error) {
        if (!state.equals(error.getSQLState())) {
            throw new AssertionError("expected " + state + ", but got " + error.getSQLState(), error);
        }
    }

    private boolean commit(int id, Action action) {
        try {
            action.run();
            allowedRowCounts.put(id, ALL);
            return true;
        } catch (SQLException error) {
            if (UNKNOWN.equals(error.getSQLState())) {
                allowedRowCounts.put(id, ALL_OR_NONE);
            } else {
                expect(LOST, error);
                allowedRowCounts.put(id, NONE);
            }
            return false;
        }
    }

    private boolean transaction(Connection db, Runnable pause) throws SQLException {
        int id = ids.incrementAndGet();
        db.setAutoCommit(false);
        int inserted = 0;
        try {
            for (; inserted < 3; inserted++) {
                insert(db, id);
                if (inserted == 0) {
                    pause.run();
                }
            }
        } catch (SQLException error) {
            expect(LOST, error);
            allowedRowCounts.put(id, NONE);
            if (inserted > 0) {
                // A careless program goes on. Neither call may succeed without the first row.
                expect(LOST, assertThrows(SQLException.class, () -> insert(db, id)));
                expect(LOST, assertThrows(SQLException.class, db::commit));
            }
            db.rollback();
            return false;
        }
        return commit(id, db::commit);
    }

    private boolean singleWrite(Connection db) {
        int id = ids.incrementAndGet();
        return commit(id, () -> Database.execute(db, "INSERT INTO part VALUES (%1$d), (%1$d), (%1$d)".formatted(id)));
    }

    private static boolean read(Connection db) throws SQLException {
        try {
            assertEquals("0", Database.value(db, "SELECT count(*) % 3 FROM part"));
        } catch (SQLException error) {
            expect(LOST, error);
        }
        return false;
    }

    private void checkRows(Connection db) throws SQLException {
        Map<Integer, Integer> stored = new HashMap<>();
        try (Statement statement = db.createStatement();
                ResultSet rows = statement.executeQuery("SELECT id, count(*) FROM part GROUP BY id")) {
            while (rows.next()) {
                stored.put(rows.getInt(1), rows.getInt(2));
            }
        }
        allowedRowCounts.forEach((id, allowed) -> {
            int count = stored.getOrDefault(id, 0);
            assertTrue("%d has %d rows instead of %s".formatted(id, count, allowed), allowed.contains(count));
        });
    }

    public static void main(String[] arguments) throws Exception {
        Survivors test = new Survivors();
        try (Connection held = Database.connect(); Connection first = Database.connect();
                Connection second = Database.connect(); Connection single = Database.connect()) {
            Database.execute(single, "CREATE TABLE part(id INTEGER)");
            new Load().run(pause -> test.transaction(held, pause), List.of(
                pause -> test.transaction(first, pause),
                pause -> test.transaction(second, pause),
                pause -> test.singleWrite(single) | read(single)));
            for (Connection db : List.of(held, first, second, single)) {
                assertTrue(test.transaction(db, () -> { }));
            }
            test.checkRows(single);
        }
    }
}
