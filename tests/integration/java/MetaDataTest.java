import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;

import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Types;
import java.util.ArrayList;
import java.util.List;
import java.util.StringJoiner;
import javax.sql.rowset.CachedRowSet;
import javax.sql.rowset.RowSetProvider;
import org.junit.AfterClass;
import org.junit.BeforeClass;
import org.junit.Test;

/** Compares the metadata with sqlite-jdbc's, and with the right values where those are wrong. */
public final class MetaDataTest {
    private static final String ODD = "it's \"100%\" größer";
    private static final String[] SCHEMA = {
        """
        CREATE TABLE Parent(id INTEGER PRIMARY KEY AUTOINCREMENT, name varchar(20) NOT NULL DEFAULT 'it''s' UNIQUE,
            big BIGINT, paid BOOLEAN DEFAULT (1 + 0), rate DOUBLE, seen TIMESTAMP, twice INT AS (id * 2))""",
        "CREATE TABLE pair(a TEXT NOT NULL, b INT NOT NULL, CONSTRAINT pair_key PRIMARY KEY (b, a))",
        """
        CREATE TABLE child(p INT, a TEXT, b INT,
            CONSTRAINT to_parent FOREIGN KEY (p) REFERENCES Parent(id) ON DELETE CASCADE ON UPDATE SET NULL,
            CONSTRAINT to_pair FOREIGN KEY (b, a) REFERENCES pair(b, a) ON DELETE RESTRICT)""",
        """
        CREATE TABLE "it's ""100%"" größer"(
            "a,b" TEXT CONSTRAINT [the key] PRIMARY KEY DEFAULT 'AUTOINCREMENT', -- CONSTRAINT x REFERENCES y
            p INT CONSTRAINT "a ""name"" too" REFERENCES PARENT DEFERRABLE INITIALLY DEFERRED, "references" TEXT,
            /* FOREIGN KEY */ FOREIGN KEY (p, "a,b") REFERENCES pair, FOREIGN KEY (p) REFERENCES missing(id))""",
        "CREATE TABLE a_b(price DECIMAL(10, 2), photo BLOB)",
        "CREATE TABLE axb(n INT)",
        "CREATE INDEX by_rate ON Parent(rate DESC, big + 1) WHERE name <> 'where'",
        "CREATE VIEW names AS SELECT id, name FROM Parent",
        "CREATE VIEW broken AS SELECT * FROM missing",
        "CREATE VIRTUAL TABLE docs USING fts5(body)",
        "INSERT INTO Parent VALUES (1, 'a', 5000000000, 1, 0.5, 1700000000000), (2, 'b', 7, NULL, NULL, NULL)",
        "INSERT INTO a_b VALUES (10, x'00'), (10.5, NULL)",
    };

    private static Connection db;
    private static Connection file;
    private static DatabaseMetaData meta;

    @BeforeClass
    public static void createSchema() throws SQLException {
        db = Database.connect();
        file = DriverManager.getConnection("jdbc:sqlite:metadata.db");
        Database.execute(db, SCHEMA);
        Database.execute(file, SCHEMA);
        meta = db.getMetaData();
    }

    @AfterClass
    public static void close() throws SQLException {
        db.close();
        file.close();
    }

    @Test
    public void toolsSeeSqlite() throws SQLException {
        assertEquals("SQLite", meta.getDatabaseProductName());
        assertEquals(Database.value(db, "SELECT sqlite_version()"), meta.getDatabaseProductVersion());
        assertEquals(3, meta.getDatabaseMajorVersion());
        assertLikeFile(DatabaseMetaData::getTypeInfo, "");
        assertLikeFile(DatabaseMetaData::getTableTypes, "");
    }

    @Test
    public void tablesAndColumnsAreThoseOfSqliteJdbc() throws SQLException {
        for (String pattern : List.of("PARENT", "a_b", "a\\_b", "it's \"100\\%%", "names")) {
            assertLikeFile(m -> m.getTables(null, null, pattern, new String[] {"TABLE", "view"}), "");
        }
        for (String table : List.of("parent", "pair", "names")) {
            assertLikeFile(m -> m.getColumns(null, null, table, null), """
                    TABLE_CAT TABLE_SCHEM TABLE_NAME COLUMN_NAME DATA_TYPE COLUMN_SIZE NULLABLE COLUMN_DEF
                    ORDINAL_POSITION IS_NULLABLE IS_AUTOINCREMENT IS_GENERATEDCOLUMN""");
        }
        assertLikeFile(m -> m.getColumns(null, null, "parent", "%A%E"), "COLUMN_NAME ORDINAL_POSITION DECIMAL_DIGITS");
    }

