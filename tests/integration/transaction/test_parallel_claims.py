"""Which rows a statement claims at /parallel/: writes that change its result wait, and others do not."""
from support.claims import PATIENT, at_once, claim_metric, parallel, waiting
from support.harness import scenario
from support.hrana import CLOSE, encode, execute, fails
from support.metrics import metrics

SHARED = {"replicas": 0, "settings": {"query": PATIENT}}
SCHEMA = """
CREATE TABLE IF NOT EXISTS person(id INTEGER PRIMARY KEY, email TEXT COLLATE NOCASE UNIQUE, zip TEXT DEFAULT NULL,
                                  n INT);
CREATE TABLE IF NOT EXISTS post(id INTEGER PRIMARY KEY, author INT REFERENCES person, title TEXT, seen INT);
CREATE INDEX IF NOT EXISTS by_author ON post(author, seen);
CREATE TABLE IF NOT EXISTS job(id INTEGER PRIMARY KEY, state TEXT, rank INT, note);
CREATE TABLE IF NOT EXISTS stock(name TEXT PRIMARY KEY, n INT CHECK (n >= 0), note TEXT) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS sale(id INTEGER PRIMARY KEY, twice AS (2 * id), item TEXT, code TEXT);
CREATE UNIQUE INDEX IF NOT EXISTS by_code ON sale(lower(code));
CREATE TABLE IF NOT EXISTS vip(person INT);
CREATE TABLE IF NOT EXISTS audit(id INTEGER PRIMARY KEY, item TEXT);
CREATE TABLE IF NOT EXISTS code(id INTEGER PRIMARY KEY, text TEXT, untyped, owner INT);
CREATE TABLE IF NOT EXISTS badge(text TEXT REFERENCES person, untyped REFERENCES person, seen INT);
CREATE TABLE IF NOT EXISTS gauge(id INTEGER PRIMARY KEY, n INT NOT NULL, data TEXT, a INT, b INT,
                                 area INT AS (a * b) STORED CHECK (area < 10)) STRICT;
CREATE TABLE IF NOT EXISTS tag(name TEXT, slug AS (lower(name)) STORED UNIQUE, place DEFAULT 1 UNIQUE,
                               rank UNIQUE ON CONFLICT IGNORE);
CREATE TRIGGER IF NOT EXISTS enlist AFTER INSERT ON gauge WHEN NEW.a > 9 BEGIN INSERT INTO job(id) VALUES (NEW.a); END;
CREATE TRIGGER IF NOT EXISTS reopen AFTER DELETE ON gauge BEGIN UPDATE job SET state = 'new' WHERE id = OLD.id; END;
CREATE VIRTUAL TABLE IF NOT EXISTS words USING fts5(body);
CREATE VIEW IF NOT EXISTS signed AS SELECT post.id, title, email FROM post JOIN person ON person.id = author;
CREATE VIEW IF NOT EXISTS ranks AS SELECT rank FROM job LEFT JOIN post ON author = job.id AND note NOTNULL;
CREATE TRIGGER IF NOT EXISTS retitle INSTEAD OF UPDATE ON signed BEGIN
    UPDATE post SET title = NEW.title WHERE id = OLD.id;
END;
CREATE TRIGGER IF NOT EXISTS sell AFTER INSERT ON sale BEGIN
    SELECT RAISE(ABORT, 'withdrawn') FROM stock WHERE name = NEW.item AND note = 'withdrawn';
    INSERT INTO audit(item) VALUES (NEW.item);
    INSERT INTO words VALUES (NEW.item);
END;
DELETE FROM badge; DELETE FROM gauge; DELETE FROM tag;
DELETE FROM post; DELETE FROM person; DELETE FROM job; DELETE FROM stock; DELETE FROM sale; DELETE FROM audit;
DELETE FROM words; DELETE FROM code; DELETE FROM vip;
INSERT INTO code VALUES (1, 'z', 9, 1), (2, '01', 8, 3);
INSERT INTO person VALUES (1, 'a@x', '10', 0), (2, 'b@x', '20', 0), (3, 'c@x', '30', 0), (4, 'd@x', '40', 0);
INSERT INTO post VALUES (1, 1, 'one', 1), (2, 2, 'two', 2), (3, 2, 'three', 3);
INSERT INTO job(id, state, rank) VALUES (1, 'done', 5), (2, 'new', 5), (3, 'new', 5);
INSERT INTO stock VALUES ('nut', 1, ''), ('bolt', 1, '');
INSERT INTO gauge VALUES (1, 2, '[1]', 0, 0), (2, 2, '[1]', 0, 0);
INSERT INTO tag VALUES ('a', 1, 1), ('b', 2, 2);
"""


