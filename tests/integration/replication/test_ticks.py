"""Under load the master ticks less often, unless a replica has readers. The master's debug log shows each change."""
from typing import Any

from support.cluster import Cluster
from support.feed import Stream
from support.harness import Context, scenario
from support.load import Load
from support.metrics import metrics
from support.snapshots import log_of

DEBUG = {"logging": {"level": "debug"}}
LONG_TICK = "ticker wait_ms=8 "


def long_ticks(c: Cluster) -> int:
    """How often the master has changed to the long tick."""
    return log_of(c, c.master()).count(LONG_TICK)


def with_readers(c: Cluster) -> list[str]:
    shown = metrics(c, c.master())["grizzly_replica_has_readers"]
    return sorted(labels.split('"')[-2] for labels, value in shown.items() if value == 1)


def load_until_long_tick(c: Cluster) -> Load:
    before, load = long_ticks(c), Load(c)
    c.wait(lambda: long_ticks(c) > before, 30, "the long tick")
    return load


def assert_short_ticks(c: Cluster, load: Load) -> None:
    load.wait_more(50)
    before = long_ticks(c)
    load.wait_more(400)
    last = log_of(c, c.master()).rpartition(" ticker ")[2]
    assert long_ticks(c) == before and not last.startswith("wait_ms=8 "), last[:40]


def finish(c: Cluster, load: Load) -> None:
    load.stop()
    load.verify()
    c.wait_all_up()
    c.wait_converged()


@scenario(settings=DEBUG, tsan=True)
def a_read_is_announced_without_a_new_record(c: Cluster) -> None:
    lsn = c.ok("CREATE TABLE t(v)")["lsn"]
    reader, other = sorted(c.replicas())
    c.wait(lambda: with_readers(c) == [], 20, "replicas without readers")
    c.ok("SELECT * FROM t", node=other)  # It is forwarded.
    c.ok("SELECT * FROM t", node=reader, consistency="session", min_lsn=lsn)
    assert c.wait(lambda: with_readers(c), 20, "the reader's replica") == [reader]


@scenario(settings=DEBUG, timeout_s=120,
          cases={"feed": ("/changes", {}), "live_query": ("/watch", {"sql": "SELECT * FROM t"})})
def the_short_tick_lasts_as_long_as_a_consumer(c: Cluster, path: str, options: dict[str, Any]) -> None:
    c.ok("CREATE TABLE t(v)")
    c.ok("START FEED")
    load, reader = load_until_long_tick(c), c.replicas()[0]
    with Stream(c.client(reader), path, **options):
        c.wait(lambda: with_readers(c) == [reader], 20, "the consumer's replica")
        assert_short_ticks(c, load)
        load.stop()
    load.verify()
    c.wait(lambda: c.ok("INSERT INTO t VALUES (1)") and with_readers(c) == [], 30, "the end of the readers", 0.2)
    load_until_long_tick(c).stop()


@scenario(settings=DEBUG, timeout_s=120, tsan=True)
def either_replica_and_the_master_may_fail_during_long_ticks(c: Cluster) -> None:
    load = load_until_long_tick(c)
    pids, replicas = c.pids(), c.replicas()
    supervisor = c.freeze("supervisor")
    for node in replicas * 2:
        c.freeze_pid(pids[node])
        load.wait_more(200)
        c.thaw(pids[node])
        load.wait_more(200)
    c.thaw(supervisor)
    assert not load.unknown, load.errors
    c.wait_all_up()
    c.kill(c.master())
    load.wait_more(200)
    finish(c, load)


@scenario(start=False, timeout_s=120, cases={name: (name,) for name in ("quorum", "all", "async")})
def replicas_are_current_during_long_ticks_and_after_a_stop(ctx: Context, durability: str) -> None:
    c = ctx.cluster(settings=DEBUG | {"durability": durability}).start()
    load = load_until_long_tick(c)
    for node in c.replicas():
        c.wait(lambda: max(metrics(c, node)["grizzly_replication_lag_seconds"].values()) == 0, 20, "no lag")
    assert c.command("switchover").returncode == 0
    load.wait_more(200)
    load.stop()
    c.stop()
    c.start()
    for node in c.replicas():
        load.verify(node, consistency="session", min_lsn=max(load.acked.values()))
