"""Writes that the router rewrites, and generated ids."""
from concurrent.futures import ThreadPoolExecutor

from support.group import Group
from support.harness import scenario

SCHEMA = """
CREATE TABLE a(id INTEGER PRIMARY KEY, v, w, oid DEFAULT 7);
CREATE TABLE b(k TEXT NOT NULL DEFAULT abc, n INT, twice AS (2 * n), v TEXT COLLATE NOCASE,
               PRIMARY KEY (k, v COLLATE BINARY));
CREATE TABLE plain(x, y); CREATE TABLE copied(x PRIMARY KEY NOT NULL, y);
CREATE VIEW large AS SELECT * FROM a WHERE id > 5;
"""
PARTITIONING = """
ALTER TABLE a PARTITION BY (id); ALTER TABLE b PARTITION BY (k); ALTER TABLE copied COPY TO ALL PARTITIONS"""


def series(count):
    return "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) " % count


WRITES = [
    ("INSERT INTO a(id, v) VALUES (9, 'x'), ('3', x'00'), (7.0, 1.5), (1, NULL), (-4, 2) RETURNING *", None),
    ("INSERT INTO a(v, rowid, oid) VALUES (?, ?, ?3), (?1, 20 + ?2, ?), (?3, 40, 0)", ["p", 11, 1, 2]),
    ("INSERT INTO a(id, v, id, v) VALUES (1, 1, 81, 2), (1, 1, 82, 2), (1, 1, 83, 2), (1, 1, 84, 2)", None),
    (series(30) + "INSERT OR IGNORE INTO a(id, v) SELECT 31 - i, i FROM n RETURNING id, v", None),
    (series(60) + "INSERT OR IGNORE INTO a(id, v) SELECT 61 - i, i FROM n", None),
    ("INSERT INTO a AS t(id, v) VALUES (1, :v), (70, :v), (2, :w), (70, 5) "
     "ON CONFLICT (id) DO UPDATE SET w = excluded.v || :w WHERE t.id <> 2 RETURNING id, w", {"v": 1, "w": "z"}),
    ("REPLACE INTO a SELECT id + 1, v, id, 0 FROM large ORDER BY id DESC LIMIT 5 RETURNING id; -- comment", None),
    ("INSERT INTO a(id) SELECT id FROM a WHERE 0 RETURNING v AS none", None),
    ("INSERT INTO a(id) VALUES (100), (101), (102), (9)", None),
    ("INSERT INTO a(id) VALUES (100), ('text')", None),
    ("WITH c AS (SELECT 200 AS i) INSERT INTO a(id) WITH d AS (SELECT 201) SELECT * FROM c UNION SELECT * FROM d",
     None),
    ("INSERT INTO a(id) VALUES (300 + abs(-1)); INSERT INTO a(id, v) VALUES (last_insert_rowid() + 1, changes())",
     None),
    ("INSERT INTO b(n, v) VALUES (1, 'v'), (2, 'V') RETURNING *", None),
    ("INSERT OR REPLACE INTO b VALUES (NULL, 3, 'v'), (7, 4, 'v'), ('7', 5, 'v'), ('Abc', 6, 'v') RETURNING *", None),
    ("INSERT INTO b SELECT 'k' || id, id, 'v' FROM a WHERE id < 20", None),
    ("INSERT INTO plain SELECT id, v FROM a WHERE id < 9 ORDER BY id RETURNING rowid, x", None),
    ("INSERT INTO copied SELECT id, count(*) OVER () FROM large ORDER BY id LIMIT 4 RETURNING *", None),
    ("UPDATE a SET w = (SELECT max(id) FROM a) + ? WHERE id IN (SELECT n FROM b WHERE n < ?)", [1, 9]),
    ("UPDATE b AS t SET n = n + 100 WHERE v = 'V' COLLATE BINARY AND n IN (SELECT x FROM plain) RETURNING twice", None),
    ("UPDATE a SET (v, w) = (SELECT k, twice FROM b WHERE n = a.id + 1 ORDER BY k), "
     "oid = 1 IS DISTINCT FROM 2 WHERE id < 30", None),
    ("UPDATE a SET (v, w) = (p.x, c.y) FROM plain p LEFT JOIN copied c USING (x) WHERE a.id = p.x + 40", None),
    ("UPDATE a AS b SET w = b.n + b.id FROM b WHERE n = id AND k > 'k'", None),
    ("UPDATE a SET w = a.z FROM copied JOIN (SELECT 1 AS id, ? AS z) AS a WHERE x = v", ["same alias"]),
    ("UPDATE copied SET y = z FROM (SELECT id AS x, id AS z FROM a WHERE id = 7) copied", None),
    ("WITH a AS (SELECT 50 AS id) DELETE FROM a WHERE id IN (SELECT id FROM a UNION SELECT x + 50 FROM plain)", None),
    ("DELETE FROM b WHERE n NOT IN (SELECT id FROM large WHERE id % 2) AND k > 'k'", None),
    ("UPDATE plain SET y = (SELECT count(*) FROM a WHERE id > x)", None),
    ("DELETE FROM copied WHERE x = (SELECT min(id) FROM large) RETURNING x", None),
    ("CREATE TABLE made AS SELECT a.id, b.*, n + 1, a.v FROM a JOIN b ON n = id WHERE id > ? ORDER BY id", [0]),
    ("CREATE TABLE IF NOT EXISTS made AS SELECT * FROM a", None),
]
CONTENT = """SELECT * FROM a ORDER BY id; SELECT * FROM b ORDER BY k, v COLLATE BINARY; SELECT * FROM copied ORDER BY x;
             SELECT rowid, * FROM plain"""


