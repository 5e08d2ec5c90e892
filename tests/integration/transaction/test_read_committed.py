"""Transactions at /read-committed/: snapshots, locks and replays. tests/interleavings compares with PostgreSQL."""
from support import tokens
from support.claims import (PATIENT, at_once, attempt, begin, claim_metric, outlast_a_timeout, parallel, read_committed,
                            waiting)
from support.harness import scenario
from support.hrana import encode, execute, fails, open_stream, rows_of, transaction
from support.metrics import metrics

SHARED = {"replicas": 0, "settings": {"query": PATIENT}}
HASTY = {"replicas": 0, "settings": {"query": dict(PATIENT, turn_ms=200)}}
SCHEMA = """
CREATE TABLE IF NOT EXISTS user(id INTEGER PRIMARY KEY, name TEXT UNIQUE, n INT DEFAULT 0);
CREATE TABLE IF NOT EXISTS job(id INTEGER PRIMARY KEY, state TEXT, user INT REFERENCES user ON DELETE CASCADE);
CREATE TABLE IF NOT EXISTS late(a INT REFERENCES user DEFERRABLE INITIALLY DEFERRED, b REFERENCES job);
CREATE TABLE IF NOT EXISTS pair(id INT, kind TEXT, n, PRIMARY KEY(kind, id)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS named(id TEXT PRIMARY KEY, n INT);
CREATE TABLE IF NOT EXISTS audit(id INTEGER PRIMARY KEY, what);
CREATE VIRTUAL TABLE IF NOT EXISTS words USING fts5(body);
CREATE TRIGGER IF NOT EXISTS audited AFTER INSERT ON named
BEGIN INSERT INTO audit(what) VALUES (new.id); INSERT INTO words VALUES (new.id); END;
DELETE FROM late; DELETE FROM job; DELETE FROM user; DELETE FROM pair; DELETE FROM named; DELETE FROM audit;
DELETE FROM words;
INSERT INTO user(id, name) VALUES (1, 'a'), (2, 'b'), (3, 'c');
INSERT INTO job VALUES (1, 'new', 1), (2, 'new', 1), (3, 'done', 2);
INSERT INTO pair VALUES (1, '07', 0), (2, '7', 0), (3, 'it''s', 1);
"""
ADD = "UPDATE user SET n = n + 1 WHERE id = %d"
READ = "SELECT n FROM user WHERE id = %d"
NEW_JOB = "INSERT INTO job(state) VALUES ('new')"


def stored(c, sql):
    return read_committed(c).rows(sql)


def with_replay(sql, value=True):
    return {"type": "execute", "stmt": {"sql": sql, "replay": value}}


def replay_value(s, sql, value=True):
    return s.ask(with_replay(sql, value))["result"].get("replay")


# ---- reads

@scenario(shared=True, quick=True)
def a_plain_read_sees_each_commit_and_its_own_writes(c):
    for start in ["BEGIN"], ["BEGIN", ADD % 2], ["SAVEPOINT s", ADD % 2], ["BEGIN", READ % 2 + " FOR UPDATE"]:
        c.ok(SCHEMA)
        s, own = read_committed(c).run(*start), start.count(ADD % 2)
        for n in range(3):
            other = at_once(c, begin, c, ADD % 1)
            assert at_once(c, s.value, "SELECT sum(n) FROM user") == own + n
            at_once(c, other.run, "COMMIT")
            assert s.value(READ % 1) == n + 1
        s.run("COMMIT")
        assert stored(c, READ % 2) == [(own,)]
    assert claim_metric(c, "bytes") == 0


@scenario(shared=True)
def a_reader_neither_delays_nor_awaits_the_write_lock(c):
    c.ok(SCHEMA)
    for token in None, tokens.add(c, "viewer", "read"):
        s = read_committed(c, token=token).run("BEGIN", READ % 1)
        holder = at_once(c, open_stream(c).run, "BEGIN IMMEDIATE", "CREATE TABLE added AS SELECT 7")
        assert at_once(c, s.value, READ % 1) == 0
        holder.run("COMMIT")
        assert s.value("SELECT * FROM added") == 7
        at_once(c, c.ok, "DROP TABLE added")
        s.run("COMMIT")


