"""Replay values: a client gets a statement's clock, random bytes and generated keys again, but cannot choose them."""
import contextlib

from support import tokens
from support.harness import scenario
from support.hosts import Hosts
from support.hrana import execute, fails, open_stream, rows_of

TABLE = "CREATE TABLE t(id INTEGER PRIMARY KEY, at DEFAULT (julianday('now')), secret DEFAULT (randomblob(16)), n)"
INSERT = "INSERT INTO t(n) VALUES (?) RETURNING *"


def begin(c, token=None):
    return open_stream(c, prefix="/parallel/v3", token=token).run("BEGIN")


def run(s, sql, *args, replay=True):
    """Returns the rows and the replay value."""
    request = execute(sql, *args)
    request["stmt"]["replay"] = replay
    result = s.ask(request)["result"]
    return rows_of(result), result.get("replay")


def fail_over(c):
    c.kill(c.master())
    c.wait_writable()


@scenario()
def a_statement_gets_its_values_again_on_the_next_master(c):
    c.ok(TABLE + "; INSERT INTO t(n) VALUES (0)")
    s = begin(c)
    assert run(s, "SELECT count(*) FROM t WHERE id = 1") == ([(1,)], None)
    first, value = run(s, INSERT, 1)
    fail_over(c)
    s = begin(c)
    assert run(s, INSERT, 1, replay=value) == (first, value)
    assert run(begin(c), INSERT, 2)[0][0][0] > first[0][0]
    s.run("COMMIT")
    assert s.rows("SELECT * FROM t WHERE n = 1") == first


@scenario(replicas=0)
def a_value_counts_only_for_its_token_and_statement(c):
    token = tokens.add(c, "other", "write")
    c.wait(lambda: tokens.ask(c, token, "SELECT 1").http == 200, 10, "the token")
    sql = "SELECT randomblob(16), ?"
    ((first, _),), value = run(begin(c), sql, 1)
    assert run(begin(c), sql, 1, replay=value)[0] == [(first, 1)]
    attempts = [(None, sql, 2, value), (None, sql + " ", 1, value), (token, sql, 1, value), (None, sql, 1, "")]
    attempts += [(None, sql, 1, value[:i] + "%x" % (int(value[i], 16) ^ 1) + value[i + 1:]) for i in (0, 33, 48, 95)]
    attempts += [(None, sql, 1, text) for text in (value[:-1], value + "00", "g" * len(value), value * 2000)]
    for token, text, parameter, replay in attempts:
        assert run(begin(c, token), text, parameter, replay=replay)[0][0][0][:8] != first[:8]


@scenario(replicas=0, cases={"replace": ("REPLACE INTO t(n) VALUES (1)",),
                             "ignore": ("INSERT OR IGNORE INTO t(n) VALUES (1)",),
                             "upsert": ("INSERT INTO t(n) VALUES (1) ON CONFLICT DO UPDATE SET n = 1",)})
def a_key_that_was_taken_meanwhile_overwrites_nothing(c, sql):
    c.ok(TABLE)
    s = begin(c)
    value = run(s, sql)[1]
    s.run("ROLLBACK")
    c.ok("INSERT INTO t(n) VALUES ('other')")
    with fails("SQLITE_ERROR", "has taken a reserved rowid"):
        run(begin(c), sql, replay=value)
    assert c.query("SELECT id, n FROM t").rows == [[1, "other"]]


@scenario()
def new_keys_leave_a_gap_after_a_failover(c):
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY); CREATE TABLE plain(id INTEGER PRIMARY KEY)")
    insert = "INSERT INTO %s DEFAULT VALUES RETURNING id"
    assert open_stream(c, prefix="/parallel/v3").value(insert % "t") == 1
    c.kill(c.master())
    s = open_stream(c, prefix="/parallel/v3")
    c.wait(lambda: c.query("SELECT 1").http == 200, 20, "a new master")
    assert [s.value(insert % "t"), s.run("BEGIN").value(insert % "t")] == [1002, 1003]
    s.run("COMMIT", "CREATE TABLE new(id INTEGER PRIMARY KEY)")
    assert s.value(insert % "new") == c.query(insert % "plain").value == 1


