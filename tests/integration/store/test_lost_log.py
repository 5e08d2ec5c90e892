"""A cluster whose log files were deleted serves all acknowledged writes, or says that it lacks some."""
import pathlib
import shutil

from support.buckets import Archive, write_archived
from support.group import Group
from support.harness import scenario
from support.host_checks import fails
from support.hosts import Hosts
from support.s3_mock import S3Mock

ROWS = 12
COUNT = "SELECT count(*) FROM t"
SMALL_FILES = {"store": {"segment_size_bytes": 65536}}
ALL, FIRST, LAST = slice(None), slice(2), slice(-1, None)


def write_rows(c):
    return [c.ok("INSERT INTO t VALUES (randomblob(20000))")["lsn"] for _ in range(ROWS)]


def with_table(ctx, replicas, **settings):
    """The restart puts the table into main.db."""
    c = ctx.cluster(replicas=replicas, settings={**SMALL_FILES, **settings}).start()
    c.ok("CREATE TABLE t(v)")
    c.stop()
    return c.start()


def delete(c, nodes="node?", which=ALL):
    for directory in pathlib.Path(c.data_dir).glob(nodes + "/wal"):
        for path in sorted(directory.glob("*.wal"))[which]:
            path.unlink()


def problems(c):
    return {problem["code"]: problem["message"] for problem in c.status()["problems"]}


def start_refusing(c):
    c.start_supervisor()
    c.wait(lambda: "recover" in problems(c).get("no_master", ""), 20, "the remedy")
    assert c.query(COUNT, node="node1", timeout_ms=50).http == 503


def recover(c):
    c.stop()
    done = c.command("recover", "--accept-loss")
    assert done.returncode == 0, done
    c.wait_all_up(30)
    return done.stdout


@scenario(start=False, cases={"all_of_one_node": (0, ALL), "last_of_one_node": (0, LAST), "all": (2, ALL),
                              "first": (2, FIRST)})
def only_recover_continues_without_the_files(ctx, replicas, which):
    c = with_table(ctx, replicas)
    lsns = write_rows(c)
    c.kill_all()
    delete(c, which=which)
    pathlib.Path(c.data_dir, "supervisor.positions").unlink()  # it may be a second behind
    assert "recover" in c.command("backup", "--offline", "--to", c.data_dir + ".db").stderr
    start_refusing(c)
    assert c.query(COUNT, node="node1", consistency="stale", timeout_ms=50).http == 503
    assert "to %d are lost" % lsns[-1] in recover(c)
    kept = c.query(COUNT).value
    assert (0 < kept < ROWS) if which == LAST else kept == 0
    c.kill_all()
    assert c.start().query(COUNT).value == kept


@scenario(start=False)
def recover_passes_over_a_node_without_its_database_file(ctx):
    c = with_table(ctx, 2)
    write_rows(c)
    c.wait_converged()
    c.kill_all()
    delete(c, "node[12]")
    delete(c, "node3", LAST)
    pathlib.Path(c.data_dir, "node3", "main.db").unlink()
    done = c.command("recover", "--accept-loss")
    assert done.returncode == 0 and "node3 cannot be recovered" in done.stderr, done
    c.wait_all_up(30)
    assert c.query(COUNT).value == 0


@scenario(start=False)
def one_node_with_the_log_is_enough(ctx):
    c = with_table(ctx, 2)
    write_rows(c)
    c.wait_converged()
    c.kill_all()
    log = pathlib.Path(c.data_dir, "node3", "wal")
    saved = log.rename(pathlib.Path(ctx.directory, "saved"))
    delete(c)
    start_refusing(c)
    c.stop()
    shutil.copytree(saved, log, dirs_exist_ok=True)
    c.start().wait_converged()
    answer = c.ok(COUNT, node="node1", consistency="stale")
    assert answer["rows"] == [[ROWS]] and answer["node"] == "node1"


@scenario(settings=SMALL_FILES)
def a_clean_stop_leaves_all_rows_in_the_database_file(c):
    c.ok("CREATE TABLE t(v)")
    write_rows(c)
    c.stop()
    delete(c)
    assert c.start().query(COUNT).value == ROWS


