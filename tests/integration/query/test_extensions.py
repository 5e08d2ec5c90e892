"""sql.extensions, with sqlite-vec from npm and Debian's SpatiaLite."""
import glob
import os

from support.backups import back_up, restored
from support.feed import events, newest
from support.group import Group
from support.harness import Context, build_preloaded, scenario
from support.hosts import Hosts
from support.hrana import fails, open_stream
from support.npm import provide_clients
from support.statements import refused
from support.tokens import add, ask
from support.transfer import grizzly

NEAREST = "SELECT rowid FROM v WHERE e MATCH '[%s]' AND k = 2" % ",".join(["7.2"] * 384)
INSIDE = ("SELECT name FROM place WHERE rowid IN (SELECT rowid FROM SpatialIndex WHERE f_table_name = 'place' "
          "AND search_frame = BuildMbr(0, 0, 2, 2)) ORDER BY name")


def with_sqlite_vec(ctx):
    provide_clients(ctx)
    files = glob.glob(os.path.join(ctx.directory, "node_modules", "sqlite-vec-linux-*", "vec0.so"))
    if not files:
        ctx.skip("npm has no sqlite-vec for this processor")
    return {"sql": {"extensions": files[:1]}}


def with_spatialite(ctx):
    if not glob.glob("/usr/lib/*/mod_spatialite.so"):
        ctx.skip("libsqlite3-mod-spatialite is not installed")
    return {"sql": {"extensions": ["mod_spatialite"]}}


def survives(c, settings, sql, rows):
    """On replicas, after a failover, in a restore that checks the file, and through /db/load."""
    c.wait_converged()
    assert c.query(sql, node=c.replicas()[0], consistency="stale").rows == rows
    c.kill(c.master())
    c.wait_writable()
    assert c.query(sql).rows == rows
    path = os.path.join(c.ctx.directory, "copy")
    back_up(c, path)
    os.remove(path + ".json")
    fresh = restored(c, path, replicas=0, settings=settings)[0]
    assert fresh.query(sql).rows == rows
    empty = c.ctx.cluster(replicas=0, settings=settings).start()
    for form in ("fmt=sql", "vacuum"):
        answer = empty.client().request("POST", "/db/load", c.client().request("GET", "/db/backup?" + form).body)
        assert answer.http == 200 and "error" not in answer.text, answer.text
        assert empty.query(sql).rows == rows
    empty.check_integrity()


@scenario(start=False, timeout_s=180)
def sqlite_vec_works_everywhere(ctx):
    settings = with_sqlite_vec(ctx)
    c = ctx.cluster(settings=settings).start()
    c.ok("START FEED")
    c.ok("CREATE VIRTUAL TABLE v USING vec0(e float[384]); CREATE TABLE t(e CHECK (vec_length(e) = 1), n AS "
         "(vec_to_json(e)));"
         "INSERT INTO t VALUES (vector('[1]'));INSERT INTO v(rowid, e) SELECT s.value,"
         "(SELECT json_group_array(s.value + 0 * value) FROM generate_series(1, 384)) FROM generate_series(1, "
         "20) s WHERE 'a' LIKE 'a'")
    refused(c, "INSERT INTO t VALUES (vector('[1,2]'))", "CHECK")
    stream = open_stream(c).run("BEGIN", "DELETE FROM v WHERE rowid = 8")
    assert stream.rows(NEAREST) == [(7,), (6,)] and c.query(NEAREST).rows == [[7], [8]]
    stream.run("ROLLBACK", "BEGIN", "DELETE FROM v WHERE rowid = 7", "COMMIT")
    assert {e["table"] for e in events(c.client(), after="oldest") if "table" in e} == {"t"}
    assert ask(c, add(c, "reader", "read"), "SELECT vec_length('[1,2]')").value == 2
    c.query("SELECT load_extension(?)", settings["sql"]["extensions"]).must_fail(403, "FORBIDDEN")
    survives(c, settings, NEAREST, [[8], [6]])


