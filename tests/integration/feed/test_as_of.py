"""Reading earlier states with "as_of": the earlier rows, on every node, and the reasons for a refusal."""
import json
import random

from support import feed, tokens
from support.harness import scenario
from support.transfer import grizzly

SHARED = {"settings": {"mcp": True}}
SCHEMA = """
CREATE TABLE den(den INTEGER PRIMARY KEY AUTOINCREMENT, tag UNIQUE ON CONFLICT IGNORE, size REAL CHECK (size < 9));
CREATE TABLE cub(twice AS (n * 2), n, rowid TEXT, den REFERENCES den ON DELETE CASCADE ON UPDATE CASCADE,
                 half AS (n / 2) STORED);
CREATE TABLE trail(n, k TEXT COLLATE NOCASE, PRIMARY KEY (k COLLATE BINARY DESC, n)) WITHOUT ROWID;
CREATE INDEX cub_n ON cub(n + 1) WHERE n > 1;
CREATE TRIGGER born AFTER INSERT ON cub BEGIN REPLACE INTO trail VALUES (new.n, 'born'); END;
CREATE VIEW family AS SELECT den.tag FROM den JOIN cub USING (den);
CREATE VIEW families AS SELECT 1 FROM family"""
READS = ["SELECT * FROM den", "SELECT oid, * FROM cub", "SELECT * FROM trail", "SELECT count(*) FROM families",
         "SELECT n FROM cub INDEXED BY cub_n WHERE n > 1 ORDER BY n + 1, oid", "SELECT (2, 'a') IN main.'trail'"]
WRITES = ["REPLACE INTO den VALUES (:a, :b, :b)", "INSERT INTO cub SELECT :a, x'00' || :b, max(den) FROM den",
          "UPDATE OR REPLACE den SET den = :a WHERE tag = :b", "DELETE FROM cub WHERE n = :a OR oid = :b",
          "UPDATE OR REPLACE cub SET oid = :a, n = :b WHERE n = :a",
          "REPLACE INTO trail VALUES (:a, 'a'), (:b, 'A')", "UPDATE OR REPLACE trail SET n = :a WHERE n = :b",
          "UPDATE den SET tag = -1 - tag WHERE tag IN (:a, :b); UPDATE den SET tag = :a + :b + 1 + tag WHERE tag < 0"]


def start(c, sql):
    """Starts the feed and runs sql; returns its LSN."""
    c.ok("START FEED")
    return c.ok(sql)["lsn"]


def refused(c, code, words, sql, as_of, **more):
    answer = c.query(sql, as_of=as_of, **more)
    assert answer.code == code and words in answer.message, answer


@scenario(shared=True)
def earlier_states_are_what_select_showed(c):
    def state(**more):
        answer = c.ok(";".join(READS), **more)
        return answer["lsn"], repr([result["rows"] for result in answer["results"]]), answer["node"]

    draw = random.Random(1)
    first = start(c, SCHEMA)
    states = {first: state()[1]}
    for _ in range(100):
        c.ok(draw.choice(WRITES), {"a": draw.randrange(6), "b": draw.randrange(6)})
        lsn, states[lsn], _ = state()
    assert len(set(states.values())) > 40
    newest = c.ok("INSERT INTO trail VALUES (99, 'last')")["lsn"]
    before = c.wait_converged()
    for commit in feed.events(c.client(), after=first - 1):
        if commit["op"] == "commit" and commit["lsn"] != newest:
            node = draw.choice(["node1", "node2", "node3"])
            got = state(as_of=commit[draw.choice(["lsn", "id", "time"])], node=node, consistency="stale")
            assert got == (commit["lsn"], states[commit["lsn"]], node), commit
    assert c.wait_converged() == before


