"""A stream keeps what a SQLite connection would, although it moves between connections."""
from support.claims import PATIENT, begin, parallel, read_committed
from support.cluster import Cluster
from support.federation import at, two
from support.harness import Context, scenario
from support.hrana import execute, fails, open_stream, transaction

SHARED = {"replicas": 0, "settings": {"query": PATIENT}}


@scenario(**SHARED)
def a_write_without_changes_keeps_the_rowid_of_the_last_insert(c: Cluster) -> None:
    c.ok("CREATE TABLE doc(name TEXT PRIMARY KEY); CREATE TABLE tag(doc NOT NULL)")
    for empty_write in "DELETE FROM tag WHERE doc = 0", "INSERT INTO tag VALUES (NULL)":
        for tags in False, True:
            c.ok("DELETE FROM doc")
            s = begin(c, "INSERT INTO doc VALUES ('mine')")
            s.pipeline({"type": "execute", "stmt": {"sql": empty_write}})
            if tags:
                s.run("INSERT INTO tag VALUES (last_insert_rowid())")
            c.ok("INSERT INTO doc VALUES ('other')")
            assert s.run("COMMIT").value("SELECT name FROM doc WHERE rowid = last_insert_rowid()") == "mine"
            if tags:
                assert s.rows("DELETE FROM tag RETURNING (SELECT name FROM doc WHERE rowid = tag.doc)") == [("mine",)]


@scenario(**SHARED)
def an_aborted_transaction_keeps_its_pragmas_and_counters(c: Cluster) -> None:
    c.ok("CREATE TABLE stock(id INTEGER PRIMARY KEY, n CHECK (n >= 0))")
    for path in "/v2", "/parallel/v2", "/read-committed/v2":
        s = open_stream(c, None, path).run("PRAGMA ignore_check_constraints = ON", "BEGIN")
        s.run("PRAGMA ignore_check_constraints = OFF", "PRAGMA recursive_triggers = ON", "PRAGMA foreign_keys = OFF",
              "PRAGMA defer_foreign_keys = ON", "INSERT INTO stock VALUES (7, 0)")
        with fails("SQLITE_CONSTRAINT"):
            s.run("INSERT OR ROLLBACK INTO stock VALUES (7, 0)")
        s.run("ROLLBACK")
        pragmas = "recursive_triggers", "foreign_keys", "defer_foreign_keys"
        assert [s.value("PRAGMA " + name) for name in pragmas] == [1, 1, 0], path
        assert s.rows("SELECT last_insert_rowid(), total_changes()") == [(7, 1)], path
        with fails("SQLITE_CONSTRAINT", "CHECK"):
            s.run("INSERT INTO stock VALUES (1, -1)")


@scenario(**SHARED)
def a_statement_that_rolls_back_has_changed_no_rows(c: Cluster) -> None:
    s = parallel(c).run("CREATE TABLE seat(id INTEGER PRIMARY KEY)", "INSERT INTO seat VALUES (1)")
    with fails("SQLITE_CONSTRAINT"):
        s.run("INSERT OR ROLLBACK INTO seat VALUES (1)")
    assert s.value("SELECT changes()") == 0


@scenario(**SHARED)
def begin_follows_a_statement_that_rolls_back(c: Cluster) -> None:
    c.ok("CREATE TABLE ticket(id INTEGER PRIMARY KEY)")
    for path in "/v2", "/parallel/v2", "/read-committed/v2":
        s = open_stream(c, None, path).run("DELETE FROM ticket", "BEGIN", "INSERT INTO ticket VALUES (1)")
        with fails("SQLITE_CONSTRAINT"):
            s.run("INSERT OR ROLLBACK INTO ticket VALUES (1)")
        assert s.run("BEGIN", "INSERT INTO ticket VALUES (2)", "COMMIT").rows("SELECT id FROM ticket") == [(2,)]