def bump(person):
    return "UPDATE person SET n = n + 1 WHERE id = %d" % person


def named(sql, **values):
    arguments = [{"name": name, "value": encode(value)} for name, value in values.items()]
    return {"type": "execute", "stmt": {"sql": sql, "named_args": arguments}}


def signup(email):
    return "INSERT INTO person(email) VALUES ('%s')" % email


def sell(item, code):
    return "INSERT INTO sale(item, code) VALUES ('%s', '%s')" % (item, code)


def add_code(value):
    return "INSERT INTO code(text, untyped) VALUES (%s, %s)" % (value, value)


def adjust(assignment, gauge=1):
    return "UPDATE gauge SET %s WHERE id = %d" % (assignment, gauge)


def award(column):
    return "INSERT INTO badge(%s) SELECT '03' FROM person WHERE id = 3" % column


PRODUCE, TAKE = "INSERT INTO job(state, rank) VALUES ('new', 5)", "DELETE FROM job WHERE id = 2"
MANY = "SELECT value FROM json_each('%s')" % list(range(100, 800))

# Each case: the holder's statements, a write that need not wait for them, and a write that must.
READS = [
    ("SELECT n FROM person WHERE id = 1", bump(2), bump(1)),
    ("SELECT n FROM main.person WHERE rowid = 3 - 2", "UPDATE person SET zip = '', n = n WHERE id = 1", bump(1)),
    (execute("SELECT n FROM person WHERE id = ?", "1"), bump(2), bump(1)),
    (execute("SELECT n FROM person WHERE id = ?", 1.0), bump(2), bump(1)),
    (named("SELECT n, :a FROM person WHERE zip = $b", b=10, a=20), bump(2), bump(1)),
    ("SELECT * FROM person WHERE email = 'A@X'", bump(2), bump(1)),
    ("SELECT * FROM person WHERE email = 'new@x'", signup("other@x"), signup("NEW@x")),
    ("SELECT n FROM person WHERE id IN (1, 3) ORDER BY id LIMIT 9", bump(2), bump(3)),
    ("SELECT n FROM person WHERE id = 1 OR email = 'c@x'", bump(2), bump(3)),
    ("SELECT n FROM person WHERE id IN (SELECT value FROM json_each('[1, 3]'))", bump(2), bump(3)),
    ("SELECT sum(n) FROM person WHERE id > 2", bump(2), bump(3)),
    ("SELECT count(*) FROM job", "UPDATE job SET rank = 0", "DELETE FROM job"),
    ("SELECT count(*) FROM person WHERE zip IS NULL", bump(1), "UPDATE person SET zip = NULL WHERE id = 2"),
    ("SELECT n, random() FROM person WHERE id IN (1, 3)", bump(2), bump(3)),
    ("SELECT n FROM post INDEXED BY by_author JOIN person p ON p.id = seen WHERE author = 2", bump(1), bump(3)),
    ("SELECT * FROM signed WHERE id = 2", "UPDATE person SET email = 'z' WHERE id = 1",
     "UPDATE person SET email = 'y' WHERE id = 2"),
    ("SELECT title FROM post WHERE author = 2", "UPDATE post SET seen = 9 WHERE id = 1",
     "UPDATE post SET seen = 9 WHERE id = 2"),
    ("SELECT title FROM post WHERE id = 1", "UPDATE post SET title = '' WHERE id = 2",
     "UPDATE signed SET title = '' WHERE id = 1"),
    ("SELECT * FROM words WHERE words MATCH 'nut'", bump(1), sell("nut", "a")),
    ("SELECT count(*) FROM generate_series(1, 4200) s LEFT JOIN job ON rank = s.value", bump(1), PRODUCE),
    ("SELECT n, l.name FROM person CROSS JOIN pragma_table_list l ORDER BY 1, 2", PRODUCE, bump(1)),
    ("PRAGMA table_info(job)", PRODUCE, "ALTER TABLE job ADD extra; ALTER TABLE job DROP extra"),
    # These comparisons have another affinity or collation than their column.
    ("SELECT code.id FROM job JOIN code ON untyped = rank WHERE job.id = 1", add_code(6), add_code("'5'")),
    ("SELECT code.id FROM job JOIN code ON text = job.id WHERE job.id = 2", PRODUCE, add_code("'002'")),
    ("SELECT code.id FROM job JOIN code ON text = job.id WHERE job.id = 1", PRODUCE, "DELETE FROM code WHERE id = 2"),
    ("SELECT n FROM code JOIN person p ON p.id = owner WHERE text = CAST(1 AS INT)", bump(1), bump(3)),
    ("SELECT n FROM code JOIN person p ON p.id = owner WHERE text IN (SELECT id FROM job)", bump(2), bump(3)),
    ("SELECT id FROM code WHERE untyped < CAST(5 AS REAL)", add_code(6), add_code("'4'")),
    ("SELECT id FROM code WHERE text = 'a' COLLATE NOCASE OR text = 'b' COLLATE NOCASE", PRODUCE, add_code("'B'")),
    ("SELECT id FROM code WHERE text IN (SELECT 'b' COLLATE NOCASE)", PRODUCE, add_code("'B'")),
    ("SELECT DISTINCT text FROM code LIMIT 1", PRODUCE, "DELETE FROM code WHERE id = 1"),
    # The ON clause of a LEFT JOIN does not restrict its left table.
    ("SELECT rank, title FROM job LEFT JOIN post ON author = job.id AND note IS NOT NULL", bump(1), TAKE),
    ("SELECT title, (SELECT n FROM person WHERE id = job.id) FROM job "
     "LEFT JOIN post ON author = job.id AND state <> 'done'", bump(4), bump(1)),
    ("SELECT * FROM ranks", bump(1), TAKE),
    ("SELECT 6 IN main.ranks", bump(1), "UPDATE job SET rank = 6"),
    # Constants convert no column.
    ("SELECT id FROM code WHERE text = 0.1 + 0.2", add_code(0.4), add_code("0.1 + 0.2")),
    ("SELECT text, n FROM code c JOIN person p ON p.id = owner WHERE 7 = c.text", add_code("'007'"), add_code(7)),
    ("SELECT id FROM code WHERE text IN (6, 7) ORDER BY text COLLATE NOCASE", add_code("'007'"), add_code(7)),
    ("SELECT id FROM code WHERE untyped BETWEEN 6 AND 7", add_code("'7'"), add_code(7)),
]
QUEUES = [
    ("SELECT id FROM job WHERE state = 'new' ORDER BY id LIMIT 1", PRODUCE, TAKE),
    ("SELECT id FROM job WHERE state = 'new' ORDER BY id LIMIT 1", PRODUCE, "UPDATE job SET state = 'new'"),
    ("SELECT * FROM job WHERE state IN ('new', 'again') ORDER BY rank DESC, id LIMIT 1", PRODUCE,
     "INSERT INTO job(state, rank) VALUES ('again', 6)"),
    ("SELECT id FROM job WHERE state = 'new' ORDER BY id LIMIT 3", "DELETE FROM job WHERE id = 1", PRODUCE),
    ("SELECT id FROM job ORDER BY id DESC LIMIT 1", TAKE, PRODUCE),
    ("SELECT id FROM job WHERE state = 'new' ORDER BY rank LIMIT 1", PRODUCE, TAKE),
    ('SELECT id FROM job WHERE (NOT "job"."rank" AND state = state)', PRODUCE, "UPDATE job SET rank = 0"),
    ("SELECT min(id) FROM job WHERE state <> 'done'", PRODUCE, TAKE),
    ("UPDATE job SET state = 'done' WHERE id = (SELECT id FROM job WHERE state = 'new' ORDER BY id LIMIT 1) "
     "RETURNING *", PRODUCE, TAKE),
]
WRITES = [
    (bump(3), bump(2), "DELETE FROM person WHERE id = 3"),
    (bump(1) + " RETURNING n", bump(2), bump(1)),
    (named("UPDATE person SET zip = :zip WHERE id = :id AND n = 0", zip=2, id=1), bump(2), bump(1)),
    ("UPDATE job SET rank = (SELECT n FROM person WHERE id = 1) WHERE id = 2", bump(2), bump(1)),
    ("UPDATE job SET (state, rank) = (zip, n) FROM person p WHERE p.id = job.id AND p.id = 1", bump(2), bump(1)),
    ("INSERT INTO job(rank) SELECT n FROM person WHERE id = 1", bump(2), bump(1)),
    (["UPDATE person SET zip = 'mine' WHERE id = 1", "SELECT n FROM person WHERE zip = 'mine'"], bump(2), bump(1)),
    (["SAVEPOINT s", bump(1) + " RETURNING n", "ROLLBACK TO s"], bump(2), bump(1)),
    ([PRODUCE, "SELECT * FROM job WHERE id = last_insert_rowid()"], PRODUCE, "DROP VIEW signed"),
    (execute("UPDATE job SET state = ? WHERE id = 2", "x" * 1100000), PRODUCE, TAKE),
    ("UPDATE person SET zip = json(zip) WHERE id = 1", bump(2), "UPDATE person SET zip = '{' WHERE id = 1"),
    ("INSERT INTO job(id) " + MANY, "INSERT INTO job(id) VALUES (900)", "REPLACE INTO job(id) VALUES (790)"),
]
CONSTRAINTS = [
    (signup("new@x"), signup("other@x"), signup("NEW@X") + " ON CONFLICT DO NOTHING"),
    (signup("c@x"), "DELETE FROM person WHERE id = 4", "DELETE FROM person WHERE id = 3"),
    (signup("c@x") + " ON CONFLICT DO NOTHING", bump(3), "DELETE FROM person WHERE id = 3"),
    (signup("c@x") + " ON CONFLICT(email) DO UPDATE SET n = 1 WHERE n = 1", bump(2), bump(3)),
    ("UPDATE person SET email = 'c@x' WHERE id = 1", bump(3), "DELETE FROM person WHERE id = 3"),
    ("INSERT INTO post(author) VALUES (3)", bump(3),
     "DELETE FROM person WHERE id = 3 AND NOT EXISTS (SELECT 1 FROM post WHERE author = 3)"),
    ("INSERT INTO post(author) VALUES (8)", "INSERT INTO person(id) VALUES (9)", "INSERT INTO person(id) VALUES (8)"),
    ("DELETE FROM person WHERE id = 3", "INSERT INTO post(author) VALUES (4)",
     "INSERT INTO post(author) SELECT id FROM person WHERE id = 3"),
    ("UPDATE stock SET n = n - 1 WHERE name = 'nut'", "UPDATE stock SET n = 0 WHERE name = 'bolt'",
     "UPDATE stock SET n = 0 WHERE name = 'nut'"),
    ("UPDATE stock SET n = n - 2 WHERE name = 'nut'", "UPDATE stock SET n = 5 WHERE name = 'bolt'",
     "UPDATE stock SET n = 5 WHERE name = 'nut'"),
    (sell("nut", "a"), sell("nut", "b"), sell("bolt", "A") + " ON CONFLICT DO NOTHING"),
    (sell("nut", "a"), "UPDATE stock SET note = 'withdrawn' WHERE name = 'bolt'",
     "UPDATE stock SET note = 'withdrawn'"),
    ([sell("nut", "a"), "SELECT id FROM audit WHERE item = 'nut'"], bump(1), sell("bolt", "b")),
    ("UPDATE post SET author = 1 WHERE id = 1", bump(1), "UPDATE post SET author = 2 WHERE id = 1"),
    ("INSERT INTO person VALUES (3, hex(randomblob(8)), 1, 1) ON CONFLICT DO UPDATE SET n = 1 "
     "WHERE n IS DISTINCT FROM 1", bump(2), bump(3)),
    (["INSERT INTO words(rowid, body) VALUES (7, 'a')", bump(1) + " RETURNING n"],
     "INSERT INTO words(rowid, body) VALUES (8, 'b')", bump(1)),
    ("INSERT INTO words VALUES ('a')", bump(1), "INSERT INTO words VALUES ('b')"),
]
UNTAG = "DELETE FROM tag WHERE name = 'a'"
FAILURES = [
    # Another old value would make the assignment fail.
    (adjust("n = nullif(n - 1, 0)"), adjust("n = 1", 2), adjust("n = 1")),
    (adjust("n = 10 / n"), adjust("n = 0", 2), adjust("n = 0")),
    (adjust("n = CASE WHEN n > 0 THEN n - 1 END"), adjust("n = 0", 2), adjust("n = 0")),
    (adjust("n = n * 1.5"), adjust("n = 1", 2), adjust("n = 1")),
    (adjust("data = data ->> 0"), adjust("n = 1", 2), adjust("data = '{'")),
    (adjust("n = abs(n)"), adjust("data = ''", 2), adjust("n = 1 << 63")),
    (adjust("a = 5"), adjust("n = 1", 2), adjust("b = 5 - a")),
    (adjust("n = CAST(coalesce(n, 0) + 1 AS INT)"), adjust("n = n - 1", 2), "DELETE FROM gauge"),
    # Another row has the key.
    (signup("a@x") + " ON CONFLICT DO UPDATE SET email = 'c@x'", bump(3), "DELETE FROM person WHERE id = 3"),
    ("INSERT INTO tag(name, place) VALUES ('A', 3)", bump(1), UNTAG),
    ("INSERT OR IGNORE INTO tag DEFAULT VALUES", bump(1), UNTAG),
    ("INSERT INTO tag(name) VALUES ('c')", bump(1), "UPDATE tag SET place = 5 WHERE place = 1"),
    ("UPDATE tag SET name = 'A' WHERE place = 2", bump(1), UNTAG),
    ("UPDATE tag SET rank = 1 WHERE place = 2", bump(1), UNTAG),
    ("INSERT INTO gauge(n, a) VALUES (0, 10)", "INSERT INTO gauge(n, a) VALUES (0, 11)",
     "INSERT OR IGNORE INTO job(id) VALUES (10)"),
    # Foreign keys.
    ("DELETE FROM person WHERE id = 3", "INSERT INTO badge(untyped) VALUES (4)", award("text")),
    ("UPDATE person SET id = 9 WHERE id = 3", "INSERT INTO badge(untyped) VALUES (4)", award("untyped")),
    ("PRAGMA foreign_key_check", bump(1), "DELETE FROM post WHERE id = 1"),
    ("PRAGMA main.foreign_key_check('post')", award("text"), signup("new@x")),
    ("SELECT count(*) FROM pragma_foreign_key_check", PRODUCE, "UPDATE post SET author = 3"),
]
# With its own alias, a statement has none of the intents that the master has learned from other cases.
SELL_AS = "INSERT INTO sale AS %s(item, code) VALUES ('nut', random())"
REORDER = "UPDATE post SET seen = 9 WHERE id = %d"
ORDERS = [
    ("INSERT INTO job(state) SELECT title FROM post WHERE author = 2 RETURNING state", REORDER % 1, REORDER % 2),
    (["INSERT INTO job(state) SELECT title FROM post WHERE author = 2", "SELECT state FROM job WHERE id = 4"],
     REORDER % 1, REORDER % 2),
    ("DELETE FROM post WHERE author = 2 RETURNING title", REORDER % 1, REORDER % 2),
    # The rowid of a trigger's row depends on the other rows.
    ([SELL_AS % "a", "INSERT INTO audit(item) VALUES ('mine')"], bump(1), sell("bolt", "b")),
    ([SELL_AS % "b", "SELECT item FROM audit WHERE id = 2"], bump(1), sell("bolt", "b")),
    ([SELL_AS % "c", "SELECT id FROM audit WHERE item = 'nut'"], bump(1), "INSERT INTO audit VALUES (7, '')"),
    ([SELL_AS % "d", "SELECT * FROM audit WHERE id = 0"], SELL_AS % "e", "INSERT INTO audit VALUES (0, '')"),
]
# IN reads a table without the word SELECT.
IN_TABLE = [(statements, bump(2), "INSERT INTO vip VALUES (0)") for statements in (
    "INSERT INTO job(rank) VALUES (0 IN vip) RETURNING rank",
    "INSERT INTO job(rank) VALUES (0) RETURNING rank IN vip",
    "INSERT INTO job(id) VALUES (1) ON CONFLICT DO UPDATE SET rank = 1 WHERE 0 NOT IN main.vip",
    "UPDATE person SET n = n IN vip WHERE id = 1 RETURNING n",
    "INSERT INTO words(rowid, body) VALUES (7 + (0 IN vip), 'a')",
)]


