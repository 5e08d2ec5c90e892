import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;

/** Runs each line of its input, and prints "ok", the first value or key, or the SQLSTATE of an error. */
final class Commands {
    private Connection db;

    public static void main(String[] arguments) throws IOException {
        Commands commands = new Commands();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            try {
                System.out.println(commands.run(line));
            } catch (SQLException e) {
                System.err.println(line + ": " + e);
                System.out.println(e.getSQLState());
            }
        }
    }

    private String run(String line) throws SQLException {
        switch (line.split("[: ]")[0]) {
            case "jdbc" -> db = Database.connect(line);
            case "manual" -> db.setAutoCommit(false);
            case "batch" -> {
                try (Statement statement = db.createStatement()) {
                    for (String sql : line.substring("batch".length()).split(";")) {
                        statement.addBatch(sql);
                    }
                    statement.executeBatch();
                }
            }
            case "commit" -> db.commit();
            case "rollback" -> db.rollback();
            case "keys", "unasked" -> {
                try (Statement statement = db.createStatement()) {
                    statement.execute(line.split(" ", 2)[1],
                            line.startsWith("keys") ? Statement.RETURN_GENERATED_KEYS : Statement.NO_GENERATED_KEYS);
                    return firstValue(statement.getGeneratedKeys());
                }
            }
            default -> {
                try (Statement statement = db.createStatement()) {
                    return statement.execute(line) ? firstValue(statement.getResultSet()) : "ok";
                }
            }
        }
        return "ok";
    }

    private static String firstValue(ResultSet rows) throws SQLException {
        return rows.next() ? rows.getString(1) : "ok";
    }
}
