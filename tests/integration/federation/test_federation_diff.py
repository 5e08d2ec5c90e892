"""Federation against no federation: what is asked of tables on three clusters is answered as if all were in one.

Every query runs three times: in SQLite in this process, on a cluster that has all tables, and on one of three clusters
that have a part each, the other parts named host:port@table. Columns, types, values with their kinds, order where it is
fixed, and errors in kind must be the same. These queries are fixed; tests/generated has the random ones.
"""
import os
import random
import re

from support.backups import file_in, restore
from support.differential import Asked, Refused, Sqlite, difference, outcome
from support.federation_data import quote, script_for_one_place, tables
from support.federation_queries import hand_written
from support.harness import scenario

SEED = 20260101
QUERIES_PER_CHANGE = 15  # of a schema


class Clusters:
    """One cluster with everything and three with a part each, started together. The last of the three may keep its
    texts in another encoding, and so in another order, than all others."""

    def __init__(self, ctx, last_encoding="UTF-8"):
        self.ctx, self.tables, self.changes = ctx, tables(), 0
        self.all = ctx.cluster(replicas=0)
        self.parts = [ctx.cluster(replicas=0) for _ in range(3)]
        for c in self.parts:  # they know each other's tokens, and their own
            c.config["remote"] = {"nodes": {"127.0.0.1:%d" % o.port: {"token_file": os.path.join(o.data_dir, "token")}
                                            for o in self.parts}}
            c.write_config()
        if last_encoding != "UTF-8":
            path = file_in(self.parts[2], "other-encoding", "PRAGMA encoding = '%s'" % last_encoding,
                           "CREATE TABLE made_by(x)")
            done = restore(self.parts[2], path)
            assert done.returncode == 0, done.stderr
        for c in [self.all] + self.parts:
            c.start_supervisor()
        for c in [self.all] + self.parts:
            c.wait_ready()
            c.wait_all_up()
        self.fill()
        self.sqlite = Sqlite(self.tables)
        self.local = Asked(self.all, quote)
        self.names = random.Random(SEED)

    def fill(self):
        for label, table in self.tables.items():
            self.all.ok(script_for_one_place(table, label))
            self.parts[table.home].ok(table.script())

    def asked(self, node, self_of_hundred=0):
        """The cluster node, which calls the others' tables by their addresses, and its own now and then."""
        def name_of(label):
            table = self.tables[label]
            if table.home == node and self.names.randrange(100) >= self_of_hundred:
                return table.quoted
            return "127.0.0.1:%d@%s" % (self.parts[table.home].port, self.spelling(table.name))
        return Asked(self.parts[node], name_of)

    def spelling(self, name):
        """Any of the ways to quote it, or none where that is possible."""
        ways = [quote(name), "[%s]" % name, "`%s`" % name, "'%s'" % name]
        return self.names.choice(ways + ([name, name.upper()] if name.isidentifier() else []))

    def change_schema(self):
        """On one of the three, of which the others remember another one."""
        self.changes += 1
        n = self.changes
        part = self.parts[n % 3]
        if n % 4 < 3:
            part.ok("CREATE TABLE unrelated%d(x)" % n)
            return
        for label in ("twin%d" % (n % 3), "dup"):
            change = 'ALTER TABLE "%s" ADD COLUMN added%d DEFAULT %d'
            self.parts[self.home(label)].ok(change % (self.tables[label].name, n, n))
            self.all.ok(change % (label, n, n))
            self.sqlite.db.execute(change % (label, n, n))

    def home(self, label):
        return self.tables[label].home


def compare(clusters, asked, queries):
    """Runs all; returns how many were compared, and what differed."""
    count, found = 0, []
    for i, query in enumerate(queries):
        if i % QUERIES_PER_CHANGE == QUERIES_PER_CHANGE - 1:
            clusters.change_schema()
        if "generated" in query.labels() and re.search("RIGHT|FULL", query.sql):
            continue  # SQLite 3.40 itself errs: virtual columns of rows without a match have another row's values
        expected = outcome(clusters.sqlite, query)
        if expected is None or not isinstance(expected, Refused) and len(expected[1]) > 20000:
            continue
        count += 1
        if isinstance(expected, Refused) != query.fails:
            found.append("%r\n\tSQLite: %s" % (query, expected))
        local = outcome(clusters.local, query)
        federated = asked(query)
        where, spread = outcome_of(federated, query)
        for what, one, other in (("SQLite, one cluster", expected, local), ("one cluster, three", local, spread)):
            told = difference(query, one, other)
            if told:
                found.append("%s\n\t%s\n\t%s: %s" % (query, where, what, told))
    return count, found


def outcome_of(federated, query):
    """The text that was sent, and its outcome."""
    text = query.put(federated.name_of)
    again = type(query)(text, query.params)
    return text, outcome(federated, again)


def must_agree(ctx, count, found):
    ctx.note("%d queries" % count)
    assert count and not found, "%d of %d differ:\n%s" % (len(found), count, "\n".join(found[:20]))


@scenario(start=False, timeout_s=120, long=True)
def tables_of_one_node_are_asked_whole(ctx):
    clusters = Clusters(ctx)
    total, found = 0, []
    for home in range(3):
        labels = [label for label in clusters.tables if clusters.home(label) == home]
        queries = [q for q in hand_written() if q.labels() and q.labels() <= set(labels)]
        askers = [clusters.asked(node, 100) for node in range(3)]
        picks = random.Random(SEED)
        count, differing = compare(clusters, lambda q: askers[picks.randrange(3)], queries)
        total, found = total + count, found + differing
    must_agree(ctx, total, found)


@scenario(start=False, timeout_s=120, long=True)
def tables_of_three_nodes_are_joined(ctx):
    clusters = Clusters(ctx)
    queries = hand_written()
    if ctx.sanitizer:
        queries = queries[::5]
    askers = [clusters.asked(node, 15) for node in range(3)]
    picks = random.Random(SEED)
    must_agree(ctx, *compare(clusters, lambda q: askers[picks.randrange(3)], queries))


@scenario(start=False, timeout_s=120, long=True)
def tables_of_a_utf16_database_are_joined(ctx):
    clusters = Clusters(ctx, "UTF-16le")
    queries = hand_written()[::3]
    # A query of that database alone is answered in its own order.
    queries = [q for q in queries if {clusters.home(label) for label in q.labels()} != {2}]
    askers = [clusters.asked(node) for node in range(2)]
    picks = random.Random(SEED)
    must_agree(ctx, *compare(clusters, lambda q: askers[picks.randrange(2)], queries))