def check(c, write, statements, free, blocked):
    c.ok(SCHEMA)
    holder = parallel(c).run("BEGIN")
    try:
        for s in statements if isinstance(statements, list) else [statements]:
            result, = holder.pipeline(execute(s) if isinstance(s, str) else s)
            assert result["type"] == "ok" or result["error"]["code"] == "SQLITE_CONSTRAINT", result
        holder.run("UPDATE job SET rank = 0 WHERE id = -1")  # so that COMMIT replays it
        at_once(c, write, free)
        later = waiting(c, write, blocked)
    finally:
        holder.run("COMMIT")
    later.result()


@scenario(shared=True, quick=True, tsan=["constraints"], timeout_s=180,
          cases={"reads": (READS,), "queues": (QUEUES,), "writes": (WRITES,), "constraints": (CONSTRAINTS,),
                 "failures": (FAILURES,), "orders": (ORDERS,), "in_table": (IN_TABLE,)})
def only_conflicting_writes_wait_for(c, cases):
    def in_transaction(sql):
        s = parallel(c)
        try:
            s.run("BEGIN", *sql.split("; "), "COMMIT")
        finally:
            s.pipeline(CLOSE)

    wrong = []
    for case in cases:
        for write in c.ok, in_transaction:
            try:
                check(c, write, *case)
            except AssertionError as e:
                wrong.append("%s, %.200s: %.300s" % (write.__name__, case[0], e))
                c.wait(lambda: claim_metric(c, "bytes") == 0, 30, "the end of all transactions")
    assert not wrong, "\n".join(wrong)
    assert claim_metric(c, "bytes") == claim_metric(c, "deadlocks_total") == 0