@scenario(**HASTY)
def a_writer_sees_the_changes_that_have_no_exact_claims(c):
    c.ok(SCHEMA)
    s = begin(c, NEW_JOB)
    c.ok("CREATE TABLE added AS SELECT 7")
    assert s.value("SELECT * FROM added") == 7
    c.ok("PRAGMA user_version = 3")
    assert s.value("PRAGMA user_version") == 3
    c.ok("INSERT INTO words(rowid) VALUES (1)")
    assert s.value("SELECT count(*) FROM words") == 1
    c.ok("DELETE FROM words")
    s.run("INSERT INTO words(rowid) VALUES (1)")
    c.ok("CREATE TABLE counted(id INTEGER PRIMARY KEY AUTOINCREMENT)")
    for key in 1, 2:
        c.ok("INSERT INTO counted DEFAULT VALUES")
        assert s.value("SELECT seq FROM sqlite_sequence") == key
    s.run("COMMIT")


@scenario(replicas=0, settings={"query": dict(PATIENT, turn_ms=20)})
def a_writer_sees_commits_in_tables_that_the_probe_does_not_know(c):
    c.ok(SCHEMA + "CREATE TABLE counted(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO counted DEFAULT VALUES;"
         "CREATE VIEW last AS SELECT seq FROM sqlite_sequence; CREATE VIEW outside AS SELECT * FROM last;"
         "CREATE VIRTUAL TABLE terms USING fts5vocab(words, row)")
    for log in [NEW_JOB], [NEW_JOB] * 70:
        for write, read in [("PRAGMA user_version = %d" % len(log), "SELECT * FROM pragma_user_version"),
                            ("INSERT INTO counted DEFAULT VALUES", "SELECT * FROM outside"),
                            ("INSERT INTO counted DEFAULT VALUES", READ % 1 + " UNION SELECT * FROM last"),
                            ("INSERT INTO words VALUES ('bear')", "SELECT sum(cnt) FROM terms")]:
            s = begin(c, *log)
            before = s.rows(read)
            c.ok(write)
            assert before != s.rows(read) == stored(c, read), read
            s.run("COMMIT")
    s = begin(c, *[NEW_JOB] * 70, "INSERT INTO counted VALUES (50)")
    c.ok(ADD % 1)
    assert s.value("SELECT * FROM outside") == 50
    s.run("COMMIT")


@scenario(shared=True)
def a_writer_sees_commits_in_the_rows_that_sqlite_picks_among_ties(c):
    first = "FROM post p JOIN author a ON a.id = p.author LIMIT 1"
    c.ok(SCHEMA + """CREATE TABLE author(id INTEGER PRIMARY KEY, credit INT);
        CREATE TABLE post(id INTEGER PRIMARY KEY, author INT, body TEXT);
        CREATE INDEX pa ON post(author); CREATE INDEX pb ON post(body);
        INSERT INTO author VALUES (1, 0), (2, 0); INSERT INTO post VALUES (1, 2, ''), (2, 1, '')""")
    for credit, sql in enumerate(["SELECT a.credit " + first,
                                  "INSERT INTO audit(what) SELECT a.credit %s RETURNING what" % first,
                                  "UPDATE pair SET n = id WHERE id = (SELECT a.credit %s) RETURNING n" % first], 1):
        s = begin(c, NEW_JOB)
        c.ok("UPDATE author SET credit = %d WHERE id = 1" % credit)
        assert s.rows(sql) == [(credit,)], sql
        s.run("COMMIT")


