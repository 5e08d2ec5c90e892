import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;

/** Runs each line of its input, and prints "ok", a query's first value, or the SQLSTATE of an error. */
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
            case "commit" -> db.commit();
            case "rollback" -> db.rollback();
            default -> {
                try (Statement statement = db.createStatement()) {
                    ResultSet rows = statement.execute(line) ? statement.getResultSet() : null;
                    return rows != null && rows.next() ? rows.getString(1) : "ok";
                }
            }
        }
        return "ok";
    }
}
