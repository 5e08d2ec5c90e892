"""SELECTs over several partitions: a group and a plain cluster with the same rows give the same responses."""
from support.group import Group
from support.harness import scenario

SCHEMA = """
CREATE TABLE cust(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, city VARCHAR(20), score DECIMAL(4, 1));
CREATE TABLE ord(cid INTEGER, no INTEGER, item INTEGER, q INTEGER, PRIMARY KEY(cid, no));
CREATE TABLE tag(k TEXT COLLATE NOCASE PRIMARY KEY, n INTEGER) WITHOUT ROWID;
CREATE TABLE lone(k INTEGER PRIMARY KEY, x, dbstat);
CREATE TABLE item(id INTEGER PRIMARY KEY, title TEXT);
CREATE TABLE place(id INTEGER PRIMARY KEY, v F32_BLOB(2));
CREATE INDEX place_v ON place(libsql_vector_idx(v));
CREATE INDEX ord_item ON ord(item);
CREATE VIRTUAL TABLE note USING fts5(body);
CREATE VIEW head AS SELECT cid, no FROM ord ORDER BY no, cid LIMIT 5;
CREATE VIEW best AS SELECT h.cid, c.name FROM head h JOIN cust c ON c.id = h.cid + 1;
CREATE VIEW sold AS SELECT item, sum(q) AS s FROM ord GROUP BY item;
CREATE VIEW spent AS SELECT cid, sum(q) AS s FROM ord GROUP BY cid;
CREATE VIEW found AS SELECT rowid AS id, bm25(note) AS weight FROM note WHERE note MATCH 'bear';
"""
SPREAD = """
ALTER TABLE cust PARTITION BY (id); ALTER TABLE ord PARTITION BY (cid); ALTER TABLE tag PARTITION BY (k);
ALTER TABLE lone PARTITION BY (k); ALTER TABLE item COPY TO ALL PARTITIONS
"""
ROWS = """
INSERT INTO cust SELECT value, 'Name' || (value % 7), 'city' || (value % 3), value / 2.0 FROM generate_series(1, 60);
INSERT INTO ord SELECT value % 50, value, value % 5, value * 7 % 1009 FROM generate_series(1, 1000);
INSERT INTO tag VALUES ('a', 1), ('7', 2), ('07', 3), ('B', 4), ('8.0', 5);
INSERT INTO lone VALUES (1, 'only', 2);
INSERT INTO item VALUES (1, 'honey'), (2, 'fish'), (9, 'unsold');
INSERT INTO place VALUES (3, vector('[1, 0]')), (4, vector('[0, 1]')), (5, vector('[1, 1]'));
INSERT INTO note(rowid, body) VALUES (3, 'a brown bear'), (4, 'bear bear cub'), (5, 'a fox'), (6, 'no owl'), (7, 'elk');
"""

