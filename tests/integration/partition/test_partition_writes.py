"""Requests to /query that write in several partitions: their responses, errors, repeats, locks and indexes."""
import concurrent.futures
import contextlib
import threading

from support.faults import Faults
from support.group import Group
from support.harness import scenario
from support.held_moves import OPEN, HeldGroup, decode_step, own_file
from support.hrana import open_stream, uuid7

SCHEMA = """
CREATE TABLE accounts(id INTEGER PRIMARY KEY, balance INTEGER CHECK (balance >= 0), note TEXT);
CREATE TABLE cards(account INTEGER PRIMARY KEY REFERENCES accounts DEFERRABLE INITIALLY DEFERRED, n);
CREATE TABLE rates(name TEXT PRIMARY KEY, value);
CREATE TABLE plain(id INTEGER PRIMARY KEY, x);
"""
SPREAD = """ALTER TABLE accounts PARTITION BY (id); ALTER TABLE cards PARTITION BY (account);
ALTER TABLE rates COPY TO ALL PARTITIONS;"""
FILL = "INSERT INTO accounts SELECT value, 100, 'same' FROM generate_series(1, 30)"
TRANSFER = ("UPDATE accounts SET balance = balance - ? WHERE id = ?;"
            "UPDATE accounts SET balance = balance + ? WHERE id = ?")
PATIENT = {"query": {"turn_ms": 60000}}  # A slow host must have time to copy the idempotency records.
STATE = ("SELECT id, balance, note FROM accounts ORDER BY id; SELECT * FROM cards ORDER BY 1; "
         "SELECT * FROM rates ORDER BY 1; SELECT * FROM plain; "
         "SELECT name FROM sqlite_schema WHERE name NOT LIKE '%grizzly%' ORDER BY 1")


def bank(ctx, partitions=3, **more):
    """The group, and an account in each partition."""
    g = Group(ctx, partitions, **more)
    g.ok(SCHEMA + SPREAD + FILL)
    return g, [g.keys_of(p, "accounts", "id")[0] for p in g.clusters]


@contextlib.contextmanager
def meanwhile(*functions):
    """Calls each function again and again on a thread of its own, and raises what it raises."""
    stop = threading.Event()

    def repeat(function):
        while not stop.is_set():
            function()

    with concurrent.futures.ThreadPoolExecutor(len(functions)) as pool:
        running = [pool.submit(repeat, f) for f in functions]
        try:
            yield
        finally:
            stop.set()
        for r in running:
            r.result()


