"""No replay checks a plain read at /read-committed/ or a lock, so their claims must cover all that SQLite reads."""
from typing import Any

from support.backups import file_in, restore
from support.claims import PATIENT, at_once, attempt, begin, parallel, waiting
from support.harness import scenario
from support.hrana import fails

ALONE = {"replicas": 0, "settings": {"query": PATIENT}}
RESET = "DROP VIEW IF EXISTS v; DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS u; CREATE TABLE IF NOT EXISTS log(x);"
U = "CREATE TABLE u(id INTEGER PRIMARY KEY, m INT DEFAULT 0); INSERT INTO u(id) VALUES (1), (2), (3);"
VIEW = "CREATE VIEW v AS SELECT * FROM t;"
ADD = "UPDATE t SET n = n + 1 WHERE id = 1"
LARGE = 1234567890123456789

Case = tuple[str, str, str]  # the schema, a read, and a write that changes its result


def table(columns: str, rows: str, more: str = "") -> str:
    return "CREATE TABLE t(id INTEGER PRIMARY KEY, n INT, %s); INSERT INTO t VALUES %s; %s" % (columns, rows, more)


def check_read(c: Any, schema: str, read: str, write: str) -> None:
    c.ok(RESET + schema)
    s = begin(c, "INSERT INTO log VALUES (1)")
    before = s.rows(read)
    c.ok(write)
    after = s.rows(read)
    assert before != after == s.run("ROLLBACK").rows(read), read


def check_lock(c: Any, schema: str, read: str, write: str) -> None:
    """After a FOR UPDATE at this path, a writer can wait only for the lock."""
    c.ok(RESET + schema)
    holder = begin(c, read + " FOR UPDATE")
    result = attempt(c, c.ok, write)
    assert not result.done(), read
    holder.run("ROLLBACK")
    result.result()


def check(c: Any, cases: list[Case]) -> None:
    for schema, read, write in cases:
        check_read(c, schema, read, write)
        check_lock(c, schema, "SELECT * FROM (%s)" % read, write)


@scenario(**ALONE)
def ties_may_come_in_the_order_of_any_index(c: Any) -> None:
    check(c, [
        ("CREATE TABLE t(a, id, n, PRIMARY KEY(a, id)); INSERT INTO t VALUES (1, 2, 0), (1, 1, 0)",
         "SELECT n FROM t ORDER BY a LIMIT 1", ADD),
        ("CREATE TABLE t(id INT PRIMARY KEY, a, n); CREATE INDEX i ON t(a, id);"
         "INSERT INTO t VALUES (2, 0, 0), (1, 0, 0)", "SELECT n FROM t ORDER BY a LIMIT 1", ADD),
        (table("a, b", "(0, 0, 2, 0), (1, 0, 1, 0)", "CREATE INDEX i ON t(a)"),
         "SELECT n FROM t INDEXED BY i ORDER BY b LIMIT 1", ADD),
    ])


@scenario(**ALONE)
def a_limit_may_end_at_any_of_several_searches(c: Any) -> None:
    plain = table("a INT, b INT", "(1, 0, 2, 2), (2, 0, 1, 1)", U + VIEW)
    missing = "INSERT INTO t(id) VALUES (4)"
    check(c, [
        (plain, "SELECT n FROM v WHERE a IN (1, 2) LIMIT 1", ADD),
        (plain + "CREATE UNIQUE INDEX i ON t(a DESC)", "SELECT n FROM v WHERE a IN (1, 2) LIMIT 1", ADD),
        (plain + "CREATE INDEX i ON t(a); CREATE INDEX j ON t(b); ANALYZE",
         "SELECT n FROM v WHERE a = 1 OR b = 2 LIMIT 1", ADD),
        (plain, "SELECT n FROM u JOIN t ON b > m WHERE u.id = 1 AND a IN (1, 2) LIMIT 1", ADD),
        (plain, "SELECT (SELECT n FROM t WHERE a IN (1, 2)) FROM u WHERE id = 1", ADD),
        (plain, "SELECT n FROM t JOIN json_each('[1, 2]') ON a = value LIMIT 1", ADD),
    ])
    for keys in "VALUES (1), (4), (5)", "SELECT 1 column1 UNION ALL SELECT 4 UNION ALL SELECT 5":
        check_read(c, plain, "SELECT * FROM (%s) WHERE NOT EXISTS (SELECT 1 FROM t WHERE id = column1) LIMIT 1" % keys,
                   missing)
    descending = "CREATE TABLE t(id INT PRIMARY KEY DESC, a INT) WITHOUT ROWID; INSERT INTO t VALUES (1, 1), (3, 2)"
    check_read(c, U + descending, "SELECT m FROM u WHERE id = (SELECT a FROM t WHERE id IN (1, 3) GROUP BY id)",
               "UPDATE u SET m = 1 WHERE id = 2")


