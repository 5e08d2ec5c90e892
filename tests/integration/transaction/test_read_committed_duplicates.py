"""At /read-committed/, a write skips a row only if its duplicate stays, whatever the form of the index or the write."""
from support.claims import PATIENT, at_once, begin, outlast_a_timeout, parallel, read_committed, waiting
from support.harness import scenario
from support.hrana import execute, fails, open_stream

ALONE = {"replicas": 0, "settings": {"query": PATIENT}}
HASTY = {"replicas": 0, "settings": {"query": dict(PATIENT, turn_ms=50)}}
DELETE = "DELETE FROM job WHERE id = 1"
FINISH = "UPDATE job SET state = 'done' WHERE id = 1"
ENQUEUE = "INSERT INTO job(k, state) VALUES ('x', 'new') ON CONFLICT DO NOTHING"
COUNT = "SELECT count(*) FROM job WHERE id > 2"
MANY = ", ".join("c%d" % i for i in range(70))
NUMBERS = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) "

# Columns, the index, the columns of an INSERT, and its values: twice for one key, and then for another.
KEYS = [
    ("k TEXT", "(k) WHERE state = 'new'", "k", "'x'", "'x'", "'y'"),
    ("k TEXT, n INT", "(k DESC) WHERE main.job.n = '1' -- c", "k, n", "7, 1", "'7', '1.0'", "7, 2"),
    ("k TEXT", "(lower(k))", "k", "'Bo'", "'bO'", "'Al'"),
    ("k TEXT", "(k COLLATE NOCASE)", "k", "'Bo'", "'bO'", "'Al'"),
    ("k TEXT, UNIQUE(k COLLATE RTRIM)", None, "k", "'a'", "'a  '", "'A'"),
    ("u, at TEXT", "(u, substr(at, 1, 10) DESC)", "u, at", "1, '2027-01-03 9'", "1.0, '2027-01-03 10'", "1, '2027'"),
    ("k", "(k ->> 'id') WHERE json_valid(k)", "k", """'{"id":1}'""", """'{"a":2,"id":1}'""", "'{'"),
    ("k, n", "(k, coalesce(n, 0))", "k", "1", "1", "2"),
    ("k, desc", "(k + desc)", "k, desc", "1, 2", "2, 1", "1, 3"),
    ("k, n DEFAULT seven", "(k, n)", "k", "1", "1", "2"),
    ("k, day DEFAULT (date('now', 'start of year'))", "(k, day)", "k", "1", "1", "2"),
    ("k, token UNIQUE DEFAULT (uuidv4())", "(abs(k))", "k", "1", "-1", "2"),
    ("k, g AS (k % 10) STORED UNIQUE", None, "k", "1", "11", "2"),
    ("k, g AS (h % 10), h AS (-k)", "(g)", "k", "1", "11", "2"),
    ("k, g AS (-k)", "(abs(g)) WHERE g < 0", "k", "1", "1", "-1"),
]


def create(c, columns="k TEXT", index="(k) WHERE state = 'new'", more=""):
    c.ok("DROP VIEW IF EXISTS near; DROP VIEW IF EXISTS far; DROP TABLE IF EXISTS job; DROP TABLE IF EXISTS event;"
         "DROP TABLE IF EXISTS seen; DROP TABLE IF EXISTS source;"
         "CREATE TABLE job(id INTEGER PRIMARY KEY, state DEFAULT 'new', %s); CREATE TABLE event(k);"
         "CREATE TABLE IF NOT EXISTS clock AS SELECT 0 n; %s" % (columns, more))
    if index:
        c.ok("CREATE UNIQUE INDEX one ON job" + index)


def create_queue(c, **options):
    """Job 1 has the key x. Job 2 keeps its id from being used again."""
    create(c, **options)
    c.ok("INSERT INTO job(id, k) VALUES (1, 'x'), (2, 'other')")


def run_behind(c, holder, action, *arguments):
    result = waiting(c, action, *arguments)
    outlast_a_timeout(c, "clock")
    assert not result.done(), arguments
    holder.run("COMMIT")
    return result.result()


def each_key(c):
    for columns, index, names, first, same, other in KEYS:
        create(c, columns, index)
        insert = "INSERT INTO job(%s) VALUES (%%s) ON CONFLICT DO NOTHING RETURNING 1" % names
        yield insert % first, insert % same, insert % other