@scenario(shared=True, cases={"alone": ("UPDATE job SET state = 'new' WHERE id = 2",),
                              "beside_another": ("UPDATE job SET state = 'new', note = 1 WHERE id = 2",),
                              "in_a_trigger": ("DELETE FROM gauge WHERE id = 2",)})
def an_assignment_that_changes_a_row_only_later_is_claimed(c, assignment):
    c.ok(SCHEMA)
    holder = parallel(c).run("BEGIN", "SELECT * FROM vip")
    at_once(c, c.ok, "UPDATE job SET state = 'done' WHERE id = 2")
    holder.run(assignment)
    assert holder.value("SELECT sum(rank) FROM job WHERE state = 'new'") == 10
    later = waiting(c, c.ok, "UPDATE job SET rank = 0 WHERE id = 2")
    holder.run("COMMIT")
    later.result()


@scenario(shared=True)
def a_consumer_that_sorts_a_long_backlog_does_not_block_producers(c):
    c.ok(SCHEMA + "INSERT INTO job(state, rank) SELECT 'new', 5 FROM generate_series(1, 30000)")
    consumer = parallel(c).run("BEGIN")
    assert consumer.value("SELECT id FROM job WHERE state = 'new' ORDER BY rank, id LIMIT 1") == 2
    at_once(c, c.ok, PRODUCE)
    consumer.run(TAKE, "COMMIT")