def requests(a, b, c):
    def take(key, amount, more=""):
        return "UPDATE accounts SET balance = balance - %d WHERE id = %d %s;" % (amount, key, more)

    rows = take(a, 1, "RETURNING id, balance, 1 << 60, 1.5, x'00', id") + take(b, 1, "RETURNING note")
    yield from ({"sql": rows, **form} for form in ({}, {"format": "objects"}, {"integers": "text"}))
    yield {"statements": [{"sql": "UPDATE accounts SET balance = balance + ?", "params": [1]}]}
    yield {"sql": TRANSFER, "params": [1, b, 1, c]}
    yield {"sql": TRANSFER, "params": [1, b, 1]}
    yield {"sql": take(a, 1) + "SELECT * FROM accounts WHERE id = %d" % b, "column_names": "qualified"}
    yield from ({"sql": sql} for sql in [
        # The first statement that fails is reported, wherever it runs, and nothing remains.
        take(a, 1) + take(b, 1000),
        take(a, 1000) + take(b, 1000) + take(c, 1000),
        take(a, 1) + take(c, 1000) + take(b, 1000),
        take(a, 1) + take(b, 1000) + "SELEC 1",
        take(a, 1) + take(b, 1) + "SELECT nothing",
        "UPDATE accounts SET balance = balance - (id = %d) * 1000 - 1" % c,
        "DELETE FROM accounts WHERE id = %d; INSERT INTO cards VALUES (%d, 1); %s" % (b, b, take(a, 1)),
        take(a, 1) + "BEGIN; INSERT INTO cards VALUES (1000, 1); COMMIT;" + take(b, 1),
        take(a, 1) + "INSERT OR ROLLBACK INTO accounts VALUES (%d, 1, '')" % b,
        "INSERT INTO accounts VALUES (%d, 0, 'x') ON CONFLICT DO UPDATE SET note = 'other';" % a
        + "INSERT INTO cards VALUES (%d, 1); CREATE UNIQUE INDEX i ON accounts(id * 0, id, note) WHERE json(note)" % a,
        # Transactions and savepoints.
        "BEGIN;" + take(a, 1) + "SAVEPOINT s;" + take(b, 2) + "ROLLBACK TO s;" + take(c, 3) + "COMMIT",
        "BEGIN;" + take(a, 1) + take(b, 1),
        take(a, 1) + take(b, 1) + "COMMIT",
        "BEGIN; CREATE TABLE t(a); INSERT INTO t VALUES (1); ROLLBACK; CREATE TABLE t(b); INSERT INTO t(b) VALUES (2);"
        "SELECT * FROM t; DROP TABLE t",
        "PRAGMA ignore_check_constraints = ON;" + take(a, 1000) + take(b, 1000) + take(a, -1000) + take(b, -1000),
        # Statements that depend on earlier ones.
        "INSERT INTO plain(x) VALUES (1), (2); UPDATE accounts SET note = last_insert_rowid() || changes() "
        "WHERE id = %d; UPDATE accounts SET balance = balance + 1; SELECT changes(), total_changes(), "
        "last_insert_rowid(); INSERT INTO accounts VALUES (changes() + 100, total_changes(), '')" % c,
        take(b, 1) + "REPLACE INTO plain VALUES (7, 1); REPLACE INTO plain VALUES (0, 1); SELECT last_insert_rowid()",
        take(b, 7) + "SELECT sum(balance) FROM accounts; INSERT INTO plain(x) SELECT min(balance) FROM accounts",
        "INSERT INTO rates VALUES ('a', 1), ('b', 2) RETURNING name; SELECT count(*) FROM rates;" + take(c, 1),
        "ALTER TABLE accounts ADD COLUMN more DEFAULT 5; SELECT sum(more) FROM accounts; ANALYZE",
        "CREATE INDEX by_note ON accounts(note)",
        "CREATE INDEX by_note ON accounts(note)",
        "CREATE INDEX IF NOT EXISTS by_note ON accounts(note)",
        "DROP INDEX by_note",
        "ALTER TABLE accounts ADD COLUMN j AS (iif(note = 'same', json(note), 0))",
        "CREATE INDEX by_j ON accounts(J)",
        "ALTER TABLE accounts DROP COLUMN j",
        "VACUUM",
        # Dumps.
        "BEGIN; CREATE TABLE child(p REFERENCES parent); INSERT INTO child VALUES (1);"
        "CREATE TABLE parent(p PRIMARY KEY); COMMIT",
        "BEGIN; CREATE TABLE child(p REFERENCES parent); INSERT INTO child VALUES (1);"
        "CREATE TABLE parent(p PRIMARY KEY); INSERT INTO parent VALUES (1); COMMIT",
        "PRAGMA foreign_keys=OFF; BEGIN;"
        + "".join("INSERT INTO accounts(id, balance) VALUES (%d, 1);" % i for i in range(200, 1200)) + "COMMIT;"
        "DELETE FROM accounts WHERE id >= 200",
    ])


def essence(answer):
    return answer.http, answer.text.split(',"lsn":')[0].split(',"message":"only partition')[0]  # of VACUUM