@scenario(shared=True)
def only_a_commit_in_its_own_tables_makes_a_read_replay(c):
    c.ok(SCHEMA + """CREATE TABLE shop(id INTEGER PRIMARY KEY, n); CREATE TABLE maker(id INTEGER PRIMARY KEY, n);
        CREATE TABLE item(id INTEGER PRIMARY KEY, shop INT, maker INT, name);
        CREATE INDEX by_shop ON item(shop, maker); CREATE INDEX by_name ON item(name);
        INSERT INTO shop VALUES (1, 0), (2, 0), (3, 0); INSERT INTO maker SELECT * FROM shop;
        INSERT INTO item VALUES (1, 1, 2, 'a'), (2, 1, 1, 'b'), (3, 2, 1, 'c')""")
    s = begin(c, NEW_JOB)
    before = metrics(c)["grizzly_transaction_replays_total"]
    for sql in ["SELECT n FROM shop s WHERE id = 1 AND EXISTS (SELECT 1 FROM item WHERE shop = s.id)",
                "SELECT s.n FROM item i JOIN shop s ON s.id = i.shop WHERE i.name = 'a' LIMIT 1",
                "SELECT m.n, count(*) FROM item i JOIN maker m ON m.id = i.maker WHERE i.shop = 1 GROUP BY 1",
                "SELECT (SELECT max(name) FROM item WHERE shop = s.id) FROM shop s WHERE id = 1"]:
        c.ok(ADD % 1)
        assert s.rows(sql) == stored(c, sql)
        assert metrics(c)["grizzly_transaction_replays_total"] == before, sql
    c.ok("UPDATE shop SET n = n + 1 WHERE id = 3")
    assert s.value("SELECT n FROM shop WHERE id = 1") == 0
    assert metrics(c)["grizzly_transaction_replays_total"] == before
    for sql in ["SELECT n FROM maker WHERE id = (SELECT maker FROM item WHERE shop = 1)",
                "SELECT n FROM maker WHERE id = (SELECT maker FROM item WHERE shop = 1 ORDER BY shop + 0)",
                "SELECT n FROM maker WHERE id = (SELECT substr(group_concat(maker), 1, 1) FROM item WHERE shop = 1)"]:
        for key in 1, 2:
            c.ok("UPDATE maker SET n = n + 1 WHERE id = %d" % key)
            assert s.rows(sql) == stored(c, sql), sql
    s.run("COMMIT")


@scenario(shared=True)
def the_other_kinds_of_begin_keep_their_snapshot(c):
    for start in "BEGIN READONLY", "BEGIN CONCURRENT":
        c.ok(SCHEMA)
        s = read_committed(c).run(start, READ % 1)
        added = attempt(c, c.ok, ADD % 1)
        assert s.value(READ % 1) == 0 and replay_value(s, READ % 1) is None
        s.run("COMMIT")
        added.result()


@scenario(shared=True)
def a_long_transaction_reads_changing_rows_without_replays(c):
    c.ok(SCHEMA)
    s = begin(c, ADD % 2, *[NEW_JOB] * 70)
    before = metrics(c)["grizzly_transaction_replays_total"]
    for n in range(1, 6):
        c.ok(ADD % 1)
        assert s.run(NEW_JOB).rows("SELECT n, changes() FROM user WHERE id = 1") == [(n, 1)]
    assert metrics(c)["grizzly_transaction_replays_total"] == before
    assert s.value("SELECT sum(n) FROM user") == 6
    c.ok("UPDATE user SET n = 2 WHERE id = 3")
    assert s.value("SELECT b.n FROM user a JOIN user b ON b.id = a.n WHERE a.id = 3") == 1
    s.run("COMMIT")


@scenario(shared=True)
def keys_that_triggers_generate_conflict_only_once_they_are_read(c):
    c.ok(SCHEMA)
    first, second = (at_once(c, begin, c, "INSERT INTO named VALUES ('%s', 0)" % key) for key in "xy")
    assert at_once(c, first.rows, "SELECT what FROM audit") == [("x",)]
    assert at_once(c, first.rows, "SELECT * FROM named") == [("x", 0)]
    key = waiting(c, first.value, "SELECT id FROM audit WHERE what = 'x'")
    second.run("COMMIT")
    assert key.result() == 2
    first.run("COMMIT")
    assert stored(c, "SELECT * FROM audit") == [(1, "y"), (2, "x")]
    assert stored(c, "SELECT count(*) FROM words('x OR y')") == [(2,)]


# ---- writes

@scenario(shared=True)
def a_clause_may_follow_a_write_without_a_space(c):
    for sql in "UPDATE user SET n = (SELECT 7)RETURNING n", "UPDATE user SET n = length('7 bears')RETURNING n":
        c.ok(SCHEMA)
        s = read_committed(c).run("BEGIN")
        assert s.rows(sql) == [(7,)] * 3
        s.run("COMMIT")
        assert c.query("SELECT n FROM user").rows == [[7]] * 3