@scenario(**ALONE)
def a_text_may_be_compared_as_a_number(c: Any) -> None:
    texts = table("ref", "(1, 0, '1')", U)
    check(c, [
        (table("done", "(1, 0, '')"), "SELECT n FROM t WHERE NOT done", ADD),
        (texts + "CREATE VIEW v AS SELECT u.id, ref, n FROM u JOIN t ON ref = u.id",
         "SELECT n FROM v WHERE id = 1 AND ref IS NOT NULL", ADD),
        (texts, "SELECT n, ref r FROM t WHERE ref <> '' AND r = CAST(1 AS INT)", ADD),
        (texts, "SELECT m FROM u WHERE id = (SELECT id FROM t WHERE (ref, n) IN (SELECT id, 0 FROM u))",
         "UPDATE u SET m = 1 WHERE id = 1"),
        (texts, "SELECT n FROM u JOIN (SELECT ref r, n FROM t WHERE ref <> '') ON r = id WHERE id = 1", ADD),
        (U + "CREATE TABLE t(id, n); INSERT INTO t VALUES ('1', 0)", "SELECT n FROM u NATURAL JOIN t WHERE u.id = 1",
         "UPDATE t SET n = 1"),
        (table("year TEXT", "(1, 0, '2030')", U + "UPDATE u SET m = '2024-01-01'"),
         "SELECT n FROM u JOIN t ON year < m WHERE u.id = 1", ADD),
    ])


@scenario(**ALONE)
def sqlite_rounds_decimals_in_its_own_way(c: Any) -> None:
    for number in "12.002942", "0." + "1" * 70:
        schema = table("price DECIMAL UNIQUE", "(1, 0, '%s')" % number)
        check(c, [(schema, "SELECT n FROM t WHERE price %s '%s'" % (operator, number), ADD)
                  for operator in ("=", "<=", ">=")])
        remover = begin(c, "DELETE FROM t WHERE id = 1")
        insert = waiting(c, begin, c, "INSERT OR IGNORE INTO t VALUES (2, 0, '%s')" % number)
        remover.run("COMMIT")
        assert insert.result().run("COMMIT").value("SELECT id FROM t") == 2


@scenario(**ALONE)
def a_text_may_end_with_a_zero(c: Any) -> None:
    check(c, [(table("a", "(1, 0, 'a' || char(0))"), "SELECT n FROM t WHERE a > 'a'", ADD)])


@scenario(**ALONE)
def nocase_ignores_the_characters_after_a_zero(c: Any) -> None:
    check(c, [(table("a COLLATE NOCASE", "(1, 0, 'a' || char(0, 98))"), "SELECT n FROM t WHERE a = 'a' || char(0, 99)",
               ADD)])


@scenario(**ALONE)
def a_column_may_be_named_strict(c: Any) -> None:
    check(c, [(table("strict, a ANY", "(1, 0, 0, 5)"), "SELECT n FROM t WHERE a = '5'", ADD)])


@scenario(**ALONE)
def a_list_may_have_the_collation_of_its_values(c: Any) -> None:
    names = "CREATE TABLE u(x TEXT COLLATE NOCASE, y TEXT COLLATE NOCASE); INSERT INTO u VALUES ('a', 'b')"
    check(c, [
        (table("a TEXT", "(1, 0, 'A')", names), "SELECT n FROM u JOIN t ON x = a OR y = a WHERE u.rowid = 1", ADD),
        (table("a TEXT", "(1, 0, 'A')"), "SELECT n FROM t WHERE (a, id) IN (SELECT 'a' COLLATE NOCASE, 1)", ADD),
        (table("a UUID", "(1, 0, 'A')"), "SELECT n FROM t WHERE a IN (SELECT 'a' COLLATE NOCASE)", ADD),
    ])


@scenario(**ALONE)
def a_copied_row_may_lack_an_added_column(c: Any) -> None:
    schema = U + U.replace(" u(", " t(") + "DELETE FROM t;"
    schema += "".join("ALTER TABLE %s ADD state DEFAULT 'new';" % name for name in "tu")
    check_read(c, schema, "SELECT id FROM t WHERE state = 'new'", "INSERT INTO t SELECT * FROM u")