@scenario(start=False, long=True)
def responses_and_errors_are_those_of_one_cluster(ctx):
    g, keys = bank(ctx)
    one = ctx.cluster(replicas=0).start()
    one.ok(SCHEMA + FILL)
    for i, request in enumerate(requests(*keys)):
        at = i % 3 + 1
        assert essence(g.query(at=at, **request)) == essence(one.query(**request)), str(request)[:300]
        assert g.ok(STATE, at=at % 3 + 1)["results"] == one.ok(STATE)["results"], str(request)[:300]
    remote = g.ok(TRANSFER, [1, keys[0], 1, keys[2]])["remote"]
    assert [r["node"] for r in remote] == [g.show()[2]["address"]]

    g.ok("INSERT INTO rates VALUES (hex(randomblob(8)), random()), ('now', strftime('%f'))")
    copies = [g.ok("SELECT * FROM rates ORDER BY 1", at=p)["rows"] for p in g.clusters]
    assert len(copies[0]) == 4 and copies[0] == copies[1] == copies[2]

    g.ok("CREATE TABLE twice(k INTEGER, n, v, PRIMARY KEY (k, n)); ALTER TABLE twice PARTITION BY (k);"
         "INSERT INTO twice VALUES (?1, 1, 0), (?1, 2, 0)", [keys[1]])
    g.query("CREATE UNIQUE INDEX once ON twice(k, v)").must_fail(409, "CONSTRAINT")
    assert not any(g.ok("SELECT 1 FROM sqlite_schema WHERE name = 'once'", at=p)["rows"] for p in g.clusters)

    g.ok("CREATE TABLE heap(x); ALTER TABLE heap COPY TO ALL PARTITIONS")
    g.query("VACUUM", at=2).must_fail(403, "FORBIDDEN")

    # Each request for ids replays the script so far, so there must be few.
    g.ok("CREATE TABLE log(id INTEGER PRIMARY KEY, k INTEGER); ALTER TABLE log PARTITION BY (k)")
    answer = g.ok("".join("INSERT INTO log(k) VALUES (%d);" % k for k in range(300)))
    assert max(r["requests"] for r in answer["remote"]) < 15
    assert g.query("SELECT count(DISTINCT id) FROM log").value == 300
    answer = g.ok("INSERT INTO log(k) VALUES (?1), (?1); INSERT INTO log(k) VALUES (?1)", [keys[1]] * 2)
    assert [r["requests"] for r in answer["remote"]] == [1]
    g.wait_unlocked()


def retries_after(g, writes, ddl, state):
    """No write runs again after the DDL, which is a text or a function."""
    first = [g.query(sql, request_id=sql[-64:]) for sql in writes]
    ddl() if callable(ddl) else g.ok(ddl, at=2)
    before = g.ok(state)["rows"]
    for at in g.clusters:
        for sql, response in zip(writes, first):
            again = g.query(sql, request_id=sql[-64:], at=at)
            assert essence(again) == (200, essence(response)[1] + ',"repeated":true')
    assert g.ok(state)["rows"] == before