@scenario(quick=True, **HASTY)
def an_insert_waits_for_the_writers_of_its_key_in_any_index(c):
    for first, same, other in each_key(c):
        inserter, s = begin(c, first), read_committed(c)
        at_once(c, begin, c, other, "ROLLBACK")
        assert run_behind(c, inserter, s.run("BEGIN").rows, same) == [], same
        remover = at_once(c, begin, c, "DELETE FROM job")
        at_once(c, begin, c, other, "ROLLBACK")
        assert run_behind(c, remover, s.rows, same) == [(1,)], same
        s.run("COMMIT")
        assert run_behind(c, begin(c, "DELETE FROM job"), s.rows, first) == [(1,)], first


@scenario(**ALONE)
def an_insert_sees_the_commits_of_its_key_in_any_index(c):
    for first, same, _ in each_key(c):
        s = begin(c, "INSERT INTO event VALUES (0)")
        c.ok(first)
        assert s.rows(same) == [], same
        c.ok("DELETE FROM job")
        assert s.rows(same) == [(1,)], same
        assert s.run("COMMIT").value("SELECT count(*) FROM job") == 1


@scenario(**ALONE)
def rows_outside_a_partial_index_delay_no_insert(c):
    create_queue(c)
    c.ok("INSERT INTO job(id, k, state) VALUES (0, 'x', 'done')")
    others = [begin(c, "DELETE FROM job WHERE id = 0"), begin(c, "UPDATE job SET state = 'done' WHERE id = 2"),
              begin(c, "INSERT INTO job(k, state) VALUES ('x', 'done')"),
              begin(c, "SELECT 1 FROM job WHERE id = 1 FOR UPDATE")]
    inserter = begin(c)
    assert at_once(c, inserter.rows, ENQUEUE + " RETURNING id") == []
    for s in *others, inserter:
        s.run("COMMIT")


@scenario(**ALONE)
def ordinary_skips_do_not_wait_for_the_removers_of_other_rows(c):
    create_queue(c, columns="k TEXT, token UNIQUE, note DEFAULT (replace('ignore', 'a', 'b'))", index="(lower(k))")
    c.ok("INSERT INTO job(id, k) VALUES (3, 'old'); ALTER TABLE job ADD late NOT NULL DEFAULT 1;"
         "CREATE UNIQUE INDEX two ON job(k) WHERE late")
    others = [begin(c, "DELETE FROM job WHERE id = 2"), begin(c, "UPDATE job SET note = 1 WHERE id = 3")]
    for sql in [ENQUEUE, "INSERT OR IGNORE INTO job(k) VALUES ('a'), ('x'), ('A'), ('a'), ('b')",
                "INSERT OR IGNORE INTO job(k, token) VALUES ('x', uuidv4())",
                "INSERT OR IGNORE INTO job(k) SELECT value FROM \"json_each\"('[\"x\", \"y\"]') LIMIT 5",
                "INSERT INTO job(k) VALUES ('x'), ('z') ON CONFLICT DO UPDATE SET note = 2 WHERE note = 1"]:
        at_once(c, begin, c, sql, "ROLLBACK")
    for s in others:
        s.run("COMMIT")


