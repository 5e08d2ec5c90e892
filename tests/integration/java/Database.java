import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;

/** Connects a test program to its scenario's cluster. tests/support/java.py sets the variables. */
final class Database {
    static final String URL = System.getenv("JDBC_URL");
    static final String TOKEN = System.getenv("GRIZZLY_TOKEN");

    private Database() { }

    static Connection connect() throws SQLException {
        return connect(URL);
    }

    static Connection connect(String url) throws SQLException {
        return DriverManager.getConnection(url, "", TOKEN);
    }

    static void execute(Connection db, String... statements) throws SQLException {
        try (Statement statement = db.createStatement()) {
            for (String sql : statements) {
                statement.execute(sql);
            }
        }
    }

    /** Returns the first value of the first row as text. */
    static String value(Connection db, String sql) throws SQLException {
        try (Statement statement = db.createStatement(); ResultSet rows = statement.executeQuery(sql)) {
            if (!rows.next()) {
                throw new AssertionError("no row: " + sql);
            }
            return rows.getString(1);
        }
    }
}