def shown(answer, sql):
    """b has rowids of its own in each partition."""
    hidden = ["lsn", "node", "time_ms", "remote", "request_id"] + ["last_insert_id"] * ("INTO b" in sql)
    return {key: value for key, value in answer.json.items() if key not in hidden}


@scenario(start=False, long=True)
def rewritten_writes_give_what_one_cluster_gives(ctx):
    g, one = Group(ctx, 3, settings={"http": {"body_bytes_max": 500000}}), ctx.cluster(replicas=0).start()
    g.ok(SCHEMA + PARTITIONING)
    one.ok(SCHEMA)
    for i, (sql, params) in enumerate(WRITES):
        ours, theirs = [(shown(c.query(sql, params), sql), shown(c.query(CONTENT), "")) for c in (g[i % 3 + 1], one)]
        assert ours[0] == theirs[0], sql
        assert ours[1] == theirs[1], sql
    for at in (1, 2):
        for sql in ("SELECT * FROM made", "SELECT sql FROM sqlite_schema WHERE name = 'made'"):
            assert g.query(sql, at=at).rows == one.query(sql).rows

    keys = g.keys_of(2, "a", "id", 3)
    assert not g.ok("REPLACE INTO a(id, v) VALUES (?, date('now')), (?, 2), (?, 3)", keys, at=2,
                    request_id="local").get("remote")
    g.ok("CREATE TABLE wide(id INTEGER PRIMARY KEY, %s); ALTER TABLE wide PARTITION BY (id); INSERT INTO wide VALUES %s"
         % (",".join("c%d" % i for i in range(300)), ",".join("(%d%s)" % (key, ",1" * 300) for key in range(9))))
    assert g.query("SELECT sum(c299) FROM wide").value == 9
    count = 1000 if ctx.sanitizer else 33000  # more than SQLite allows parameters
    values = ",".join("(%d, ?1)" % (1000 + i) for i in range(count))
    assert g.ok("INSERT INTO a(id, v) VALUES " + values, ["many"])["rows_affected"] == count
    assert g.query("SELECT count(*) FROM a WHERE v = 'many'").value == count

    # Each partition's share is larger than http.body_bytes_max.
    large = series(100) + "INSERT INTO b SELECT i, -1, zeroblob(40000) FROM n; SELECT count(*) FROM b WHERE n < 0"
    assert g.ok(large, at=2)["results"][1]["rows"] == [[100]]
    for path, body in [("/db/load", " "), ("/db/request?qualify_columns", '["SELECT id FROM a ORDER BY 1 LIMIT 1", '
                                                                          '"DELETE FROM plain"]')]:
        ours, theirs = [c.client().request("POST", path, body).json for c in (g[2], one)]
        assert ours == theirs, path


