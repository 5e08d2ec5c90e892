"""A planned move of the master: no request fails, and the old master stays as a replica."""
from support import faults
from support.harness import scenario
from support.host_checks import settled, succeeds
from support.hosts import PORT, Hosts
from support.load import Load


def move(c, load, *words):
    old = c.master()
    before = c.pids()
    done = c.command("switchover", *words)
    assert done.returncode == 0, "exit %d: %s%s" % (done.returncode, done.stdout, done.stderr)
    new = c.wait(lambda: c.status()["master"] not in (None, old) and c.status()["master"], 10, "the new master")
    load.wait_more(30)
    assert c.pids() == before, "a process was replaced: %s, then %s" % (before, c.pids())
    return old, new


@scenario(timeout_s=60,
          cases={"on_kept_connections": (True,), "on_fresh_connections": (False,)},
          quick=["on_kept_connections"], tsan=["on_kept_connections"])
def switchover_under_load_fails_no_request(c, keep_alive):
    load = Load(c, writers=6, keep_alive=keep_alive)
    load.wait_more(100)
    target = c.replicas()[1]
    old, new = move(c, load, "--to", target)
    assert new == target
    load.stop()
    assert not load.errors and not load.unknown, (load.errors, len(load.unknown))
    c.wait_all_up()
    assert c.node(old)["role"] == "replica"
    load.verify()
    c.wait_converged()
    c.ctx.note("longest gap %.0f ms" % load.longest_gap_ms())


@scenario(timeout_s=60)
def switchover_chooses_a_target_itself(c):
    load = Load(c, writers=2)
    for _ in range(4):
        c.wait_all_up()
        move(c, load)
    load.stop()
    assert not load.errors, load.errors
    load.verify()
    c.wait_converged()


@scenario(timeout_s=60)
def switchover_there_and_back_keeps_everything(c):
    load = Load(c, writers=4)
    first = c.master()
    move(c, load)
    c.wait_all_up()
    _, new = move(c, load, "--to", first)
    assert new == first
    load.stop()
    assert not load.errors, load.errors
    load.verify()
    c.wait_converged()


@scenario(timeout_s=60)
def switchover_to_nobody_is_refused_and_changes_nothing(c):
    master = c.master()
    for words in (["--to", "node9"], ["--to", ""], ["--to", "nonsense"]):
        done = c.command("switchover", *words)
        assert done.returncode in (1, 2) and (done.stderr or done.stdout).strip(), (words, done)
    done = c.command("switchover", "--to", master)
    assert done.returncode in (0, 1, 2), done
    assert c.status()["master"] == master
    c.wait_writable()


@scenario(start=False, timeout_s=90, long=True)
def switchover_to_a_host_takes_its_best_node(ctx):
    hosts = Hosts(ctx, 2).start()
    first, second = hosts
    settled(first, "ADD REPLICA %s:%d READONLY" % (second.address, PORT + 3)).must()
    for number in 4, 5:
        settled(first, "ADD REPLICA %s:%d" % (second.address if number == 4 else first.address, PORT + number)).must()
    settled(first, "REMOVE REPLICA node2").must()
    hosts.wait_all_up()
    succeeds(first.command("switchover", "--to", second.address), "node4 is the master")
    succeeds(first.command("switchover", "--to", "node5"), "node5 is the master")
    succeeds(first.command("switchover", "--to", first.address), "node5 is already the master")


@scenario(timeout_s=60)
def switchover_to_a_frozen_replica_is_given_up(c):
    c.ok("CREATE TABLE g(v)")
    master, target = c.master(), c.replicas()[0]
    pid = c.freeze(target)
    done = c.command("switchover", "--to", target, timeout_s=40)
    c.thaw(pid)
    assert done.returncode != 0 or c.status()["master"] == target, (done.stdout, done.stderr)
    c.wait_writable()
    assert c.status()["master"] in (master, target)
    c.wait_all_up()
    c.wait_converged()


@scenario(start=False, timeout_s=60)
def the_master_writes_again_if_the_supervisor_dies_in_a_switchover(ctx):
    c, disk = faults.start(ctx, kind=faults.DiskFaults)
    disk.hang("sync", faults.place(c, "supervisor.term"))
    c.ask_supervisor({"command": "switchover"})
    disk.wait_hit("sync")  # The master has drained, and no node knows of the election yet.
    c.kill("supervisor")
    c.wait_writable(10)


@scenario(timeout_s=60, replicas=0)
def switchover_without_replicas_is_refused(c):
    done = c.command("switchover")
    assert done.returncode in (1, 2) and (done.stderr or done.stdout).strip(), done
    c.wait_writable()