@scenario(**ALONE)
def a_row_without_a_rowid_counts_once(c: Any) -> None:
    schema = U + """CREATE TABLE t(a INT, b INT, PRIMARY KEY(a, b)) WITHOUT ROWID; CREATE INDEX i ON t(b);
        INSERT INTO t VALUES (1, 1)"""
    check(c, [(schema, "SELECT m FROM u WHERE id = (SELECT count(*) FROM %s)" % rows, "UPDATE u SET m = 1 WHERE id = 1")
              for rows in ("t WHERE a = 1 OR b = 1", "(SELECT 1 x) RIGHT JOIN t ON a = x")])


@scenario(**ALONE)
def returning_may_read_by_the_new_values(c: Any) -> None:
    c.ok(RESET + table("a INT", "(1, 0, 1)", U))
    s = begin(c, "INSERT INTO log VALUES (1)")
    c.ok("UPDATE u SET m = 7 WHERE id = 3")
    assert s.value("UPDATE t SET a = 3 WHERE id = 1 RETURNING (SELECT m FROM u WHERE u.id = a)") == 7
    s.run("COMMIT")


@scenario(**ALONE)
def returning_may_read_beyond_a_deleted_row(c: Any) -> None:
    c.ok(RESET + table("a", "(0, 0, 0), (1, 0, 0)"))
    s = begin(c, "INSERT INTO log VALUES (1)")
    c.ok(ADD)
    assert s.value("DELETE FROM t WHERE id = 0 RETURNING (SELECT n FROM t ORDER BY id LIMIT 1)") == 1
    s.run("COMMIT")


@scenario(**ALONE)
def an_update_joins_its_sources_without_its_target(c: Any) -> None:
    sources = "(SELECT 1 tid, 2 a) %s u %s WHERE t.id = coalesce(tid, 3)"
    for join, condition, write in [
        ("JOIN", "USING (a)", "INSERT INTO u VALUES (2, 7)"), ("NATURAL JOIN", "", "INSERT INTO u VALUES (2, 7)"),
        ("RIGHT JOIN", "ON 0", "INSERT INTO t VALUES (3, 0, 0)"), ("FULL JOIN", "USING (a)", "UPDATE t SET id = 3"),
    ]:
        c.ok(RESET + table("a INT", "(0, 0, 1)", "CREATE TABLE u(a INT, m); INSERT INTO u VALUES (5, 7)"))
        c.ok("UPDATE t SET id = ?", [int(write.startswith("INSERT INTO u"))])
        s = begin(c, "INSERT INTO log VALUES (1)")
        c.ok(write)
        assert s.rows("UPDATE t SET n = m FROM %s RETURNING n" % (sources % (join, condition))) == [(7,)], join
        s.run("COMMIT")


TRIGGERS = {
    "after_its_row_is_undone": (
        "SELECT RAISE(ABORT, 'closed') FROM t JOIN u ON u.id = t.a WHERE t.id = new.id AND m = 0",),
    "by_a_virtual_column": ("UPDATE t SET n = (SELECT m FROM u WHERE id = new.g) WHERE id = new.id",),
}


@scenario(cases=TRIGGERS, **ALONE)
def a_trigger_sees_new_commits(c: Any, body: str) -> None:
    c.ok(RESET + table("a INT, g AS (a + 0)", "(1, 7, 1)", U))
    c.ok("CREATE TRIGGER checked AFTER INSERT ON t BEGIN %s; END" % body)
    s = begin(c, "INSERT INTO log VALUES (1)")
    c.ok("UPDATE u SET m = 7 WHERE id = 3")
    s.run("INSERT INTO t VALUES (2, 7, 3)", "COMMIT")
    assert s.value("SELECT n FROM t WHERE id = 2") == 7


@scenario(**ALONE)
def a_trigger_compares_by_the_collation_of_its_row(c: Any) -> None:
    c.ok(RESET + "CREATE TABLE t(name TEXT PRIMARY KEY); CREATE TABLE u(name TEXT COLLATE NOCASE);"
         "CREATE TRIGGER g BEFORE INSERT ON u BEGIN SELECT RAISE(ABORT, 'banned') FROM t WHERE new.name = t.name; END")
    s = begin(c, "INSERT INTO log VALUES (1)")
    c.ok("INSERT INTO t VALUES ('BOB')")
    with fails("SQLITE_CONSTRAINT", "banned"):
        s.run("INSERT INTO u VALUES ('bob')")