@scenario(start=False)
def a_request_id_outlasts_ddl_that_changes_its_partitions(ctx):
    g = Group(ctx, 3, settings=PATIENT)
    columns = "(k INTEGER, j INTEGER, n DEFAULT 0, PRIMARY KEY (k, j))"
    rebuild = "CREATE TABLE c%s; ALTER TABLE c %%s; INSERT INTO c SELECT * FROM t; DROP TABLE t;" \
              "ALTER TABLE c RENAME TO t" % columns
    g.ok("CREATE TABLE t%s; INSERT INTO t(k, j) SELECT value, 20 - value FROM generate_series(1, 9)" % columns)

    def check(name, ddl, where="k = {0} AND j = 20 - {0}"):
        writes = ["UPDATE t SET n = n + 1 WHERE %s RETURNING n, '%s'" % (where.format(k), name) for k in range(1, 10)]
        retries_after(g, writes, ddl, "SELECT * FROM t ORDER BY k")

    def in_transaction(script):
        open_stream(g[3]).run("BEGIN", *script.split(";"), "COMMIT")

    def one_by_one(script):
        for sql in script.split(";"):
            g.ok(sql)

    check("partitioned", rebuild % "PARTITION BY (k)")
    check("other key", lambda: in_transaction(rebuild % "PARTITION BY (j)"))
    check("first key", lambda: one_by_one(rebuild % "PARTITION BY (k)"))
    check("swapped", "ALTER TABLE t RENAME k TO x; ALTER TABLE t RENAME j TO k; ALTER TABLE t RENAME x TO j")
    g.ok("CREATE TABLE log(n); CREATE VIEW v AS SELECT count(*) AS n FROM t WHERE j = %d" % g.keys_of(2, "t", "j")[0])
    retries_after(g, ["INSERT INTO log SELECT n FROM v"], "DROP VIEW v; CREATE VIEW v AS SELECT 1 AS n",
                  "SELECT * FROM log")
    g.ok("CREATE VIEW one AS SELECT * FROM t WHERE j = %d" % g.keys_of(3, "t", "j")[0])
    for i, replace in enumerate((one_by_one, g.ok)):
        g.ok("CREATE VIEW w%d AS SELECT count(*) AS n FROM one" % i)
        retries_after(g, ["INSERT INTO log SELECT n FROM w%d" % i],
                      lambda: replace("DROP VIEW w{0}; CREATE VIEW w{0} AS SELECT 1 AS n".format(i)),
                      "SELECT * FROM log")

    g.ok("CREATE TABLE f(k INTEGER PRIMARY KEY)")
    retries_after(g, ["INSERT INTO f VALUES (%d)" % k for k in range(1, 20)], lambda: (
        g.ok("DROP TABLE f"), g.ok("CREATE TABLE f(k INTEGER PRIMARY KEY); ALTER TABLE f PARTITION BY (k)")),
        "SELECT * FROM f")
    retries_after(g, ["INSERT INTO f VALUES (%d)" % k for k in range(20, 40)],
                  lambda: one_by_one("ALTER TABLE f RENAME TO old; CREATE TABLE f(k)"), "SELECT * FROM f")

    g.ok("CREATE TABLE e(k INTEGER PRIMARY KEY)")
    writes = ["INSERT INTO e VALUES (%d)" % k for k in range(1, 20)]
    retries_after(g, writes, "DELETE FROM e; ALTER TABLE e PARTITION BY (k)", "SELECT * FROM e")


@scenario(start=False)
def copies_of_idempotency_records_are_made_only_if_needed_and_expire(ctx):
    faults = Faults(ctx)
    g, (a, b) = bank(ctx, 2, first=faults.prepare(ctx.cluster(replicas=0, settings=PATIENT)).start())

    def copies():
        with own_file(g[1]) as db:
            return db.execute("SELECT count(*) FROM _grizzly_receipt_copies").fetchone()[0]

    for i in range(6):  # They need several pages.
        g.ok("UPDATE accounts SET note = printf('%.*c', 400000, 'x') WHERE id = ? RETURNING note", [b],
             request_id=str(i))
    g.ok("ALTER TABLE accounts ADD more; CREATE VIEW v AS SELECT 1; CREATE TABLE c(name TEXT PRIMARY KEY, value);"
         "ALTER TABLE c COPY TO ALL PARTITIONS; DROP TABLE rates; ALTER TABLE c RENAME TO rates")
    assert copies() == 0
    for sql in "ALTER TABLE plain RENAME TO p", "DROP TABLE p", "DROP VIEW v", "DROP TABLE cards":
        g.ok(sql)
    g.ok("CREATE TABLE d(k INTEGER PRIMARY KEY); ALTER TABLE d PARTITION BY (k)")  # Only partition 1 sends records.
    assert copies() == 0
    g.ok("CREATE TABLE cards(n)")
    assert copies() == 6 and g.query("SELECT answer FROM _grizzly_receipt_copies").rows == [[None]] * 6

    s = open_stream(g[1]).run("BEGIN", "UPDATE accounts SET note = NULL WHERE id = %d" % a)
    s.headers = {"Grizzly-Idempotency-Key": uuid7()}
    s.run("COMMIT")  # Its record needs no copy, but a repeated DDL must not have to read it again.
    g.ok("DROP TABLE d; CREATE TABLE d(n)")
    with own_file(g[1]) as source, own_file(g[2]) as target:
        last, = source.execute("SELECT seq FROM _grizzly_keys WHERE substr(answer, 1, 1) = x'ff'").fetchone()
        assert target.execute("SELECT source_seq FROM _grizzly_receipt_copies").fetchall() == [(last,)]
    faults.wall(2 * 86400)
    g[1].wait(lambda: copies() == 0, 20, "the copies to expire")


