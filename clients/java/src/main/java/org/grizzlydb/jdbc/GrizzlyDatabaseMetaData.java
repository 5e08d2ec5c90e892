package org.grizzlydb.jdbc;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Types;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * Describes the schema with the values that tools know from sqlite-jdbc. It ignores catalog and schema arguments.
 * The queries have no WITH clause, because a role with rights on tables may be refused one.
 */
public final class GrizzlyDatabaseMetaData extends Capabilities {
    private static final int SQLITE_ERROR = 1;
    private static final int UNLIMITED_SIZE = 2_000_000_000;
    private static final int UNLIMITED_DIGITS = 10;

    /**
     * All tables and views, except those that a temporary one hides. The server leaves out its own.
     * Only for a stored table is it certain that SQLite can tell the columns.
     */
    private static final String TABLES = """
            (SELECT 'temp' AS db, name, type, sql, rootpage > 0 AS stored FROM sqlite_temp_schema
                WHERE type IN ('table', 'view')
            UNION ALL SELECT 'main', name, type, sql, rootpage > 0 FROM sqlite_schema WHERE type IN ('table', 'view')
                AND name COLLATE NOCASE NOT IN (SELECT name FROM sqlite_temp_schema WHERE type IN ('table', 'view'))
            UNION ALL SELECT 'main', 'sqlite_schema', 'table', NULL, 1)""";

    private final GrizzlyConnection connection;
    private String version;

    GrizzlyDatabaseMetaData(GrizzlyConnection connection) {
        this.connection = connection;
    }

    @Override
    public Connection getConnection() {
        return connection;
    }

    @Override
    public String getURL() {
        return connection.url();
    }

    @Override
    public boolean isReadOnly() throws SQLException {
        return connection.isReadOnly();
    }

    @Override
    public int getDefaultTransactionIsolation() {
        return connection.defaultIsolation();
    }

    @Override
    public String getDatabaseProductVersion() throws SQLException {
        if (version == null) {
            version = query("SELECT sqlite_version()", row -> row.getString(1)).get(0);
        }
        return version;
    }

    @Override
    public int getDatabaseMajorVersion() throws SQLException {
        return Integer.parseInt(getDatabaseProductVersion().split("\\.")[0]);
    }

    @Override
    public int getDatabaseMinorVersion() throws SQLException {
        return Integer.parseInt(getDatabaseProductVersion().split("\\.")[1]);
    }

    @Override
    public ResultSet getTableTypes() {
        return result("TABLE_TYPE", List.of(row("GLOBAL TEMPORARY"), row("SYSTEM TABLE"), row("TABLE"), row("VIEW")));
    }

    @Override
    public ResultSet getTables(String catalog, String schema, String table, String[] types) throws SQLException {
        // A tool that took a shadow table for the user's would drop or copy it, and so damage its virtual table.
        List<Object[]> rows = query("""
                SELECT name, CASE
                    WHEN name GLOB 'sqlite_*' OR (db, name) IN
                        (SELECT schema, name FROM pragma_table_list WHERE type = 'shadow') THEN 'SYSTEM TABLE'
                    WHEN db = 'temp' THEN 'GLOBAL TEMPORARY' ELSE upper(type) END
                FROM %s WHERE name LIKE ? ESCAPE '\\' ORDER BY 2, 1""".formatted(TABLES),
                r -> row(null, null, r.getString(1), r.getString(2), null, null, null, null, null, null),
                pattern(table));
        if (types != null && types.length > 0) {
            rows.removeIf(row -> Stream.of(types).noneMatch(((String) row[3])::equalsIgnoreCase));
        }
        return result("""
                TABLE_CAT TABLE_SCHEM TABLE_NAME TABLE_TYPE REMARKS TYPE_CAT TYPE_SCHEM TYPE_NAME
                SELF_REFERENCING_COL_NAME REF_GENERATION""", rows);
    }