# Each statement with the way that it takes. None: any.
SELECTS = [
    ("one", "SELECT * FROM cust WHERE id = '7'"),
    ("one", "SELECT * FROM cust WHERE id = 7.0"),
    ("one", "SELECT * FROM tag WHERE k = 7"),
    ("one", "SELECT * FROM tag WHERE k = 'A'"),
    ("general", "SELECT k, id FROM tag JOIN cust ON id = k ORDER BY k"),
    ("split", "SELECT id FROM cust WHERE id = CASE WHEN score > 9 THEN 30 ELSE 2 END ORDER BY 1"),
    ("split", "SELECT id FROM cust WHERE id = coalesce(nullif(score * 2, 4), 1) ORDER BY 1 LIMIT 5"),
    ("general", "SELECT count(*) FROM cust a JOIN ord b ON b.cid IS a.id"),
    ("general", "SELECT * FROM head WHERE cid = 9"),
    ("general", "SELECT * FROM best ORDER BY 1"),
    ("split", "SELECT count(*), x FROM lone"),
    ("split", "SELECT max(q), no, avg(q), sum(q) FROM ord"),
    ("split", "SELECT avg(q), sum(q), total(q), count(*) FROM ord WHERE q < 0"),
    ("general", "SELECT title, count(no) FROM item LEFT JOIN ord ON item = item.id GROUP BY 1 ORDER BY 1"),
    ("split", "SELECT city, title, sum(q) FROM cust c JOIN ord ON cid = c.id JOIN item i ON i.id = item GROUP BY 1, 2"),
    ("split", "SELECT c.*, c.name FROM cust c ORDER BY score DESC LIMIT 3 OFFSET 2"),
    ("general", "SELECT id, rank() OVER (PARTITION BY city ORDER BY id DESC) FROM cust ORDER BY id"),
    ("general", "SELECT rowid, main.cust.name FROM cust ORDER BY 1 LIMIT 2"),
    ("general", "SELECT * FROM (SELECT no FROM ord ORDER BY q DESC LIMIT 4 OFFSET 3) ORDER BY 1"),
    ("general", "SELECT count(*) FROM (SELECT DISTINCT item FROM ord ORDER BY item)"),
    ("general", "SELECT count(*) FROM ord INDEXED BY ord_item, place WHERE item = 1 OR cid = 7"),
    ("general", "SELECT count(*), count(id), count(no) FROM cust FULL JOIN ord ON id = q"),
    ("general", "SELECT sum((SELECT count(*) FROM ord b WHERE b.q < a.q)) FROM ord a"),
    ("general", "WITH RECURSIVE up(n) AS (SELECT 1 UNION SELECT no FROM up, ord WHERE no BETWEEN n AND n + 1) "
                "SELECT count(*) FROM up"),
    ("general", "SELECT name, value FROM cust, json_each(json_array(score, city)) WHERE score < 2 ORDER BY 1, 2"),
    ("general", "SELECT name, highlight(note, 0, '<', '>'), bm25(n.note, 2.0) FROM note n JOIN cust ON id = n.rowid "
                "WHERE note MATCH 'bear' ORDER BY rank"),
    ("general", "SELECT name, body FROM note('fox') JOIN cust ON id = note.rowid"),
    ("general", "SELECT * FROM found JOIN cust USING (id) ORDER BY weight"),
    ("general", "SELECT name FROM vector_top_k('place_v', '[1, 0.1]', 2) t JOIN cust ON cust.id = t.id ORDER BY 1"),
    ("general", "SELECT s.name, k FROM sqlite_schema s, tag WHERE length(s.name) = n + 2 ORDER BY 1"),
    (None, "SELECT p.name, k FROM tag JOIN pragma_table_info('cust') p ON p.cid = n ORDER BY 1"),
    ("general", "SELECT count(*) FROM 'sqlite_master', lone WHERE type = 'view'"),
    ("general", "SELECT dbstat FROM lone, place WHERE dbstat > 1"),
    ("general", "SELECT count(*) FROM cust WHERE city IN (SELECT upper(city) COLLATE NOCASE FROM cust)"),
    ("general", "SELECT count(*) FROM (SELECT 1 FROM cust, place WHERE city = 'CITY1' COLLATE NOCASE OR "
                "city = 'CITY2' COLLATE NOCASE)"),
    ("split", "SELECT sum(9223372036854775807 / 59 + id * 0) FROM cust"),
    ("split", "SELECT id FROM cust WHERE json(name) > 0"),
    ("general", "SELECT * FROM (SELECT json(name) FROM cust)"),
    ("general", "WITH cust AS (SELECT no AS id FROM ord) SELECT (SELECT max(id) FROM cust), count(*) FROM best"),
    ("general", 'SELECT id, (SELECT count(*) FROM ord WHERE q < "score") FROM cust ORDER BY 1'),
    ("general", "SELECT (SELECT max(c.id) FROM item c WHERE c.id < score), (SELECT max(q) FROM ord) FROM cust c "
                "ORDER BY id LIMIT 9"),
    ("general", 'SELECT "(SELECT max(q) FROM ord)" FROM (SELECT (SELECT max(q) FROM ord))'),
    ("general", "SELECT count(*) FROM ord UNION SELECT count(*) FROM cust ORDER BY count(*)"),
    ("general", "SELECT iif(k = 1, 0, (SELECT max(json(name)) FROM cust)) FROM lone"),
    ("general", "WITH r AS (SELECT random() AS x FROM cust) SELECT count(*) FROM r a JOIN r b USING (x)"),
    ("general", "SELECT count(*) FROM cust WHERE 0 BETWEEN 0 AND id IN (SELECT cid FROM ord)"),
    ("general", "SELECT count(*) FROM cust WHERE id IN (SELECT k FROM tag)"),
    ("general", "SELECT count(*) FROM cust JOIN spent ON id = cid OR id = 1"),
    ("general", "SELECT * FROM spent LIMIT 3"),
    ("general", "SELECT json_group_array(s) FROM (SELECT * FROM spent)"),
    ("general", "SELECT count(*), x FROM (SELECT 5 AS x FROM ord WHERE q < 0)"),
    ("general", "SELECT CASE WHEN ok THEN j END FROM (SELECT json_valid(name) ok, name ->> 'a' j FROM cust)"),
    ("general", "SELECT julianday('now') = (SELECT max(julianday('now')) FROM ord)"),
    ("general", "SELECT (SELECT sum(q+1) + sum(q+1) + max(no) FROM ord), "
                "(SELECT sum(q+1) + sum(q + 1) + max(no) FROM ord)"),
    ("general", "SELECT " + ", ".join("(SELECT count(*) FROM ord WHERE q > %d)" % n for n in range(110))),
    ("general", "SELECT lower(max(k)), max(k || ''), lower(max(+k)), max(k COLLATE BINARY) FROM tag"),
    ("general", "SELECT id, sum(id) OVER w FROM cust WINDOW w AS (ORDER BY id) ORDER BY 1 LIMIT 2"),
    ("general", "SELECT * FROM (SELECT rank() OVER (ORDER BY id) AS r FROM cust)"),
    ("general", "SELECT * FROM (SELECT cid, sum(q), max(no) + cid FROM ord GROUP BY cid) ORDER BY 2, 1"),
    ("general", 'SELECT "sum(q)" FROM (SELECT sum(q) FROM ord)'),
    ("general", "SELECT count(*) FROM ord UNION ALL SELECT count(*) FROM cust WHERE id > 7 ORDER BY 1"),
    ("general", "SELECT * FROM (SELECT a.id, b.id, a.city AS [true] FROM cust a JOIN cust b USING (id)) ORDER BY 1"),
    ("general", 'SELECT "id:1" FROM (SELECT c.id, i.id FROM cust c, item i ORDER BY c.score, i.id LIMIT 4)'),
    *((None, "SELECT * FROM (" * n + "SELECT avg(q) AS a FROM ord" + ")" * n) for n in (8, 14, 60, 99, 120, 250)),
    *((None, "SELECT * FROM (" * n + "SELECT avg(q) FROM ord" + ")" * n) for n in range(8, 15)),
]
# The most rows that another partition may send for each statement, and its parameters.
PUSHED_DOWN = [
    (1, "SELECT * FROM (SELECT count(), sum(q) FROM ord)"),
    (1, "SELECT count(*) FROM ord a JOIN ord b USING (cid)"),
    (1, "WITH big AS (SELECT q * 2 AS x FROM ord WHERE q > ?) SELECT sum(x) FROM big", 5),
    (1, "SELECT max(s) FROM spent JOIN cust ON id = cid"),
    (1, "SELECT count(*) FROM cust WHERE id NOT IN (SELECT cid FROM ord GROUP BY cid HAVING sum(q) > 9999)"),
    (1, "SELECT ?, s FROM sold WHERE item = ?", "x", 3),
    (1, "SELECT * FROM (SELECT item, sum(q + ?) FROM ord WHERE q > ? GROUP BY item) WHERE item = ?", 1, 2, 3),
    (5, "SELECT * FROM sold WHERE s = (SELECT max(s) FROM sold)"),
    (2, "SELECT count(*) FROM ord UNION ALL SELECT count(*) FROM cust WHERE id > ?", 7),
    (6, "SELECT item FROM ord GROUP BY item HAVING avg(q) > (SELECT avg(q) FROM ord)"),
    (10, "SELECT (SELECT sum(q) FROM ord WHERE ord.q = q.id) FROM cust q ORDER BY id DESC LIMIT 2"),
    # Prisma's count(), aggregate() and findMany() with _count
    (1, "SELECT COUNT(*) FROM (SELECT `main`.`ord`.`no` FROM `main`.`ord` WHERE 1=1 LIMIT ? OFFSET ?) AS sub", -1, "0"),
    (1, "SELECT SUM(q) FROM (SELECT main.ord.q FROM main.ord ORDER BY main.ord.q ASC LIMIT ? OFFSET ?) sub", -1.0, 0),
    (1, "SELECT COUNT(*) FROM (SELECT main.cust.id FROM main.cust WHERE EXISTS(SELECT t0.cid FROM main.ord AS t0 "
        "WHERE (t0.q > ? AND (main.cust.id) = (t0.cid))) LIMIT ? OFFSET ?) AS sub", 990, -1, "0"),
    (3, "SELECT main.cust.id, COALESCE(a.n, 0) FROM main.cust LEFT JOIN (SELECT main.ord.cid, COUNT(*) AS n "
        "FROM main.ord WHERE 1=1 GROUP BY main.ord.cid) AS a ON (main.cust.id = a.cid) WHERE 1=1 "
        "ORDER BY main.cust.id ASC LIMIT ? OFFSET ?", "2", "1"),
    # drizzle's findMany() with a relation by the key, and by another column
    (2, 'select "id", (select coalesce(json_group_array(json_array("no", "q")), json_array()) as "data" from "ord" '
        '"cust_ord" where "cust_ord"."cid" = "cust"."id") as "ord" from "cust" "cust" order by "cust"."id" limit ?', 2),
    *((most, 'select "no", (select json_array("id", "name") as "data" from (select * from "cust" "ord_cust" where '
             '"ord_cust"."id" = "ord"."%s" limit ?) "ord_cust") as "cust" from "ord" "ord" where "ord"."q" > ? '
             'order by "ord"."q" desc limit ? offset ?' % by, 1, 3, 2, 4) for most, by in [(6, "cid"), (10, "item")]),
]
REQUESTS = [
    {"sql": "SELECT id + :n FROM cust UNION SELECT 1 ORDER BY id + :n LIMIT 2", "params": {"n": 1}},
    {"sql": "SELECT ?, city, count(*) FROM cust WHERE id > ? GROUP BY 2 LIMIT ?", "params": ["x", 5, 2]},
    {"sql": "SELECT snippet(note, 0, :a, :a, '', :n), :n FROM note, cust WHERE note = :word AND id = note.rowid",
     "params": {"a": "'", "n": 2, "word": "fox"}},
    {"sql": "BEGIN; SELECT count(*) FROM ord; SELECT name FROM cust WHERE id = ?; PRAGMA table_info(tag); SELECT ?; "
            "SELECT * FROM best ORDER BY 1; COMMIT", "params": [3, 4]},
    {"sql": "SELECT count(*) FROM ord; SELECT json(name) FROM cust WHERE id = 3; SELECT json(city) FROM cust"},
    {"sql": "SELECT count(*) FROM ord; SELECT nothing FROM cust"},
    {"statements": [{"sql": "SELECT min(id) FROM cust"}]},
    {"sql": "SELECT name, name, id FROM cust ORDER BY id LIMIT 2", "format": "objects"},
    {"sql": "SELECT c.id, o.no FROM cust c, ord o WHERE cid = id ORDER BY 2 LIMIT 2", "column_names": "qualified"},
    {"sql": "SELECT no, printf('%.300c', 'x') FROM ord ORDER BY no"},
]


