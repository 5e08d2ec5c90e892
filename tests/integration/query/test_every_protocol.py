"""The same statements through every protocol and URL, on a cluster and on a group, compared with SQLite."""
import collections
import contextlib
import itertools
import re

from support import tokens
from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream
from support.protocols import COUNTERS, PATHS, as_request, json_rows
from support.sqlite_session import Session

SCHEMA = """
CREATE TABLE a(id INTEGER PRIMARY KEY, n Int NOT NULL DEFAULT 0 CHECK (n >= 0), v VarChar(9));
CREATE TABLE child(id INTEGER PRIMARY KEY REFERENCES a ON DELETE CASCADE, x);
CREATE TABLE late(id INTEGER PRIMARY KEY REFERENCES a DEFERRABLE INITIALLY DEFERRED, x VARCHAR(9));
CREATE TABLE audited(id INTEGER PRIMARY KEY, x);
CREATE TABLE log(id INTEGER, event TEXT, PRIMARY KEY (id, event)) WITHOUT ROWID;
CREATE TABLE inbox(id INTEGER PRIMARY KEY, n); -- A view's trigger can use only ordinary tables.
CREATE VIEW shown AS SELECT * FROM inbox;
CREATE TRIGGER put INSTEAD OF INSERT ON shown BEGIN REPLACE INTO inbox VALUES (NEW.id, NEW.n); END;
CREATE TRIGGER audit AFTER INSERT ON audited BEGIN
  SELECT RAISE(IGNORE) WHERE NEW.x = 'ignore';
  INSERT INTO log VALUES (NEW.id, 'first');
  SELECT RAISE(ABORT, 'refused by the trigger') WHERE NEW.x = 'abort';
  INSERT INTO log VALUES (NEW.id, 'second');
END;
"""
TABLES = ("late", "child", "a", "audited", "log")
RESET = "".join("DELETE FROM %s; " % table for table in TABLES) + """
INSERT INTO a(id, n) VALUES (1, 10), (2, 20), (3, 30), (4, 40), (5, 50), (6, 60);
INSERT INTO child VALUES (1, x'00ff'), (2, 1.0), (3, 'é'), (4, -9223372036854775808);
"""
CONTENTS = " UNION ALL ".join("SELECT '%s', *%s FROM %s" % (table, "" if table == "a" else ", NULL", table)
                              for table in TABLES) + " ORDER BY 1, 2, 3"
LAYOUTS = {"cluster": "", "ordinary": "", "partitioned": "ALTER TABLE {} PARTITION BY (id);",
           "reference": "ALTER TABLE {} COPY TO ALL PARTITIONS;"}
EACH_LAYOUT = {layout: (layout,) for layout in LAYOUTS}