@scenario(shared=True)
def every_kind_of_read_shows_the_past(c):
    then = start(c, "CREATE TABLE paw(n); WITH s(n) AS (SELECT value FROM generate_series(1, 30000)) "
                    "INSERT INTO paw SELECT n FROM s; CREATE TABLE toe(n)")
    now = c.ok("DELETE FROM paw; CREATE INDEX paw_n ON paw(n); CREATE TABLE n(x)")["lsn"]
    one = "SELECT n FROM paw, json_each('[7]') WHERE n = value"
    assert c.query(one, as_of=then, node=c.replicas()[0]).rows == [[7]]
    assert c.query(one, as_of=then, format="objects").rows == [{"n": 7}]
    assert c.query(one, as_of=then, format="ndjson").text == '{"n":7}\n'
    assert c.query(one, as_of=now).rows == []
    assert len(c.query("SELECT * FROM paw", as_of=then).rows) == 30000
    assert c.ok(statements=[{"sql": one}], as_of=then)["results"][0]["rows"] == [[7]]
    assert c.ok("BEGIN; ROLLBACK; " + one, as_of=then)["results"][2]["rows"] == [[7]]
    script = c.client().request("POST", "/query?as_of=%d" % then, one, {"Content-Type": "application/sql"})
    assert script.rows == [[7]]
    assert c.client().request("POST", "/query?as_of=%d" % then, json.dumps({"sql": one})).rows == [[7]]
    assert c.query("WITH n AS (SELECT 1 FROM paw) SELECT count(*), changes() FROM n", as_of=then).rows == [[30000, 0]]
    # A long pattern makes the server run the request a second time.
    assert c.query(one + " AND n NOT LIKE ?", ["x" * 2000], as_of=then).rows == [[7]]

    c.ok("INSERT INTO toe VALUES (1), (2), (3)")
    _, second, _, commit = feed.events(c.client(), after=now)
    assert c.query("SELECT n FROM toe", as_of=second["id"]).rows == [[1], [2]]
    # Without a later event, a replica cannot know that it has everything up to a time.
    assert c.ok(one, as_of=commit["time"], node=c.replicas()[0], consistency="stale")["node"] == c.master()

    endless = "SELECT count(*) FROM paw a, paw b, paw c"
    refused(c, "TIMEOUT", "ran out of time", endless, then, timeout_ms=20)
    c.open_query(endless, as_of=then).close()
    assert c.query("SELECT count(*) FROM paw").value == 0


@scenario(shared=True)
def states_that_cannot_be_shown_are_refused(c):
    then = start(c, "CREATE TABLE fur(n); INSERT INTO fur VALUES (1), (1); CREATE TABLE shed(n); "
                    "CREATE VIEW coat AS SELECT 1; CREATE VIRTUAL TABLE tale USING fts5(n)")
    c.ok("DELETE FROM fur; CREATE UNIQUE INDEX fur_n ON fur(n); DROP TABLE shed; CREATE TABLE grown(n); "
         "DROP VIEW coat; CREATE VIEW coat AS SELECT 2")
    for table, words in [("fur", "UNIQUE"), ("shed", "DROP TABLE"), ("grown", "CREATE TABLE"), ("coat", "VIEW"),
                         ("grown JOIN tale USING (n)", "no events"), ("tale_content", "no events"),
                         ("sqlite_schema", "no events"), ("_grizzly_changes", "no events"),
                         ("pragma_user_version", "no events")]:
        refused(c, "CONFLICT", words, "SELECT count(*) FROM " + table, then)
    refused(c, "CONFLICT", "PRAGMA", "PRAGMA user_version", then)
    refused(c, "SQL_ERROR", "no such table", "SELECT * FROM never", then)
    for sql in ["SELECT 1; DELETE FROM fur", "VACUUM", "STOP FEED", "SELECT * FROM 127.0.0.1:%d@fur" % c.port]:
        refused(c, "BAD_REQUEST", "as_of", sql, then)
    tokens.ask(c, tokens.add(c, "past", "read"), "DELETE FROM fur", as_of=then).must_fail(400, "BAD_REQUEST")
    for value in [-1, 1.5, None, "", "7", "oldest", "now", "yesterday", "1-xyz", "9" * 99, "2999-01-01T00:00:00Z"]:
        refused(c, "BAD_REQUEST", "as_of", "SELECT 1", value)
    seq = int(feed.newest(c.client()).split("-")[0])
    for value in [0, "2001-01-01T00:00:00Z", "%d-00000000" % seq, "%d-00000000" % (seq + 99)]:
        refused(c, "GONE", "oldest id", "SELECT 1", value, node=c.replicas()[0], consistency="stale")
    refused(c, "TIMEOUT", "LSN", "SELECT 1", then + 999, timeout_ms=50)

    call = {"name": "query", "arguments": {"sql": "SELECT 1", "as_of": then}}
    for path, body in [("/db/query?as_of=1", ["SELECT 1"]),
                       ("/", {"statements": ["SELECT 1"], "as_of": 1}), ("/v2/pipeline", {"requests": [], "as_of": 1}),
                       ("/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": call})]:
        answer = c.client().request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        assert "works only" in answer.text, (path, answer)

    altered = c.ok("ALTER TABLE grown RENAME n TO m")["lsn"]
    refused(c, "CONFLICT", "ALTER TABLE", "SELECT grown.n FROM grown", altered - 1)
    assert c.query("SELECT m FROM grown", as_of=altered).rows == []
    c.ok("STOP FEED")
    refused(c, "CONFLICT", "START FEED", "SELECT 1", altered)
    c.ok("START FEED")
    refused(c, "GONE", "oldest id", "SELECT 1", altered)