@scenario(**ALONE)
def ordinary_triggers_make_no_skipping_write_wait(c):
    c.ok("""CREATE TABLE owner(id INTEGER PRIMARY KEY, n); INSERT INTO owner VALUES (1, 0), (2, 0), (3, 0);
        CREATE TABLE doc(id INTEGER PRIMARY KEY, slug UNIQUE, owner REFERENCES owner ON DELETE CASCADE);
        CREATE TABLE audit(id INTEGER PRIMARY KEY, slug); CREATE TABLE tag(name UNIQUE);
        CREATE VIRTUAL TABLE inside USING fts5(slug, owner); CREATE VIRTUAL TABLE beside USING fts5(slug, content=doc);
        CREATE TRIGGER unrelated AFTER DELETE ON tag BEGIN INSERT OR IGNORE INTO tag VALUES (1); END;
        CREATE TRIGGER valid BEFORE INSERT ON doc WHEN (SELECT n FROM owner WHERE id = new.owner) < 0
        BEGIN SELECT RAISE(ABORT, 'closed'); END;
        CREATE TRIGGER i AFTER INSERT ON doc BEGIN INSERT INTO audit(slug) VALUES (new.slug);
        INSERT INTO beside(rowid, slug) VALUES (new.id, new.slug); END;
        CREATE TRIGGER u AFTER UPDATE ON doc BEGIN UPDATE inside SET slug = new.slug WHERE rowid = new.id; END;
        CREATE TRIGGER d AFTER DELETE ON doc BEGIN DELETE FROM inside WHERE rowid = old.id;
        INSERT INTO beside(beside, rowid, slug) VALUES ('delete', old.id, old.slug); END;
        INSERT INTO doc VALUES (1, 'a', 1), (2, 'b', 2), (3, 'c', 3);
        INSERT INTO inside(rowid, slug) SELECT id, slug FROM doc""")
    other = begin(c, "DELETE FROM owner WHERE id = 3", "DELETE FROM audit WHERE id = 3")
    for sql in ["INSERT OR IGNORE INTO doc(slug, owner) VALUES ('a', 1), ('new', 1)", "DELETE FROM owner WHERE id = 2",
                "INSERT INTO doc(slug, owner) VALUES ('a', 1) ON CONFLICT DO UPDATE SET slug = 'z'"]:
        at_once(c, begin, c, sql, "ROLLBACK")
    other.run("ROLLBACK")
    s = begin(c, "INSERT INTO tag VALUES (0)")
    c.ok("UPDATE owner SET n = -1 WHERE id = 1")
    with fails("SQLITE_CONSTRAINT", "closed"):
        s.run("INSERT INTO doc(slug, owner) VALUES ('b', 1) ON CONFLICT DO UPDATE SET slug = 'z'")


@scenario(**ALONE)
def the_key_of_a_large_row_takes_no_memory_of_its_request(c):
    create(c, columns="k", index="(k ->> 'id')")
    s = begin(c, "INSERT INTO job(k) VALUES (json_object('id', 1, 'text', hex(zeroblob(30000000))))", "ROLLBACK")
    assert s.value("SELECT count(*) FROM job") == 0


@scenario(**ALONE)
def a_serializable_reader_of_another_row_delays_no_insert(c):
    create_queue(c, index="(lower(k))")
    reader = parallel(c).run("BEGIN", "SELECT state, k FROM job WHERE id = 2")
    at_once(c, begin, c, ENQUEUE.replace("'x'", "'y'"), "COMMIT")
    reader.run("COMMIT")


BY_TRIGGER = "CREATE TRIGGER t AFTER INSERT ON event BEGIN %s INTO job(k) VALUES (new.k); END;"
BY_VIEWS = """CREATE VIEW near AS SELECT k FROM event; CREATE VIEW far AS SELECT k FROM event;
    CREATE TRIGGER i INSTEAD OF INSERT ON near BEGIN INSERT OR IGNORE INTO job(k) VALUES (new.k); END;
    CREATE TRIGGER o INSTEAD OF INSERT ON far BEGIN INSERT INTO near VALUES (new.k); END;"""