JOBS = "CREATE TABLE job(id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE other(n)"
ADD_JOB = "INSERT INTO job DEFAULT VALUES RETURNING id"


def finish_job(c):
    """Returns the id of a row that was committed and deleted."""
    return c.ok(ADD_JOB + "; DELETE FROM job")["results"][0]["rows"][0][0]


@scenario()
def a_replayed_key_shows_no_higher_one(c):
    c.ok(JOBS)
    rows, value = run(begin(c), ADD_JOB)
    c.kill(c.master())
    c.wait(lambda: c.query("INSERT INTO job(id) VALUES (5000)").ok, 20, "a new master")
    replay = begin(c)
    assert run(replay, ADD_JOB, replay=value)[0] == rows
    with fails("SQLITE_BUSY", "a higher one"):
        replay.run("SELECT max(id) FROM job")


@scenario(cases={"next_master": [1], "third_master": [2]})
def a_replay_does_not_get_the_autoincrement_key_of_a_deleted_row(c, failovers):
    c.ok(JOBS)
    rows, value = run(begin(c), ADD_JOB)
    fail_over(c)
    replay = begin(c).run("SELECT * FROM other")  # Its snapshot is older than the other job.
    assert rows == [(finish_job(c),)]
    if failovers == 2:
        c.wait_all_up()
        fail_over(c)
        replay = begin(c)
    for s in replay, begin(c):
        with fails("SQLITE_ERROR", "has taken a reserved rowid"):
            run(s, ADD_JOB, replay=value)
        s.run("ROLLBACK")


@scenario()
def a_replay_keeps_an_autoincrement_key_that_nobody_has_had(c):
    c.ok(JOBS)
    below = run(begin(c), ADD_JOB)
    c.ok(ADD_JOB)
    in_gap = run(begin(c), ADD_JOB)
    c.kill(c.master())
    c.wait(lambda: c.query("SELECT 1").http == 200, 20, "a new master")
    assert open_stream(c, prefix="/parallel/v3").value(ADD_JOB) > 1000
    for rows, value in in_gap, below:
        s = begin(c)
        assert run(s, ADD_JOB, replay=value)[0] == rows
        s.run("COMMIT")


@scenario(start=False, timeout_s=120)
def a_replay_keeps_its_autoincrement_key_if_the_election_skips_terms(ctx):
    with contextlib.closing(Hosts(ctx).start()) as hosts:
        hosts[1].ok(JOBS)
        skipped_terms = 0
        while skipped_terms == 0:
            old = hosts.master()
            term = old.status()["term"]
            rows, value = run(begin(old), ADD_JOB)
            old.ok(ADD_JOB)
            old.kill(old.master())
            old.wait(lambda: old.status()["term"] > term and old.query("SELECT 1").http == 200, 20, "a new master")
            hosts.wait_all_up()
            s = begin(hosts.master())
            assert run(s, ADD_JOB, replay=value)[0] == rows
            s.run("COMMIT")
            skipped_terms = hosts.master().status()["term"] - term - 1


@scenario(replicas=0)
def only_its_client_frees_an_autoincrement_key(c):
    """A later master could not know that the key of a lost transaction was used again."""
    c.ok(JOBS)
    s = begin(c)
    run(s, ADD_JOB)
    s.run("ROLLBACK")
    assert finish_job(c) == 1
    outdated = s.run("BEGIN").baton
    rows, value = run(s, ADD_JOB)
    s.baton = outdated  # as after a lost response
    s.run("ROLLBACK")
    assert finish_job(c) == 3
    assert run(begin(c), ADD_JOB, replay=value)[0] == rows == [(2,)]