@scenario(replicas=0, settings=SMALL_FILES)
def the_supervisors_positions_reveal_a_deleted_directory(c):
    lsn = c.ok("CREATE TABLE t(v)")["lsn"]
    c.wait(lambda: c.node("node1")["committed_lsn"] >= lsn, 10, "a heartbeat")
    c.stop()
    shutil.rmtree(pathlib.Path(c.data_dir, "node1"))
    start_refusing(c)
    recover(c)
    c.ok("CREATE TABLE t(v)")


@scenario(start=False)
def recover_takes_the_records_from_the_archive(ctx):
    c = with_table(ctx, 2, archive={"dir": "archive", "interval_ms": 20})
    lsn = write_rows(c)[-1]
    c.wait(lambda: c.node_status(c.master())["archive"]["archived_lsn"] >= lsn, 20, "the archive")
    c.kill_all()
    delete(c)
    start_refusing(c)
    assert "The archive supplies" in recover(c)
    assert c.query(COUNT).value == ROWS


@scenario(start=False)
def a_recovery_that_cannot_copy_the_records_changes_nothing(ctx):
    store = S3Mock(ctx)
    c = Archive(ctx, store).started()
    c.stop()
    write_archived(c.start(), "INSERT INTO t VALUES (1, 1)")
    c.kill_all()
    delete(c)
    store.fail(403, kind="GET", key=max(store.names("/log/")), skip=1)  # The plan reads it first.
    fails(c.command("recover", "--accept-loss"), 1, "403")
    store.heal()
    start_refusing(c)
    assert not list(pathlib.Path(c.data_dir).glob("*.lost-*"))
    assert "The archive supplies" in recover(c)
    assert c.query(COUNT).value == 1


@scenario(settings={**SMALL_FILES, "durability": "async"})
def async_durability_reports_the_loss(c):
    c.ok("CREATE TABLE t(v)")
    c.wait_converged()
    c.stop()
    delete(c, "node1")
    assert "log_lost" not in problems(c.start())
    lsn = write_rows(c)[-1]
    c.wait(lambda: all(c.node(node)["committed_lsn"] >= lsn for node in c.pids()), 20, "all nodes to see the commit")
    c.kill_all()
    delete(c)
    assert "to %d" % lsn in problems(c.start())["log_lost"]
    pathlib.Path(c.data_dir, "log-lost").unlink()
    c.stop()
    assert "log_lost" not in problems(c.start())


@scenario(start=False)
def a_group_returns_no_partial_result(ctx):
    g = Group(ctx, settings=SMALL_FILES)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (id)")
    g[2].stop()
    g[2].start()
    g.ok("INSERT INTO t SELECT value FROM generate_series(1, 50)")
    g[1].kill_all()
    delete(g[2])
    start_refusing(g[2])
    assert g[1].start().query(COUNT, timeout_ms=300).http >= 500


@scenario(start=False, long=True, cases={"of_their_last_second": (False,), "of_synced_positions": (True,)})
def hosts_notice_the_loss(ctx, has_positions):
    hosts = Hosts(ctx)
    hosts.start()
    hosts[1].ok("CREATE TABLE t(v)")
    hosts[1].wait_converged()
    positions = [pathlib.Path(host.data_dir, "supervisor.positions") for host in hosts]
    for _ in range(2 if has_positions else 0):  # The first version may be from before the write.
        before = {path: path.read_bytes() for path in positions}
        hosts.wait(lambda: hosts[1].ok("INSERT INTO t VALUES (1)") and
                   all(path.read_bytes() != before[path] for path in positions), 20, "new positions")
    for host in hosts:
        host.power_off()
    for host in hosts:
        delete(host)
    if not has_positions:
        for path in positions:
            path.unlink()
    for host in hosts:
        host.power_on()
    for host in hosts:
        hosts.wait(lambda: "supervisor recover" in problems(host).get("no_master", ""), 20, "the remedy")
