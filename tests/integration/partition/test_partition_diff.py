"""A group against one SQLite: random SELECTs and writes must give the same columns, rows, counts and errors.

GRIZZLY_DIFF_SEED chooses other statements, and GRIZZLY_DIFF_COUNT more of them.
"""
import collections
import os

from support.differential import Asked, Refused, Sqlite, difference, outcome, to_json
from support.federation import from_json
from support.federation_data import quote
from support.federation_queries import Query
from support.group import Group
from support.harness import scenario
from support.partition_generator import PartitionGenerator, partitioning, tables

FIRST_SEED = int(os.environ.get("GRIZZLY_DIFF_SEED", 1))
SEEDS = {str(n + 1): (FIRST_SEED + n,) for n in range(5)}


def body_of(query):
    params = query.params or []
    return {"sql": query.put(quote), "params": {k: to_json(v) for k, v in params.items()} if isinstance(params, dict)
            else [to_json(v) for v in params]}


class Comparison:
    def __init__(self, ctx, seed):
        self.ctx, self.seed, self.tables, self.found = ctx, seed, tables(), []
        self.sqlite, self.generator = Sqlite(self.tables), PartitionGenerator(seed, self.tables)
        self.group = Group(ctx, 3)
        for table in self.tables.values():
            self.group.ok(table.script().replace(table.ddl, table.ddl + ";" + partitioning(table.name), 1))
        self.askers = [Asked(c, quote) for c in self.group.clusters.values()]

    def rounds(self, plain):
        return range(int(os.environ.get("GRIZZLY_DIFF_COUNT", 0)) or plain // self.ctx.slow)

    def read(self, query, times=1):
        """False: SQLite takes too long for the query."""
        expected = outcome(self.sqlite, query)
        if expected is None or not isinstance(expected, Refused) and len(expected[1]) > 5000:
            return False
        asker = self.generator.pick(self.askers)
        for _ in range(times):
            self.note(query, difference(query, expected, outcome(asker, query)))
        return True

    def write(self, queries):
        """One request, which SQLite runs as one transaction."""
        db, expected = self.sqlite.db, []
        db.execute("BEGIN")
        for query in queries:
            before = db.total_changes
            expected.append((outcome(self.sqlite, query), db.total_changes - before))
        failed = [result for result, _ in expected if result is None or isinstance(result, Refused)]
        db.set_progress_handler(None, 0)
        db.rollback() if failed else db.commit()
        if None in failed:
            return
        answer = self.generator.pick(self.askers).client.query(statements=[body_of(q) for q in queries])
        if failed or not answer.ok:
            same = failed and answer.message == str(failed[0]) or failed and answer.code == "CONSTRAINT"
            self.note(queries, None if same else "SQLite: %s, the group: %s" % (failed, answer))
            return
        for query, (result, changes), got in zip(queries, expected, answer.json["results"]):
            rows = [tuple(from_json(v) for v in row) for row in got.get("rows", [])]
            self.note(queries, difference(query, result, (got.get("columns", []), rows, None)))
            if got.get("rows_affected", 0) != changes:
                self.note(queries, "%s changed %d rows, not %d" % (query, got["rows_affected"], changes))

    def note(self, what, told):
        if told:
            self.found.append("%s\n\t%s" % (what, told))

    def must_agree(self):
        assert not self.found, "%d differ (GRIZZLY_DIFF_SEED=%d):\n%s" % (
            len(self.found), self.seed, "\n".join(self.found[:12]))


@scenario(start=False, timeout_s=120, cases=SEEDS, long=True,
          full_only=dict.fromkeys(SEEDS.keys() - {"1"}, "it only adds a seed"))
def selects_give_what_one_sqlite_gives(ctx, seed):
    c, ways = Comparison(ctx, seed), collections.Counter()
    for i in c.rounds(max(500, 160 * ctx.slow)):  # fewer than 160 queries may miss a strategy
        query = c.generator.query()
        if c.read(query, 6 if i % 20 == 0 else 1):  # A node keeps a frequent SELECT prepared.
            plan = c.askers[0].client.query(**{**body_of(query), "sql": "EXPLAIN PARTITIONS " + query.put(quote)})
            ways[plan.rows[0][0] if plan.ok else "error"] += 1
    ctx.note(", ".join("%s %d" % way for way in sorted(ways.items())))
    c.must_agree()
    assert min(ways[way] for way in ("one", "split", "general")) > sum(ways.values()) / 40, ways


@scenario(start=False, timeout_s=120, cases=SEEDS, quick=["1"], long=True,
          full_only=dict.fromkeys(SEEDS.keys() - {"1"}, "it only adds a seed"))
def writes_change_what_one_sqlite_changes(ctx, seed):
    c = Comparison(ctx, seed)
    for i in c.rounds(300):
        queries = [c.generator.write() for _ in range(c.generator.pick([1, 1, 2, 3]))]
        if c.generator.chance(20):
            queries.append(Query("SELECT count(*) AS n, total(q) AS q FROM ord JOIN cust ON id = cid"))
        c.write(queries)
        if i % 20 == 19:
            for name in c.tables:
                c.read(Query("SELECT * FROM " + name))
        c.must_agree()
    c.group.wait_unlocked()
