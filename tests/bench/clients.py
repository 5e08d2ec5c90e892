"""What the protocols of libSQL and rqlite cost beside /query, and transactions that span requests. Used by bench.py.

The requests to /v2/pipeline are those that @libsql/client makes of execute(), batch() and transaction().
"""

import concurrent.futures
import json
import os
import re
import statistics
import time

import postgres
from bench_cluster import BenchError, Cluster, memory_kib

CLIENTS = 16
REST_MS = 5
STREAMS = 10000
STREAM_IDLE_MS = 5000
CLOSE = {"type": "close"}
READ = "SELECT id,name,amount FROM t WHERE id=?"
INSERT = "INSERT INTO w(name,amount) VALUES(?,?)"
POSTGRES_TABLES = """CREATE TABLE t(id integer PRIMARY KEY, name text, amount double precision);
INSERT INTO t SELECT n, 'name of row ' || n, n * 0.25 FROM generate_series(1, %d) n;
CREATE TABLE entry(id serial PRIMARY KEY, account integer); ANALYZE;"""
POSTGRES_TRANSACTION = """\\set id random(1, %d)
BEGIN;
SELECT id,name,amount FROM t WHERE id=:id;
UPDATE t SET amount=amount+1 WHERE id=:id;
INSERT INTO entry(account) VALUES(:id);
COMMIT;
"""


def text_of(value):
    """JSON in which %r and %s stand for numbers."""
    return re.sub(r'"(%[rs])"', r"\1", json.dumps(value, separators=(",", ":")))


def statement(args=(), **sql):
    values = [{"type": "float" if a.startswith("%") else "text", "value": a} for a in args]
    return {**sql, "args": values, "named_args": [], "want_rows": True}


def execute(sql, *args):
    return {"type": "execute", "stmt": statement(args, sql=sql)}


def batch(sql_id, sql, args, begin=None, commit=False):
    """store_sql and batch for one statement."""
    steps = [{"stmt": statement(args, sql_id=sql_id)}]
    if begin:
        steps = [{"stmt": statement(sql=begin)}, {"condition": {"type": "ok", "step": 0}, **steps[0]}]
    if commit:
        steps += [{"condition": {"type": "ok", "step": 1}, "stmt": statement(sql="COMMIT")},
                  {"condition": {"type": "not", "cond": {"type": "ok", "step": 2}}, "stmt": statement(sql="ROLLBACK")}]
    return [{"type": "store_sql", "sql_id": sql_id, "sql": sql}, {"type": "batch", "batch": {"steps": steps}}]


