"""What SQLite answers, a cluster answers: on the master and on a replica."""
import os
import random
import sqlite3
import threading

from support import schema_changes
from support.backups import file_in, restored
from support.harness import scenario
from support.hrana import open_stream
from support.sqlite_reference import Reference, difference, of_cluster

SHARED = {"replicas": 2}
REQUESTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "like_sqlite.sql")

LITERALS = [
    "NULL", "0", "1", "-1", "2", "3", "7", "9223372036854775807", "-9223372036854775808", "9223372036854775808",
    "0x7fffffffffffffff", "0xffffffffffffffff", "0.0", "-0.0", "0.1", "1.5", "-2.5", "1e3", "1e999", "-1e999",
    "1e-320", "true", "''", "'a'", "'abc'", "'ABC'", "'É'", "'ß'", "'🐻 bear'", "'a'||char(0)||'b'", "'12abc'",
    "' 12 '", "'1e3'", "'0x10'", "'9223372036854775808'", "x''", "x'00ff'", "x'616263'", "zeroblob(3)",
    "'abcabcabc'", "'bc'", "','", "'2024-02-29'", "'2024-02-30 25:00'", "'2024-12-31 23:59:59.999'", "'12:00'",
    "2460000.5", "1700000000", "'+1 month'", "'weekday 1'", "'start of year'", "'unixepoch'", "'%Y-%m-%d %H:%M:%f'",
    "'%j %W %s %%'", "'{\"a\":[1,2.5,null,\"x\"],\"b\":{\"c\":true}}'", "'[1,2,3]'", "'[1,'", "'\"x\"'", "'null'",
    "'$.a'", "'$[#-1]'", "'$.b.c'", "'$'", "'%d %s %5.2f'", "'%q|%Q|%w|%x'", "'%,d %+d %05d'", "'%.3e %g'",
    "'%!.20f'", "'A%'", "'a_c'", "'[a-c]*'", "'*b?'", "'^'"]
FUNCTIONS = {   # the fewest and the most arguments
    (0, 0): ["pi"], (0, 4): ["char", "json_array", "json_object"],
    (1, 1): ["abs", "hex", "length", "lower", "quote", "sign", "soundex", "typeof", "unicode", "upper", "zeroblob",
             "json", "json_valid", "json_quote", "acos", "ceil", "cos", "exp", "floor", "ln", "sqrt", "trunc"],
    (1, 2): ["ltrim", "rtrim", "trim", "round", "log", "json_array_length", "json_type"],
    (1, 4): ["date", "time", "datetime", "julianday", "unixepoch", "strftime", "printf"],
    (2, 2): ["glob", "ifnull", "instr", "nullif", "json_patch", "atan2", "mod", "pow"],
    (2, 3): ["like", "substr"], (2, 4): ["coalesce", "max", "min", "json_extract"],
    (3, 3): ["iif", "replace", "json_insert", "json_replace", "json_set"]}
OPERATORS = [
    "+", "-", "*", "/", "%", "||", "<", "<=", "=", "<>", "IS", "IS NOT", "LIKE", "NOT LIKE", "GLOB", "&", "|", "<<",
    ">>", "AND", "OR", "->", "->>"]


def expression(r, depth):
    def deeper():
        return expression(r, depth - 1)
    kind = r.random()
    if depth == 0 or kind < 0.2:
        return r.choice(LITERALS)
    if kind < 0.7:
        fewest, most = r.choice(list(FUNCTIONS))
        arguments = [deeper() for _ in range(r.randint(fewest, most))]
        return "%s(%s)" % (r.choice(FUNCTIONS[fewest, most]), ", ".join(arguments))
    if kind < 0.9:
        return "(%s %s %s)" % (deeper(), r.choice(OPERATORS), deeper())
    if kind < 0.95:
        return "CAST(%s AS %s)" % (deeper(), r.choice(["INTEGER", "REAL", "TEXT", "BLOB", "NUMERIC"]))
    return "(%s COLLATE %s < %s)" % (deeper(), r.choice(["NOCASE", "RTRIM", "BINARY"]), deeper())