    @Override
    public ResultSet getColumns(String catalog, String schema, String table, String column) throws SQLException {
        return result("""
                TABLE_CAT TABLE_SCHEM TABLE_NAME COLUMN_NAME DATA_TYPE TYPE_NAME COLUMN_SIZE BUFFER_LENGTH
                DECIMAL_DIGITS NUM_PREC_RADIX NULLABLE REMARKS COLUMN_DEF SQL_DATA_TYPE SQL_DATETIME_SUB
                CHAR_OCTET_LENGTH ORDINAL_POSITION IS_NULLABLE SCOPE_CATALOG SCOPE_SCHEMA SCOPE_TABLE SOURCE_DATA_TYPE
                IS_AUTOINCREMENT IS_GENERATEDCOLUMN""", columns(pattern(table), pattern(column)));
    }

    private List<Object[]> columns(String table, String column) throws SQLException {
        try {
            return columnsWhere("t.name LIKE ?1 ESCAPE '\\'", table, column);
        } catch (SQLException e) {
            throwUnlessBrokenDefinition(e);
        }
        // A view of a dropped table fails the whole query, so each view gets its own. A broken one has no columns.
        List<Object[]> rows = columnsWhere("t.name LIKE ?1 ESCAPE '\\' AND t.stored", table, column);
        String others = "SELECT name FROM %s WHERE name LIKE ? ESCAPE '\\' AND NOT stored".formatted(TABLES);
        for (String name : query(others, row -> row.getString(1), table)) {
            try {
                rows.addAll(columnsWhere("t.name = ?1", name, column));
            } catch (SQLException e) {
                throwUnlessBrokenDefinition(e);
            }
        }
        rows.sort((a, b) -> ((String) a[2]).compareTo((String) b[2]));
        return rows;
    }

    private static void throwUnlessBrokenDefinition(SQLException e) throws SQLException {
        if (e.getErrorCode() != SQLITE_ERROR) {
            throw e;
        }
    }

    private List<Object[]> columnsWhere(String condition, String table, String column) throws SQLException {
        return query("""
                SELECT * FROM (
                    SELECT t.name AS owner, iif(c.pk, t.sql, NULL) AS sql, c.*,
                        row_number() OVER (PARTITION BY t.name ORDER BY c.cid) AS position
                    FROM %s t CROSS JOIN pragma_table_xinfo(t.name, t.db) c WHERE %s AND c.hidden <> 1)
                WHERE name LIKE ?2 ESCAPE '\\' ORDER BY owner, position""".formatted(TABLES, condition),
                GrizzlyDatabaseMetaData::column, table, column);
    }

    private static Object[] column(ResultSet r) throws SQLException {
        ColumnType type = ColumnType.parse(r.getString("type"));
        boolean nullable = !r.getBoolean("notnull");
        return row(null, null, r.getString("owner"), r.getString("name"), type.storageType(), type.name(), size(type),
                UNLIMITED_SIZE, digits(type), 10, nullable ? columnNullable : columnNoNulls, null,
                r.getString("dflt_value"), 0, 0, UNLIMITED_SIZE, r.getInt("position"), yesOrNo(nullable), null, null,
                null, null, yesOrNo(new Definition(r.getString("sql")).hasAutoincrement()),
                yesOrNo(r.getInt("hidden") != 0));
    }

    private static int size(ColumnType type) {
        return type.precision() > 0 ? type.precision() : UNLIMITED_SIZE;
    }

    private static int digits(ColumnType type) {
        return type.precision() == 0 && type.storageType() == Types.FLOAT ? UNLIMITED_DIGITS : type.scale();
    }

    @Override
    public ResultSet getPrimaryKeys(String catalog, String schema, String table) throws SQLException {
        return result("TABLE_CAT TABLE_SCHEM TABLE_NAME COLUMN_NAME KEY_SEQ PK_NAME", primaryKey(table,
                r -> row(null, null, r.getString("owner"), r.getString("name"), r.getInt("pk"),
                        new Definition(r.getString("sql")).primaryKeyName())));
    }

