"""The VM steps of ORM-like queries with the master's statistics, of those without any. Used by bench.py."""

import os
import random
import statistics
import time

from bench_cluster import BenchError, Cluster

# Each table has its number of rows, and its parents. As in Django, each foreign key has an index.
SCHEMAS = {
    "shop": {"country": (30,), "category": (60,), "customer": (40000, "country"), "product": (1500, "category"),
             "purchase": (3000, "customer"), "item": (9000, "purchase", "product")},
    "forum": {"board": (8,), "tag": (120,), "author": (800,), "post": (12000, "board", "author"),
              "comment": (50000, "post", "author"), "tagged": (20000, "post", "tag")},
    "tracker": {"tenant": (3,), "project": (40, "tenant"), "member": (250, "tenant"),
                "task": (20000, "tenant", "project", "member"), "event": (40000, "tenant", "task", "member")},
}


def create(client, tables):
    for name, (rows, *parents) in tables.items():
        keys = [parent + "_id" for parent in parents]
        client.query("CREATE TABLE %s(id INTEGER PRIMARY KEY, name TEXT UNIQUE, state INT, created INT, score INT%s)"
                     % (name, "".join(", %s INT" % key for key in keys)))
        scattered = "".join(", 1 + value * value * %d %% 1000003 %% %d" % (7919 + i, tables[parent][0])
                            for i, parent in enumerate(parents))
        client.query("INSERT INTO %s SELECT value, 'n' || value, iif(value %% 7, 0, value %% 4), value * 1000000 / %d, "
                     "value %% 101%s FROM generate_series(1, %d)" % (name, rows, scattered, rows))
        for column in keys + ["state", "created"] * (rows > 1000):
            client.query("CREATE INDEX %s_%s ON %s(%s)" % (name, column, name, column))


def condition(rng, tables, name):
    rows, *parents = tables[name]
    return name + "." + rng.choice([
        "id = %d" % rng.randint(1, rows), "name = 'n%d'" % rng.randint(1, rows), "state = %d" % rng.randrange(4),
        "state IN (1, 2)", "created > %d" % rng.choice((500000, 950000, 995000)), "score > %d" % rng.randrange(100),
        *("%s_id = %d" % (parent, rng.randint(1, tables[parent][0])) for parent in parents)])


def query(rng, tables):
    """A model with filters, joined to parents and perhaps to one kind of children."""
    model = rng.choice(list(tables))
    joined, source = [model], model
    children = [name for name in tables if model in tables[name]]
    if children and rng.random() < 0.4:
        joined.append(rng.choice(children))
        source += " {0} {2} ON {2}.{1}_id = {1}.id".format(rng.choice(("JOIN", "LEFT JOIN")), *joined)
    for name in joined:
        for parent in tables[name][1:]:
            if parent not in joined and len(joined) < 4 and rng.random() < 0.5:
                joined.append(parent)
                source += " {0} {2} ON {2}.id = {1}.{2}_id".format(rng.choice(("JOIN", "LEFT JOIN")), name, parent)
    conditions = [condition(rng, tables, rng.choice(joined)) for _ in range(rng.choice((0, 1, 1, 2, 2, 3)))]
    form = rng.choice(("{names} {rows} ORDER BY {m}.created DESC LIMIT 20", "{names} {rows} ORDER BY {m}.id LIMIT 20",
                       "count(*) {rows}", "1 {rows} LIMIT 1", "DISTINCT {m}.* {rows} ORDER BY {m}.name LIMIT 20",
                       "{m}.id, count(*) {rows} GROUP BY {m}.id ORDER BY 2 DESC LIMIT 20"))
    return "SELECT " + form.format(m=model, names=", ".join(name + ".name" for name in joined),
                                   rows="FROM " + source + " WHERE " * bool(conditions) + " AND ".join(conditions))


def vm_steps(client, sql):
    client.query("RESET STATEMENTS")
    client.query(sql)
    return sum(row["vm_steps"] for row in client.query("SHOW STATEMENTS", format="objects")["rows"]
               if row["sql"].upper().startswith("SELECT"))


def await_statistics(client):
    lacking = "SELECT 1 FROM sqlite_schema WHERE sql LIKE 'CREATE INDEX%' AND name NOT IN " \
              "(SELECT idx FROM sqlite_stat1 WHERE idx NOT NULL) AND name LIKE '%state'"
    deadline = time.monotonic() + 120
    client.query("ANALYZE sqlite_schema")  # only creates sqlite_stat1
    while client.query(lacking)["rows"]:
        if time.monotonic() > deadline:
            raise BenchError("planner: the master has gathered no statistics")
        time.sleep(0.2)


def measure_schema(bench, name, steps):
    rng, tables = random.Random(1), SCHEMAS[name]
    queries = [query(rng, tables) for _ in range(50 if bench.args.quick else 600)]
    for is_automatic in False, True:
        settings = {"replicas": 0, "query": {"auto_analyze": is_automatic}}
        cluster = Cluster(bench.args.build_dir, os.path.join(bench.work_dir, "planner-%s-%d" % (name, is_automatic)),
                          bench.args.http_port, replicas=0, settings=settings)
        try:
            cluster.start()
            client = cluster.client()
            create(client, tables)
            if is_automatic:
                await_statistics(client)
            else:
                steps["none"] += [vm_steps(client, sql) for sql in queries]
                client.query("ANALYZE")
            steps["automatic" if is_automatic else "ANALYZE"] += [vm_steps(client, sql) for sql in queries]
        finally:
            cluster.stop()


def measure(bench):
    steps, results = {"none": [], "automatic": [], "ANALYZE": []}, {}
    for name in SCHEMAS:
        measure_schema(bench, name, steps)
    print("\nVM steps of %d queries, of those without statistics" % len(steps["none"]))
    for kind in "automatic", "ANALYZE":
        ratios = [ours / none for ours, none in zip(steps[kind], steps["none"])]
        results[kind] = {"mean": statistics.geometric_mean(ratios), "better": sum(ratio <= 0.1 for ratio in ratios),
                         "worse": sum(ratio >= 10 for ratio in ratios)}
        print("    {}: geometric mean {mean:.2f}; ten times better {better}, worse {worse}".format(
            kind, **results[kind]))
    bench.results["planner"] = results