@scenario(**SHARED)
def the_steps_after_a_conflict_have_the_latest_pragmas(c: Cluster) -> None:
    c.ok("CREATE TABLE stock(n CHECK (n >= 0))")
    s = open_stream(c).run("PRAGMA ignore_check_constraints = ON", "BEGIN", "SELECT * FROM stock",
                           "PRAGMA ignore_check_constraints = OFF")
    c.ok("INSERT INTO stock VALUES (1)")
    results = s.pipeline(*map(execute, ("DELETE FROM stock", "COMMIT", "ROLLBACK", "UPDATE stock SET n = -1")))
    codes = [result.get("error", {}).get("code") for result in results]
    assert codes == ["SQLITE_BUSY", "SQLITE_ABORT", None, "SQLITE_CONSTRAINT"]
    assert s.value("PRAGMA ignore_check_constraints") == 0


@scenario(**SHARED)
def a_request_ends_if_it_has_an_aborted_transaction_and_then_one_that_rolls_back(c: Cluster) -> None:
    c.ok("""CREATE TABLE parent(id INTEGER PRIMARY KEY); INSERT INTO parent VALUES (1);
            CREATE TABLE child(parent REFERENCES parent DEFERRABLE INITIALLY DEFERRED)""")
    outdated = open_stream(c, None, "/v3").run("BEGIN", "SELECT * FROM parent")
    orphaned = open_stream(c, None, "/read-committed/v3").run("BEGIN", "INSERT INTO child VALUES (9)")
    c.ok("INSERT INTO parent VALUES (2)")
    for s, failing in (outdated, ["DELETE FROM parent"]), (orphaned, ["COMMIT", "BEGIN"]):
        s.headers["Grizzly-Timeout-Ms"] = "20000"
        steps = map(execute, [*failing, "BEGIN", "INSERT OR ROLLBACK INTO parent VALUES (1)", "COMMIT"])
        results = s.pipeline(*steps, {"type": "get_autocommit"})
        assert "UNIQUE" in results[-3]["error"]["message"], results


@scenario(**SHARED)
def a_transaction_that_has_only_read_keeps_its_analysis_limit(c: Cluster) -> None:
    for path in "/v2", "/read-committed/v2":
        s = open_stream(c, None, path).run("BEGIN", "PRAGMA analysis_limit = 7")
        assert s.value("PRAGMA analysis_limit") == 7, path
        assert s.run("COMMIT").value("PRAGMA analysis_limit") > 0, path


@scenario(start=False)
def a_pragma_outlasts_a_batch_with_remote_tables(ctx: Context) -> None:
    near, far = two(ctx)
    s = open_stream(near).run("CREATE TABLE copy(id)")
    batch = transaction("PRAGMA recursive_triggers = ON", "INSERT INTO copy SELECT id FROM " + at(far))
    assert not any(s.ask(batch)["result"]["step_errors"])
    assert s.value("SELECT count(*) FROM copy") == 3 and s.value("PRAGMA recursive_triggers") == 1


@scenario(**SHARED)
def a_temporary_trigger_stays_on_a_table_that_a_later_one_hides(c: Cluster) -> None:
    c.ok("CREATE TABLE entry(n)")
    s = parallel(c).run("CREATE TEMP TABLE seen(n)",
                        "CREATE TEMP TRIGGER note AFTER INSERT ON entry BEGIN INSERT INTO seen VALUES (new.n); END",
                        "CREATE TEMP TABLE entry(n)", "INSERT INTO temp.entry VALUES (1)",
                        "INSERT INTO main.entry VALUES (2)")
    assert s.rows("SELECT n FROM seen") == [(2,)]


@scenario(replicas=0, settings={"query": {"turn_ms": 50}})
def a_savepoint_after_a_commit_in_its_request_takes_no_write_lock(c: Cluster) -> None:
    c.ok("CREATE TABLE mine(n); CREATE TABLE theirs(n)")
    s = read_committed(c)
    steps = "INSERT INTO mine VALUES (1)", "SAVEPOINT a", "SELECT n FROM mine FOR UPDATE", "INSERT INTO mine VALUES (2)"
    assert {result["type"] for result in s.pipeline(*map(execute, steps))} == {"ok"}
    c.ok("INSERT INTO theirs VALUES (1)")
    assert s.run("RELEASE a").rows("SELECT n FROM mine") == [(1,), (2,)]