BLOG = """
CREATE TABLE topic(id INTEGER PRIMARY KEY, at INT, title TEXT, slug TEXT UNIQUE);
CREATE TABLE reply(id INTEGER PRIMARY KEY, topic INT, slug TEXT, n INT, UNIQUE (slug, n));
INSERT INTO topic SELECT value, value, 'T' || value, 's' || value FROM generate_series(1, 6000);
INSERT INTO reply SELECT id, id, slug, 0 FROM topic;
CREATE INDEX topic_at ON topic(at); CREATE INDEX topic_title ON topic(lower(title));
CREATE INDEX reply_topic ON reply(topic); ANALYZE topic; ANALYZE reply"""
REPLIES = "SELECT r.n FROM topic t JOIN reply r ON r.topic = t.id "
REPLY = "INSERT INTO reply(topic, slug) VALUES (%d, 's' || %d)"
RETITLE = "UPDATE topic SET title = title || '.' WHERE id = %d"
# Each case: a page, a write that need not wait for it or None, and a write that must.
PAGES = [
    (REPLIES + "ORDER BY t.at DESC LIMIT 20", REPLY % (7, 7), REPLY % (5990, 5990)),
    (REPLIES + "WHERE t.id > 3000 ORDER BY t.id LIMIT 20", REPLY % (4000, 4000), REPLY % (3010, 3010)),
    ("SELECT r.n FROM reply r JOIN topic t USING (slug) ORDER BY t.at LIMIT 20", REPLY % (70, 70), REPLY % (3, 3)),
    (REPLIES + "ORDER BY lower(t.title) LIMIT 20", None, REPLY % (10, 10)),
    (execute("SELECT id FROM topic t WHERE lower(t.title) = ? ORDER BY id LIMIT 1", "t5000"), RETITLE % 5001,
     RETITLE % 5000),
    # SQLite needs very few operations for each of these rows.
    ("SELECT count(*) FROM reply r JOIN topic t ON t.id = r.topic WHERE r.id <= 1000", REPLY % (8, 8),
     "DELETE FROM topic WHERE id = 500"),
]


