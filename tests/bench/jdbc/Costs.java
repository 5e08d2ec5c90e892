import com.google.gson.Gson;
import java.lang.management.ManagementFactory;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Measures a JDBC driver on the tables of jdbc_bench.py, and prints JSON. The CPU time is that of the whole process,
 * with its garbage collector. The arguments are the URL, the table's rows, and either a number of calls or "stream".
 */
public final class Costs {
    private static final int RUNS_MAX = 10;
    private static final double WARM_COMPILER_SHARE = 0.03;
    private static final int BATCH_ROWS = 1000;
    private static final int FETCH_SIZE = 10_000;

    private interface Call {
        void run(int number) throws SQLException;
    }

    private final Connection db;
    private final int rows;
    private final Map<String, Double> figures = new LinkedHashMap<>();

    private Costs(Connection db, int rows) {
        this.db = db;
        this.rows = rows;
    }

    private static long cpuNanos() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos();
    }

    private static long compilerNanos() {
        return ManagementFactory.getCompilationMXBean().getTotalCompilationTime() * 1_000_000;
    }

    /** Repeats the calls until the JIT compiler rests, and records the microseconds of one call in the last run. */
    private void measure(String name, int runsMax, int calls, Call call) throws SQLException {
        boolean isWarm = false;
        for (int run = 0; run < runsMax && !isWarm; run++) {
            long compiler = compilerNanos();
            long cpu = cpuNanos();
            long start = System.nanoTime();
            for (int i = 0; i < calls; i++) {
                call.run(i);
            }
            figures.put(name + " elapsed", (System.nanoTime() - start) / 1e3 / calls);
            figures.put(name + " cpu", (cpuNanos() - cpu) / 1e3 / calls);
            isWarm = compilerNanos() - compiler < WARM_COMPILER_SHARE * (cpuNanos() - cpu);
        }
    }

    private static void read(PreparedStatement select, long expectedRows) throws SQLException {
        long count = 0;
        try (ResultSet row = select.executeQuery()) {
            while (row.next()) {
                boolean isRight = row.getDouble(3) == row.getLong(1) * 0.25 && row.getString(2).startsWith("name")
                    && row.getInt(4) < 1000 && row.getBytes(5).length == 16 && !"".equals(row.getString(6));
                count += isRight ? 1 : 0;
            }
        }
        if (count != expectedRows) {
            throw new AssertionError("got " + count + " right rows instead of " + expectedRows);
        }
    }

    private void pointReads(int calls) throws SQLException {
        try (PreparedStatement select = db.prepareStatement("SELECT * FROM item WHERE id = ?")) {
            measure("point read", RUNS_MAX, calls, i -> {
                select.setLong(1, 1 + i * 7919L % rows);
                read(select, 1);
            });
        }
    }

    /** PostgreSQL's driver streams only in a transaction, and with a fetch size. */
    private void fetches(String sql, long expectedRows, int runsMax, int calls) throws SQLException {
        db.setReadOnly(true);
        db.setAutoCommit(false);
        try (PreparedStatement select = db.prepareStatement(sql)) {
            select.setFetchSize(FETCH_SIZE);
            measure("fetch", runsMax, calls, i -> {
                read(select, expectedRows);
                db.commit();
            });
        }
        db.setReadOnly(false);
    }

    private void writes(int transactions) throws SQLException {
        db.setAutoCommit(false);
        try (PreparedStatement insert = db.prepareStatement("INSERT INTO sale VALUES (?, ?, ?)");
                PreparedStatement select = db.prepareStatement("SELECT * FROM item WHERE id = ?");
                PreparedStatement update = db.prepareStatement("UPDATE item SET stock = ? WHERE id = ?")) {
            measure("batch", RUNS_MAX, transactions / 20, i -> {
                for (int row = 0; row < BATCH_ROWS; row++) {
                    bindSale(insert, row).addBatch();
                }
                insert.executeBatch();
                db.commit();
            });
            measure("transaction", RUNS_MAX, transactions, i -> {
                select.setLong(1, 1 + i);
                read(select, 1);
                update.setInt(1, i % 1000);
                update.setLong(2, 1 + i);
                update.executeUpdate();
                bindSale(insert, i).executeUpdate();
                db.commit();
            });
        }
    }

    private static PreparedStatement bindSale(PreparedStatement insert, int item) throws SQLException {
        insert.setLong(1, item);
        insert.setString(2, "customer " + item);
        insert.setDouble(3, item * 0.25);
        return insert;
    }

    public static void main(String[] arguments) throws SQLException {
        try (Connection db = DriverManager.getConnection(arguments[0], "bench", System.getenv("GRIZZLY_TOKEN"))) {
            Costs costs = new Costs(db, Integer.parseInt(arguments[1]));
            if (arguments[2].equals("stream")) {
                costs.fetches("SELECT a.* FROM item a, item b WHERE b.id <= 10", 10L * costs.rows, 1, 1);
            } else {
                int calls = Integer.parseInt(arguments[2]);
                costs.pointReads(calls);
                costs.fetches("SELECT * FROM item", costs.rows, RUNS_MAX, 2);
                costs.writes(calls / 20);
            }
            System.out.println(new Gson().toJson(costs.figures));
        }
    }
}