def essence(answer):
    return answer.http, {k: v for k, v in answer.json.items() if k not in ("lsn", "node", "time_ms", "remote")}


def rows_sent(answer):
    return [node["rows"] for node in answer["remote"]]


@scenario(start=False, long=True)
def selects_answer_as_one_cluster_does(ctx):
    g, plain = Group(ctx, 3), ctx.cluster(replicas=0).start()
    plain.ok(SCHEMA + ROWS)
    g.ok(SCHEMA + SPREAD)
    g.ok(ROWS)

    for i, request in enumerate([{"sql": sql} for _, sql in SELECTS] + REQUESTS):
        assert essence(g.query(at=i % 3 + 1, **request)) == essence(plain.query(**request)), request
    for way, sql in SELECTS:
        assert way in (None, g.explain(sql)[0][0]), sql

    for most, sql, *params in PUSHED_DOWN:
        answer = g.query(sql, params)
        assert essence(answer) == essence(plain.query(sql, params)), sql
        assert max(rows_sent(answer.json)) <= most, (sql, answer)

    script = "UPDATE ord SET q = q + no; SELECT * FROM sold ORDER BY 1; SELECT max(s) FROM spent"
    assert g.ok(script)["results"][1:] == plain.ok(script)["results"][1:]

    assert g.explain("SELECT count(*) FROM ord") == [("split", "1,2,3"), ("split", "1")]
    assert rows_sent(g.ok("SELECT item, avg(q) FROM ord GROUP BY item")) == [5, 5]
    assert rows_sent(g.ok("SELECT * FROM ord ORDER BY q LIMIT 3", at=2)) == [3, 3]
    key, = g.keys_of(3, "cust", "id")
    looked_up = g.ok("SELECT name FROM lone CROSS JOIN cust ON id = lone.k + ?", [key - 1])
    assert looked_up["rows"] == [["Name%d" % (key % 7)]]
    assert sum(rows_sent(looked_up)) <= 2

    g[3].stop()
    for sql in ("SELECT count(*) FROM ord", "SELECT * FROM head"):
        answer = g.query(sql)
        assert answer.code == "REMOTE_ERROR" and "partition 3" in answer.message, answer


