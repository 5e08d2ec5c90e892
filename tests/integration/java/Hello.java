import java.sql.Connection;
import java.sql.SQLException;

/** Prints a query's result and the driver's version. It names no class of the driver. */
public final class Hello {
    private Hello() { }

    public static void main(String[] arguments) throws SQLException {
        try (Connection db = Database.connect()) {
            System.out.println(Database.value(db, "SELECT 1 + 1") + " " + db.getMetaData().getDriverVersion());
        }
    }
}