@scenario(quick=True, **HASTY)
def no_timer_passes_a_written_row_or_key(c):
    take = "UPDATE job SET state = 'run' WHERE id = 1 AND state = 'new' RETURNING id"
    insert = "INSERT INTO user(name) VALUES ('d') ON CONFLICT DO NOTHING RETURNING name"
    for first, second, rows in [
        (ADD % 1, ADD % 1 + " RETURNING n", [(2,)]),
        (take, take, []),
        (insert, insert, []),
        ("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2200) INSERT INTO user(name) SELECT i FROM n",
         insert.replace("'d'", "2190"), []),
        ("UPDATE user SET name = 'z' WHERE id = 3", insert.replace("'d'", "'c'"), [("c",)]),
        ("INSERT INTO user VALUES (1, 'a', 0) ON CONFLICT DO UPDATE SET n = 5", ADD % 1 + " RETURNING n", [(6,)]),
        ("DELETE FROM user WHERE id = 1", take, []),
        ("DELETE FROM job WHERE id = 3", "INSERT INTO late(b) SELECT 3 FROM job WHERE id = 3 RETURNING b", []),
        ("INSERT INTO job VALUES (9, 'new', 3)", "DELETE FROM user WHERE id = 3 RETURNING id", [(3,)]),
    ]:
        for is_alone in False, True:
            c.ok(SCHEMA)
            holder, s = begin(c, first), read_committed(c) if is_alone else begin(c)
            result = waiting(c, s.rows, second)
            outlast_a_timeout(c, "pair")
            assert not result.done(), second
            holder.run("COMMIT")
            assert result.result() == rows, second
            s.run(*[] if is_alone else ["COMMIT"])


@scenario(shared=True, quick=True)
def a_condition_holds_back_no_row_that_would_match(c):
    named = {"type": "execute", "stmt": {"sql": "UPDATE job AS j SET state = :new WHERE j.state = :old", "named_args": [
        {"name": "old", "value": encode("new")}, {"name": "new", "value": encode("run")}]}}
    for request, left in [
        (execute("SELECT id FROM job WHERE state = 'new' FOR UPDATE"), [0, 1, 2]),
        (execute("UPDATE job SET state = ? WHERE state LIKE ? RETURNING ?", "run", "n%", 1), [0]),
        (named, [0]),
        (execute("UPDATE job SET state = (SELECT name FROM user WHERE id = 1) WHERE state = 'new'"), [0]),
        (execute("UPDATE job SET state = 'run' WHERE id = (SELECT min(id) FROM job) -- c"), [0, 2]),
        (execute("DELETE FROM job WHERE id = (SELECT id FROM job LIMIT 1 FOR UPDATE SKIP LOCKED)"), [0, 2]),
        (execute("WITH w(s) AS (VALUES (?)) DELETE FROM main.job NOT INDEXED WHERE state IN w;", "new"), [0]),
        (execute("DELETE FROM job -- c"), [0]),
        (execute("DELETE FROM job WHERE id = 0"), [0, 1, 2]),
    ]:
        c.ok(SCHEMA)
        s = begin(c)
        changes = s.ask(request)["result"]["affected_row_count"]
        at_once(c, c.ok, "INSERT INTO job(id, state) VALUES (0, 'new')")
        assert s.rows("SELECT state, changes() FROM job WHERE id = 0") == [("new", changes)]
        s.run("COMMIT")
        assert [key for key, in stored(c, "SELECT id FROM job WHERE state = 'new'")] == left, request


@scenario(shared=True)
def a_waiter_delays_only_the_rows_that_it_has_reached(c):
    for sqls in ["BEGIN", "UPDATE user SET n = n * 10", "COMMIT"], ["UPDATE user SET n = n * 10"]:
        c.ok(SCHEMA)
        holder = begin(c, ADD % 2)
        waiters = [waiting(c, read_committed(c).run, *sqls), waiting(c, begin, c, ADD % 1, "COMMIT")]
        at_once(c, begin, c, ADD % 3, "COMMIT")
        holder.run("COMMIT")
        for waiter in waiters:
            waiter.result()
        assert stored(c, "SELECT n FROM user") == [(1,), (10,), (10,)]


@scenario(shared=True)
def a_write_finds_its_rows_with_any_kind_of_key(c):
    for columns, keys in [
        ("k TEXT, j INT DEFAULT 7, n, PRIMARY KEY(j, k)", "('07'), ('7'), ('x')"),
        ("k PRIMARY KEY, n", "(1e-320 / 3), (0.1 + 0.2), (0.3)"),
        ("k PRIMARY KEY, n", "(NULL), (NULL), (NULL)"),
        ("k PRIMARY KEY, n", "('a' || char(0) || 'b'), (CAST(x'ff27' AS TEXT)), ('a')"),
        ("k PRIMARY KEY, n", "(x''), (-9223372036854775808), ('')"),
        ("k TEXT COLLATE NOCASE, n, PRIMARY KEY(k COLLATE BINARY)", "('a'), ('b'), ('A')"),
        ("v AS (n), k, rowid, n", "(1), (1), (1)"),
    ]:
        c.ok("CREATE TABLE odd(%s); INSERT INTO odd(k) VALUES %s; UPDATE odd SET n = oid" % (columns, keys))
        begin(c, "UPDATE odd SET n = n + 10 WHERE n < 3", "COMMIT")
        assert stored(c, "SELECT n FROM odd ORDER BY oid") == [(11,), (12,), (3,)], keys
        c.ok("DROP TABLE odd")