class Clients:
    def __init__(self, bench, cluster, rows):
        self.bench, self.cluster, self.rows = bench, cluster, rows
        self.results = bench.results["clients"] = {}

    def load(self, path, body, expect, *more, **options):
        return self.bench.load(self.cluster.endpoint, text_of(body), CLIENTS, "--path", path, "--expect", expect, *more,
                               token_file=self.cluster.token_file, **options)

    def reads(self):
        return self.load("/query", {"sql": READ, "params": ["%r"]}, "name of row")

    def writes(self):
        return self.load("/query", {"sql": INSERT, "params": ["name", "%s"]}, '"rows_affected":1')

    def transactions(self, path, generated_keys=False, table="entry", connections=CLIENTS, rest_ms=0):
        def entries():
            return self.cluster.client().query(
                "SELECT count(*), coalesce(max(CAST(id AS INTEGER)), 0) FROM " + table)["rows"][0]

        insert = (("INSERT INTO %s(account) VALUES(?)" % table, ["%r"]) if generated_keys else
                  ("INSERT INTO %s VALUES(?,?)" % table, ["%s", "%r"]))
        steps = [batch(0, READ, ["%r"], "BEGIN IMMEDIATE"), batch(1, "UPDATE t SET amount=amount+1 WHERE id=?", ["%r"]),
                 batch(2, *insert), [execute("COMMIT"), CLOSE]]
        count, last_id = entries()
        duration_ms = self.bench.duration_ms + (500 if rest_ms else 0)  # a resting stream outlasts the load beside it
        result = self.bench.run_json("transactions", self.cluster.endpoint, path, self.cluster.token_file, connections,
                                     duration_ms, rest_ms, self.rows, last_id + 1, *map(text_of, steps))
        if entries()[0] != count + result["commits"]:
            raise BenchError("%d transactions were confirmed, %d are there" % (result["commits"], entries()[0] - count))
        return {**result, "note": "%(commits)d committed, %(conflicts)d met SQLITE_BUSY" % result}

    def compare(self, title, yardstick_name, yardstick, candidates):
        """Measures the yardstick (None: there is none) and each candidate, round by round."""
        rounds = [(yardstick and yardstick(), {name: run() for name, run in candidates.items()})
                  for _ in range(self.bench.rounds)]
        self.bench.heading(title, yardstick_name)
        for name in candidates:
            ours = sorted((runs[name] for _, runs in rounds), key=lambda run: run["rate"])[len(rounds) // 2]
            beside = ("", "")
            if yardstick:
                ours["yardstick_rate"] = statistics.median(theirs["rate"] for theirs, _ in rounds)
                ours["ratio"] = statistics.median(runs[name]["rate"] / theirs["rate"] for theirs, runs in rounds)
                beside = ("%.0f/s" % ours["yardstick_rate"], "%.2f" % ours["ratio"])
            self.bench.line(name, "%.0f/s" % ours["rate"], *beside, self.bench.ms(ours["p50_us"]),
                            self.bench.ms(ours["p99_us"]), ours.get("note", ""))
            self.results.setdefault(title, {})[name] = ours

    def single_requests(self):
        one_read = {"requests": [execute(READ, "%r"), CLOSE]}
        self.compare("point SELECT, %d connections" % CLIENTS, "/query", self.reads, {
            "/v2/pipeline": lambda: self.load("/v2/pipeline", one_read, "name of row"),
            "/db/query": lambda: self.load("/db/query", [[READ, "%r"]], "name of row")})
        one_insert = {"requests": [*batch(0, INSERT, ["name", "%s"], "BEGIN IMMEDIATE", commit=True), CLOSE]}
        self.compare("durable INSERT, %d connections" % CLIENTS, "/query", self.writes, {
            "/v2/pipeline, a batch": lambda: self.load("/v2/pipeline", one_insert, '_errors":[null,null,null,null]'),
            "/db/execute": lambda: self.load("/db/execute", [[INSERT, "name", "%s"]], '"rows_affected":1')})

    def beside_postgres(self):
        title = "SELECT, UPDATE, INSERT, COMMIT, %d clients" % CLIENTS
        candidates = {"parallel": lambda: self.transactions("/parallel/v2/pipeline"),
                      "parallel, text keys": lambda: self.transactions("/parallel/v2/pipeline", table="named"),
                      "write lock": lambda: self.transactions("/v2/pipeline"),
                      "write lock, generated keys": lambda: self.transactions("/v2/pipeline", generated_keys=True)}
        if not postgres.is_installed():
            self.compare(title, "", None, candidates)
            print("    --postgres installs PostgreSQL and compares with it")
            return
        with postgres.Postgres() as pg:
            port, script = self.bench.args.http_port + 1620, os.path.join(pg.directory, "transaction.sql")
            pg.replicate(port)
            pg.psql(port, POSTGRES_TABLES % self.rows)
            with open(script, "w", encoding="utf-8") as f:
                f.write(POSTGRES_TRANSACTION % self.rows)
            os.chmod(script, 0o644)
            self.compare(title, "PostgreSQL", lambda: pg.pgbench(port, script, CLIENTS, self.bench.duration_ms // 1000),
                         candidates)

    def beside_resting_stream(self):
        def disturbed_writes():
            with concurrent.futures.ThreadPoolExecutor() as pool:
                stream = pool.submit(self.transactions, "/v2/pipeline", connections=1, rest_ms=REST_MS)
                return {**self.writes(), "note": "the stream committed %.0f/s" % stream.result()["rate"]}

        self.compare("durable INSERT beside a transaction", "alone", self.writes,
                     {"it rests %d ms between statements" % REST_MS: disturbed_writes})

    def open_streams(self):
        metrics = self.cluster.client().request("GET", "/metrics")[1]
        return int(re.search(rb"^grizzly_streams_open\S* (\d+)", metrics, re.M).group(1))

    def abandoned_streams(self):
        pid = self.cluster.master()["pid"]
        self.reads()  # the table's pages count as the node's memory once they have been read
        print()
        self.bench.line("master's memory, %d streams left open" % STREAMS, "before", "open", "expired")
        for name, begin in (("with stored SQL", None), ("in a transaction", "BEGIN")):
            kib = [memory_kib(pid)[0]]
            opened = self.load("/v2/pipeline", {"requests": batch(0, READ, ["%r"], begin)}, "name of row", "--requests",
                               STREAMS, duration_ms=60000, checked=False)
            kib.append(memory_kib(pid)[0])
            note = "%d opened, %d at once" % (opened["requests"], self.open_streams())
            deadline = time.monotonic() + 60
            while self.open_streams() > 0:
                if time.monotonic() > deadline:
                    raise BenchError("%d streams do not expire" % self.open_streams())
                time.sleep(0.1)
            time.sleep(1)  # for the node to give the memory back
            kib.append(memory_kib(pid)[0])
            self.bench.line(name, *("%.1f MB" % (k / 1024) for k in kib), "", "", note)
            self.results["streams " + name] = {"rss_kib": kib, "opened": opened["requests"]}


def clients(bench, rows):
    cluster = Cluster(bench.args.build_dir, os.path.join(bench.work_dir, "clients"), bench.args.http_port + 40, 2,
                      {"query": {"stream_idle_ms": STREAM_IDLE_MS}})
    try:
        cluster.start()
        bench.fill_tables(cluster)
        cluster.client().query("CREATE TABLE entry(id INTEGER PRIMARY KEY, account INTEGER)")
        cluster.client().query("CREATE TABLE named(id TEXT PRIMARY KEY, account INTEGER)")
        section = Clients(bench, cluster, rows)
        section.abandoned_streams()
        section.single_requests()
        section.beside_postgres()
        section.beside_resting_stream()
    finally:
        cluster.stop()
