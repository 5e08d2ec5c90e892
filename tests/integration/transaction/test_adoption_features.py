"""Adopted pages with the last release, restores, time travel, live queries, and database files of every format."""
import os
import pathlib

from support import feed
from support.backups import back_up, check_copy, file_in, restore, restored
from support.claims import parallel
from support.compared_writers import Writers, assert_intact
from support.harness import scenario
from support.long_writes import has_outcomes, new_cluster, outcomes, start
from support.metrics import metrics
from support.releases import last_release, take

OLD_ROWS = ("CREATE TABLE old(id INTEGER PRIMARY KEY, pad, UNIQUE (pad, id))",
            "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 60) "
            "INSERT INTO old SELECT i, hex(zeroblob(i * 70)) FROM n", "DELETE FROM old WHERE id % 2")
LOCK_BYTE_PAGE = (1 << 30) // 4096 + 1


@scenario(start=False, timeout_s=600, long=True)
def adoptions_are_applied_and_taken_over_by_replicas_of_the_last_release(ctx):
    old, programs = last_release(ctx), os.path.join(ctx.directory, "bin")
    c = new_cluster(ctx, percent=75, replicas=2)
    take(ctx.build_dir, programs)
    c.supervisor_bin = os.path.join(programs, "grizzly-supervisor")
    master = c.start().master()
    take(old, programs)
    for node in c.replicas():
        c.kill(node)
        c.wait_all_up()
    version = c.node(master)["version"]
    assert all(c.node(node)["version"] != version for node in c.replicas())
    writers = Writers(c)
    writers.adopt(c, 20)
    writers.check_nodes(c)
    c.kill(master)
    c.wait_writable()
    assert c.master() != master and c.node(c.master())["version"] != version
    for writer in writers * 5:
        writer.step(c.client(), "/query")
    writers.check_nodes(c)


@scenario(start=False, timeout_s=120)
def a_backup_and_the_archive_restore_points_between_adoptions(ctx):
    archive, path = os.path.join(ctx.directory, "archive"), os.path.join(ctx.directory, "copy")
    c = new_cluster(ctx, percent=75, archive={"dir": archive, "interval_ms": 100}).start()
    writers, points = Writers(c), {}
    for _ in range(3):
        writers.adopt(c, 5)
        if not points:
            back_up(c, path)
            check_copy(path)
        points[c.ok("SELECT 1")["lsn"]] = [writer.expected_contents() for writer in writers]
    c.wait(lambda: max(metrics(c)["grizzly_archived_lsn"].values()) >= max(points), 20, "the archive")
    for lsn, contents in points.items():
        fresh, _ = restored(c, path, "--archive", archive, "--to-lsn", str(lsn), replicas=0)
        for writer, expected in zip(writers, contents):
            writer.check(fresh.client(), expected)
        fresh.stop()


@scenario(start=False)
def time_travel_reaches_adopted_rows_and_skips_no_adoption(ctx):
    c, total = start(ctx), "SELECT sum(n) FROM t"
    c.ok("CREATE TABLE t(n)")
    with has_outcomes(c, adopted=1):
        c.ok("INSERT INTO t SELECT 1 FROM generate_series(1, 2000)")
    c.ok("START FEED")
    with has_outcomes(c, adopted=2):
        then = c.ok("INSERT INTO t VALUES (1)")["lsn"]
        c.ok("UPDATE t SET n = 2")
    assert (c.query(total, as_of=then).value, c.query(total).value) == (2001, 4002)
    c.ok("STOP FEED")
    with has_outcomes(c, adopted=1):
        c.ok("UPDATE t SET n = 3")
    c.ok("START FEED")
    c.query(total, as_of=then).must_fail(410, "GONE")


@scenario(start=False, cases={"without_the_feed": ["STOP FEED"], "with_the_feed": ["START FEED"]})
def live_queries_see_each_adoption(ctx, switch):
    c, sql = start(ctx, replicas=1), "SELECT count(*), max(n) FROM t"
    c.ok("CREATE TABLE t(n)")
    c.ok(switch)
    c.wait_converged()
    with feed.Stream(c.client(), "/watch", sql=sql, interval_ms=0) as on_master, \
            feed.Stream(c.client(c.replicas()[0]), "/watch", sql=sql, interval_ms=0) as on_replica:
        results = ((first["rows"], second["rows"]) for first, second in zip(on_master, on_replica))
        assert next(results) == ([[0, None]],) * 2
        for write, row in (("INSERT INTO t SELECT value FROM generate_series(1, 5000)", [5000, 5000]),
                           ("UPDATE t SET n = 6000 WHERE n = 3000", [5000, 6000]),
                           ("CREATE TABLE u AS SELECT 7 AS n; DROP TABLE t; ALTER TABLE u RENAME TO t", [1, 7]),
                           ("DELETE FROM t", [0, None])):
            with has_outcomes(c, adopted=1):
                c.ok(write)
            assert next(results) == ([row],) * 2