    @Override
    public ResultSet getBestRowIdentifier(String catalog, String schema, String table, int scope, boolean nullable)
            throws SQLException {
        List<Boolean> mayBeNull = new ArrayList<>();
        List<Object[]> rows = primaryKey(table, r -> {
            ColumnType type = ColumnType.parse(r.getString("type"));
            mayBeNull.add(r.getBoolean("indexed") && !r.getBoolean("notnull"));
            return row(bestRowSession, r.getString("name"), type.storageType(), type.name(), size(type), null,
                    digits(type), bestRowNotPseudo);
        });
        return result(ROW_IDENTIFIER, nullable || !mayBeNull.contains(true) ? rows : List.of());
    }

    /** A primary key that is not indexed is the rowid, which is never NULL. */
    private List<Object[]> primaryKey(String table, RowReader<Object[]> reader) throws SQLException {
        return query("""
                SELECT t.name AS owner, t.sql, c.*,
                    'pk' IN (SELECT origin FROM pragma_index_list(t.name, t.db)) AS "indexed"
                FROM %s t CROSS JOIN pragma_table_xinfo(t.name, t.db) c
                WHERE t.stored AND t.name = coalesce(?, t.name) COLLATE NOCASE AND c.pk
                ORDER BY t.name, c.name""".formatted(TABLES), reader, table);
    }

    @Override
    public ResultSet getImportedKeys(String catalog, String schema, String table) throws SQLException {
        return getCrossReference(null, null, null, null, null, table);
    }

    @Override
    public ResultSet getExportedKeys(String catalog, String schema, String table) throws SQLException {
        return getCrossReference(null, null, table, null, null, null);
    }

    @Override
    public ResultSet getCrossReference(String parentCatalog, String parentSchema, String parent, String childCatalog,
            String childSchema, String child) throws SQLException {
        // The columns of one key stay together, because nothing else tells two keys without names apart.
        return result("""
                PKTABLE_CAT PKTABLE_SCHEM PKTABLE_NAME PKCOLUMN_NAME FKTABLE_CAT FKTABLE_SCHEM FKTABLE_NAME
                FKCOLUMN_NAME KEY_SEQ UPDATE_RULE DELETE_RULE FK_NAME PK_NAME DEFERRABILITY""", query("""
                SELECT coalesce(p.name, k."table") AS parent, coalesce(c.name, k."to") AS parent_column,
                    iif(c.pk, p.sql, NULL) AS parent_sql, t.name AS child, t.sql, k.*
                FROM %1$s t CROSS JOIN pragma_foreign_key_list(t.name, t.db) k
                LEFT JOIN %1$s p ON p.name = k."table" COLLATE NOCASE AND p.db = t.db AND p.stored
                LEFT JOIN pragma_table_xinfo(p.name, t.db) c
                    ON coalesce(c.name = k."to" COLLATE NOCASE, c.pk = k.seq + 1)
                WHERE t.stored AND t.name = coalesce(?, t.name) COLLATE NOCASE
                    AND k."table" = coalesce(?, k."table") COLLATE NOCASE
                ORDER BY parent, child, k.id, k.seq""".formatted(TABLES),
                GrizzlyDatabaseMetaData::foreignKey, child, parent));
    }

    private static Object[] foreignKey(ResultSet r) throws SQLException {
        Definition.ForeignKey key = new Definition(r.getString("sql")).foreignKey(r.getInt("id"));
        String parentKey = new Definition(r.getString("parent_sql")).primaryKeyName();
        return row(null, null, r.getString("parent"), r.getString("parent_column"), null, null, r.getString("child"),
                r.getString("from"), r.getInt("seq") + 1, rule(r.getString("on_update")),
                rule(r.getString("on_delete")), Objects.toString(key.name(), ""), Objects.toString(parentKey, ""),
                key.deferrability());
    }