@scenario(start=False, timeout_s=180, long=True)
def spatialite_writes_from_a_select(ctx):
    settings = with_spatialite(ctx)
    c = ctx.cluster(settings=settings).start()
    assert c.query("SELECT InitSpatialMetadata(1, 'WGS84')", node=c.replicas()[0], consistency="stale").value == 1
    assert c.query("SELECT InitSpatialMetadata(1)").value == 0
    c.ok("START FEED")
    start = newest(c.client())
    c.ok("CREATE TABLE place(name)")
    stream = open_stream(c).run("BEGIN")
    assert stream.value("SELECT AddGeometryColumn('place', 'at', 4326, 'POINT', 'XY')") == 1
    stream.run("INSERT INTO place VALUES ('den', MakePoint(1, 1, 4326))")
    c.ok("SELECT count(*) FROM place")
    stream.run("COMMIT", "BEGIN TRANSACTION READONLY")
    changes = events(c.client(), after=start, tables="place")
    assert any(e["op"] == "schema" and e["sql"].startswith('ALTER TABLE "place" ADD COLUMN') for e in changes), changes
    assert [list(e["new"]) for e in changes if e["op"] == "insert"] == [["name", "at"]]
    index = "SELECT CreateSpatialIndex('place', 'at')"
    with fails("SQLITE_READONLY"):
        stream.run(index)
    for role in ("read", "write"):
        ask(c, add(c, role, role), index).must_fail(403, "FORBIDDEN")
    c.ok("INSERT INTO place SELECT 'far', MakePoint(50, 50, 4326) FROM generate_series(1, 5000)")
    assert c.query(index).value == 1
    assert c.query("SELECT CheckSpatialIndex('place', 'at')").value == 1  # it reads long before it writes
    c.ok("INSERT INTO place VALUES ('river', MakePoint(2, 2, 4326))")
    refused(c, "INSERT INTO place VALUES ('wrong', MakePoint(2, 2, 3857))", "violates Geometry constraint")
    refused(c, "CREATE VIRTUAL TABLE f USING VirtualText('token', 'UTF-8')", "not allowed")
    c.ok("DELETE FROM place WHERE 0", request_id="once")
    refused(c, "SELECT AddGeometryColumn('_grizzly_receipts', 'g', -1, 'POINT', 'XY')", "the cluster's own")
    for endless in ("CheckSpatialMetadata('main' || substr('', value))", "randomblob(300000 + value % 2)"):
        c.query("SELECT count(%s) FROM generate_series(1)" % endless, timeout_ms=100).must_fail(504, "TIMEOUT")
    survives(c, settings, INSIDE, [["den"], ["river"]])


@scenario(start=False)
def a_function_cannot_alter_a_table_in_one_partition(ctx):
    ctx.tables = "partitioned"
    c = ctx.cluster(replicas=0, settings=with_spatialite(ctx)).start()
    c.ok("CREATE TABLE place(id INTEGER PRIMARY KEY)")
    c.ok("SELECT InitSpatialMetadata(1, 'WGS84')")
    refused(c, "SELECT AddGeometryColumn('place', 'at', 4326, 'POINT', 'XY')", "use ALTER TABLE")
    for sql in ("ALTER TABLE place ADD at", "CREATE INDEX i ON place(at)", "ALTER TABLE place ALTER COLUMN at TO at",
                "INSERT INTO place VALUES (1, MakePoint(1, 1)), (2, MakePoint(2, 2))"):
        c.ok(sql)
    assert c.first.query("SELECT sum(X(at)) FROM place").value == 3


@scenario(start=False)
def a_function_that_is_not_deterministic_causes_no_conflict(ctx):
    c = ctx.cluster(replicas=0, settings=with_spatialite(ctx)).start()
    c.ok("CREATE TABLE t(id DEFAULT (CreateUUID())); CREATE TABLE seen(id); INSERT INTO t DEFAULT VALUES;"
         "CREATE VIEW v AS SELECT CreateUUID() FROM t LIMIT 1")
    for begin in ("BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT"):
        for sql in ("SELECT CreateUUID()", "SELECT * FROM v", "INSERT INTO t DEFAULT VALUES RETURNING id"):
            s = open_stream(c).run(begin)
            value = s.value(sql)
            s.run("INSERT INTO seen VALUES ('%s')" % value, "COMMIT")
    assert c.query("SELECT count(*) FROM t JOIN seen USING (id)").value == 3
    for sqls in (["BEGIN CONCURRENT", "SELECT CreateUUID()", "INSERT INTO t VALUES (MakePoint(1, 1))"],
                 ["BEGIN READONLY", "SELECT * FROM v"]):
        s.run(*sqls)
        open_stream(c).run("BEGIN IMMEDIATE", "COMMIT")  # This would abort a holder of the lock.
        s.run("COMMIT")


@scenario(start=False)
def a_group_stores_no_other_random_value_than_it_has_shown(ctx):
    g = Group(ctx, settings=with_spatialite(ctx))
    g.ok("CREATE TABLE t(k INTEGER PRIMARY KEY, id); ALTER TABLE t PARTITION BY (k)")
    g.ok("INSERT INTO t VALUES (1, NULL)")
    write = "UPDATE t SET id = CreateUUID() WHERE k = 1"
    for rows in ("t", "t WHERE k = 1"):
        s = open_stream(g[1]).run("BEGIN IMMEDIATE")
        value = s.value("SELECT CreateUUID() FROM " + rows)
        s.run("UPDATE t SET id = '%s' WHERE k = 1" % value, "COMMIT")
        for columns in ("id", "id, CreateUUID()"):
            with fails("SQLITE_BUSY"):
                open_stream(g[1]).run("BEGIN IMMEDIATE", write, "SELECT %s FROM %s" % (columns, rows), "COMMIT")
        assert g.query("SELECT id FROM t").value == value
        s.run("BEGIN IMMEDIATE", write, "SELECT count(id) FROM " + rows, "COMMIT")


