"""A data directory belongs to one supervisor, and a start does the right thing or says what is wrong and what helps."""
import contextlib
import glob
import os
import shutil
import signal
import sqlite3
import subprocess
import threading
import time

from support.cluster import alive
from support.faults import Faults
from support.harness import scenario


def command(c, directory, *words):
    """grizzly-supervisor WORDS --data-dir DIRECTORY."""
    done = subprocess.run([c.supervisor_bin, *words, "--data-dir", directory], stdin=subprocess.DEVNULL, timeout=60,
                          capture_output=True, text=True, env=c.environment(), check=False)
    return done.returncode, done.stdout + done.stderr


def check_copy(c, copy):
    """Nothing that is done to a copy of the directory reaches the cluster that runs in the original."""
    before = c.pids()
    shutil.rmtree(copy, ignore_errors=True)
    subprocess.run(["cp", "-a", c.data_dir, copy], check=False)  # fails when a file goes while it copies
    code, said = command(c, copy, "run", "--daemon")
    assert code == 1 and "is a copy" in said and c.data_dir in said, (code, said)
    code, said = command(c, copy, "stop")
    assert code == 0 and "nothing runs" in said, (code, said)
    assert command(c, copy, "status")[0] == 3
    assert command(c, copy, "token", "add", "x", "--role", "read")[0] == 0
    assert c.pids() == before
    assert "x" not in command(c, c.data_dir, "token", "list")[1].split()


def take_over(c, expected=0):
    code, said = command(c, c.data_dir, "run", "--daemon")
    assert code == expected, (code, said)
    return said


def supervisor_pid(c):
    with open(os.path.join(c.data_dir, "run", "supervisor.lock"), encoding="ascii") as f:
        return int(f.read())


def remove(place):
    """Removes a directory in which processes may still write."""
    while os.path.exists(place):
        shutil.rmtree(place, ignore_errors=True)


@scenario(timeout_s=120)
def directory_is_known_whatever_is_done_to_it(c):
    copy = os.path.join(c.ctx.directory, "a copy")
    c.ok("CREATE TABLE t(v); INSERT INTO t VALUES (7)")
    check_copy(c, copy)
    # Moved while it runs: a new supervisor and nodes started later find it.
    pids, moved = c.pids(), os.path.join(c.ctx.directory, "it's \"moved\"")
    os.rename(c.data_dir, moved)
    c.data_dir = moved
    replica = c.replicas()[0]
    c.kill(replica)
    c.wait_all_up()
    c.kill("supervisor")
    take_over(c)
    after = c.wait_all_up()
    assert {n["id"]: n["pid"] for n in after["nodes"] if n["id"] != replica} == {
        n: p for n, p in pids.items() if n != replica}, "the same processes"
    # A start waits for a supervisor that is ending; so do two starts at once.
    for _ in range(3):
        old = supervisor_pid(c)
        os.kill(old, signal.SIGTERM)
        starts = [threading.Thread(target=take_over, args=(c,)) for _ in range(2)]
        for s in starts:
            s.start()
        for s in starts:
            s.join()
        assert supervisor_pid(c) != old and alive(supervisor_pid(c))
    c.wait_all_up()
    assert c.query("SELECT v FROM t").value == 7
    # Removed under the running cluster.
    pid, nodes = supervisor_pid(c), c.pids().values()
    remove(moved)
    for words in (("run", "--daemon", "--http-port", str(c.port)), ("stop",)):
        code, said = command(c, moved, *words)
        assert code == 1 and "kill %d" % pid in said and "was removed" in said, (code, said)
    # Another cluster at the same path can be stopped all the same.
    other = c.ctx.cluster(replicas=0).port
    assert command(c, moved, "run", "--daemon", "--replicas", "0", "--http-port", str(other))[0] == 0
    code, said = command(c, moved, "stop")
    assert code == 0 and "stopped" in said and "kill %d" % pid in said and alive(pid), (code, said)
    os.kill(pid, signal.SIGTERM)
    c.wait(lambda: not any(alive(p) for p in (pid, *nodes)), 20, "the end of everything")
    # A copy whose original is gone is a cluster like any other.
    c.data_dir = copy
    take_over(c)
    c.wait_all_up()
    assert c.query("SELECT v FROM t").value == 7
    remove(os.path.join(copy, "run"))
    code, said = command(c, copy, "run", "--daemon")
    assert code == 1 and "still runs: end it with kill" in said, (code, said)