@scenario(replicas=0, settings={"query": PATIENT, "http": {"workers": 1}})
def the_first_copy_of_a_table_counts_as_no_change_of_the_schema(c):
    copy = "INSERT INTO audit SELECT id, name FROM user"
    c.ok(SCHEMA)
    begin(c, copy, NEW_JOB, "ROLLBACK")
    c.ok("CREATE TABLE added AS SELECT 0 n")
    bystander = begin(c, "UPDATE added SET n = 1")
    at_once(c, begin, c, copy, "COMMIT")
    bystander.run("COMMIT")


@scenario(shared=True)
def a_write_visits_its_rows_in_the_order_of_sqlite(c):
    c.ok("CREATE TABLE list(id TEXT PRIMARY KEY, l INT, pos INT, UNIQUE(l, pos));"
         "INSERT INTO list VALUES ('z', 1, 1), ('y', 1, 2), ('x', 1, 3)")
    for where in "", "WHERE l = 1", "WHERE l = (SELECT max(l) FROM list)":
        s = begin(c)
        assert s.rows("UPDATE list SET pos = pos - 1 %s RETURNING id" % where) == [("z",), ("y",), ("x",)]
        s.run("COMMIT")


@scenario(**SHARED)
def writes_of_other_rows_do_not_wait(c):
    numbers = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "
    c.ok(SCHEMA + numbers % 9000 + "INSERT INTO job(state) SELECT 'old' FROM n; CREATE TABLE event(k);"
         "CREATE TABLE total(id INTEGER PRIMARY KEY, k UNIQUE, n); CREATE TRIGGER sum AFTER INSERT ON event BEGIN "
         "INSERT OR IGNORE INTO total(k, n) VALUES (new.k, 0); UPDATE total SET n = n + 1 WHERE k = new.k; END")
    for sqls in [
        ("UPDATE job SET state = 'x' WHERE id % 2 = 0", "UPDATE job SET state = 'y' WHERE id = 8001"),
        [numbers % 800 + "INSERT INTO user(name) SELECT 2 * i + %d FROM n" % rest for rest in (0, 1)],
        (numbers % 6000 + "INSERT INTO job SELECT -2 * i, '', 1 FROM n", "INSERT INTO job VALUES (-9001, '', 1)"),
        ("INSERT INTO event VALUES (1)", "INSERT INTO event VALUES (2)"),
        ("UPDATE user SET n = 9 WHERE name = 'A' COLLATE NOCASE", "INSERT INTO user(name) VALUES ('A')"),
    ]:
        first = begin(c, sqls[0])
        at_once(c, begin, c, sqls[1], "COMMIT")
        first.run("COMMIT")


@scenario(**HASTY)
def values_that_no_hash_covers_are_stored_as_they_were_read(c):
    c.ok(SCHEMA + "CREATE TABLE computed(k PRIMARY KEY, v AS (n), n) WITHOUT ROWID;"
         "CREATE TABLE counted(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO counted DEFAULT VALUES")
    for write, read in [("INSERT INTO named VALUES (random(), 0)", "SELECT rowid FROM words"),
                        ("INSERT INTO computed SELECT random(), count(*) FROM computed", "SELECT n FROM computed"),
                        ("UPDATE words SET body = body || 'x'", "SELECT body FROM words"),
                        ("UPDATE sqlite_sequence SET seq = seq + 100", "SELECT seq FROM sqlite_sequence")]:
        s = begin(c, write, read)
        c.ok(write)
        with fails("SQLITE_BUSY"):
            s.run("COMMIT")


