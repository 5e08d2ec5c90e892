"""libSQL's vectors: values, distances, indexes and the search for the nearest."""
import math
import os
import random
import struct

from support.backups import restored
from support.cluster import Cluster
from support.harness import scenario
from support.hrana import fails, open_stream
from support.statements import refused
from support.transfer import grizzly

SHARED = {"replicas": 0}


def packed(vector):
    return struct.pack("<%df" % len(vector), *vector)


def cosine(a, b):
    return 1 - sum(x * y for x, y in zip(a, b)) / math.hypot(*a) / math.hypot(*b)


def refused_for_dimensions(c, wrong):
    """Each statement must fail in a transaction that then commits, and by itself."""
    stream = open_stream(c).run("BEGIN IMMEDIATE")
    for sql in wrong:
        with fails("SQLITE_ERROR", "dimensions are different"):
            stream.run(sql)
    stream.run("COMMIT")
    for sql in wrong:
        refused(c, sql, "dimensions are different")


@scenario(shared=True, quick=True)
def values_and_distances(c):
    stream = open_stream(c)
    assert stream.rows("SELECT vector(' [1, 2.5 ] '), vector32(vector64('[1]')), vector64('[1]'), vector('[]')") == [
        (packed([1, 2.5]), packed([1]), struct.pack("<dB", 1, 2), b"")]
    assert stream.rows("SELECT vector_extract(vector('[1, 0.1, 1e10]')), vector_extract(x'0000803f01')") == [
        ("[1,0.1,1e+10]", "[1]")]
    assert stream.rows("SELECT vector_distance_cos('[0,0]', '[1,2]'), vector_distance_cos('[1,2]', '[2,4]'),"
                       "vector_distance_l2(vector64('[0,3]'), vector64('[4,0]'))") == [(None, 0, 5)]
    draw = random.Random(7)
    for length in (1, 15, 16, 17, 384, 65536):
        a, b = ([draw.randint(1, 999) / 8 - 60 for _ in range(length)] for _ in range(2))
        (cos, l2), = stream.rows("SELECT vector_distance_cos(?1, ?2), vector_distance_l2(?2, ?1)", packed(a), str(b))
        assert abs(cos - cosine(a, b)) < 1e-5 and math.isclose(l2, math.dist(a, b), rel_tol=1e-5), length
    for bad in ("NULL", "1", "''", "'[1'", "'[1,]'", "'[1 2]'", "'[nan]'", "'[0x1]'", "'[1]x'", "'[1]' || char(0)",
                "x'0000'", "x'0000000009'", "zeroblob(4 * 65537)"):
        refused(c, "SELECT vector(%s)" % bad, "vector: ")
    refused(c, "SELECT vector_distance_cos('[1]', '[1,2]')", "same length: 1 != 2")
    refused(c, "SELECT vector_distance_l2('[1]', vector64('[1]'))", "same type")


@scenario(shared=True, quick=True)
def an_index_refuses_other_lengths(c):
    c.ok("CREATE TABLE t(two F32_BLOB(2), three FLOAT32(3), plain BLOB); INSERT INTO t(three) VALUES (vector('[1]'));"
         "CREATE INDEX by_two ON t(libsql_vector_idx(two))")
    for columns, why in (("libsql_vector_idx(three)", "dimensions"), ("libsql_vector_idx(plain)", "F32_BLOB(n)"),
                         ("libsql_vector_idx(two, 'metric=dot')", "unknown option"),
                         ("plain, libsql_vector_idx(two)", "one column")):
        refused(c, "CREATE INDEX bad ON t(%s)" % columns, why)
    c.ok("DELETE FROM t; CREATE INDEX by_three ON t(libsql_vector_idx(three)); INSERT INTO t VALUES "
         "(vector('[1,2]'), NULL, 1)")
    wrong = ("INSERT OR FAIL INTO t(rowid, two) VALUES (9, '[1]'), (9, NULL)",
             "INSERT INTO t(two) VALUES (vector('[1,2]')), (vector('[1,2,3]')) RETURNING 1", "UPDATE t SET three = two",
             "UPDATE t SET two = vector64(two)", "ALTER TABLE t ALTER COLUMN two TO two F32_BLOB(4)")
    refused_for_dimensions(c, wrong)
    assert c.query("SELECT vector_extract(two), three FROM t").rows == [["[1,2]", None]]
    refused(c, "UPDATE t SET two = '[1]'", "dimensions are different: 1 != 2")
    c.query("INSERT INTO t(rowid, two) VALUES (9, '[1,2]'), (9, NULL)").must_fail(409, "CONSTRAINT")
    c.ok("DROP INDEX by_three; UPDATE t SET three = two, two = '[3,4]'")