@scenario(replicas=0)
def a_missing_file_stops_the_start(c):
    pids = c.pids()
    c.config["sql"] = {"extensions": ["lib/absent.so"]}
    c.write_config()
    for command in (["check-config"], ["restart", "all"]):
        done = c.command(*command)
        assert done.returncode != 0 and '"lib/absent.so"' in done.stderr, done.stderr
    assert c.pids() == pids
    c.stop()
    done = c.command("run")
    assert done.returncode == 2 and 'sql.extensions: cannot load "lib/absent.so"' in done.stderr, done.stderr


@scenario(start=False, timeout_s=120)
def status_names_a_host_with_other_extensions(ctx):
    hosts = Hosts(ctx, count=2)
    hosts[2].config.update(with_spatialite(ctx))
    hosts[2].write_config()
    hosts.start()
    warning = "host %s has other sql.extensions: [mod_spatialite] there and [] here" % hosts[2].address
    hosts.wait(lambda: warning in hosts[1].command("status").stdout, 20, "the warning")


@scenario(start=False, timeout_s=180)
def the_dump_of_a_virtual_table_has_its_data(ctx: Context) -> None:
    c = ctx.cluster(replicas=0, settings=with_sqlite_vec(ctx)).start()
    c.ok("CREATE VIRTUAL TABLE v USING vec0(drafts float[2], chunk_size=8); INSERT INTO v VALUES (7, '[1,2]');"
         "CREATE VIRTUAL TABLE v_2 USING vec0(e float[1], chunk_size=8); CREATE TABLE vectors(a);"
         "CREATE VIRTUAL TABLE words USING fts5(body); CREATE TABLE words_used(a)")
    names = "SELECT name FROM sqlite_schema ORDER BY name"
    before = c.query(names).rows
    path = os.path.join(ctx.directory, "copy.sql")
    grizzly(c, "dump", "V", "words", "-o", path)
    with open(path, "rb") as file:
        scripts = [c.client().request("GET", "/dump?tables=V,words").body, file.read()]
    for script in scripts:
        c.ok("DROP TABLE v; DROP TABLE words")
        assert "error" not in c.client().request("POST", "/db/load", script).text
        assert c.query(names).rows == before
        assert c.query("SELECT rowid FROM v WHERE drafts MATCH '[1,1]' AND k = 1").rows == [[7]]
    c.ok("CREATE INDEX by_length ON vectors(vec_length(a))")
    grizzly(c, "dump", "vectors", "-o", path + ".db", code=1, says=["by_length", "indexes that are left out: 1"])


WHOLE_AVG = """#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void add(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    long long *sums = sqlite3_aggregate_context(c, 2 * sizeof(*sums));
    sums[0] += sqlite3_value_int64(argv[0]);
    sums[1]++;
}
static void divide(sqlite3_context *c)
{
    long long *sums = sqlite3_aggregate_context(c, 0);
    sqlite3_result_int64(c, sums ? sums[0] / sums[1] : 0);
}
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
    SQLITE_EXTENSION_INIT2(api);
    return sqlite3_create_function(db, "avg", 1, SQLITE_UTF8, 0, 0, add, divide);
}"""


def group_with_extension(ctx, code):
    source, library = [os.path.join(ctx.directory, "extension" + suffix) for suffix in (".c", ".so")]
    with open(source, "w") as f:
        f.write(code)
    build_preloaded(source, library)
    g = Group(ctx, settings={"sql": {"extensions": [library]}})
    g.ok("CREATE TABLE t(k INT PRIMARY KEY); ALTER TABLE t PARTITION BY (k);"
         "INSERT INTO t SELECT value FROM generate_series(1, 12)")
    return g


@scenario(start=False)
def a_group_calls_the_aggregate_that_replaces_sqlites(ctx):
    assert group_with_extension(ctx, WHOLE_AVG).query("SELECT avg(k) FROM t").value == 6


DRAW = """#include <sqlite3ext.h>
SQLITE_EXTENSION_INIT1
static void draw(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    long long value;
    sqlite3_randomness(sizeof(value), &value);
    sqlite3_result_int64(c, value);
}
int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
    SQLITE_EXTENSION_INIT2(api);
    return sqlite3_create_function(db, "draw", 0, SQLITE_UTF8 | SQLITE_INNOCUOUS, 0, draw, 0, 0);
}"""


@scenario(start=False)
def a_group_evaluates_a_volatile_subquery_once(ctx):
    g = group_with_extension(ctx, DRAW)
    g.ok("CREATE TABLE ref(i INTEGER PRIMARY KEY); ALTER TABLE ref COPY TO ALL PARTITIONS;"
         "INSERT INTO ref SELECT k FROM t; CREATE VIEW pick(i) AS SELECT i FROM ref ORDER BY draw() LIMIT 1")
    assert g.query("SELECT count(DISTINCT d) FROM (SELECT (SELECT draw()) AS d, k FROM t GROUP BY k)").value == 1
    for _ in range(20):
        for pick in "= (SELECT i FROM ref ORDER BY draw() LIMIT 1)", "IN (SELECT i FROM pick)", "IN pick":
            assert g.query("SELECT count(*) FROM t WHERE k " + pick).value == 1, pick
    assert g.explain("SELECT count(*) FROM t WHERE draw() AND k IN (SELECT i FROM ref)")[0][0] == "general"