EDGES = "9223372036854775807, -0.0, 0.1, 1e300, 9e999, -9e999, NULL, '', x'', 'a' || char(0, 10, 34, 92, 128059)"
READS = {
    "by key": ["SELECT * FROM a WHERE id = 1", "SELECT * FROM a WHERE id = 2", "SELECT * FROM a WHERE id = 99"],
    "scans": ["SELECT * FROM child ORDER BY id", "SELECT count(*), avg(n) FROM a"],
    "duplicate names": ["SELECT a.id, child.id, n AS id FROM a JOIN child USING (id) ORDER BY 1"],
    "two spellings of a type": ["SELECT v, x FROM a LEFT JOIN late USING (id) WHERE id = 1"],
    "edge values": ["SELECT " + EDGES, "SELECT %s FROM a WHERE id < 5" % EDGES],
    "pragma": ["PRAGMA table_info(a)"],
    "unknown column": ["SELECT none FROM a"],
    "syntax error": ["SELECT FROM a"],
    "error in a late row": ["SELECT abs(x) FROM child ORDER BY id"],
}
INSERT = "INSERT INTO a(id) VALUES (7)"
WRITES = {
    "insert": [INSERT, "INSERT INTO a(id) VALUES (12), (11), (10), (9), (8)"],
    "insert from select": ["INSERT INTO a(id, n) SELECT id + 10, n FROM a ORDER BY id"],
    "select without a new row": [INSERT, "INSERT INTO inbox SELECT * FROM inbox WHERE 0",
                                 "INSERT OR IGNORE INTO a SELECT * FROM a",
                                 "INSERT INTO a SELECT * FROM a WHERE id = 1 ON CONFLICT DO UPDATE SET n = 1"],
    "update and delete": ["UPDATE a SET n = n + 1", "DELETE FROM child WHERE id = 2"],
    "no row changes": [INSERT, "UPDATE a SET n = 0 WHERE id = 99", "INSERT OR IGNORE INTO a(id) VALUES (1)"],
    "read before write": ["SELECT sum(n) FROM a", INSERT, "SELECT sum(id) FROM a"],
    "counters as values": [INSERT, "INSERT INTO a VALUES (8, last_insert_rowid(), changes() || total_changes())"],
    "rowid 0": [INSERT, "INSERT INTO a(id) VALUES (0)"],
    "extreme rowids": ["INSERT INTO a(id) VALUES (-1)", "INSERT INTO a(id) VALUES (-9223372036854775808)"],
    "upsert": ["INSERT INTO a(id) VALUES (7), (1) ON CONFLICT DO UPDATE SET n = n + 1",
               "INSERT INTO a(id) VALUES (2) ON CONFLICT DO UPDATE SET n = n + 1"],
    "replace": ["REPLACE INTO a(id) VALUES (6)"],
    "without rowid": [INSERT, "INSERT INTO log VALUES (1, 'a'), (2, 'b'), (3, 'c')"],
    "returning": [INSERT + " RETURNING *", "UPDATE child SET x = 9e999 WHERE id = 1 RETURNING x, " + EDGES,
                  "DELETE FROM a WHERE id = 99 RETURNING v"],
    "trigger": ["INSERT INTO audited VALUES (1, 1)", "INSERT INTO audited VALUES (2, 'ignore'), (3, 3), (4, 4)"],
    "trigger of a view": [INSERT, "INSERT INTO shown VALUES (8, 1)"],
    "cascade": ["DELETE FROM a WHERE id < 4", "REPLACE INTO a(id) VALUES (4)"],
    "ddl": [INSERT, "CREATE TABLE made(x Text)", "INSERT INTO made VALUES (1), (2)", "ALTER TABLE made ADD y DEFAULT 1",
            "CREATE INDEX made_x ON made(x)", "SELECT * FROM made", "DROP TABLE made"],
    "duplicate key": [INSERT, "INSERT INTO a(id) VALUES (1)"],
    "check": [INSERT, "UPDATE a SET n = 45 - n"],
    "unknown table": [INSERT, "DELETE FROM none"],
    "mismatch": [INSERT, "INSERT INTO a(id) VALUES ('x')"],
    "overflow": [INSERT, "UPDATE child SET x = abs(x)"],
    "failure in a late row": ["INSERT INTO a(id) VALUES (7), (1)"],
    "failure in a trigger": [INSERT, "INSERT INTO audited VALUES (1, 'abort')"],
    "failure of a foreign key": [INSERT, "INSERT INTO child VALUES (99, 1)"],
    "failure of a deferred key": [INSERT, "INSERT INTO late VALUES (99, 1)"],
}

# Where a stream may differ from SQLite: regular expressions for the target and path, the case, and the field.
DOCUMENTED = [
    # docs/reference/transaction-rules.md
    ("cluster Hrana /(concurrent|parallel)/.* BEGIN", "without rowid", "last_rowid"),
    ("group Hrana", "failure (in|of a deferred)", "last_"),  # docs/shard/group-differences.md: undone rows do not count
    ("group Hrana", "(insert|insert from select|upsert|trigger)$", "last_rowid"),  # generated-keys.md: bulk
    ("group Hrana", "failure in a trigger", "total_changes"),
    ("group Hrana .* (pipeline|batch|cursor) after BEGIN", "ddl", "types"),  # likewise: the request drops the table
]
SAMPLE_STEP = 9  # has no factor in common with the number of paths, so the cases use different ones
KEEPS_CONNECTIONS = {"idle_timeout_ms": 3600000}  # One partition's client is idle during the other's runs.