SEEN = "CREATE TABLE seen(k UNIQUE); INSERT INTO seen VALUES ('x');"
BEFORE_SEEN = SEEN + "CREATE TRIGGER b BEFORE %s ON seen BEGIN INSERT OR IGNORE INTO job(k) VALUES (new.k); END;"
PASS_ON = "CREATE TRIGGER p AFTER INSERT ON event BEGIN %s; END;"
PLAIN_VIEW = "CREATE VIEW near AS SELECT k FROM event; CREATE TRIGGER i INSTEAD OF INSERT ON near BEGIN %s; END;"
UPSERT = "INSERT INTO job(k) VALUES ('x') ON CONFLICT(k) WHERE state = 'new' DO UPDATE SET k = k WHERE %s"
FORMS = [
    ({}, execute(UPSERT % "0")),
    ({}, execute(UPSERT % "EXISTS (SELECT 1 FROM event)")),
    ({}, execute(ENQUEUE + " RETURNING (SELECT 1 FROM event)")),
    ({}, execute("INSERT OR IGNORE INTO job(k) SELECT value FROM json_each('[\"other\", \"x\"]')")),
    ({}, execute("INSERT OR IGNORE INTO job(k) SELECT 'x' FROM pragma_user_version")),
    ({}, execute("INSERT OR IGNORE INTO job(k) VALUES (iif(random() IS NULL, 'y', 'x'))")),
    ({}, execute("INSERT OR IGNORE INTO job(k) VALUES (substr(?, -1))", "y" * 600000 + "x")),
    ({}, execute("INSERT OR IGNORE INTO job(k) VALUES " + "('other'), " * 9000 + "('x')")),
    ({}, execute("INSERT OR IGNORE INTO job(k) SELECT 'x' FROM job WHERE id = 2 FOR UPDATE")),
    ({}, execute("UPDATE OR IGNORE job SET id = 3, k = 'x' WHERE id = 2")),
    ({}, {"type": "sequence", "sql": "DELETE FROM event;" * 70 + ENQUEUE}),
    ({"columns": "k DEFAULT 'x'"}, execute("INSERT OR IGNORE INTO job DEFAULT VALUES")),
    ({"columns": MANY + ", k"}, execute(ENQUEUE)),
    ({"more": BY_TRIGGER % "INSERT OR IGNORE"}, execute("INSERT INTO event VALUES ('x')")),
    ({"more": BY_TRIGGER % "INSERT"}, execute("INSERT OR IGNORE INTO event VALUES ('x')")),
    ({"more": BY_TRIGGER % "INSERT OR IGNORE"},
     execute(NUMBERS % 300 + "INSERT INTO event SELECT iif(i = 300, 'x', 'other') FROM n")),
    ({"more": BY_VIEWS}, execute("INSERT INTO far VALUES ('x')")),
    ({"more": BEFORE_SEEN % "INSERT"}, execute("INSERT OR IGNORE INTO seen VALUES ('x')")),
    ({"more": BEFORE_SEEN % "INSERT"}, execute("INSERT INTO seen VALUES ('x') ON CONFLICT DO UPDATE SET k = k")),
    ({"more": BEFORE_SEEN % "UPDATE" + "INSERT INTO seen VALUES ('other')"},
     execute("UPDATE OR IGNORE seen SET k = 'x' WHERE k = 'other'")),
    ({"more": BEFORE_SEEN % "INSERT" + PASS_ON % "INSERT OR IGNORE INTO seen VALUES (new.k)"},
     execute("INSERT INTO event VALUES ('x')")),
    ({"more": BEFORE_SEEN % "INSERT" + PLAIN_VIEW % "INSERT OR IGNORE INTO seen VALUES (new.k)"},
     execute("INSERT INTO near VALUES ('x')")),
    ({"more": PLAIN_VIEW % "INSERT INTO job(k) VALUES (new.k)"}, execute("INSERT OR IGNORE INTO near VALUES ('x')")),
    ({"more": PLAIN_VIEW % "UPDATE OR IGNORE job SET id = 3, k = new.k WHERE id = 2"},
     execute("INSERT INTO near VALUES ('x')")),
    ({"more": PASS_ON % "UPDATE job SET id = 3, k = new.k WHERE id = 2"},
     execute("INSERT OR IGNORE INTO event VALUES ('x')")),
    ({"more": "CREATE TABLE seen(k);"
              "CREATE TRIGGER s AFTER INSERT ON seen BEGIN INSERT INTO job(k) VALUES (new.k); END;"
      + PASS_ON % "INSERT OR IGNORE INTO seen VALUES (new.k)"}, execute("INSERT INTO event VALUES ('x')")),
    ({"more": SEEN + PASS_ON % "INSERT OR IGNORE INTO job(k) SELECT k FROM seen; DELETE FROM seen"},
     execute("INSERT INTO event VALUES (0)")),
    ({"more": "CREATE TABLE source(k, done TEXT); INSERT INTO source VALUES ('x', 'no')"},
     execute("INSERT OR IGNORE INTO job(k) SELECT k FROM source WHERE NOT done")),
    ({"more": "CREATE TABLE source(a ANY) STRICT; INSERT INTO source VALUES ('1')"},
     execute("INSERT OR IGNORE INTO job(k) SELECT iif(a = 1, 'other', 'x') FROM source")),
    ({}, execute("INSERT OR IGNORE INTO job(k) VALUES (iif(length(randomblob(1)), 'x', 'y'))")),
]


@scenario(**HASTY)
def no_form_of_write_skips_a_row_whose_duplicate_is_going_away(c):
    for options, request in FORMS:
        for opening in [], ["BEGIN"]:
            create_queue(c, **options)
            s = read_committed(c).run(*opening)
            run_behind(c, begin(c, FINISH), s.ask, request)
            assert s.run(*["COMMIT"] * len(opening)).value(COUNT) == 1, (str(request)[:200], opening)