    @Test
    public void keysAreThoseOfSqliteJdbc() throws SQLException {
        assertLikeFile(m -> m.getPrimaryKeys(null, null, "Parent"), "");
        assertLikeFile(m -> m.getPrimaryKeys(null, null, "pair"), "");
        assertLikeFile(m -> m.getImportedKeys(null, null, "child"), """
                PKTABLE_NAME PKCOLUMN_NAME FKTABLE_NAME FKCOLUMN_NAME KEY_SEQ UPDATE_RULE DELETE_RULE FK_NAME PK_NAME\
                """);
        assertLikeFile(m -> m.getIndexInfo(null, null, "pair", false, false),
                "TABLE_NAME NON_UNIQUE INDEX_NAME TYPE ORDINAL_POSITION COLUMN_NAME");
    }

    @Test
    public void onlyTheUsersTablesAreTables() throws SQLException {
        assertRows(meta.getTables(null, null, "%", new String[] {"TABLE"}), "TABLE_NAME",
                "Parent", "a_b", "axb", "child", "docs", ODD, "pair");
        assertRows(meta.getTables(null, null, "%grizzly%", null), "");
        assertRows(meta.getTables(null, null, "docs_data", null), "TABLE_TYPE", "SYSTEM TABLE");
        assertRows(meta.getColumns(null, null, "docs", "%"), "COLUMN_NAME", "body");
    }

    @Test
    public void aBrokenViewHidesNoOtherColumns() throws SQLException {
        assertRows(meta.getColumns(null, null, "%", "id"), "TABLE_NAME",
                "Parent", "docs_content", "docs_data", "docs_docsize", "names");
        assertRows(meta.getIndexInfo(null, null, "broken", false, false), "");
    }

    @Test
    public void sizesAndBlobsAreAsDeclared() throws SQLException {
        assertRows(meta.getColumns(null, null, "a\\_b", "price"), "TYPE_NAME COLUMN_SIZE DECIMAL_DIGITS",
                "DECIMAL|10|2");
        assertRows(meta.getColumns(null, null, "a\\_b", "photo"), "DATA_TYPE", String.valueOf(Types.BLOB));
    }

    @Test
    public void quotedTextAndCommentsAreNoConstraints() throws SQLException {
        assertRows(meta.getColumns(null, null, ODD, "a,b"), "IS_AUTOINCREMENT", "NO");
        assertRows(meta.getPrimaryKeys(null, null, ODD), "COLUMN_NAME PK_NAME", "a,b|the key");
        assertRows(meta.getImportedKeys(null, null, ODD),
                "PKTABLE_NAME PKCOLUMN_NAME FKCOLUMN_NAME KEY_SEQ FK_NAME DEFERRABILITY",
                "Parent|id|p|1|a \"name\" too|5", "missing|id|p|1||7", "pair|b|p|1||7", "pair|a|a,b|2||7");
    }

    @Test
    public void keysAreFoundFromEitherSide() throws SQLException {
        assertRows(meta.getExportedKeys(null, null, "parent"), "FKTABLE_NAME FKCOLUMN_NAME", "child|p", ODD + "|p");
        assertRows(meta.getCrossReference(null, null, "PAIR", null, null, "CHILD"), "FKCOLUMN_NAME FK_NAME",
                "b|to_pair", "a|to_pair");
        assertRows(meta.getBestRowIdentifier(null, null, "Parent", 0, false), "COLUMN_NAME", "id");
        assertRows(meta.getBestRowIdentifier(null, null, ODD, 0, true), "COLUMN_NAME", "a,b");
        assertRows(meta.getBestRowIdentifier(null, null, ODD, 0, false), "");
    }

    @Test
    public void indexesHaveTheirOrderAndCondition() throws SQLException {
        assertRows(meta.getIndexInfo(null, null, "parent", false, false),
                "NON_UNIQUE COLUMN_NAME ASC_OR_DESC FILTER_CONDITION",
                "0|name|A|null", "1|rate|D|name <> 'where'", "1|null|A|name <> 'where'");
        assertRows(meta.getIndexInfo(null, null, "parent", true, false), "COLUMN_NAME", "name");
    }

    @Test
    public void aTransactionSeesItsOwnAndTemporaryTables() throws SQLException {
        try (Connection other = Database.connect()) {
            other.setAutoCommit(false);
            Database.execute(other, "CREATE TABLE fresh(x)", "CREATE TEMP TABLE scratch(x PRIMARY KEY)");
            DatabaseMetaData own = other.getMetaData();
            assertRows(own.getColumns(null, null, "%", "x"), "TABLE_NAME", "fresh", "scratch");
            assertRows(own.getTables(null, null, "scratch", null), "TABLE_TYPE", "GLOBAL TEMPORARY");
            assertRows(own.getPrimaryKeys(null, null, "scratch"), "COLUMN_NAME", "x");
            other.rollback();
        }
    }