@scenario(shared=True)
def the_nearest_survive_a_full_join_with_any_key(c: Cluster) -> None:
    c.ok("CREATE TABLE named(name PRIMARY KEY, v F32_BLOB(1)) WITHOUT ROWID;"
         "CREATE INDEX near_named ON named(libsql_vector_idx(v, 'metric=l2'));"
         "INSERT INTO named VALUES ('c', '[1]'), ('b', '[2]'), (1.5, '[3]'), (1, '[4]'), (0, '[5]'), ('a', '[6]')")
    search = "vector_top_k('near_named', '[0]', 5)"
    assert c.query(f"SELECT id FROM {search}").rows == [["c"], ["b"], [1.5], [1], [0]]
    assert c.query(f"SELECT column1, id FROM (VALUES ('b'), (1)) FULL JOIN {search} ON id = column1 "
                   "ORDER BY id").rows == [[None, 0], [1, 1], [None, 1.5], ["b", "b"], [None, "c"]]
    assert c.query(f"SELECT rowid FROM {search} WHERE id = 1").rows == [[1]]


@scenario(shared=True)
def a_copy_of_a_whole_table_is_checked(c: Cluster) -> None:
    c.ok("CREATE TABLE short(v F32_BLOB(1)); CREATE INDEX near_short ON short(libsql_vector_idx(v));"
         "CREATE TABLE long(v F32_BLOB(2)); CREATE INDEX near_long ON long(libsql_vector_idx(v));"
         "CREATE TABLE same(v F32_BLOB(1)); CREATE INDEX near_same ON same(libsql_vector_idx(v));"
         "INSERT INTO short VALUES ('[1]')")
    for sql in "INSERT INTO long SELECT * FROM short", "replace into main.long select all/**/* from short":
        refused(c, sql, "dimensions are different")
    assert c.ok("INSERT INTO same SELECT * FROM short")["rows_affected"] == 1


@scenario(shared=True)
def an_index_may_quote_its_function(c: Cluster) -> None:
    c.ok('CREATE TABLE quoted(v F32_BLOB(2)); CREATE INDEX near_quoted ON quoted("libsql_vector_idx"("v"))')
    refused(c, "INSERT INTO quoted VALUES ('[1]')", "dimensions are different")
    c.ok("INSERT INTO quoted VALUES ('[1,2]')")
    assert c.query("SELECT id FROM vector_top_k('near_quoted', '[1,1]', 1)").rows == [[1]]


@scenario(replicas=0, quick=True)
def the_nearest_are_exact_wherever_the_table_goes(c):
    draw = random.Random(8)
    vectors = {key: [draw.randint(-999, 999) for _ in range(20)] for key in range(1, 301)}
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, \"the v\" F32_BLOB(20)); INSERT INTO t VALUES (400, NULL), "
         "(401, zeroblob(80));"
         "CREATE INDEX cos ON t(libsql_vector_idx(\"the v\", 'max_neighbors=8'));"
         "CREATE INDEX odd ON t(libsql_vector_idx([the v], 'metric=l2')) WHERE id % 2 AND id < 400 -- partial")
    c.ok(statements=[{"sql": "INSERT INTO t VALUES (?, vector(?))", "params": [k, str(v)]} for k, v in vectors.items()])

    def check(cluster):
        for index, keys, distance in (("cos", vectors, cosine), ("main.ODD", range(1, 301, 2), math.dist)):
            rows = cluster.query("SELECT t.id FROM vector_top_k(?, ?, ?) AS k JOIN t ON t.rowid = k.id",
                                 [index, str(vectors[2]), 5.0]).rows
            assert sum(rows, []) == sorted(keys, key=lambda key: distance(vectors[key], vectors[2]))[:5]
        refused(cluster, "UPDATE t SET \"the v\" = '[1]'", "dimensions")
        cluster.check_integrity()

    check(c)
    assert c.query("SELECT count(*) FROM vector_top_k('cos', zeroblob(80), 999)").value == 301
    for arguments, why in (("'none', '[1]', 1", "no such vector index"), ("'cos', '[1]', 1", "same length"),
                           ("'cos', zeroblob(80), -1", "non-negative"), ("'cos'", "takes the name")):
        refused(c, "SELECT * FROM vector_top_k(%s)" % arguments, why)
    c.query("SELECT count(*) FROM generate_series(1, 1e9) s, vector_top_k('cos', randomblob(80 + 0 * s.value), 1)",
            timeout_ms=100).must_fail(504, "TIMEOUT")
    c.ok("CREATE TABLE w(k TEXT PRIMARY KEY, v F64_BLOB(1)) WITHOUT ROWID; CREATE INDEX wi ON "
         "w(libsql_vector_idx(v, 'metric=l2'));"
         "INSERT INTO w VALUES ('far', vector64('[9]')), ('near', vector64('[1]'))")
    assert c.query("SELECT * FROM vector_top_k('wi', vector64('[0]'), 1)").rows == [["near"]]
    for name in ("copy.sql", "copy.db"):
        path = os.path.join(c.ctx.directory, name)
        grizzly(c, "dump", "-o", path)
        c.ok("DROP TABLE t; DROP TABLE w")
        grizzly(c, "import", "--strict", path)
        check(c)
    check(restored(c, path, replicas=0)[0])
    copy = c.client().request("GET", "/db/backup?vacuum").body
    c.ok("DROP TABLE t")
    assert c.client().request("POST", "/db/load", copy).json == {"results": []}
    check(c)