@scenario(**HASTY)
def a_virtual_table_stores_what_was_read_back(c):
    rename = "UPDATE user SET name = 'new' WHERE id = 1"
    trigger = "CREATE TRIGGER t %s BEGIN %s; END"
    copy = "INSERT INTO words(rowid, body) SELECT 9, name FROM user WHERE id = 1"
    for definition, write, meanwhile in [
        (trigger % ("AFTER INSERT ON job", copy), NEW_JOB, rename),
        (trigger % ("AFTER INSERT ON job", "UPDATE words SET body = (SELECT name FROM user WHERE id = 1)"),
         NEW_JOB, rename),
        (trigger % ("AFTER INSERT ON job", "UPDATE words SET body = body || '!' WHERE rowid = 1"), NEW_JOB,
         "UPDATE words SET body = 'z'"),
        (trigger % ("AFTER INSERT ON job WHEN (SELECT name FROM user WHERE id = 1) = 'a'",
                    "DELETE FROM words WHERE rowid = 1"), NEW_JOB, rename),
        (trigger % ("INSTEAD OF INSERT ON names", "INSERT INTO words(rowid, body) VALUES (9, new.name)"),
         "INSERT INTO names SELECT name FROM user WHERE id = 1", rename),
        ("", "DELETE FROM words WHERE words MATCH 'a'", "UPDATE words SET body = iif(rowid = 1, 'b', 'a')"),
    ]:
        c.ok("DROP TRIGGER IF EXISTS t;" + SCHEMA + "CREATE VIEW IF NOT EXISTS names AS SELECT name FROM user;"
             "INSERT INTO words(rowid, body) VALUES (1, 'a'), (2, 'b');" + definition)
        s = begin(c, write, "SELECT rowid, body FROM words")
        c.ok(meanwhile)
        with fails("SQLITE_BUSY"):
            s.run("COMMIT")


@scenario(**HASTY)
def a_virtual_table_keeps_the_keys_that_were_read_back(c):
    for table, key, write, meanwhile in [
        ("fts5(a, b)", "rowid", "INSERT INTO v(rowid, a) VALUES (new.user, 'own')", "INSERT INTO v(a) VALUES (1)"),
        ("fts4(a, b)", "docid", "INSERT INTO v(a) VALUES ('own')", "INSERT INTO v(a) VALUES ('other')"),
        ("rtree(id, a, b)", "id", "INSERT INTO v VALUES (NULL, 5, 5)", "INSERT INTO v VALUES (NULL, 6, 6)"),
    ]:
        c.ok("DROP TRIGGER IF EXISTS t; DROP TABLE IF EXISTS v; %s CREATE VIRTUAL TABLE v USING %s;"
             "INSERT INTO v(a, b) VALUES (0, 0); CREATE TRIGGER t AFTER INSERT ON job BEGIN %s; END"
             % (SCHEMA, table, write))
        s = begin(c, NEW_JOB, "SELECT %s, a, b FROM v" % key)
        c.ok(meanwhile)
        with fails("SQLITE_BUSY"):
            s.run("COMMIT")


@scenario(shared=True)
def a_search_after_a_triggers_insert_stays_a_plain_read(c):
    c.ok(SCHEMA + "CREATE TABLE page(id INTEGER PRIMARY KEY, body); CREATE TRIGGER paged AFTER INSERT ON page "
         "BEGIN INSERT INTO words(rowid, body) VALUES (new.id, lower(new.body)); END")
    s = begin(c)
    replay_value(s, "INSERT INTO page VALUES (1, 'X')")
    assert replay_value(s, "SELECT body FROM words('x')") is False
    s.run("COMMIT")


@scenario(shared=True)
def a_failed_write_keeps_only_the_rows_of_or_fail(c):
    c.ok(SCHEMA)
    s = begin(c)
    for sql in "INSERT INTO user(name) VALUES ('x'), ('c')", "INSERT OR FAIL INTO user(name) VALUES ('y'), ('a')":
        with fails("SQLITE_CONSTRAINT"):
            s.run(sql)
    at_once(c, c.ok, "DELETE FROM user WHERE name = 'c'")
    s.run("COMMIT")
    assert stored(c, "SELECT name FROM user ORDER BY 1") == [("a",), ("b",), ("y",)]


@scenario(**HASTY)
def a_commit_fails_rather_than_store_another_value(c):
    c.ok(SCHEMA)
    s = begin(c, "UPDATE user SET n = 5 + (SELECT n FROM user WHERE id = 2) WHERE id = 1")
    assert s.value(READ % 1) == 5
    c.ok(ADD % 2)
    with fails("SQLITE_BUSY", "UPDATE user"):
        s.run("COMMIT")
    assert stored(c, READ % 1) == [(0,)]


