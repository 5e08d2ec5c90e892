"""Data that a token must not reach: the rows behind a view, other clients' responses and values, and deleted text."""
import json

from support import hrana
from support.feed import Stream
from support.group import Group
from support.harness import scenario
from support.protocols import PATHS
from support.tokens import add, ask, assert_denied, await_token, client_with

SETTINGS = {"mcp": True, "roles": {"page": {"select": ["pub", "nested", "shaped", "listed", "outer_*", "search"],
                                            "insert": ["notes"], "delete": ["pub", "listed"]},
                                   "editor": {"select": ["posts", "pub", "nested"]}}}
POSTS = """
    CREATE TABLE posts(id INTEGER PRIMARY KEY, is_public, body);%s
    CREATE VIEW pub AS SELECT id, body FROM posts WHERE is_public;
    CREATE VIEW nested AS SELECT * FROM pub;
    CREATE VIEW shaped AS SELECT id, json_extract('{}', body) AS part FROM posts WHERE is_public;
    CREATE VIEW listed(id, piece) AS SELECT id, json_extract('{}', body) FROM posts WHERE is_public;
    CREATE VIEW outer_renamed AS SELECT id, part AS piece FROM shaped;
    CREATE VIEW outer_twice AS SELECT * FROM (SELECT id, 1 AS part, shaped.part FROM shaped);
    CREATE TABLE notes(id);
    INSERT INTO posts VALUES (1, 1, '$.a'), (2, 0, 'the draft'), (3, 1, '$.b')"""
FAILING = ["json_extract('{}', body)", "'{}' -> '$[' || body", "\"json\"(body)", "body LIKE 'x' ESCAPE body",
           "abs(-9223372036854775806 - id)", "body REGEXP '('", "(SELECT 1 LIMIT 'x')"]
PROBE = "(id = 2 AND %s) OR id = 99"
PROBES = ["SELECT * FROM pub WHERE " + PROBE % failing for failing in FAILING] + [
    text % (PROBE % FAILING[0]) for text in (
        "SELECT id FROM main.nested AS n WHERE %s ORDER BY id", "SELECT id FROM ('pub') WHERE %s",
        "WITH w AS (SELECT * FROM pub) SELECT id FROM w WHERE %s", "SELECT 1 WHERE EXISTS (SELECT 1 FROM pub WHERE %s)",
        "SELECT id FROM pub WHERE 0 UNION SELECT id FROM pub WHERE %s")] + [
    "SELECT json_extract('{}', body) AS part FROM pub WHERE " + PROBE % "part",
    "SELECT id FROM shaped WHERE " + PROBE % "part",
    "SELECT id FROM listed WHERE " + PROBE % "piece",
    "SELECT id FROM outer_renamed WHERE " + PROBE % "piece",
    "SELECT id FROM outer_twice WHERE " + PROBE % "[part:1]",
    "SELECT ALL part p FROM shaped NOT INDEXED WHERE " + PROBE % "p",
    "WITH w(id, p) AS (SELECT * FROM shaped) SELECT id FROM w WHERE " + PROBE % "p",
    "SELECT id FROM pub WHERE " + PROBE % "body MATCH 'x'",
    "SELECT id FROM pub, (SELECT '%s' AS c) x WHERE %s" % ("x" * 50001, PROBE % "body LIKE 'x'.c")]


@scenario(replicas=1, settings=SETTINGS, cases={"cluster": (1, ""), "group": (2, ""),
                                                "partitioned": (2, "ALTER TABLE posts PARTITION BY (id);")})