def written_requests():
    """The paragraphs of REQUESTS, each a list of statements."""
    with open(REQUESTS, encoding="utf-8") as f:
        paragraphs = f.read().split("\n\n")
    requests = [[line for line in p.split("\n") if line and not line.startswith("-- ")] for p in paragraphs]
    return [r for r in requests if r]


def compare(c, requests):
    """Gives each request to SQLite, the master and, when it only reads, a replica."""
    assert c.query("SELECT sqlite_version()").value == sqlite3.sqlite_version
    reference = Reference(os.path.join(c.ctx.directory, "reference-%d.db" % len(requests)))
    master, replica = c.client(keep_alive=True), c.client(c.replicas()[0], keep_alive=True)
    found = []
    for statements in requests:
        want = reference.run(statements)
        sent = [{"sql": s} for s in statements]
        answer = master.query(statements=sent)
        differs = difference(want, of_cluster(answer))
        if differs is None and answer.ok and not any("rows_affected" in r for r in answer.json["results"]):
            answer = replica.query(statements=sent, consistency="session", min_lsn=answer.json["lsn"])
            differs = difference(want, of_cluster(answer))
        if differs is not None:
            found.append("%s\n    %s" % ("; ".join(statements)[:500], differs[:1000]))
    master.close()
    replica.close()
    c.ctx.note("%d requests" % len(requests))
    assert not found, "%d of %d requests differ:\n%s" % (len(found), len(requests), "\n".join(found[:20]))


@scenario(shared=True, long=True)
def requests_of_all_kinds(c):
    compare(c, written_requests())


@scenario(shared=True)
def functions_and_operators_on_odd_values(c):
    r = random.Random(20)
    compare(c, [["WITH x(e) AS MATERIALIZED (SELECT %s) SELECT typeof(e), hex(e), CASE WHEN typeof(e) IN ('integer', "
                 "'real') THEN e END FROM x" % expression(r, r.choice([1, 1, 2, 3]))] for _ in range(600)])


@scenario(replicas=1)
def same_texts_after_ever_other_changes_of_the_schema(c):
    r = random.Random(5)
    compare(c, [schema_changes.request(r) for _ in range(400)])


@scenario(shared=True, long=True)
def counters_belong_to_one_request_among_many(c):
    """Writes of several clients share transactions and a connection."""
    c.ok("CREATE TABLE bill(id INTEGER PRIMARY KEY, who); CREATE TABLE item(bill, changed, total, who)")

    def write(who):
        client = c.client(keep_alive=True)
        for i in range(40):
            once = {"request_id": "%s-%d" % (who, i)} if i % 2 else {}
            client.query("INSERT INTO bill(who) VALUES (?); INSERT INTO item VALUES (last_insert_rowid(), changes(), "
                         "total_changes(), ?)", ["%s %d" % (who, i)] * 2, **once).must()
            assert client.query("SELECT last_insert_rowid() + changes() + total_changes()").value == 0
        client.close()
    threads = [threading.Thread(target=write, args=("client %d" % n,)) for n in range(6)]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    assert c.query("SELECT count(*) FROM bill JOIN item ON bill = id AND bill.who = item.who "
                   "WHERE changed = 1 AND total = 1").value == 240


@scenario(replicas=0)
def counters_survive_the_savepoints_after_a_full_text_write(c):
    """A savepoint makes the table write its pending terms, which SQLite counts as an INSERT."""
    c.ok("CREATE TABLE link(id, changed); CREATE VIRTUAL TABLE fts4 USING fts4(t);"
         "CREATE VIRTUAL TABLE fts5 USING fts5(t)")
    for path in "", "/parallel", "/read-committed":
        for table in "fts4", "fts5":
            for between in (), ("SAVEPOINT s",):
                open_stream(c, None, path + "/v3").run(
                    "BEGIN", "INSERT INTO %s(rowid, t) VALUES (5, 'a'), (6, 'b'), (7, 'c')" % table, *between,
                    "INSERT INTO link VALUES (last_insert_rowid(), changes())", "COMMIT")
                assert c.query("SELECT * FROM link").rows == [[7, 3]], (path, table, between)
                c.ok("DELETE FROM link; DELETE FROM " + table)