@scenario(replicas=0, cases={"directory": ("",), "database": ("main.db",), "log": ("wal/*.wal",)})
def a_node_whose_files_were_deleted_refuses_writes_and_can_be_saved(c, pattern):
    c.ok("CREATE TABLE t(v); INSERT INTO t VALUES (7)")
    for place in glob.glob(os.path.join(c.data_dir, "node1", pattern)):
        (os.remove if pattern else remove)(place)
    c.wait(lambda: "files were deleted" in c.query("UPDATE t SET v = 8").text, 20, "a refused write")
    c.wait(lambda: "disk_low" in [p["code"] for p in c.status()["problems"]], 20, "the problem")
    saved = os.path.join(c.ctx.directory, "saved.db")
    with open(saved, "wb") as file:
        file.write(c.client().request("GET", "/backup?noleader").body)
    with contextlib.closing(sqlite3.connect(saved)) as db:
        assert db.execute("SELECT v FROM t").fetchall() == [(c.query("SELECT v FROM t").value,)]
    c.kill_all()


@scenario(timeout_s=60, replicas=0)
def port_of_another_cluster_is_named_at_once(c):
    other = os.path.join(c.ctx.directory, "other")
    for port, named in ((c.port, c.port), (c.port - 1, c.port), (c.port - 100, c.port + 1)):
        started = time.monotonic()
        code, said = command(c, other, "run", "--daemon", "--replicas", "2", "--http-port", str(port))
        assert code == 1 and str(named) in said and c.data_dir in said, (port, code, said)
        assert time.monotonic() - started < 10 * c.ctx.slow
        assert not os.path.exists(os.path.join(other, "cluster.json")), "the next start may have other options"


@scenario(start=False, timeout_s=120)
def hung_nodes_and_old_file_systems_are_coped_with(ctx):
    """Where a sandbox forbids pidfd_getfd(), and where two directories cannot be exchanged in one step."""
    faults = Faults(ctx)
    faults.switch("getfd", "errno 1", "-")
    faults.switch("exchange", "errno 22", "-")
    c = faults.prepare(ctx.cluster(replicas=2)).start()
    c.ok("CREATE TABLE t(v); INSERT INTO t VALUES (7)")
    c.wait_converged()
    c.kill("supervisor")
    for pid in c.last_pids.values():
        c.freeze_pid(pid)
    c.start_supervisor()
    c.wait_all_up(40)
    assert faults.hits("getfd") > 0 and c.query("SELECT v FROM t").value == 7
    replica = c.replicas()[0]
    pid = c.pid(replica)
    c.kill("supervisor")
    os.kill(pid, signal.SIGKILL)
    os.unlink(os.path.join(c.data_dir, replica, "store.meta"))
    c.start_supervisor()
    c.wait_all_up(40)
    c.wait_converged(30)
    assert faults.hits("exchange") > 0
    assert c.query("SELECT v FROM t", node=replica, consistency="stale").value == 7


@scenario(start=False, timeout_s=120)
def scripts_work_with_any_path_and_print_what_can_be_pasted(ctx):
    ports = ctx.cluster(replicas=0)  # for its ports
    place = os.path.join(ctx.directory, "it's \"my\" $HOME")
    os.mkdir(place)
    scripts = os.path.join(ctx.source_dir, "scripts")
    environment = dict(ports.environment(), GRIZZLY_BUILD_DIR=os.path.abspath(ctx.build_dir))

    def shell(*words):
        done = subprocess.run(words, cwd=place, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=100,
                              env=environment, check=False)
        assert done.returncode == 0, (words, done.stdout, done.stderr)
        return done.stdout
    said = shell(os.path.join(scripts, "start-cluster.sh"), "--data-dir", "a b", "--replicas", "0",
                 "--bind", "localhost", "--http-port", str(ports.port))
    wanted = ("try", "status", "stop", "token")
    lines = dict(line.split(":", 1) for line in said.splitlines() if line.startswith(wanted))
    assert '"status":"ok"' in shell("sh", "-c", lines["try"]).replace(" ", ""), lines
    assert "node1" in shell("sh", "-c", lines["status"])
    assert shell("sh", "-c", "cat " + lines["token"]).strip()
    assert "is stopped" in shell("sh", "-c", lines["stop"])
    # Sources in a place where nothing can be built: said before anything is installed.
    os.makedirs(os.path.join(place, "source"))
    shutil.copytree(scripts, os.path.join(place, "source", "scripts"))
    del environment["GRIZZLY_BUILD_DIR"]
    done = subprocess.run([os.path.join(place, "source", "scripts", "start-cluster.sh")], capture_output=True,
                          text=True, env=environment, timeout=20, check=False, cwd=place)
    assert done.returncode == 1 and "cannot be built" in done.stderr and not done.stdout, done