def no_error_depends_on_a_row_that_a_view_hides(c, partitions, spread):
    token = add(c, "page", "page")
    last = Group(c.ctx, partitions, replicas=1, settings=SETTINGS, first=c)[partitions]
    c.ok(POSTS % spread)
    await_token(last, token)
    last.wait_converged()
    client = client_with(last, token, last.replicas()[0])
    responses = [(sql[:99], client.query(sql)) for sql in PROBES]
    assert [sql for sql, response in responses if response.http != 200 or response.rows != []] == []
    for path in PATHS:
        results = path.send(client, [PROBES[0], "SELECT 1"][:1 if path.only_reads else 2])
        assert not any("error" in result for result in results), (path.name, results)
    scalar = "(SELECT count(*) FROM pub WHERE %s)" % (PROBE % FAILING[0])
    response = client.query("SELECT %s, pub.id FROM pub WHERE body LIKE ? ORDER BY id" % scalar, params=["$%"]).must()
    assert (response["columns"], response["rows"]) == ([scalar, "id"], [[0, 1], [0, 3]])
    response = client.query("SELECT main.pub.id, main.pub.id + 1 FROM pub WHERE main.pub.body || '' = '$.a'").must()
    assert (response["columns"], response["rows"]) == (["id", "main.pub.id + 1"], [[1, 2]])
    for join in "(pub)ON pub.id", "((pub NOT INDEXED)) ON pub.id", "(pub) p ON p.id", "((pub), (SELECT 2)) ON pub.id":
        assert client.query("SELECT body FROM (SELECT 1 AS n) JOIN %s = n WHERE abs(id)" % join).rows == [["$.a"]], join
    copy = "INSERT INTO notes SELECT id FROM pub WHERE abs(id) = 1"
    client.query(copy, request_id="copy").must()
    assert c.query(copy, request_id="copy").must()["repeated"]  # The first token's request gets no barrier.
    assert "bad JSON path" in client.query("SELECT 1 FROM pub WHERE json_extract('{}', 'x' || id)").text


@scenario(replicas=0, settings=SETTINGS)
def a_view_keeps_its_rows_from_writes_live_queries_and_the_past(c):
    c.ok(POSTS % "" + "; CREATE TRIGGER gone INSTEAD OF DELETE ON pub BEGIN DELETE FROM posts WHERE id = old.id; END")
    c.ok("START FEED")
    page, editor = add(c, "page", "page"), add(c, "editor", "editor")
    for sql in ("SELECT body FROM pub WHERE id = 1", "SELECT json_quote(body) FROM pub WHERE id = 1 AND body LIKE '$%'",
                "SELECT * FROM shaped WHERE id = 1 ORDER BY abs(id) LIMIT 1 OFFSET 0",
                "SELECT piece FROM listed WHERE id = 1", "SELECT * FROM outer_renamed WHERE id IN (1, 2)"):
        assert "SCAN" not in json.dumps(ask(c, page, "EXPLAIN QUERY PLAN " + sql).rows), sql
    assert "the draft" in ask(c, editor, PROBES[0]).text  # It may read that row anyway.
    assert ask(c, page, "SELECT 1 FROM pub, json_each j WHERE pub.id = 2 AND j.json = body").rows == []
    with Stream(client_with(c, page), "/watch", sql=PROBES[0]) as live:
        assert next(iter(live))["rows"] == []
    assert_denied(ask(c, page, "DELETE FROM pub WHERE " + PROBE % FAILING[0]), "hidden row")
    assert_denied(ask(c, page, "DELETE FROM listed WHERE " + PROBE % "piece"), "hidden row")
    ask(c, page, "DELETE FROM pub WHERE id IN (2, 3)").must()
    with hrana.fails("SQLITE_AUTH", "hidden row"):
        hrana.Stream(client_with(c, page), "/parallel/v3").ask({"type": "execute", "stmt": {
            "sql": "SELECT * FROM pub /*grizzly FOR UNION %s*/" % PROBES[0], "lock": "advisory"}})

    lsn = c.ok("UPDATE posts SET is_public = 1 WHERE id = 2")["lsn"]
    c.ok("UPDATE posts SET is_public = 0 WHERE id = 2")
    for sql in "SELECT id FROM pub", "SELECT id FROM nested", "SELECT 1 WHERE (2, '') IN main.pub":
        assert_denied(ask(c, page, sql, as_of=lsn), "as_of", "right select")
    assert ask(c, editor, "SELECT id FROM nested", as_of=lsn).rows == [[1], [2]]