@scenario(**ALONE)
def a_write_fails_only_because_of_current_rows(c: Any) -> None:
    child, add_parent = U + "CREATE TABLE t(x, y %s REFERENCES u);", "INSERT INTO u(id) VALUES (7)"
    forward = """CREATE VIEW v AS SELECT 1 z;
        CREATE TRIGGER f INSTEAD OF INSERT ON v BEGIN INSERT INTO t VALUES (0, 7); END"""
    guard = "CREATE TRIGGER g BEFORE %s ON t BEGIN SELECT RAISE(ABORT, 'closed') WHERE %s; END;"
    named = "CREATE TABLE u(id TEXT PRIMARY KEY); CREATE TABLE t(y %s REFERENCES u);"
    for schema, write, commit in [
        (child % "DEFAULT 7", "INSERT INTO t(x) VALUES (0)", add_parent),
        (child % "DEFAULT 7", "INSERT INTO t DEFAULT VALUES", add_parent),
        (child % "AS (x + 1)", "INSERT INTO t VALUES (6)", add_parent),
        (child % "", "INSERT INTO t VALUES ('%s', 7)" % ("x" * 70000), add_parent),
        (child % "" + forward, "INSERT INTO v VALUES (0)", add_parent),
        (named % "INT", "INSERT INTO t VALUES ('07')", add_parent),
        (named % "REAL" + "INSERT INTO t VALUES (NULL)", "UPDATE t SET y = 7", "INSERT INTO u VALUES ('7.0')"),
        (U + "CREATE TABLE t(x, y);" + guard % ("INSERT", "new.y NOT IN (SELECT id FROM u)") + forward,
         "INSERT INTO v VALUES (0)", add_parent),
        (U + "CREATE TABLE t(x, y REFERENCES u ON DELETE CASCADE); INSERT INTO t VALUES (1, 1);"
         + guard % ("DELETE", "old.x"), "DELETE FROM u WHERE id = 1", "UPDATE t SET x = 0"),
        ("CREATE TABLE t(x REAL UNIQUE); INSERT INTO t VALUES (%d)" % LARGE, "INSERT INTO t VALUES (%d)" % LARGE,
         "DELETE FROM t WHERE x > 0"),
    ]:
        c.ok(RESET + schema)
        s = begin(c, "INSERT INTO log VALUES (1)")
        c.ok(commit)
        s.run(write, "COMMIT")


@scenario(**ALONE)
def sqlite_may_report_a_large_key_rounded(c: Any) -> None:
    for columns in ("(n REAL, id INT PRIMARY KEY) WITHOUT ROWID", "(n, g REAL AS (n), id INT PRIMARY KEY)",
                    "(n, r REAL, k INT PRIMARY KEY DEFAULT 0, s, id INT) WITHOUT ROWID",
                    "(n, r REAL, id INT, k INT PRIMARY KEY DEFAULT 0) WITHOUT ROWID",
                    "(n, id INT, r REAL, k INT PRIMARY KEY DEFAULT 0) WITHOUT ROWID"):
        for key in LARGE, -LARGE, 2**53 + 1, 2**63 - 1, 1 - 2**63:
            schema = "CREATE TABLE t%s; INSERT INTO t(n, id) VALUES (0, %d)" % (columns, key)
            read = "SELECT n FROM t WHERE id = %d" % key
            check(c, [(schema, read, "DELETE FROM t WHERE n = 0")])
            check_lock(c, schema, read, "UPDATE t SET n = 1")


@scenario(**ALONE)
def workers_with_large_keys_do_not_deadlock(c: Any) -> None:
    c.ok(RESET + "CREATE TABLE t(n REAL, id INT PRIMARY KEY) WITHOUT ROWID")
    c.ok("INSERT INTO t VALUES " + ", ".join("(0, %d)" % (LARGE + 100 * i) for i in range(20)))
    workers = [parallel(c).run("BEGIN") for _ in range(3)]
    keys = [s.value("SELECT id FROM t ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED") for s in workers]
    for s, key in zip(workers, keys):
        at_once(c, s.run, "DELETE FROM t WHERE id = %d" % key, "COMMIT")


@scenario(start=False)
def utf16_has_another_order_of_texts(ctx: Any) -> None:
    c = ctx.cluster(**ALONE)
    assert restore(c, file_in(c, "encoded", "PRAGMA encoding = 'UTF-16le'", "CREATE TABLE log(x)")).returncode == 0
    c.start()
    names = table("name TEXT", "(1, 0, 'Łukasz'), (2, 0, 'Adam'), (3, 0, 'Zofia'), (4, 0, 'Zygmunt')")
    check(c, [(names, "SELECT n FROM t WHERE name < 'M'", ADD), (names, "SELECT n FROM t ORDER BY name LIMIT 3", ADD),
              (names, "SELECT n FROM t WHERE trim(name) > 'M' ORDER BY id LIMIT 1", "UPDATE t SET n = 1 WHERE id = 3")])