@scenario(start=False)
def a_statement_that_is_not_plain_fetches_its_tables_once(ctx):
    g, plain = Group(ctx, 3), ctx.cluster(replicas=0).start()
    plain.ok(SCHEMA + ROWS)
    g.ok(SCHEMA + SPREAD)
    g.ok(ROWS)
    g.ok("CREATE VIEW ranked AS SELECT id, rank() OVER (ORDER BY score) AS r FROM cust")
    for sql, way, reason in [
            ("SELECT rank() OVER () FROM cust WHERE id = 3", "one", None),
            ("SELECT count(*) FROM cust", "split", None),
            ("SELECT * FROM cust JOIN ord ON q = id", "general", None),
            ("SELECT id FROM cust UNION SELECT cid FROM ord", "general", "UNION"),
            ("SELECT * FROM ranked", "general", "ranked"),
            ("UPDATE cust SET score = random() WHERE city = 'a' COLLATE NOCASE", "split", None),
            ("DELETE FROM cust WHERE random() % 10 = 0", "general", "random"),
            ("INSERT INTO lone(k) SELECT row_number() OVER () FROM ord", "general", "OVER")]:
        rows = g.ok("EXPLAIN PARTITIONS " + sql, format="objects")["rows"]
        assert {(row["way"], row["reason"]) for row in rows} == {(way, reason)}, sql

    # The most rows and requests for each other partition.
    key, = g.keys_of(3, "cust", "id")
    for rows, requests, sql, *params in [
            (1060, 4, "SELECT count(*) FROM cust JOIN ord ON q = id WHERE (city, no) > ('a', 0)"),
            (1060, 4, "SELECT sum((SELECT count(*) FROM ord WHERE q = id COLLATE BINARY)) FROM cust"),
            (9, 3, "SELECT no, rank() OVER (ORDER BY no) FROM ord WHERE no < ?", 10),
            (1, 3, "SELECT x FROM lone UNION SELECT name FROM cust WHERE id = ? AND city > ''", key)]:
        answer = g.query(sql, params)
        assert essence(answer) == essence(plain.query(sql, params)), sql
        assert all(node["rows"] <= rows + 1 and node["requests"] <= requests for node in answer.json["remote"]), sql

    write = "DELETE FROM ord WHERE no IN (SELECT no FROM (SELECT no, row_number() OVER (PARTITION BY item ORDER BY q) "\
            "AS n FROM ord) WHERE n > 2); SELECT * FROM ord ORDER BY no"
    assert g.ok(write)["results"][1]["rows"] == plain.ok(write)["results"][1]["rows"]