@scenario(replicas=0, settings=SETTINGS)
def a_view_can_be_searched_and_can_replace_a_table(c):
    c.ok(POSTS % "" + """; CREATE TABLE outer_new(id, part); CREATE VIRTUAL TABLE words USING fts5(word);
        INSERT INTO words VALUES ('bear'), ('bear'), ('cub');
        CREATE VIEW search AS SELECT id, word, words FROM posts JOIN words ON words.rowid = id WHERE is_public""")
    client = client_with(c, add(c, "page", "page"))
    assert client.query("SELECT id FROM search s WHERE s.words MATCH ? ORDER BY id", params=["bear"]).rows == [[1]]
    for search in "words = 'bear'", "(words MATCH 'be' || '*')":
        assert client.query("SELECT id FROM search WHERE " + search).rows == [[1]]
    c.ok("""CREATE VIEW outer_words AS SELECT id, words AS w FROM search;
        CREATE VIEW outer_both AS SELECT * FROM outer_words UNION ALL SELECT id, words FROM search WHERE id > 1;
        CREATE VIEW outer_json AS SELECT value, json FROM pub, json_each WHERE value = pub.id;
        CREATE VIEW outer_plain AS SELECT id, word, upper(word) AS big, value FROM search, generate_series(1, 1)""")
    searches = ["SELECT 1 FROM " + text for text in (
        "search WHERE words = 'bear' AND id = 1", "json_each('[\"bear\"]'), search WHERE value = words",
        "(SELECT words AS w FROM search) WHERE w IN ('bear', 'elk')", "search WHERE (words, id) = ('bear', 1)",
        "(WITH t(a, b, w) AS (SELECT * FROM search) SELECT a FROM t WHERE w = 'bear')",
        "search JOIN (SELECT 'bear' AS words, 1 AS id) USING (words, id)",
        "search NATURAL JOIN (SELECT 'bear' AS 'words')", "outer_words WHERE (w, id) = ('bear', 1)",
        "outer_both WHERE (w, id) = ('bear', 1)", "outer_json WHERE json = '[1, 2]' AND value = 1")]
    assert [sql for sql in searches if c.query(sql).rows != [[1]]] == []
    assert [sql for sql in searches if "only condition" not in client.query(sql).text] == []
    assert client.query("SELECT id FROM outer_plain WHERE word = 'bear' AND big = 'BEAR' AND value = 1").rows == [[1]]
    for view in "search", "outer_plain":
        assert_denied(client.query("SELECT id FROM %s WHERE %s" % (view, PROBE % "word MATCH '('")), "only condition")

    probe = "SELECT id FROM outer_new WHERE " + PROBE % "part"
    assert client.query(probe).rows == []
    c.ok("DROP TABLE outer_new; CREATE VIEW outer_new AS SELECT * FROM shaped")
    assert client.query(probe).rows == []


@scenario(replicas=0)
def a_client_leaves_nothing_for_the_others(c):
    c.ok("CREATE TABLE t(a); INSERT INTO t SELECT 'a private note' FROM generate_series(1, 1000)")
    for _ in range(2):
        assert c.query("DELETE FROM t WHERE rowid = 1 RETURNING a", request_id="once").value == "a private note"
    other = add(c, "other", "write")
    assert ask(c, other, "DELETE FROM t WHERE rowid = 1 RETURNING a", request_id="once").must()["repeated"]
    assert ask(c, other, "DELETE FROM t", request_id="once").must_fail(400, "BAD_REQUEST")["reason"] == "key_reused"
    reader = add(c, "viewer", "read")
    assert_denied(ask(c, reader, "DELETE FROM t WHERE rowid = 1 RETURNING a", request_id="once"))
    assert ask(c, reader, "SELECT request_id, answer FROM _grizzly_receipts").rows == [["once", None]]
    for join in "FULL JOIN _grizzly_receipts USING (answer)", "NATURAL FULL JOIN '_grizzly_receipts'":
        ask(c, reader, "SELECT answer FROM (SELECT 1 AS answer) " + join).must_fail(403, "FORBIDDEN")
    c.ok(c.query("SELECT sql FROM sqlite_schema WHERE name = '_grizzly_receipts'").value.replace("_grizzly_", "my_"))
    ask(c, other, "INSERT INTO my_receipts SELECT * FROM _grizzly_receipts").must_fail(403, "FORBIDDEN")

    for pragma in "temp.user_version = 77", "'TEMP'.application_id(77)":
        refusal = c.query("DELETE FROM t WHERE 0; PRAGMA " + pragma).must_fail(403, "FORBIDDEN")
        assert "temporary table" in refusal["message"]
    for value in "ON", "2", "FAST":
        assert "VACUUM" in c.query("PRAGMA secure_delete = " + value).must_fail(403, "FORBIDDEN")["message"]
    c.ok("PRAGMA query_only = fast")  # SQLite takes that word for "off" in any other PRAGMA.
    c.ok("UPDATE t SET a = 'an erased note'")
    c.ok("DELETE FROM t")
    assert b"an erased note" in c.client().request("GET", "/backup").body
    c.ok("VACUUM")
    assert b"an erased note" not in c.client().request("GET", "/backup").body