@scenario(**ALONE)
def no_form_of_write_skips_a_row_whose_duplicate_has_gone(c):
    for options, request in FORMS:
        create_queue(c, **options)
        s = begin(c, "UPDATE clock SET n = 1")
        c.ok(DELETE)
        s.ask(request)
        assert s.run("COMMIT").value(COUNT) == 1, str(request)[:200]


@scenario(**HASTY)
def a_skip_waits_for_a_large_write_only_if_that_removes_rows(c):
    create_queue(c)
    c.ok(NUMBERS % 3000 + "INSERT INTO job(id, k) SELECT -i, 'w' || i FROM n")
    importer = begin(c, NUMBERS % 3000 + "INSERT INTO job(id, k) SELECT -5000 - i, char(119 + i % 2 * 2) || -i FROM n")
    at_once(c, read_committed(c).run, ENQUEUE)
    importer.run("ROLLBACK")
    run_behind(c, begin(c, "DELETE FROM job WHERE id < 2"), read_committed(c).run, ENQUEUE)
    assert read_committed(c).value(COUNT) == 1


@scenario(**ALONE)
def a_violation_waits_for_a_duplicate_that_is_going_away(c):
    for sql in "INSERT INTO job(k) VALUES ('X')", "UPDATE job SET id = 3, k = 'X' WHERE id = 2":
        for end in "COMMIT", "ROLLBACK":
            create_queue(c, index="(lower(k))")
            remover = begin(c, DELETE)
            s = begin(c)
            result = waiting(c, s.run, sql, "COMMIT")
            remover.run(end)
            if end == "COMMIT":
                assert result.result().value(COUNT) == 1
            else:
                with fails("SQLITE_CONSTRAINT"):
                    result.result()
                s.run("ROLLBACK")


@scenario(**ALONE)
def a_violation_waits_for_a_child_that_gets_a_new_key(c):
    c.ok("CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE child(id TEXT PRIMARY KEY, p REFERENCES parent);"
         "INSERT INTO parent VALUES (1); INSERT INTO child VALUES ('a', 1)")
    mover = begin(c, "UPDATE child SET id = 'b'")
    result = waiting(c, begin, c, "UPDATE parent SET id = 2", "COMMIT")
    mover.run("DELETE FROM child", "COMMIT")
    assert result.result().value("SELECT id FROM parent") == 2


@scenario(**ALONE)
def an_upsert_locks_the_duplicate_that_it_does_not_update(c):
    for condition in "0", "EXISTS (SELECT 1 FROM event)":
        create_queue(c)
        holder = begin(c, UPSERT % condition)
        writer = waiting(c, c.ok, FINISH)
        holder.run("COMMIT")
        writer.result()


@scenario(**HASTY)
def the_holder_of_the_write_lock_fails_rather_than_skip_such_a_row(c):
    create_queue(c)
    remover = begin(c, FINISH)
    s = begin(c, "CREATE TEMP TABLE mine(a)", ENQUEUE.replace("'x'", "'other'"))
    with fails("SQLITE_BUSY"):
        s.run(ENQUEUE)
    s.run("ROLLBACK")
    remover.run("COMMIT")


@scenario(replicas=0, settings={"query": dict(PATIENT, turn_ms=1000)})
def a_skip_waits_for_the_holder_of_the_write_lock(c):
    create_queue(c)
    s = begin(c, "INSERT INTO event VALUES (0)")
    remover = open_stream(c).run("BEGIN IMMEDIATE", DELETE, "UPDATE clock SET n = 1")
    result = waiting(c, s.run, ENQUEUE)
    remover.run("COMMIT")
    assert result.result().run("COMMIT").value(COUNT) == 1


@scenario(**HASTY)
def a_skip_in_a_virtual_table_waits_for_its_removers(c):
    create(c, more="CREATE VIRTUAL TABLE box USING rtree(id, a, b); INSERT INTO box VALUES (1, 0, 0)")
    s = begin(c)
    run_behind(c, begin(c, "DELETE FROM box WHERE id = 1"), s.run, "INSERT OR IGNORE INTO box VALUES (1, 2, 2)")
    assert s.run("COMMIT").rows("SELECT * FROM box") == [(1, 2, 2)]