@scenario(shared=True)
def pragmas_follow_every_change_on_every_node(c):
    c.ok("CREATE TABLE turning(id INTEGER PRIMARY KEY, a, b)")
    clients = [c.client(n, keep_alive=False) for n in ("node1", "node2", "node3")]
    for i in range(12):
        column = "ab"[i % 2]
        lsn = c.ok("DROP INDEX IF EXISTS turn; CREATE INDEX turn ON turning(%s)" % column)["lsn"]
        for client in clients * 3:      # a connection each, and so several of the workers
            got = client.query("PRAGMA index_info(turn); PRAGMA index_list(turning); SELECT name FROM "
                               "pragma_index_info('turn')", consistency="session", min_lsn=lsn).must()["results"]
            assert [r["rows"] for r in got] == [[[0, i % 2 + 1, column]], [[0, "turn", 0, "c", 0]], [[column]]], got


@scenario(shared=True)
def rtreecheck_works_outside_a_transaction(c):
    """In SQLite 3.40 the function runs a BEGIN of its own."""
    c.ok("CREATE VIRTUAL TABLE checked USING rtree(id, low, high); INSERT INTO checked VALUES (1, 2, 3)")
    assert c.query("SELECT rtreecheck('checked')").value == "ok"


@scenario(timeout_s=120)
def restored_schemas_serve_and_change(c):
    """Of a file whose schema uses JSON and names a function and a collation that only its program has."""
    path = os.path.join(c.ctx.directory, "odd.db")
    db = sqlite3.connect(path)
    db.create_collation("theirs", lambda a, b: (b > a) - (b < a))
    for sql in ("PRAGMA auto_vacuum=INCREMENTAL", "CREATE TABLE sorted(a COLLATE theirs UNIQUE, b)",
                "INSERT INTO sorted VALUES('x', 1), ('y', 2)"):
        db.execute(sql)
    db.commit()
    db.close()
    file_in(c, "odd.db", "CREATE TABLE j(b TEXT CHECK(json_valid(b)))", "INSERT INTO j VALUES('{\"a\":5}')",
            "CREATE INDEX ji ON j(json_extract(b, '$.a'))", "CREATE TABLE plain(a)",
            "INSERT INTO plain VALUES(zeroblob(100000))", "DELETE FROM plain",
            "CREATE VIEW theirs AS SELECT no_such_function(a) FROM plain")
    fresh, _ = restored(c, path)
    lsn = fresh.ok("CREATE TABLE later(a)")["lsn"]
    for node in ("node1", "node2", "node3"):
        for sql, rows in (("SELECT * FROM plain", []),
                          ("SELECT b FROM j WHERE json_extract(b, '$.a') = 5", [['{"a":5}']])):
            assert fresh.query(sql, node=node, consistency="session", min_lsn=lsn).rows == rows
    assert fresh.ok("PRAGMA incremental_vacuum(5)")["rows_affected"] == 0
    assert fresh.query("PRAGMA freelist_count").value > 0
    fresh.ok("PRAGMA incremental_vacuum")
    assert fresh.query("PRAGMA freelist_count").value == 0
    fresh.query("SELECT * FROM theirs").must_fail(400, "SQL_ERROR")
    assert fresh.query("SELECT b FROM sorted").rows == [[1], [2]]
    fresh.query("SELECT b FROM sorted WHERE a = 'x'").must_fail(400, "SQL_ERROR")
    fresh.ok("DROP TABLE sorted")       # SQLite cannot check what it cannot compare
    fresh.wait_converged()
    fresh.check_integrity()