@scenario(start=False)
def ddl_commits_only_after_all_copies_of_idempotency_records(ctx):
    is_held, may_go, kinds = threading.Event(), threading.Event(), set()

    class SlowCopies(HeldGroup):
        def hold(self, stage, is_reply, message):
            if b"PARTITION BY (k)" in message:
                kinds.add(decode_step(message).kind)
            if b"INTO _grizzly_receipt_copies" in message:
                is_held.set()
                may_go.wait()

    plain = Group(ctx, 1)
    ddl = "DELETE FROM t; ALTER TABLE t PARTITION BY (k)"
    with contextlib.closing(SlowCopies(ctx, plain[1], *plain.start_empty())) as g, \
            concurrent.futures.ThreadPoolExecutor() as pool:
        g.ok("CREATE TABLE t(k INTEGER PRIMARY KEY)", request_id="1")
        writes = ["INSERT INTO t VALUES (%d)" % k for k in range(1, 9)]
        try:
            assert "idempotency records" in g.query(ddl, timeout_ms=500 * ctx.slow).json["message"]
            is_held.clear()
            second_try = pool.submit(g[1].ok, ddl)
            g[1].wait(is_held.is_set, 20, "the copies to be sent")
            retries_after(g, writes, lambda: (may_go.set(), second_try.result()), "SELECT * FROM t")
        finally:
            may_go.set()
        assert kinds and OPEN not in kinds  # A long request would take twice its time.


@scenario(start=False)
def a_request_id_counts_at_every_endpoint(ctx):
    g, (a, b, c) = bank(ctx)
    bodies = [(TRANSFER + " RETURNING balance", [100, b, 100, c]),
              ("INSERT INTO accounts(balance) VALUES (1), (2) RETURNING id", None),
              ("INSERT INTO cards VALUES (?, 1), (?, 2)", [a, c]),
              ("INSERT INTO cards VALUES (?, 1); SELECT count(*) FROM cards", [b]),
              ("CREATE TABLE later(x); DELETE FROM cards", None)]
    first = [g.query(sql, params, request_id="r%d" % i) for i, (sql, params) in enumerate(bodies)]

    def check_repeats():
        before = g.ok("SELECT * FROM sqlite_schema")["rows"]
        for at in g.clusters:
            for i, (sql, params) in enumerate(bodies):
                again = g.query(sql, params, request_id="r%d" % i, at=at)
                assert essence(again) == (200, essence(first[i])[1] + ',"repeated":true')
                assert g[at].client().request("GET", "/writes/r%d" % i).must()["state"] == "committed"
        assert g.ok("SELECT * FROM sqlite_schema")["rows"] == before

    check_repeats()
    assert g.ok("SELECT sum(balance) FROM accounts")["rows"] == [[3003]]
    g.query(TRANSFER, [1, b, 1, c], request_id="r0").must_fail(400, "BAD_REQUEST")
    assert g[2].client().request("GET", "/writes/never").must()["state"] == "unknown"
    g.ok("DROP TABLE cards; DROP TABLE accounts")
    check_repeats()