def make_file(c, pragma, reserved_bytes=0):
    """Python cannot ask SQLite for reserved bytes, so this edits the header of the empty database."""
    path = pathlib.Path(file_in(c, "%d.db" % c.port, "PRAGMA " + pragma, "CREATE VIEW v AS SELECT 1", "DROP VIEW v"))
    if reserved_bytes:
        image = bytearray(path.read_bytes())
        image[20] = reserved_bytes
        image[105:107] = (len(image) - reserved_bytes).to_bytes(2, "big")  # the start of the cell content
        path.write_bytes(image)
    return file_in(c, path.name, *OLD_ROWS)


def rewrite_old_rows(c, outcome):
    with has_outcomes(c, **{outcome: 1}):
        c.ok("DELETE FROM old WHERE id % 4; UPDATE old SET pad = pad || pad || pad")
    assert c.query("SELECT * FROM old ORDER BY id").rows == [[i, "0" * 420 * i] for i in range(4, 61, 4)]
    c.check_integrity()


def start_from_file(ctx, *file_format):
    c = new_cluster(ctx)
    done = restore(c, make_file(c, *file_format))
    assert done.returncode == 0, done
    return c.start()


@scenario(start=False, timeout_s=120)
def restored_files_of_every_page_size_take_adoptions(ctx):
    for shift in range(9, 17):
        c = start_from_file(ctx, "page_size = %d" % (1 << shift))
        rewrite_old_rows(c, "adopted")
        c.stop()


@scenario(start=False, cases={"reserved_bytes": ("page_size = 4096", 37, "adopted"),
                              "auto_vacuum": ("auto_vacuum = FULL", 0, "file_format"),
                              "incremental_vacuum": ("auto_vacuum = INCREMENTAL", 0, "file_format")})
def long_writes_work_in_a_file_with(ctx, pragma, reserved_bytes, outcome):
    c = start_from_file(ctx, pragma, reserved_bytes)
    assert pathlib.Path(c.data_dir, "node1", "main.db").read_bytes()[20] == reserved_bytes
    rewrite_old_rows(c, outcome)
    Writers(c).run(c, 6)
    assert outcomes(c)["bad_structure"] == 0 and (outcomes(c)["adopted"] > 0) == (outcome == "adopted")


@scenario(start=False)
def a_loaded_file_takes_adoptions_whatever_its_format(ctx):
    """Unlike a restore, a load copies only the rows."""
    c = start(ctx)
    c.client().request("POST", "/boot", pathlib.Path(make_file(c, "auto_vacuum = FULL", 37)).read_bytes())
    rewrite_old_rows(c, "adopted")


@scenario(start=False, timeout_s=600, long=True, full_only="it writes 4 GB")
def an_adoption_grows_the_file_past_the_lock_byte_page(ctx):
    """SQLite never uses the page at 1 GiB. Both transactions skip it privately, and both must be relocated."""
    c, insert = start(ctx, replicas=1), "INSERT INTO %s SELECT format('%%.*c', 40920, '%s') FROM generate_series(1, %d)"
    c.ok("CREATE TABLE ballast(pad); CREATE TABLE a(pad); CREATE TABLE b(pad)")
    while (room := LOCK_BYTE_PAGE - c.query("PRAGMA page_count").value) > 300:
        c.ok("INSERT INTO ballast VALUES (zeroblob(?))", [min(room - 200, 3000) * 4092])
    streams = [parallel(c).run("BEGIN", insert % (name, name, 50)) for name in "ab"]
    c.ok("INSERT INTO ballast VALUES (zeroblob(100000))")
    assert c.query("PRAGMA page_count").value < LOCK_BYTE_PAGE
    for stream in streams:
        with has_outcomes(c, adopted=1):
            stream.run("COMMIT")
    assert c.query("PRAGMA page_count").value > LOCK_BYTE_PAGE
    c.check_integrity()
    assert c.query("SELECT pad, count(*) FROM a GROUP BY 1").rows == [["a" * 40920, 50]]
    with has_outcomes(c, adopted=2):
        c.ok("DELETE FROM a")
        c.ok(insert % ("b", "b", 70))
    c.kill_all()
    c.start()
    assert c.query("SELECT pad, count(*) FROM b GROUP BY 1").rows == [["b" * 40920, 120]]
    assert_intact(c)
