"""A request that needs too much memory is refused, and all others go on."""
import concurrent.futures
import contextlib
import json

from support import federation, feed, hrana
from support.client import QueryFailed
from support.group import Group
from support.harness import scenario
from support.memory import MIB, capped_cluster, stays_below

SMALL = {"query": {"memory_bytes_max": 16 * MIB}}
REFUSAL = "query.memory_bytes_max"
NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "


def columns(expression, count):
    return ", ".join(expression.replace("#", str(i)) for i in range(count))


def doubling(levels):
    steps = "".join(", c%d AS NOT MATERIALIZED (SELECT x + x AS x FROM c%d)" % (i + 1, i) for i in range(levels))
    return "WITH c0 AS (SELECT n AS x FROM t)%s SELECT x FROM c%d" % (steps, levels)


WIDE = columns("zeroblob(5000000 + #) || n", 100)
GREEDY = {
    "wide": "SELECT %s FROM t" % WIDE,
    "escapes": "SELECT CAST(zeroblob(4000000) AS TEXT) FROM t",
    # Without the WITH, SQLite 3.46 needs little memory for constant rows.
    "values": "WITH w AS (SELECT 1) SELECT count(*) FROM t, (VALUES %s)" % ",".join(["(1)"] * 200000),
    "in": "SELECT n IN (%s) FROM t" % ",".join(["1"] * 300000),
    "expansion": doubling(22),
    "sort": NUMBERS % 100 + "SELECT zeroblob(1500000 + i) FROM n ORDER BY -i",
    "aggregates": NUMBERS % 100 + "SELECT %s FROM n" % columns("length(group_concat(hex(zeroblob(9000 + #))))", 200),
    "string_agg": NUMBERS % 100 + "SELECT %s FROM n" % columns("length(string_agg(hex(zeroblob(9000)), #))", 200),
    "regexp": "SELECT %s FROM t" % columns("printf('%.20000c', 'a') || n REGEXP '^(a|#)*$'", 100),
}


def compact(body):
    return json.dumps(body, separators=(",", ":"))


def post(c, path, body):
    return c.client(timeout_s=30 * c.ctx.patience).request("POST", path, compact(body))


def routes(sql):
    call = {"name": "query", "arguments": {"sql": sql}}
    return [("/query", {"sql": sql, "format": form}) for form in ("rows", "objects", "ndjson")] + [
        ("/v2/pipeline", {"requests": [hrana.execute(sql)]}),
        ("/v3/cursor", {"batch": {"steps": [{"stmt": {"sql": sql}}]}}),
        ("/db/query", [sql]), ("/", {"statements": [sql]}),
        ("/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": call})]


def assert_refused(answer, what=None):
    text = answer.text[-500:]
    assert REFUSAL in text and answer.http < 500, (what, answer.http, text)


def create(c):
    c.ok("CREATE TABLE t(n INTEGER PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE log(v)")


def beside_writes(c, sqls):
    """Sends all at once and returns their responses. Meanwhile no small write may fail or be lost."""
    count = 0
    with concurrent.futures.ThreadPoolExecutor(len(sqls)) as pool:
        futures = [pool.submit(post, c, "/query", {"sql": sql, "timeout_ms": 300000}) for sql in sqls]
        while not all(f.done() for f in futures):
            c.ok("INSERT INTO log VALUES (zeroblob(5000))")
            count += 1
    assert c.query("SELECT count(*) FROM log").value == count
    c.wait_converged()
    c.check_integrity()
    return [f.result() for f in futures]


@scenario(replicas=0, settings={**SMALL, "mcp": True}, long=True)
def greedy_reads_are_refused_on_every_route(c):
    create(c)
    c.ok("START FEED")
    lsn = c.ok("INSERT INTO log VALUES (1)")["lsn"]
    with stays_below(c, 300 * MIB):
        for name, sql in GREEDY.items():
            assert_refused(c.query(sql), name)
        for sql in GREEDY["wide"], GREEDY["expansion"]:
            for path, body in routes(sql) + [("/watch", {"sql": sql}), ("/query", {"sql": sql, "as_of": lsn})]:
                assert_refused(post(c, path, body), path)
        assert_refused(post(c, "/v2/pipeline", {"requests": [{"type": "describe", "sql": GREEDY["expansion"]}]}))
        assert_refused(post(c, "/db/query?blob_array&pretty", ["SELECT zeroblob(1000000)"]))
        assert_refused(c.query("SELECT ?", [1] * 600000))
    assert c.query(NUMBERS % 3000 + "SELECT count(*) FROM (SELECT 1 FROM n GROUP BY i || hex(zeroblob(5000)))"
                   ).value == 3000, "a sort of small rows uses the disk"


@scenario(replicas=0)
def a_row_has_at_most_64_mib(c):
    sql = "SELECT zeroblob(200000), zeroblob(%d)" % (64 * MIB)
    assert "a row is larger" in c.query(sql).message
    stream = hrana.open_stream(c, prefix="/v3")
    assert "SQLITE_TOOBIG" in str(stream.cursor(sql)[-1])
    assert stream.value("SELECT 1") == 1