@scenario(shared=True)
def a_deferred_foreign_key_is_checked_at_commit(c):
    for start, end in ("BEGIN", "COMMIT"), ("SAVEPOINT s", "RELEASE s"):
        c.ok(SCHEMA)
        child = read_committed(c).run(start, "INSERT INTO late VALUES (3, NULL)")
        parent, bystander = at_once(c, begin, c, "DELETE FROM user WHERE id = 3"), begin(c, ADD % 1)
        commit = waiting(c, child.run, end)
        parent.run("COMMIT")
        with fails("SQLITE_CONSTRAINT", "FOREIGN KEY"):
            commit.result()
        assert child.run("ROLLBACK").rows("SELECT * FROM late") == []
        bystander.run("COMMIT")


@scenario(shared=True)
def the_deletes_of_a_parent_and_its_deferred_child_both_commit(c):
    for sqls in ["BEGIN", "DELETE FROM user WHERE id = 3", "COMMIT"], ["DELETE FROM user WHERE id = 3"]:
        c.ok(SCHEMA + "INSERT INTO late VALUES (3, NULL)")
        child = begin(c, "DELETE FROM late")
        parent = waiting(c, read_committed(c).run, *sqls)
        child.run("COMMIT")
        assert parent.result().rows(READ % 3) == []


@scenario(shared=True)
def a_savepoint_begins_a_transaction_without_the_write_lock(c):
    c.ok(SCHEMA)
    other = begin(c, ADD % 2)
    s = at_once(c, read_committed(c).run, "SAVEPOINT a", ADD % 1, "SAVEPOINT a", ADD % 1, "RELEASE a")
    assert other.value(READ % 3 + " FOR UPDATE NOWAIT") == other.value(READ % 1) == 0
    at_once(c, s.run, "RELEASE a")
    assert other.value(READ % 1) == 2
    at_once(c, s.ask, {"type": "sequence", "sql": "SAVEPOINT b; %s; RELEASE b; %s" % (ADD % 1, ADD % 1)})
    assert other.value(READ % 1) == 4
    other.run("COMMIT")


@scenario(shared=True)
def a_serializable_reader_keeps_its_claims_beside_it(c):
    c.ok(SCHEMA)
    reader = parallel(c).run("BEGIN", READ % 1)
    writer = waiting(c, begin, c, ADD % 1, "COMMIT")
    reader.run("UPDATE user SET n = 10 WHERE id = 1", "COMMIT")
    writer.result()
    assert stored(c, READ % 1) == [(11,)]


# ---- replays by clients

@scenario(shared=True)
def only_plain_reads_after_signed_writes_need_no_replay(c):
    c.ok(SCHEMA)
    s = begin(c)
    assert replay_value(s, "SELECT random()") is False
    assert replay_value(s, ADD % 1).startswith("lock:")
    assert replay_value(s, READ % 2 + " FOR UPDATE").startswith("lock:")
    assert replay_value(s, READ % 1) is False
    assert s.pipeline(with_replay("SELECT json(name) FROM user"))[0]["error"]["replay"] is False
    assert "replay" not in s.pipeline(with_replay("DELETE FROM missing"))[0]["error"]
    assert replay_value(s.run(ADD % 1), READ % 1) is None
    s.run("ROLLBACK")


@scenario(shared=True)
def a_replay_gets_the_same_rows_or_fails(c):
    take = "UPDATE job SET state = 'run' WHERE state = 'new' RETURNING id"
    for sql, meanwhile, holds in [
        (take, [NEW_JOB], True),
        ("SELECT id FROM job WHERE state = 'new' FOR UPDATE", [NEW_JOB], True),
        ("DELETE FROM job WHERE id = 4 RETURNING id", [NEW_JOB], True),
        ("INSERT INTO user(name) VALUES (random()) RETURNING *", [ADD % 1], True),
        (take, ["UPDATE job SET state = 'done'"], False),
        (ADD % 1, [ADD % 1], False),
        ("SELECT * FROM user u JOIN job ON user = u.id FOR UPDATE OF u", [ADD % 1], False),
        (ADD % 1, ["BEGIN", ADD % 1, "ROLLBACK"], False),
    ]:
        c.ok(SCHEMA)
        s = begin(c)
        first = s.ask(with_replay(sql))["result"]
        s.run("ROLLBACK", *meanwhile, "BEGIN")
        again, = s.pipeline(with_replay(sql, first["replay"]))
        if holds:
            assert rows_of(again["response"]["result"]) == rows_of(first), sql
        else:
            assert again["error"]["reason"] == "lock_lost", sql
        s.run("COMMIT" if holds else "ROLLBACK")
    with fails("SQLITE_BUSY"):
        replay_value(s.run("BEGIN"), ADD % 2, first["replay"])
    s.run("ROLLBACK")