@scenario(start=False, timeout_s=90)
def generated_ids_are_unique(ctx):
    g = Group(ctx, 1, replicas=1)
    g.ok("""CREATE TABLE own(id INTEGER PRIMARY KEY AUTOINCREMENT, v); CREATE TABLE item(id INTEGER PRIMARY KEY, k INT);
            ALTER TABLE own PARTITION BY (id); ALTER TABLE item PARTITION BY (k);"""
         + series(600) + "INSERT INTO item(k) SELECT i FROM n;" + series(600) + "INSERT INTO own(v) SELECT 0 FROM n")
    g.ok("DELETE FROM own WHERE id > 300")
    ids = {"own": list(range(1, 601)), "item": list(range(1, 601))}
    g.replicas = 0
    g.add(*g.start_empty())
    g.rebalance()

    def generate(at):
        for k in range(4):
            for table, sql, params in [
                    ("own", "INSERT OR REPLACE INTO own(v) VALUES (?)", [k]),
                    ("own", "INSERT INTO own DEFAULT VALUES", None),
                    ("own", "REPLACE INTO own VALUES (?, 1), (NULL, 2)", [None]),
                    ("item", "REPLACE INTO item VALUES (?, ?)", [None, k]),
                    ("item", "INSERT INTO item(k) VALUES (1), (2), (3), (?)", [k])]:
                answer = g.ok(sql + " RETURNING id", params, at=at)
                ids[table] += [row[0] for row in answer["rows"]]
                assert answer["last_insert_id"] == answer["rows"][-1][0] < 2 ** 53

    with ThreadPoolExecutor(2) as pool:
        list(pool.map(generate, [1, 2]))
    answer = g.ok("INSERT INTO own(v) VALUES (1)", at=2)
    assert (answer["last_insert_id"] % 128 == 2) == (not answer.get("remote"))
    repeats = [g.ok(sql, at=at, request_id=sql)["last_insert_id"]
               for sql in ("INSERT INTO own(v) VALUES (2)", "INSERT INTO own(v) VALUES (3), (4)") for at in (1, 2)]
    assert repeats[0] == repeats[1] and repeats[2] == repeats[3]
    ids["own"] += [answer["last_insert_id"], repeats[0], repeats[2]]

    # Chosen ids lie where the next generated ones would: earlier, in the same request, and in the same statement.
    for at, sql in enumerate(["%s", "%s; REPLACE INTO own(v) VALUES (0), (0)", "%s UNION ALL SELECT NULL, 0"]):
        first = max(ids["own"]) // 128 * 128
        chosen = series(200) + "REPLACE INTO own SELECT %d + i * 128 + 1, 'chosen %d' FROM n" % (first, at)
        g.ok(sql % chosen)
        ids["own"] += [g.ok("REPLACE INTO own(v) VALUES (0)")["last_insert_id"]]
        assert g.query("SELECT count(*) FROM own WHERE v = 'chosen %d'" % at).value == 200
    g.ok("INSERT INTO own VALUES (?, 0)", [2 ** 53 - 1])

    g.ok("DELETE FROM own; DELETE FROM item")
    g[1].kill(g[1].master())
    g[1].wait(lambda: g.query("SELECT count(*) FROM own").ok, 20, "a new master")
    generate(1)
    assert all(len(set(found)) == len(found) for found in ids.values())
    for sql in ("INSERT INTO item VALUES (5, 1)", "INSERT INTO item(k, rowid) VALUES (1, NULL), (2, 5)",
                "INSERT INTO own SELECT grizzly_id('own'), 1"):
        answer = g.query(sql)
        assert answer.code == "FORBIDDEN" and "partition" in answer.message, sql


@scenario(start=False)
def an_insert_with_too_many_keys_to_lock_singly_runs_once(ctx):
    """One partition owns all keys. Only together do those that it reads and writes exceed CLAIM_KEYS_MAX."""
    g = Group(ctx)
    g.ok(SCHEMA + PARTITIONING)
    owned = g.query(series(30000) + "SELECT i FROM n WHERE grizzly_owns(i) LIMIT 10001", at=2).rows
    first, *keys = (key for key, in owned)
    assert len(keys) == 10000
    rows = "".join(", (%d, 0)" % key for key in keys[:5000])
    read = ", ".join(map(str, keys[5000:]))
    g.ok("INSERT INTO a(id, v) VALUES (%d, (SELECT count(*) FROM a WHERE id IN (%s)))%s" % (first, read, rows))
    assert g.query("SELECT count(*) FROM a").value == 5001
    g.ok("DELETE FROM a WHERE id IN (%s); REPLACE INTO a(id, v) VALUES (%d, 1)%s" % (read, first, rows))
    assert g.query("SELECT count(*), sum(v) FROM a").rows == [[5001, 1]]