@scenario(shared=True, quick=True)
def one_line_undoes_a_delete(c):
    draw = random.Random(2)
    values = [b"\0\xff", "a\0'\r\nb", None, -2 ** 63, 2 ** 53 + 1]
    values += [draw.random() * 10 ** draw.randint(-300, 300) for _ in range(60)]
    lsn = start(c, "CREATE TABLE bear(twice AS (den * 2), id INTEGER PRIMARY KEY, den, v, next AS (id + 1) STORED)")
    c.ok("INSERT INTO bear(den, v) VALUES (8, 1)" + ", (7, ?)" * len(values), values)
    before = c.query("SELECT * FROM bear").rows
    then = feed.events(c.client(), after=lsn)[-1]
    c.ok("DELETE FROM bear WHERE den = 7")
    undo = grizzly(c, "--as-of", then["time"], "--insert=bear", "SELECT * FROM bear WHERE den = 7")
    grizzly(c, stdin=undo.stdout)
    assert repr(c.query("SELECT * FROM bear").rows) == repr(before)
    assert grizzly(c, "--as-of=%d" % lsn, "SELECT count(*) FROM bear").stdout == b"0\n"
    assert grizzly(c, "--as-of", then["time"].replace("T", " ")[:-1], "SELECT 1").stdout == b"1\n"
    assert grizzly(c, "--as-of", "-1ms", "SELECT 1").stdout == b"1\n"
    assert c.query("SELECT 1", as_of="0.001 seconds ago").rows == [[1]]
    grizzly(c, "--as-of", then["id"], "DELETE FROM bear", code=1, says=["must not write"])
    grizzly(c, "--as-of", then["id"], stdin=b"BEGIN;\nSELECT 1;\n.mode csv\n", code=1, says=["cannot read the past"])
    grizzly(c, "--as-of", then["id"], "dump", code=2, says=["--as-of"])
    grizzly(c, "--as-of", then["id"], ".dump", code=1, says=["--as-of"])


@scenario(shared=True)
def only_migrations_of_the_tables_read_are_refused(c):
    then = start(c, """CREATE TABLE lake(id INTEGER PRIMARY KEY, v); INSERT INTO lake VALUES (1, 'a'), (2, 'b');
        CREATE TABLE fish(lake REFERENCES lake ON DELETE CASCADE); INSERT INTO fish VALUES (1), (2);
        CREATE VIEW catch AS SELECT * FROM fish; CREATE TABLE pond AS SELECT 1 n;
        CREATE VIEW water AS SELECT * FROM pond""")
    c.ok("DELETE FROM lake WHERE id = 1; ALTER TABLE lake ADD w; ALTER TABLE lake RENAME v TO fish")
    c.ok("CREATE TABLE new_lake(id INTEGER PRIMARY KEY); INSERT INTO new_lake SELECT id FROM lake; DROP TABLE lake; "
         "ALTER TABLE new_lake RENAME TO lake; DELETE FROM lake")
    c.ok("""ALTER TABLE main.POND RENAME TO pool; ALTER TABLE [pool] RENAME /**/ TO "Big ""Sea" """)
    for name in ("fish", "catch"):
        assert c.query("SELECT * FROM " + name, as_of=then).rows == [[1], [2]]
    for name in ("lake", "fish, lake", "pond", "pool", '[big "sea]', "water"):
        refused(c, "CONFLICT", "schema change", "SELECT * FROM " + name, then)