def start(ctx, layout, **limits):
    """Returns the cluster, or both partitions of a group."""
    g = Group(ctx, 1, settings={"mcp": True, "query": limits, "http": KEEPS_CONNECTIONS})
    g.ok(SCHEMA + "".join(LAYOUTS[layout].format(table) for table in TABLES))
    if layout != "cluster":
        g.add(*g.start_empty())
        g.rebalance()
    g.ok(RESET)
    return list(g.clusters.values())


def fields(result):
    """Makes each counter a field of its own. repr() tells 1 from 1.0, and 0.0 from -0.0."""
    result = {"error": None, **result}
    if "total_changes()" in result.get("columns", ()):
        result.update(zip(result["columns"], result.pop("rows")[0]))
    return {name: repr(value) for name, value in result.items()}


def differences(client, path, sqls):
    """Yields (field, description). The tables' contents afterwards count as one more result."""
    with contextlib.closing(Session(SCHEMA + RESET)) as db:
        expected = path.model(db, sqls)
        db.reconnect()
        expected += as_request(db, [CONTENTS])
    got = path.send(client, sqls) + [{"rows": json_rows(client.query(CONTENTS).rows)}]
    if len(got) != len(expected):
        yield "results", "%s, expected %s" % (got, expected)
        return
    for ours, theirs in zip(map(fields, got), map(fields, expected)):
        for field in ours if ours["error"] == theirs["error"] else ["error"]:
            if ours[field] != theirs[field]:
                yield field, "%s, expected %s" % (ours[field], theirs[field])


def may_differ(*place):
    return any(all(map(re.match, patterns, place)) for patterns in DOCUMENTED)


def compare(ctx, layout, step):
    clients = [c.client(keep_alive=True) for c in start(ctx, layout)]
    target = "cluster " if layout == "cluster" else "group "
    runs = list(itertools.product({**READS, **WRITES}.items(), enumerate(clients, 1), PATHS))
    found = collections.defaultdict(list)
    for (case, sqls), (partition, client), path in runs[list(LAYOUTS).index(layout) % step::step]:
        if path.only_reads and case in WRITES:
            continue
        for field, text in differences(client, path, sqls if path.only_reads else [*sqls, COUNTERS]):
            if not may_differ(target + path.name, case, field):
                found["%s: %s is %s" % (case, field, text)].append("%s at %d" % (path.name, partition))
        if case in WRITES:
            clients[0].query(RESET).must()
    assert not found, "".join("\n%s (%d times, first in %s)" % (text, len(at), at[0]) for text, at in found.items())


@scenario(start=False, timeout_s=120, cases=EACH_LAYOUT, long=True)
def sampled_results_are_those_of_sqlite(ctx, layout):
    compare(ctx, layout, SAMPLE_STEP)


@scenario(start=False, timeout_s=1200, cases=EACH_LAYOUT, long=True, full_only="the gate runs a sample of it")
def all_results_are_those_of_sqlite(ctx, layout):
    compare(ctx, layout, 1)


@scenario(start=False, cases={layout: (layout,) for layout in ("cluster", "ordinary", "partitioned")})
def the_rows_that_or_fail_keeps_are_counted(ctx, layout):
    for c, prefix in itertools.product(start(ctx, layout), ("/v2", "/concurrent/v2", "/parallel/v2")):
        s = open_stream(c, prefix=prefix).run("BEGIN")
        with fails("SQLITE_CONSTRAINT"):
            s.run("INSERT OR FAIL INTO audited VALUES (7, 1), (7, 2)")
        assert s.rows("SELECT last_insert_rowid(), changes(), total_changes()") == [(7, 1, 3)]
        s.run("ROLLBACK")