    @Test
    public void aRoleWithFewRightsSeesTheSchema() throws SQLException {
        try (Connection limited = DriverManager.getConnection(Database.URL, "", System.getenv("LIMITED_TOKEN"))) {
            for (Call call : List.<Call>of(m -> m.getTables(null, null, null, null),
                    m -> m.getColumns(null, null, null, null), m -> m.getPrimaryKeys(null, null, "pair"),
                    m -> m.getExportedKeys(null, null, "pair"), m -> m.getIndexInfo(null, null, null, false, false))) {
                assertEquals(rows(call.on(meta), ""), rows(call.on(limited.getMetaData()), ""));
            }
        }
    }

    @Test
    public void resultsHaveTheTypesOfSqliteJdbc() throws SQLException {
        for (String sql : List.of("SELECT * FROM Parent", "SELECT * FROM Parent WHERE id = 2",
                "SELECT * FROM Parent WHERE 0", "SELECT 1 AS one, 5000000000, 0.5, 'a', x'00', NULL")) {
            assertEquals(sql, describe(file, sql), describe(db, sql));
        }
    }

    @Test
    public void aSmallFirstValueDoesNotNarrowItsColumn() throws SQLException {
        try (Statement statement = db.createStatement();
                ResultSet result = statement.executeQuery(
                        "SELECT price, big, +price, (SELECT seen FROM Parent) FROM a_b, Parent ORDER BY 1, 2");
                CachedRowSet copy = RowSetProvider.newFactory().createCachedRowSet()) {
            ResultSetMetaData columns = result.getMetaData();
            assertEquals(Types.DECIMAL, columns.getColumnType(1));
            for (int column = 1; column <= 3; column++) {
                assertEquals("java.lang.Number", columns.getColumnClassName(column));
            }
            assertEquals("java.lang.Long", columns.getColumnClassName(4));
            assertThrows(SQLException.class, () -> columns.getColumnType(5));
            copy.populate(result);
            assertRows(copy, "price big", "10|7", "10|5000000000", "10.5|7", "10.5|5000000000");
        }
    }

    @Test
    public void toolsCanCallByReflection() throws SQLException, ReflectiveOperationException {
        assertEquals(true, meta.getClass().getMethod("supportsUnion").invoke(meta));
        assertEquals(db, meta.getClass().getMethod("getConnection").invoke(meta));
        try (ResultSet result = meta.getCatalogs()) {
            ResultSetMetaData columns = result.getMetaData();
            assertEquals(1, columns.getClass().getMethod("getColumnCount").invoke(columns));
        }
    }

    private interface Call {
        ResultSet on(DatabaseMetaData metaData) throws SQLException;
    }

    private static void assertLikeFile(Call call, String labels) throws SQLException {
        List<String> expected = rows(call.on(file.getMetaData()), labels);
        assertFalse(expected.isEmpty());
        assertEquals(expected, rows(call.on(meta), labels));
    }

    private static void assertRows(ResultSet result, String labels, String... expected) throws SQLException {
        assertEquals(List.of(expected), rows(result, labels));
    }

    /** Gives the columns with these labels, or all for an empty string. */
    private static List<String> rows(ResultSet result, String labels) throws SQLException {
        try (result) {
            List<String> names = new ArrayList<>(labels.isEmpty() ? List.of() : List.of(labels.split("\\s+")));
            for (int i = 1; labels.isEmpty() && i <= result.getMetaData().getColumnCount(); i++) {
                names.add(result.getMetaData().getColumnLabel(i));
            }
            List<String> rows = new ArrayList<>();
            while (result.next()) {
                StringJoiner row = new StringJoiner("|");
                for (String name : names) {
                    row.add(result.getString(name));
                }
                rows.add(row.toString());
            }
            return rows;
        }
    }

    private static List<List<Object>> describe(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement(); ResultSet result = statement.executeQuery(sql)) {
            ResultSetMetaData m = result.getMetaData();
            List<List<Object>> columns = new ArrayList<>();
            for (int i = 1; i <= m.getColumnCount(); i++) {
                columns.add(List.of(m.getColumnLabel(i), m.getColumnType(i), m.getColumnTypeName(i), m.getPrecision(i),
                        m.getScale(i)));
            }
            return columns;
        }
    }
}
