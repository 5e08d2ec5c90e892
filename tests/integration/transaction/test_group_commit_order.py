"""Transactions with claims share the keys of several partitions, but no rows, so they meet only key locks at COMMIT."""
import concurrent.futures
import random

from support.claims import PATIENT, parallel
from support.group import Group
from support.group_claims import wait_until_released
from support.harness import Context, scenario
from support.metrics import metrics
from support.releases import last_release, start_build

SETTINGS = {"query": PATIENT}
CLIENTS, ROUNDS = 6, 40


def contend(g: Group) -> None:
    """Each client adds to its own row in every partition, in any order and at any endpoint. No COMMIT may fail."""
    g.ok("CREATE TABLE t(k INT, client INT, n, PRIMARY KEY (k, client)); ALTER TABLE t PARTITION BY (k)")
    keys = [g.keys_of(number, "t", "k")[0] for number in g.clusters]
    g.ok("INSERT INTO t VALUES " + ", ".join(f"({k}, {client}, 0)" for k in keys for client in range(CLIENTS)))

    def run(client: int) -> None:
        stream, order = parallel(g[1 + client % len(keys)]), random.Random(client)
        for _ in range(ROUNDS):
            stream.run("BEGIN", *(f"UPDATE t SET n = n + 1 WHERE k = {k} AND client = {client}"
                                  for k in order.sample(keys, len(keys))))
            stream.run("COMMIT")

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(run, range(CLIENTS)))
    assert g.query("SELECT count(*), min(n), max(n) FROM t").rows == [[CLIENTS * len(keys), ROUNDS, ROUNDS]]
    g.wait_unlocked()
    wait_until_released(g)


@scenario(start=False, timeout_s=120)
def over_two_partitions_no_attempt_is_aborted(ctx: Context) -> None:
    g = Group(ctx, settings=SETTINGS)
    contend(g)
    assert [value for c in g.clusters.values() for labels, value in
            metrics(c)["grizzly_partition_attempts_total"].items() if "retried" in labels] == [0, 0]


@scenario(start=False, timeout_s=900, cases={"first": (1,), "last": (3,)}, long=True)
def over_three_partitions_all_commit_beside_the_last_release(ctx: Context, old: int) -> None:
    builds = dict.fromkeys((1, 2, 3), ctx.build_dir) | {old: last_release(ctx)}
    g = Group(ctx, 1, first=start_build(ctx, builds[1], replicas=0, settings=SETTINGS))
    for number in 2, 3:
        g.add(start_build(ctx, builds[number], g[1], replicas=0, settings=SETTINGS))
    g.rebalance()
    contend(g)