LOCKS = [
    "SELECT id FROM user WHERE id = 1 FOR UPDATE",
    "SELECT 1 FROM user ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED",
    "SELECT count(*) FROM user FOR UPDATE NOWAIT",
    "SELECT id FROM user ORDER BY id LIMIT 1 OFFSET 0 FOR UPDATE",
    "SELECT job.id FROM job JOIN user ON user.id = user WHERE job.id = 1 FOR UPDATE",
    "INSERT INTO audit(what) SELECT id FROM user WHERE id = 1 FOR UPDATE",
    "INSERT INTO user(id) VALUES (1) ON CONFLICT DO UPDATE SET n = 1 WHERE 0",
    "SELECT id FROM pair WHERE id = 1 FOR UPDATE",
    "SELECT k FROM measured FOR UPDATE",
]


@scenario(shared=True, quick=True)
def a_replay_fails_if_any_column_of_a_locked_row_has_changed(c):
    for sql in LOCKS:
        c.ok(SCHEMA + "CREATE TABLE IF NOT EXISTS measured(k REAL PRIMARY KEY, n);"
             "REPLACE INTO measured VALUES (.1, 0)")
        s = begin(c)
        value = replay_value(s, sql)
        assert replay_value(s, READ % 1) is False, sql
        c.ok("UPDATE job SET state = 'old' WHERE id = 3")
        value = replay_value(s.run("ROLLBACK", "BEGIN"), sql, value)
        s.run("ROLLBACK")
        c.ok("UPDATE user SET n = 5 WHERE id = 1; UPDATE pair SET n = 5; UPDATE measured SET n = 5")
        assert s.run("BEGIN").pipeline(with_replay(sql, value))[0]["error"]["reason"] == "lock_lost", sql
        s.run("ROLLBACK")


@scenario(shared=True)
def a_replay_fails_if_one_request_has_locked_its_row_by_a_write(c):
    lock = "SELECT id FROM user WHERE id = 1 FOR UPDATE"
    c.ok(SCHEMA)
    s = begin(c)
    value = replay_value(s, lock)
    s.run("ROLLBACK").ask(transaction("UPDATE user SET n = n WHERE id = 1", NEW_JOB))
    assert s.run("BEGIN").pipeline(with_replay(lock, value))[0]["error"]["reason"] == "lock_lost"
    s.run("ROLLBACK")


@scenario(shared=True)
def reads_need_a_replay_after_a_lock_without_a_hash(c):
    c.ok(SCHEMA + "CREATE TABLE nameless(k PRIMARY KEY); INSERT INTO nameless VALUES (NULL)")
    for request in [with_replay("SELECT id FROM (SELECT * FROM user) FOR UPDATE"),
                    with_replay("SELECT 1 FROM nameless FOR UPDATE"),
                    with_replay("INSERT OR IGNORE INTO user(id) SELECT 1 FROM pragma_user_version WHERE 1 "
                                "ON CONFLICT DO UPDATE SET n = 1 WHERE 0"),
                    with_replay("UPDATE OR IGNORE user SET name = 'b' WHERE id = 1"),
                    execute(READ % 1 + " FOR UPDATE"), {"type": "sequence", "sql": READ % 1 + " FOR UPDATE"}]:
        s = begin(c)
        s.ask(request)
        assert replay_value(s, READ % 1) is None, request
        s.run("ROLLBACK")


@scenario(**SHARED)
def a_role_with_rights_on_tables_gets_encrypted_replay_values(c):
    sql = "UPDATE named SET n = 1"
    c.ok(SCHEMA + "INSERT INTO named VALUES ('secret', 0)")
    tokens.reload_with(c, roles={"editor": {"select": ["named"], "update": ["named"]}})
    s = read_committed(c, token=tokens.add(c, "editor", "editor"))
    value = replay_value(s.run("BEGIN"), sql)
    assert b"secret".hex() not in value
    assert replay_value(s.run("ROLLBACK", "BEGIN"), sql, value).startswith("lock:")
    s.run("COMMIT")
    assert b"secret".hex() in replay_value(begin(c), sql)
