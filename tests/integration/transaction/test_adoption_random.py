"""With adopted pages, random transactions give SQLite's results and leave an intact database.

GRIZZLY_ADOPTION_SEED decides the statements, but not the timing. GRIZZLY_ADOPTION_COUNT is each client's number of
transactions.
"""
import os

from support.compared_writers import WAYS, WRITE_LOCK, Writers
from support.harness import scenario
from support.long_writes import outcomes, start

SEED = int(os.environ.get("GRIZZLY_ADOPTION_SEED", 1))
COUNT = int(os.environ.get("GRIZZLY_ADOPTION_COUNT", 25))
POOLS = {"kept_connections": (128,), "evicted_connections": (1,)}


@scenario(start=False)
def each_way_in_is_adopted(ctx):
    c = start(ctx)
    writer, = Writers(c, SEED, "a")
    for way in WAYS:
        before = outcomes(c)
        for _ in range(8):
            writer.step(c.client(), way)
        new = outcomes(c) - before
        assert way == WRITE_LOCK or new["adopted"] > 0, new
        assert set(new) <= {"adopted", "replay"} and writer.conflicts == 0, new


@scenario(start=False, cases=POOLS, timeout_s=60 + COUNT, tsan=["kept_connections"])
def concurrent_writers_agree_with_sqlite(ctx, connections):
    c = start(ctx, percent=75, replicas=2, transaction_connections=connections)
    writers = Writers(c, SEED + connections)
    counts, total = writers.adopt(c, COUNT), COUNT * len(writers)
    conflicts = sum(writer.conflicts for writer in writers)
    ctx.note("SQLite %s, %d conflicts, %s" % (c.query("SELECT sqlite_version()").value, conflicts, dict(counts)))
    assert counts["adopted"] > total / 4 > conflicts
    writers.check_nodes(c)