@scenario(shared=True)
def the_claims_of_a_page_follow_its_real_plan(c):
    def slow_reads():
        return sum(metrics(c)["grizzly_reads_slow_total"].values())

    c.ok(BLOG)
    for page, free, blocked in PAGES:
        holder, before = parallel(c).run("BEGIN"), slow_reads()
        holder.ask(execute(page) if isinstance(page, str) else page)
        assert slow_reads() == before, page
        if free:
            at_once(c, c.ok, free)
        later = waiting(c, c.ok, blocked)
        holder.run("COMMIT")
        later.result()
    c.ok("DROP TABLE topic; DROP TABLE reply")


@scenario(shared=True)
def a_reader_can_end_any_number_of_savepoints(c):
    c.ok(SCHEMA)
    blocks = "SAVEPOINT a; SAVEPOINT b; SELECT 1; ROLLBACK TO b; RELEASE a; ROLLBACK TO kept; " * 300
    reader = parallel(c).run("BEGIN READONLY", "SAVEPOINT kept")
    reader.ask({"type": "sequence", "sql": blocks})
    reader.run("RELEASE kept", "COMMIT")


@scenario(shared=True)
def a_replay_keeps_the_savepoints_that_matter(c):
    c.ok(SCHEMA)
    s = parallel(c).run("BEGIN", "SAVEPOINT a", "SAVEPOINT a", "SELECT * FROM vip", "RELEASE a", "ROLLBACK TO a")
    s.run(bump(1), "SAVEPOINT b", "RELEASE b", "ROLLBACK TO a", "ROLLBACK TO a", bump(2))
    s.run("SAVEPOINT b", bump(3), "SAVEPOINT c", "ROLLBACK TO c", "ROLLBACK TO b", "RELEASE b", bump(4))
    s.run("SAVEPOINT d")
    c.ok(PRODUCE)
    # The DDL makes the writer begin this request again, with the savepoint still open.
    assert [r["type"] for r in s.pipeline(execute("RELEASE d"), execute("DROP VIEW ranks"))] == ["ok", "ok"]
    s.run("COMMIT")
    assert c.query("SELECT n FROM person ORDER BY id").rows == [[0], [1], [0], [1]]