@scenario(start=False, cases=EACH_LAYOUT)
def an_idempotency_record_has_all_counters(ctx, layout):
    clusters = start(ctx, layout)
    for key, rows in enumerate(([0], [5, 4, 3, 2, 1, 0])):
        for c in clusters + clusters:
            s = open_stream(c, prefix="/parallel/v2").run("REPLACE INTO a(id) VALUES (7)")
            s.headers = {"Grizzly-Idempotency-Key": "key%d" % key}
            s.run("INSERT INTO audited(id) VALUES " + ", ".join("(%d)" % row for row in rows))
            assert s.rows("SELECT last_insert_rowid(), changes(), total_changes()") == [
                (0, len(rows), 1 + 3 * len(rows))]
        clusters[0].ok(RESET)


@scenario(start=False, cases={layout: (layout,) for layout in ("cluster", "partitioned")})
def a_change_of_invalid_text_is_a_conflict(ctx, layout):
    """JSON has the same replacement character for both values."""
    c = start(ctx, layout)[0]
    c.ok("UPDATE a SET v = CAST(x'fe' AS TEXT)")
    open_stream(c).run("BEGIN", "SELECT v FROM a", INSERT, "ROLLBACK")
    s = open_stream(c).run("BEGIN", "SELECT v FROM a")
    c.ok("UPDATE a SET v = CAST(x'ff' AS TEXT)")
    with fails("SQLITE_BUSY"):
        s.run(INSERT)


def first_error(client, path, *sqls):
    return next((result["error"] for result in path.send(client, list(sqls)) if "error" in result), "")


@scenario(start=False, timeout_s=120, cases=EACH_LAYOUT)
def roles_hold_on_every_path(ctx, layout):
    clusters = start(ctx, layout)
    contents = clusters[0].query(CONTENTS).rows
    for role, allowed, refused, needed in (("read", "SELECT * FROM a", "DELETE FROM child WHERE id = 1", "write"),
                                           ("write", "UPDATE a SET n = n WHERE id = 1", "DROP TABLE late", "admin")):
        token = tokens.add(clusters[0], role, role)
        for c in clusters:
            client = c.client(keep_alive=True)
            client.token = token
            c.wait(lambda: client.query("SELECT 1").ok, 20, "the token to reach the partition")
            for path in PATHS:
                if path.only_reads:
                    assert first_error(client, path, refused), path.name
                elif role == "read" and path.name.endswith(("IMMEDIATE", "rqlite execute")):
                    assert "role write" in first_error(client, path, refused), path.name
                else:
                    assert first_error(client, path, allowed, COUNTERS) == "", path.name
                    assert "role " + needed in first_error(client, path, refused, COUNTERS), path.name
    assert clusters[0].query(CONTENTS).rows == contents


@scenario(start=False, timeout_s=120, cases=EACH_LAYOUT)
def result_limits_hold_except_under_key_locks(ctx, layout):
    """In a request with a whole transaction, the rows read under key locks still count for the SELECT after COMMIT."""
    locks_keys = r"Hrana (/(parallel|concurrent)/v2 execute after|/v2 execute after BEGIN IMMEDIATE)"
    too_large = {"query.result_rows_max": "SELECT id FROM a",
                 "query.result_bytes_max": "SELECT hex(zeroblob(3000)) FROM a WHERE id = 1"}
    for c in start(ctx, layout, result_rows_max=5, result_bytes_max=5000):
        client = c.client(keep_alive=True)
        for path in (path for path in PATHS if "sequence" not in path.name):
            assert first_error(client, path, "SELECT id FROM a LIMIT %d" % (4 if "BEGIN" in path.name else 5)) == ""
            is_exempt = layout != "cluster" and re.match(locks_keys, path.name)
            for setting, sql in too_large.items():
                error = first_error(client, path, sql)
                assert error == "" if is_exempt else setting in error, path.name
            if not path.only_reads and "BEGIN" not in path.name:
                error = first_error(client, path, "UPDATE a SET n = n RETURNING id")
                is_limited = layout == "cluster" and path.name.startswith("Hrana")
                assert "query.result_rows_max" in error if is_limited else error == "", path.name
