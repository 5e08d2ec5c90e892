"""Wall clocks that differ between hosts, or jump."""
from support.faults import Faults
from support.harness import scenario
from support.hosts import Hosts

DAY_S = 86400


def insert(c, value):
    """Whether the write was a repeat."""
    return c.ok("INSERT INTO t VALUES (?)", [value], request_id=value).get("repeated", False)


@scenario(start=False, timeout_s=120)
def a_host_with_a_wrong_clock_doubles_no_write_and_is_named(ctx):
    def named(host):
        return [p["message"] for p in host.status()["problems"] if p["code"] == "clock_skew"]

    faults, hosts = Faults(ctx), Hosts(ctx)
    wrong = faults.prepare(hosts[2])
    hosts.start()[1].ok("CREATE TABLE t(v)")
    values = []
    for offset_s, words in ((2 * DAY_S, "ahead of"), (-2 * DAY_S, "behind")):
        faults.wall(offset_s)
        for host in hosts:
            host.wait(lambda: [words in line and "clock of host %s is" % wrong.address in line
                               for line in named(host)] == [True], 20, "status to name the clock")
        assert "the clock of host %s is" % wrong.address in hosts[3].command("status").stdout
        offsets = {h["host"]: h["clock_offset_ms"] for h in hosts[1].status()["clock_offsets"]}
        assert abs(offsets[wrong.address] / 1000 - offset_s) < 60, offsets
        for master in (hosts[1], wrong, hosts[1]):
            hosts.move_master(master)
            values.append("write %d" % len(values))
            assert not insert(hosts[3], values[-1])
            assert all(insert(hosts[3], value) for value in values)
    assert hosts[3].query("SELECT count(*) FROM t").value == len(values)
    faults.off("wall")
    hosts.wait(lambda: not any(map(named, hosts)), 20, "the warnings to end")


@scenario(start=False)
def a_jump_or_a_restart_forgets_no_receipt(ctx):
    faults = Faults(ctx)
    c = faults.prepare(ctx.cluster(replicas=0)).start()
    c.ok("CREATE TABLE t(v)")
    faults.wall(-3 * DAY_S)
    insert(c, "first")
    faults.off("wall")
    assert not insert(c, "second") and insert(c, "first")
    c.stop()
    c.start()
    assert not insert(c, "third") and insert(c, "first") and insert(c, "second")


@scenario(start=False)
def receipts_from_the_future_expire(ctx):
    faults = Faults(ctx)
    c = faults.prepare(ctx.cluster(replicas=1, settings={"retries": {"age_max_ms": 1000}})).start()
    c.ok("CREATE TABLE t(v)")
    faults.wall(365 * DAY_S)
    insert(c, "future")
    faults.off("wall")
    assert c.command("switchover").returncode == 0
    values = map(str, range(100000))
    c.wait(lambda: not insert(c, next(values)) and
           c.query("SELECT count(*) FROM _grizzly_receipts WHERE request_id = 'future'").value == 0, 20,
           "the receipt to expire", 0.1)
