"""At /read-committed/, a write is restricted to the keys of its rows. It must still do what plain SQLite does."""
import itertools
import sqlite3

from support.backups import file_in, restore
from support.claims import PATIENT, at_once, parallel, read_committed
from support.harness import scenario
from support.hrana import encode, fails, rows_of

SHARED = {"replicas": 0, "settings": {"query": PATIENT}}
TEXTS = ["it's", "", "a\0b", "7", "?1", "é" * 300, "x'00'", "\r\n"]
KEYS = {  # the definition of a table's key, and its values
    "a INTEGER, b, PRIMARY KEY(a))": [(a, 0) for a in (-2 ** 63, -1, 0, 7, 2 ** 63 - 1, *range(100, 140))],
    "a TEXT COLLATE NOCASE, b, PRIMARY KEY(a))": [(a, 0) for a in TEXTS],
    "a, b, PRIMARY KEY(a)) WITHOUT ROWID": [(a, 0) for a in (7, "7", b"7", b"", b"\0\xff'", "")],
    "a TEXT, b INT, PRIMARY KEY(a, b)) WITHOUT ROWID": list(itertools.product(TEXTS[:4], (-3, 0, 3, b"b")))}
WRITES = [
    ("UPDATE t SET n = n + 1 WHERE owner = 1", ()),
    ("UPDATE t SET n = n + ? WHERE owner = ?", (10, 0)),
    ("UPDATE t SET n = n + ?3 WHERE owner = ?1 RETURNING a, b, n", (1, "unused", 100)),
    ("UPDATE t SET n = n + ? WHERE owner = ? RETURNING a, ?, n + ?", (1000, 0, "text", 1)),
    ("UPDATE t SET n = n + :step WHERE owner = @who AND :step > 0", {"who": 1, "step": 10000}),
    ("UPDATE 't' SET n = n + ? WHERE owner IN (SELECT owner FROM t WHERE owner = ?)", (100000, 0)),
    ('UPDATE t SET n = n + (SELECT "? * 2" FROM (SELECT ? * 2)) WHERE owner = ?', (500000, 1)),
    ("UPDATE t SET n = ? WHERE owner = ?", (0, 5)),
    ("DELETE FROM t WHERE owner = :who RETURNING n", {"who": 0})]


def result_of(s, sql, values):
    if isinstance(values, dict):
        arguments = {"named_args": [{"name": name, "value": encode(v)} for name, v in values.items()]}
    else:
        arguments = {"args": [encode(v) for v in values]}
    result = s.ask({"type": "execute", "stmt": {"sql": sql, **arguments}})["result"]
    return [column["name"] for column in result["cols"]], sorted(rows_of(result), key=repr)


def expected_result(db, sql, values):
    cursor = db.execute(sql, values)
    return [column[0] for column in cursor.description or ()], sorted(cursor.fetchall(), key=repr)


@scenario(**SHARED)
def restricted_writes_equal_those_of_sqlite_for_all_keys_and_parameters(c):
    s, all_rows = read_committed(c), ("SELECT * FROM t", ())
    for (definition, keys), row_count in itertools.product(KEYS.items(), (2, 100)):
        db = sqlite3.connect(":memory:")
        setup = [("DROP TABLE IF EXISTS t", ()), ("CREATE TABLE t(owner INT, n INT, " + definition, ()),
                 ("CREATE INDEX by_owner ON t(owner)", ())]
        setup += [("INSERT INTO t VALUES (?, 0, ?, ?)", (i % 2, *key)) for i, key in enumerate(keys[:row_count])]
        for sql, values in [*setup, ("BEGIN", ()), *WRITES, ("COMMIT", ()), all_rows]:
            if sql == "BEGIN":
                db.commit()
            assert result_of(s, sql, values) == expected_result(db, sql, values), (definition, sql)


@scenario(shared=True)
def a_replay_writes_only_the_first_rows_and_wrong_arguments_fail(c):
    c.ok("""CREATE TABLE notice(id TEXT PRIMARY KEY, owner, seen); CREATE INDEX notice_owner ON notice(owner);
            INSERT INTO notice VALUES ('a', 1, 0), ('b', 1, 0)""")
    s = read_committed(c).run("BEGIN")
    for sql, values in (("UPDATE notice SET seen = ? WHERE owner = ?", (1,)),
                        ("UPDATE notice SET seen = ? WHERE owner = 1", (1, 2)),
                        ("UPDATE notice SET seen = :a WHERE owner = :b", {"a": 1})):
        with fails("ARGS_INVALID"):
            result_of(s, sql, values)
    result_of(s, "UPDATE notice SET seen = seen + :step WHERE owner = :who", {"who": 1, "step": 5})
    at_once(c, c.ok, "INSERT INTO notice VALUES ('c', 1, 0)")
    assert s.run("COMMIT").rows("SELECT id, seen FROM notice ORDER BY id") == [("a", 5), ("b", 5), ("c", 0)]


@scenario(start=False, cases={encoding: (encoding,) for encoding in ("UTF-16le", "UTF-16be")})
def every_text_key_of_a_utf16_database_is_written_and_picked(ctx, encoding):
    texts = ["plain", "", "a\0b", "a\r\nb", "é", "😀", "\uffff", "\ufeffa", "\ud800a", "b\udc00"]
    keys = ["CAST(x'%s' AS TEXT)" % text.encode(encoding, "surrogatepass").hex() for text in texts] + ["7"]
    rows = ", ".join("(%s, %d, 1, 0)" % (key, number) for number, key in enumerate(keys))
    tables, made = {"single": "a", "pair": "a, number"}, ["PRAGMA encoding = '%s'" % encoding]
    for table, key in tables.items():
        made += ["CREATE TABLE %s(a, number, owner, n, PRIMARY KEY(%s)) WITHOUT ROWID" % (table, key),
                 "INSERT INTO %s VALUES %s" % (table, rows)]
    c = ctx.cluster(**SHARED)
    assert restore(c, file_in(c, "encoded", *made)).returncode == 0
    c.start()
    for table in tables:
        read_committed(c).run("BEGIN", "UPDATE %s SET n = n + 1 WHERE owner = 1" % table, "COMMIT")
        assert c.query("SELECT number FROM %s WHERE n <> 1" % table).rows == [], table
        pick = "SELECT number FROM %s ORDER BY number LIMIT ? FOR UPDATE SKIP LOCKED" % table
        first, second = parallel(c).run("BEGIN"), parallel(c).run("BEGIN")
        assert first.rows(pick, 3) + second.rows(pick, 100) == [(number,) for number in range(len(keys))], table
        first.run("COMMIT")
        second.run("COMMIT")
