"""A master that cannot look up a repeated COMMIT's key does not report its transaction as undone."""
import os

from support.faults import DiskFaults
from support.harness import scenario
from support.hosts import Hosts
from support.hrana import HranaError, open_stream, uuid7

PATHS = {"root": ("",), "parallel": ("/parallel",), "read_committed": ("/read-committed",)}


@scenario(start=False, timeout_s=120, cases=PATHS)
def a_commit_without_a_quorum_stays_in_doubt(ctx, path):
    """With lease_ms 0, a master reports the lack of a quorum as the loss of the stream."""
    disk, hosts = DiskFaults(ctx), Hosts(ctx, settings={"lease_ms": 0, "commit_timeout_ms": 300 * ctx.slow})
    for host in hosts:
        disk.prepare(host)
    master = hosts.start().master()
    master.wait(lambda: master.ok("CREATE TABLE IF NOT EXISTS t(n)"), 20, "the table")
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

    disk.switch_places("sync", {os.path.realpath(host.data_dir): "hang" for host in hosts.others(master)})
    errors = [commit() for _ in range(4)]
    disk.off("sync")
    assert all(e is not None and (e.outcome == "unknown" or e.code == "NO_QUORUM") for e in errors), errors
    master.wait(lambda: commit() is None, 30, "the COMMIT's record")
    assert master.query("SELECT n FROM t").rows == [[1]]