@scenario(shared=True)
def an_index_cannot_be_unique(c: Cluster) -> None:
    """Its keys are the lengths, so INSERT OR REPLACE would delete every other row."""
    c.ok("CREATE TABLE single(v F32_BLOB(1))")
    refused(c, "CREATE UNIQUE INDEX near_single ON single(libsql_vector_idx(v))", "without UNIQUE")


@scenario(replicas=0)
def a_copy_in_a_trigger_is_checked(c: Cluster) -> None:
    copy = "INSERT INTO long SELECT * FROM short;"
    c.ok("CREATE TABLE short(v F32_BLOB(1)); CREATE INDEX near_short ON short(libsql_vector_idx(v));"
         "CREATE TABLE long(v F32_BLOB(2)); CREATE INDEX near_long ON long(libsql_vector_idx(v));"
         "CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE child(id REFERENCES parent ON DELETE CASCADE, n);"
         "INSERT INTO short VALUES ('[1]'); INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1, 0)")
    c.ok("UPDATE child SET n = 1")
    c.ok(f"CREATE TRIGGER updated AFTER UPDATE ON child BEGIN {copy} END;"
         f"CREATE TRIGGER deleted AFTER DELETE ON child BEGIN {copy} END;"
         f"CREATE TRIGGER failing BEFORE INSERT ON child BEGIN {copy} SELECT RAISE(FAIL, 'kept'); END")
    wrong = ("UPDATE child SET n = 1", "UPDATE child SET n = 2 RETURNING n", "DELETE FROM parent",
             "INSERT INTO child VALUES (1, 0)")
    refused_for_dimensions(c, wrong)
    c.ok("DROP TRIGGER updated; DROP TRIGGER deleted; DROP TRIGGER failing")
    refused(c, f"CREATE TEMP TRIGGER brief AFTER UPDATE ON child BEGIN {copy} END; UPDATE child SET n = 3",
            "dimensions are different")
    assert c.query("SELECT count(*) FROM long").value == 0


@scenario(shared=True)
def a_join_with_a_filter_searches_once(c: Cluster) -> None:
    c.ok("CREATE TABLE film(kind, v F32_BLOB(1)); CREATE INDEX by_kind ON film(kind);"
         "CREATE INDEX near_film ON film(libsql_vector_idx(v, 'metric=l2'));"
         "INSERT INTO film SELECT value % 2, vector(json_array(value)) FROM generate_series(1, 9)")
    for condition in "kind = 1", "kind IN (1, 2)", "film.rowid IN (5, 7, 9)":
        sql = f"SELECT id FROM vector_top_k('near_film', '[9]', 5) JOIN film ON film.rowid = id WHERE {condition}"
        assert c.query(sql).rows == [[9], [7], [5]], condition
        assert "vector_top_k" in c.query("EXPLAIN QUERY PLAN " + sql).rows[0][3]