@scenario(start=False, tsan=True)
def opposite_transfers_end_beside_writes_to_a_copied_table(ctx):
    g, (a, b, c) = bank(ctx)
    g.ok("INSERT INTO rates VALUES ('n', 0); UPDATE accounts SET balance = 100000")
    done = [0] * 4

    def transfer(i, source, target):
        client = g[i % 3 + 1].client()

        def once():
            client.query(TRANSFER, [1, source, 1, target]).must()
            done[i] += 1
        return once

    with meanwhile(transfer(0, a, b), transfer(1, b, a), transfer(2, c, a), transfer(3, b, c)):
        for i in range(9):
            g.ok("UPDATE rates SET value = value + 1", at=i % 3 + 1)
            results = g.ok("UPDATE accounts SET note = '' WHERE id = ?; SELECT sum(balance) FROM accounts", [c])
            assert results["results"][1]["rows"] == [[3000000]]
        g[1].wait(lambda: min(done) > 10, 30, "every client to get its turn")
    assert [g.ok("SELECT value FROM rates", at=p)["rows"] for p in g.clusters] == [[[9]]] * 3
    assert g.query("SELECT balance FROM accounts WHERE id = ?", [a]).value == 100000 - done[0] + done[1] + done[2]

    g[3].stop()
    answer = g.query(TRANSFER, [1, a, 1, c])
    answer.must_fail(502, "REMOTE_ERROR")
    assert "partition 3" in answer.message and "outcome" not in answer.json
    assert "no such column" in g.query("UPDATE accounts SET nope = 1", request_id="typo").message
    g.ok(TRANSFER, [1, a, 1, b])

    # A client that leaves cancels its write, which would otherwise hold its locks until its timeout.
    endless = ("UPDATE accounts SET note = (WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
               "SELECT max(i) FROM n) WHERE id = ?; DELETE FROM accounts WHERE id = ?")
    for keys in ([a, b], [b, a]):
        with g[1].open_query(endless, headers="Grizzly-Cancel-On-Close: 1\r\n", params=keys, timeout_ms=120000):
            g[1].wait(lambda: g.query("UPDATE accounts SET note = '' WHERE id = ?", keys[1:], timeout_ms=100).code
                      == "TIMEOUT", 10, "the prepared partition's lock")
        assert [r["rows_affected"] for r in g.ok(TRANSFER, [1, a, 1, b])["results"]] == [1, 1]


@scenario(start=False, long=True, cases={"in_slices": (32,), "adopted": (20,)})
def an_index_is_built_beside_writes_and_across_a_failover(ctx, random_bytes):
    """The longer keys make the index too large to be adopted."""
    g, (a, b) = bank(ctx, 2, replicas=2)
    g.ok("CREATE TABLE big(k INTEGER, n, v, PRIMARY KEY (k, n)); ALTER TABLE big PARTITION BY (k)")
    g.ok("INSERT INTO big SELECT ?, value, hex(randomblob(?)) FROM generate_series(1, 100000)", [b, random_bytes])
    master, client = g[2].master(), g[1].client()

    def is_building():
        client.query(TRANSFER + "; INSERT INTO big SELECT ?, min(n) - 1, 'new' FROM big WHERE k = ?",
                     [0, a, 0, b, b, b]).must()
        return g.ok("SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_building'", at=2)["rows"]

    with concurrent.futures.ThreadPoolExecutor() as pool:
        created = pool.submit(g[1].client().query, "CREATE INDEX by_v ON big(v)")
        g[1].wait(is_building, 10, "a write during the build")
        g[2].kill(master)
        altered = pool.submit(g[1].client().query, "ALTER TABLE big RENAME COLUMN v TO w")
        created.result().must()
        altered.result().must()
    for p in g.clusters:
        assert g.query("SELECT sql FROM sqlite_schema WHERE name = 'by_v'", at=p).value.endswith("big(w)")
    assert g.query("PRAGMA integrity_check", at=2).value == "ok"