@scenario(shared=True)
def an_undone_migration_hides_no_later_write(c):
    c.ok(SCHEMA + "CREATE TABLE late(id INTEGER PRIMARY KEY, a DEFAULT NULL, b); INSERT INTO late(b) VALUES (1), (2)")
    holder = parallel(c).run("BEGIN", "SELECT b FROM late WHERE id = 1", "SELECT b FROM late WHERE a = 7", bump(1))
    failed = c.query("ALTER TABLE late DROP b; UPDATE late SET a = 2; INSERT INTO late(id) VALUES (1)")
    assert failed.json["code"] == "CONSTRAINT"
    at_once(c, c.ok, "UPDATE late SET b = 5 WHERE id = 2")
    later = waiting(c, c.ok, "UPDATE late SET b = 5 WHERE id = 1")
    holder.run("COMMIT")
    later.result()


@scenario(replicas=0, settings={"query": {**PATIENT, "memory_bytes_max": 64 << 20}})
def finding_claims_leaves_a_statement_its_memory(c):
    sql = "WITH b AS MATERIALIZED (SELECT zeroblob(50000) || value AS v FROM generate_series(1, 1500)) "
    assert parallel(c).run("BEGIN").value(sql + "SELECT count(v) FROM b") == 1500


@scenario(replicas=0)
def measuring_a_read_runs_no_forbidden_pragma(c):
    """The probe lacks the index and exceeds its first budget, so the finder runs the statement itself."""
    c.ok("CREATE TABLE t(name); CREATE INDEX by_name ON t(lower(name)); CREATE TABLE other(n);"
         "INSERT INTO t SELECT value FROM generate_series(1, 5000)")
    s = parallel(c).run("BEGIN", "INSERT INTO other VALUES (1)")
    with fails("SQLITE_AUTH", "only as a statement of its own"):
        s.rows("SELECT name FROM t WHERE lower(name) = 'a' UNION ALL SELECT * FROM pragma_optimize(0x10002)")
    s.run("COMMIT")
    assert c.query("SELECT count(*) FROM other").value == 1


@scenario(shared=True)
def programs_that_check_the_schema_after_begin_immediate_wait_for_each_other(c):
    for check, change in [("SELECT count(*) FROM \"sqlite_master\" WHERE name = 'made'", "CREATE TABLE made(x)"),
                          ("PRAGMA user_version", "PRAGMA user_version = 1")]:
        first, second = (parallel(c).run("BEGIN IMMEDIATE") for _ in range(2))
        assert first.value(check) == 0
        at_once(c, parallel(c).run, "BEGIN", check, "COMMIT")
        found = waiting(c, second.value, check)
        first.run(change, "COMMIT")
        assert found.result() == 1
        second.run("COMMIT")
    c.ok("DROP TABLE made; PRAGMA user_version = 0")