@scenario(settings=SMALL, tsan=True)
def greedy_writes_fail_alone(c):
    create(c)
    c.ok("START FEED")
    sqls = ["INSERT INTO t VALUES (2) RETURNING " + WIDE, "INSERT INTO t VALUES (2); " + GREEDY["expansion"],
            "INSERT INTO t VALUES (2); CREATE TEMP TABLE wide AS " + GREEDY["wide"],
            "INSERT INTO t VALUES (2) RETURNING " + columns("zeroblob(500000 + #) || n", 100)]
    for answer in beside_writes(c, sqls * 3):
        assert_refused(answer)
    for begin in "BEGIN IMMEDIATE", "BEGIN CONCURRENT":
        stream = hrana.open_stream(c)
        stream.run(begin, "INSERT INTO t VALUES (3)")
        with hrana.fails("TOO_LARGE", REFUSAL):
            stream.run(sqls[-1])
    c.ok("INSERT INTO t VALUES (4)")
    assert c.query("SELECT n FROM t").rows == [[1], [4]]


@scenario(start=False, long=True)
def a_group_refuses_greedy_requests(ctx):
    g = Group(ctx, settings=SMALL)
    g.ok("CREATE TABLE t(n INTEGER PRIMARY KEY); ALTER TABLE t PARTITION BY (n)")
    g.ok("INSERT INTO t VALUES " + columns("(# + 2)", 20))
    with stays_below(g[1], 300 * MIB):
        for sql in (GREEDY["wide"], GREEDY["values"], GREEDY["expansion"], "DELETE FROM t RETURNING " + WIDE,
                    "INSERT INTO t " + GREEDY["expansion"]):
            assert_refused(g.query(sql), sql[:50])
            assert_refused(post(g[1], "/v2/pipeline", {"requests": [hrana.execute(sql)]}), sql[:50])
            requests = [hrana.execute("BEGIN"), hrana.execute(sql), {"type": "close"}]
            assert_refused(post(g[1], "/v2/pipeline", {"requests": requests}), sql[:50])
        assert_refused(g.query("SELECT %s FROM t;" % columns("n", 200) * 400))
        g.ok("ALTER TABLE t ADD v")
        assert_refused(g.query("INSERT OR REPLACE INTO t SELECT n + 50, zeroblob(50000) FROM t WHERE n < 50;" * 20))
    assert g.query("SELECT count(*) FROM t").value == 20


@scenario(start=False)
def federation_refuses_greedy_requests(ctx):
    a, b = federation.two(ctx, **SMALL)
    create(a)
    with stays_below(a, 300 * MIB):
        for name in "wide", "values", "expansion":
            sql = GREEDY[name].replace("FROM t", "FROM %s AS o, t" % federation.at(b))
            assert_refused(a.query(sql), name)
            assert_refused(post(a, "/v2/pipeline", {"requests": [{"type": "describe", "sql": sql},
                                                                 hrana.execute(sql)]}), name)
        assert_refused(a.query(statements=[{"sql": "SELECT 1 FROM " + columns(federation.at(b), 1000)}] * 100))


@scenario(replicas=0)
def large_programs_do_not_stay_in_the_cache(c):
    sql = "WITH c(x) AS (SELECT '%s' FROM t) SELECT coalesce(%%d, %s) FROM c" % ("a" * 30000, columns("x", 100))
    create(c)
    with stays_below(c, 100 * MIB):
        for i in range(60):
            assert c.query(sql % i).value == i


@scenario(replicas=0, settings={"http": {"requests_bytes_max": 8 * MIB}})
def live_queries_are_charged_until_they_end(c):
    statements = [{"sql": "SELECT ?999", "params": [1] * 999}] * 28

    def watch(stack):
        try:
            return stack.enter_context(feed.Stream(c.client(), "/watch", body=compact({"statements": statements})))
        except QueryFailed as e:
            e.answer.must_fail(429, "OVERLOADED")
            return None

    with contextlib.ExitStack() as stack:
        assert [bool(watch(stack)) for _ in range(5)] == [True] * 4 + [False]
        c.ok(statements=statements)
        stack.close()
        c.wait(lambda: watch(stack), 10, "room for a live query")


@scenario(start=False, timeout_s=120, no_asan="AddressSanitizer's own memory exceeds the cgroup's limit")
def a_cluster_fits_its_cgroup(ctx):
    with capped_cluster(ctx, 512 * MIB) as c, stays_below(c, 400 * MIB):
        create(c)
        pids = c.pids()
        assert "more than 102 MiB" in c.query(GREEDY["wide"]).message
        sqls = [GREEDY["wide"], GREEDY["expansion"], "DELETE FROM t RETURNING " + WIDE] * 5
        assert {answer.code for answer in beside_writes(c, sqls)} <= {"TOO_LARGE", "OVERLOADED"}
        large = "INSERT INTO log VALUES (1) RETURNING zeroblob(15000000)"
        with contextlib.ExitStack() as unread:
            heads = [unread.enter_context(c.open_query(large)).recv(12) for _ in range(3)]
            assert heads == [b"HTTP/1.1 200", b"HTTP/1.1 200", b"HTTP/1.1 429"]
            c.ok("INSERT INTO log VALUES (1) RETURNING v")
        c.wait(lambda: c.query(large).ok, 10, "room for a large response")
        assert c.pids() == pids
