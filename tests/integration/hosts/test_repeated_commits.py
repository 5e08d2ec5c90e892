"""A master that cannot look up a repeated COMMIT's key does not report its transaction as undone."""
import contextlib
import os

from support.failover_clients import CLIENTS
from support.faults import DiskFaults
from support.harness import scenario
from support.host_checks import says_master
from support.hosts import Hosts
from support.hrana import HranaError, open_stream, uuid7
from support.proxy import Proxy

PATHS = {"root": ("",), "parallel": ("/parallel",), "read_committed": ("/read-committed",)}


def start(ctx):
    """Two hosts elect no master without each other."""
    disk, hosts = DiskFaults(ctx), Hosts(ctx, 2, settings={"commit_timeout_ms": 300 * ctx.slow})
    for host in hosts:
        disk.prepare(host)
    master = hosts.start().master()
    master.wait(lambda: master.ok("CREATE TABLE IF NOT EXISTS t(n)"), 20, "the table")
    return hosts, master, disk


def stall_replicas(hosts, master, disk):
    disk.switch_places("sync", {os.path.realpath(host.data_dir): "hang" for host in hosts.others(master)})


@scenario(start=False, timeout_s=120, cases=PATHS)
def a_commit_without_a_quorum_stays_in_doubt(ctx, path):
    hosts, master, disk = start(ctx)
    stream = open_stream(master, prefix=path + "/v2").run("BEGIN", "INSERT INTO t VALUES (1)")
    baton, stream.headers["Grizzly-Idempotency-Key"] = stream.baton, uuid7()

    def commit():
        """Returns the error, if there is one."""
        stream.baton = baton
        try:
            stream.run("COMMIT")
        except HranaError as e:
            return e
        return None

    stall_replicas(hosts, master, disk)
    errors = [commit() for _ in range(2)]
    hosts.isolate(master)  # Without its lease, a master reports the lack of a quorum as the loss of the stream.
    master.wait(lambda: not says_master(master), 20, "the lease to end")
    errors += [commit() for _ in range(2)]
    hosts.net.heal()
    disk.off("sync")
    assert all(e is not None and (e.outcome == "unknown" or e.code == "NO_QUORUM") for e in errors), errors
    master.wait(lambda: commit() is None, 30, "the COMMIT's record")
    assert master.query("SELECT n FROM t").rows == [[1]]


@scenario(start=False, timeout_s=120, cases={name: (kind,) for name, kind in CLIENTS.items()})
def a_client_learns_of_the_commit_when_the_quorum_is_back(ctx, kind):
    hosts, master, disk = start(ctx)
    copies = []

    def end_stall_after_second_copy(request):
        response = request.forward()
        if request.has_key:
            copies.append(request)
            if len(copies) == 2:
                disk.off("sync")
                master.wait(lambda: master.query("SELECT n FROM t").rows, 30, "the first copy to commit")
        return response

    relay = Proxy((master.address, master.port))
    with contextlib.ExitStack() as cleanup:
        run = kind(master, relay, cleanup).connect()
        run("BEGIN", "SELECT count(*) FROM t", "INSERT INTO t VALUES (1)")
        relay.handle = end_stall_after_second_copy
        stall_replicas(hosts, master, disk)
        run("COMMIT")
    assert len(copies) >= 2 and master.query("SELECT n FROM t").rows == [[1]]