    private static int rule(String action) {
        return switch (action) {
            case "CASCADE" -> importedKeyCascade;
            case "RESTRICT" -> importedKeyRestrict;
            case "SET NULL" -> importedKeySetNull;
            case "SET DEFAULT" -> importedKeySetDefault;
            default -> importedKeyNoAction;
        };
    }

    @Override
    public ResultSet getIndexInfo(String catalog, String schema, String table, boolean unique, boolean approximate)
            throws SQLException {
        return result("""
                TABLE_CAT TABLE_SCHEM TABLE_NAME NON_UNIQUE INDEX_QUALIFIER INDEX_NAME TYPE ORDINAL_POSITION COLUMN_NAME
                ASC_OR_DESC CARDINALITY PAGES FILTER_CONDITION""", query("""
                SELECT t.name, NOT i."unique", i.name, c.seqno + 1, c.name, iif(c."desc", 'D', 'A'),
                    CASE WHEN NOT i.partial THEN NULL
                        WHEN t.db = 'temp' THEN (SELECT sql FROM sqlite_temp_schema WHERE name = i.name)
                        ELSE (SELECT sql FROM sqlite_schema WHERE name = i.name AND type = 'index') END
                FROM %s t CROSS JOIN pragma_index_list(t.name, t.db) i CROSS JOIN pragma_index_xinfo(i.name, t.db) c
                WHERE t.stored AND t.name = coalesce(?, t.name) COLLATE NOCASE AND i."unique" >= ? AND c.key
                ORDER BY 2, 3, 4""".formatted(TABLES),
                r -> row(null, null, r.getString(1), r.getInt(2), null, r.getString(3), tableIndexOther, r.getInt(4),
                        r.getString(5), r.getString(6), 0, 0, new Definition(r.getString(7)).indexCondition()),
                table, unique ? 1L : 0L));
    }

    @Override
    public ResultSet getTypeInfo() {
        return result("""
                TYPE_NAME DATA_TYPE PRECISION LITERAL_PREFIX LITERAL_SUFFIX CREATE_PARAMS NULLABLE CASE_SENSITIVE
                SEARCHABLE UNSIGNED_ATTRIBUTE FIXED_PREC_SCALE AUTO_INCREMENT LOCAL_TYPE_NAME MINIMUM_SCALE
                MAXIMUM_SCALE SQL_DATA_TYPE SQL_DATETIME_SUB NUM_PREC_RADIX""",
                List.of(typeInfo("NULL", Types.NULL), typeInfo("INTEGER", Types.INTEGER), typeInfo("REAL", Types.REAL),
                        typeInfo("TEXT", Types.VARCHAR), typeInfo("BLOB", Types.BLOB)));
    }

    private static Object[] typeInfo(String name, int type) {
        boolean signed = type == Types.INTEGER || type == Types.REAL;
        return row(name, type, 0, null, null, null, typeNullable, type == Types.VARCHAR ? 1 : 0, typeSearchable,
                signed ? 0 : 1, 0, type == Types.INTEGER ? 1 : 0, null, 0, 0, 0, 0, 10);
    }

    private interface RowReader<T> {
        T read(ResultSet row) throws SQLException;
    }

    private <T> List<T> query(String sql, RowReader<T> reader, Object... arguments) throws SQLException {
        List<T> rows = new ArrayList<>();
        try (ResultSet result = connection.lookUp(sql, arguments)) {
            while (result.next()) {
                rows.add(reader.read(result));
            }
        }
        return rows;
    }

    private static String pattern(String given) {
        return given == null || given.isEmpty() ? "%" : given;
    }

    private static String yesOrNo(boolean value) {
        return value ? "YES" : "NO";
    }

    /** A result's integers must be of the class Long. */
    private static Object[] row(Object... values) {
        return Arrays.stream(values).map(value -> value instanceof Number n ? (Object) n.longValue() : value).toArray();
    }
}
