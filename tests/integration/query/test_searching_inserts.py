"""An INSERT whose source searches the vectors of its target."""
from support.cluster import Cluster
from support.harness import Context, scenario
from support.hrana import fails, open_stream
from support.statements import refused


def check_searches_of_inserts(c: Cluster) -> None:
    for table in "t", "other":
        c.ok(f"CREATE TABLE {table}(n INTEGER PRIMARY KEY, near, v F32_BLOB(1));"
             f"CREATE INDEX near_{table} ON {table}(libsql_vector_idx(v, 'metric=l2'))")
    search = "vector_top_k('near_t', q.v, 1)"
    pairs = f"SELECT id, q.v FROM q, {search}"
    c.ok("INSERT INTO t VALUES (1, 1, '[0]'); CREATE TABLE q(v); INSERT INTO q VALUES ('[5]'), ('[6]');"
         f"CREATE VIEW nearest AS {pairs}")
    into = "INSERT INTO t(near, v)"
    for source in pairs, "SELECT * FROM nearest", f"SELECT (SELECT id FROM {search}), v FROM q":
        refused(c, f"{into} {source}", "AS MATERIALIZED")
    refused(c, f"{into} {pairs} WHERE true ON CONFLICT DO NOTHING", "AS MATERIALIZED")
    for prefix in "/v2", "/parallel/v2", "/read-committed/v2":
        stream = open_stream(c, prefix=prefix).run("BEGIN")
        with fails("SQLITE_ERROR", "AS MATERIALIZED"):
            stream.run(f"{into} {pairs}")
        assert stream.value("SELECT count(*) FROM t") == 1
        stream.run("ROLLBACK")
    assert c.query("SELECT count(*) FROM t").value == 1

    def check_right(sql: str, table: str = "t") -> None:
        assert c.ok(sql)["rows_affected"] == 2, sql
        assert c.query(f"SELECT DISTINCT near FROM {table}").rows == [[1]], sql
        c.ok("DELETE FROM t WHERE n > 1")

    check_right(f"{into} SELECT id, q.v FROM vector_top_k('near_t', '[9]', 1) CROSS JOIN q")
    check_right(f"WITH found AS MATERIALIZED ({pairs}) {into} SELECT * FROM found")
    check_right(f"{into} {pairs} JOIN t ON n = id AND near = 1")
    check_right(f"{into} {pairs} RETURNING (SELECT id FROM vector_top_k('near_t', v, 1))")
    check_right(f"INSERT INTO other(near, v) {pairs}", "other")
    check_right("INSERT INTO t SELECT 2, 1, '[3]' FROM json_each('[1,2]') WHERE true ON CONFLICT DO UPDATE "
                "SET near = (SELECT id FROM vector_top_k('near_t', '[0]', 1))")
    c.ok("CREATE TRIGGER linked AFTER INSERT ON t BEGIN "
         "INSERT INTO other(near) SELECT id FROM vector_top_k('near_t', new.v, 1); END")
    check_right(f"{into} {pairs}")


@scenario(start=False)
def an_insert_does_not_find_its_own_rows(ctx: Context) -> None:
    check_searches_of_inserts(ctx.cluster(replicas=0).start())
