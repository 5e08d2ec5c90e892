"""rqlite's /db/backup, /db/load and /boot, and libSQL's /dump."""
import concurrent.futures
import gzip
import math
import os
import random
import socket
import sqlite3
import struct
import zlib

from support.backups import ACCOUNTS, EACH, Transfers, open_bank
from support.client import raw_exchange, read_to_end, status_of
from support.harness import scenario
from support.hrana import open_stream
from support.long_writes import INDEX_STEPS
from support.tokens import add

LIMIT = 48 << 20
SHARED = {"settings": {"http": {"body_bytes_max": 1 << 20}, "store": {"transaction_bytes_max": LIMIT}}}
EMPTY_SCRIPT = b"PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCOMMIT;\n"
SCHEMA = """
CREATE TABLE child(parent REFERENCES "o'dd ""name%"(id) ON DELETE CASCADE, note TEXT UNIQUE ON CONFLICT IGNORE);
CREATE TABLE "o'dd ""name%"(id INTEGER PRIMARY KEY AUTOINCREMENT, "a b", twice AS (id * 2), kept AS (-id) STORED);
CREATE TABLE anything(v);
CREATE TABLE keyed(k TEXT PRIMARY KEY, v REAL CHECK (v > 0)) WITHOUT ROWID;
CREATE TABLE seen(what);
CREATE INDEX by_value ON keyed(v DESC) WHERE v > 1 -- a comment
;
CREATE VIRTUAL TABLE words USING fts5(body);
CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1);
CREATE VIEW counted AS SELECT count(*) AS n FROM keyed;
CREATE TRIGGER notes AFTER INSERT ON keyed BEGIN INSERT INTO seen VALUES (new.k); END;
INSERT INTO "o'dd ""name%"("a b") VALUES ('one'), ('two'), ('gone');
DELETE FROM "o'dd ""name%" WHERE id = 3;
INSERT INTO child(rowid, parent, note) VALUES (7, 1, 'a'), (90, 55, 'without a parent');
INSERT INTO keyed VALUES ('x', 1.5), ('y', 2);
INSERT INTO words VALUES ('brown bears'), ('polar bears');
INSERT INTO boxes VALUES (1, 0, 5), (2, 7, 9);
ANALYZE;
PRAGMA user_version = 12;
PRAGMA application_id = 34;
CREATE VIEW open_comment AS SELECT 1 AS one /* to the end"""
VALUES = [None, 0, -2 ** 63, 2 ** 63 - 1, 0.1, 1.0, -0.0, 5e-324, 1.7976931348623157e308, math.inf, -math.inf, "", b"",
          "it's", "a\0b", "line\r\nline\n.quit\n", "Bär \U0001F43B", bytes(range(256))]


def make_file(c, script, rows=()):
    path = os.path.join(c.ctx.directory, "made.db")
    db = sqlite3.connect(path, isolation_level=None)
    db.executescript(script)
    if rows:
        db.execute("BEGIN")
        db.executemany("INSERT INTO anything VALUES (?)", ((v,) for v in rows))
        db.execute("COMMIT")
    db.close()
    with open(path, "rb") as f:
        data = f.read()
    os.remove(path)
    return data


def contents(c, data):
    """All that a SQLite file has, but for the cluster's own tables and the samples that some builds' ANALYZE takes."""
    path = os.path.join(c.ctx.directory, "seen.db")
    with open(path, "wb") as f:
        f.write(data)
    db = sqlite3.connect(path)
    db.text_factory = lambda raw: raw.decode(errors="surrogateescape")
    assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
    found = {name: db.execute("PRAGMA " + name).fetchone() for name in ("user_version", "application_id")}
    for kind, name, sql in db.execute("SELECT type, name, sql FROM sqlite_schema "
                                      "WHERE tbl_name NOT GLOB '_grizzly_*' AND name <> 'sqlite_stat4'"):
        query = 'SELECT %s* FROM "%s"' % ("rowid, " if name == "child" else "", name.replace('"', '""'))
        rows = db.execute(query).fetchall() if kind in ("table", "view") else []
        found[name] = ((sql or "").rstrip("\n*/"), sorted(map(repr, rows)))
    db.close()
    os.remove(path)
    return found


def get(c, path, node=None):
    answer = c.client(node).request("GET", path)
    assert answer.http == 200, (path, answer.http, answer.text[:300])
    return answer


def load(c, body, node=None, path="/db/load", headers=None):
    return c.client(node).request("POST", path, body, headers)


def replace(c, body, *more, **options):
    answer = load(c, body, *more, **options)
    assert (answer.http, answer.json) == (200, {"results": []}), answer.text[:500]


def present(c):
    return contents(c, get(c, "/db/backup").body)


def head_of(c, more, token=None):
    return b"POST /db/load HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n%s\r\n" % (
        (token or c.token).encode(), more)


@scenario(shared=True)
def everything_comes_back_exactly(c):
    replica = c.replicas()[0]
    rng = random.Random(1)
    reals = [v for v in struct.unpack("4000d", rng.randbytes(32000)) if not math.isnan(v)]
    original = make_file(c, SCHEMA + "*/; INSERT INTO anything VALUES (CAST(x'ff80c3' AS TEXT))", VALUES + reals)
    expected, nothing = contents(c, original), make_file(c, "PRAGMA user_version = 0")
    first = c.ok("CREATE TABLE former(a); CREATE TABLE grizzly_import(a)", request_id="before the load")
    assert "grizzly" not in get(c, "/dump").text
    replace(c, original, replica)
    assert present(c) == expected
    assert c.ok("CREATE TABLE former(a); CREATE TABLE grizzly_import(a)",
                request_id="before the load")["lsn"] == first["lsn"], "the receipts must stay"
    assert c.query("SELECT rowid FROM words('polar')", node=replica).rows == [[2]]
    c.query("INSERT INTO child VALUES (56, 'b')").must_fail(409, "CONSTRAINT")

    file, script = get(c, "/db/backup", replica), get(c, "/db/backup?fmt=sql", replica)
    assert [a.headers["Content-Type"] for a in (file, script)] == ["application/octet-stream", "application/sql"]
    assert get(c, "/dump").body == script.body == gzip.decompress(get(c, "/db/backup?compress&fmt=SQL&noleader").body)
    assert gzip.decompress(get(c, "/db/backup?compress=true").body) == file.body
    assert contents(c, get(c, "/db/backup?vacuum", replica).body) == expected
    assert contents(c, make_file(c, script.body.decode())) == expected
    for body, path in ((script.body, "/db/load"), (file.body, "/boot")):
        replace(c, nothing)
        assert get(c, "/dump").body == EMPTY_SCRIPT
        answer = load(c, body, replica, path)
        assert answer.http == 200 and "error" not in answer.text, answer.text
        assert present(c) == expected
    c.wait_converged()

    for path in ("/db/backup?fmt=sql&tables=keyed,missing", "/dump?tables=%25", "/dump?tables=by_value",
                 "/dump?preserve_row_ids=1", "/db/backup?tables=keyed", "/db/backup?fmt=csv", "/backup?vacuum",
                 "/backup?fmt=sql", "/backup?tables=keyed"):
        c.client().request("GET", path).must_fail(400, "BAD_REQUEST")
    some = contents(c, make_file(c, get(c, "/db/backup?fmt=sql&tables=keyed,+WORDS+,").text))
    assert {name for name in some if not name.startswith("words_")} == {
        "keyed", "by_value", "notes", "words", "user_version", "application_id"} and some["words"] == expected["words"]
    for method, path in (("GET", "/db/backup?redirect"), ("POST", "/db/load?redirect")):
        answer = c.client(replica).request(method, path)
        assert (answer.http, answer.headers["Location"][-len(path):]) == (301, path)
    c.client().request("GET", "/db/backup?fmt=sql&vacuum").must_fail(400, "BAD_REQUEST")
    replace(c, make_file(c, "CREATE TABLE t(a); INSERT INTO t(rowid, a) VALUES (5, 'x');"
                            "CREATE VIEW v AS SELECT 1 /* open"))
    assert get(c, "/dump").text == ("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE t(a);\n"
                                    "INSERT INTO \"t\" VALUES('x');\nCREATE VIEW v AS SELECT 1 /* open*/;\nCOMMIT;\n")
    assert "INSERT INTO \"t\"(_rowid_,\"a\") VALUES(5,'x');\n" in get(c, "/dump?preserve_row_ids=true").text

    replace(c, make_file(c, "CREATE TABLE t(a NOT NULL, b PRIMARY KEY) WITHOUT ROWID; INSERT INTO t VALUES (1, 2)"))
    assert c.query("SELECT * FROM t").rows == [[1, 2]]

    for pragmas in ("page_size = 512", "page_size = 65536", "journal_mode = WAL", "auto_vacuum = FULL",
                    "encoding = 'UTF-16le'", "encoding = 'UTF-16be'"):
        other = make_file(c, "PRAGMA %s; %s" % (pragmas, SCHEMA), VALUES)
        replace(c, other)
        assert present(c) == contents(c, other), pragmas


@scenario(shared=True)
def what_is_refused_changes_nothing(c):
    good = make_file(c, SCHEMA, VALUES + [bytes(50000)])
    replace(c, good)
    before, replica = present(c), c.replicas()[0]

    def edited(row):
        return make_file(c, "CREATE TABLE t(a); PRAGMA writable_schema=ON; INSERT INTO sqlite_schema VALUES (%s)" % row)

    for body, status, words in (
            (good[:-1], 400, "truncated"), (good[:50], 400, "truncated"), (good[:-4096], 400, "malformed"),
            (good[:18] + bytes(4078), 400, "not a database"), (good[:8192] + b"\xff" * 4096 + good[12288:], 400, ""),
            (make_file(c, "CREATE TABLE t(a CHECK (a)); PRAGMA ignore_check_constraints = 1; INSERT INTO t VALUES (0)"),
             400, "CHECK"),
            (make_file(c, "CREATE TABLE t(a); INSERT INTO t VALUES (NULL); PRAGMA writable_schema=ON;"
                          "UPDATE sqlite_schema SET sql = 'CREATE TABLE t(a NOT NULL)'"), 400, "NULL value in t.a"),
            (make_file(c, "CREATE TABLE _GRIZZLY_members(a)"), 403, "the cluster's own"),
            (make_file(c, "CREATE TABLE t(a); CREATE TRIGGER x DELETE ON t BEGIN DELETE FROM _grizzly_members; END"),
             403, "the cluster's own"),
            (edited("'table', 'z', 'z', 0, 'CREATE VIRTUAL TABLE z USING zipfile(x)'"), 403, "zipfile"),
            (edited("'view', 'v', 'v', 0, 'CREATE VIEW v AS SELECT 1; DROP TABLE t'"), 400, ""),
            (b"DROP TABLE seen;\0", 400, "NUL")):
        answer = load(c, body, replica)
        answer.must_fail(status, {400: "BAD_REQUEST", 403: "FORBIDDEN"}[status])
        assert words in answer.message and answer.json["results"] == [{"error": answer.json["error"]}], answer.text
    load(c, "DROP TABLE seen", path="/boot").must_fail(400, "BAD_REQUEST")
    assert load(c, "DROP TABLE seen; DELETE FROM nowhere").json == {"results": [{"error": "no such table: nowhere"}]}
    for script, words in (("BEGIN; DROP TABLE seen;", "COMMIT"), ("DROP TABLE seen; ATTACH 'x' AS x", "ATTACH")):
        assert words in load(c, script).json["results"][0]["error"]
    grows = "CREATE TABLE big AS SELECT zeroblob(%d) FROM keyed, keyed" % (LIMIT // 3)
    load(c, grows).must_fail(413, "TOO_LARGE")

    for more, body, status in ((b"Content-Length: %d\r\n" % (LIMIT + 1), b"", 413),
                               (b"Transfer-Encoding: chunked\r\n", b"%x\r\n" % (LIMIT + 1), 413),
                               (b"Transfer-Encoding: chunked\r\n", b"3\r\nabcd\r\n", 400)):
        assert status_of(raw_exchange(c.address, c.port, [head_of(c, more), body])) == status
    load(c, gzip.compress(bytes(LIMIT + 1), 1)).must_fail(413, "TOO_LARGE")
    load(c, gzip.compress(good)[:-1]).must_fail(400, "BAD_REQUEST")
    load(c, good, headers={"Content-Encoding": "gzip"}).must_fail(400, "BAD_REQUEST")

    writer = add(c, "writer", "write")
    for token, status, code in ((writer, 403, "FORBIDDEN"), ("wrong", 401, "UNAUTHORIZED")):
        for method, path in (("GET", "/db/backup"), ("GET", "/db/backup?fmt=sql"), ("GET", "/dump"),
                             ("POST", "/db/load"), ("POST", "/boot")):
            body = b"DELETE FROM seen;" + b" " * (2 << 20) if method == "POST" else None
            c.client().request(method, path, body, token=token).must_fail(status, code)
    assert present(c) == before


@scenario(shared=True)
def bodies_come_in_any_form_and_size(c):
    replica = c.replicas()[0]
    large = make_file(c, "CREATE TABLE anything(v)", [bytes([i]) * 20000 for i in range(200)])
    for body, headers in ((large, None), ((large[i:i + 70001] for i in range(0, len(large), 70001)), None),
                          (gzip.compress(large[:99]) + gzip.compress(large[99:], 1), {"Content-Encoding": "gzip"}),
                          (gzip.compress(large, 1), None), (zlib.compress(large, 1), {"Content-Encoding": "deflate"})):
        replace(c, body, replica, headers=headers)
        assert c.query("SELECT count(*), sum(length(v)) FROM anything").rows == [[200, 4000000]]
        c.ok("DELETE FROM anything")
    script = "".join("INSERT INTO anything VALUES ('%040d');\n" % i for i in range(20000))
    assert load(c, script, replica).json == {"results": [{"last_insert_id": 20000, "rows_affected": 1}]}
    for idle in (b"", b"-- nothing", EMPTY_SCRIPT):
        assert load(c, idle).json == {"results": [{}]}

    with socket.create_connection((c.address, c.port), timeout=30) as s:  # and other requests follow at once
        s.sendall(b"\r\n" + head_of(c, b"Expect: 100-continue\r\nTransfer-Encoding: chunked\r\n"))
        assert s.recv(100) == b"HTTP/1.1 100 Continue\r\n\r\n"
        s.sendall(b"6;x=y\r\nDELETE\r\ne\r\n FROM anything\r\n0\r\nA: b\r\n\r\n" + head_of(c, b"Content-Length: 8\r\n")
                  + b"SELECT 1GET /health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
        answers = read_to_end(s)
    assert answers.count(b"HTTP/1.1 200") == 3 and b'"rows_affected":20000' in answers, answers


@scenario(shared=True)
def a_body_has_the_format_that_its_coding_names(c):
    for coding, window_bits, why in (("deflate", -15, "send gzip"), ("deflate", 31, "send gzip"),
                                     ("gzip", 15, "cannot be decompressed")):
        packer = zlib.compressobj(wbits=window_bits)
        answer = load(c, packer.compress(b"SELECT 1") + packer.flush(), headers={"Content-Encoding": coding})
        assert answer.http == 400 and why in answer.text, answer.text


@scenario(shared=True)
def backups_are_one_snapshot_with_every_acknowledged_write(c):
    replace(c, make_file(c, "CREATE TABLE last(n); INSERT INTO last VALUES (0)"))
    open_bank(c)
    replica, transfers = c.replicas()[0], Transfers(c, clients=2)
    try:
        for n, path in enumerate(("/db/backup", "/db/backup?vacuum", "/dump") * 3):
            c.ok("UPDATE last SET n = ?", [n])
            body = get(c, path, replica).body
            found = contents(c, make_file(c, body.decode()) if path == "/dump" else body)
            assert found["last"][1] == ["(%d,)" % n]
            assert sum(int(row.split(",")[1]) for row in found["bank"][1]) == ACCOUNTS * EACH
    finally:
        transfers.stop()
    assert transfers.failed == 0

    c.ok("UPDATE bank SET pad = zeroblob(400000)")
    for path in (b"/dump", b"/db/backup?vacuum", b"/db/backup"):  # clients that leave give their places back
        with socket.create_connection((c.address, c.node_port(replica)), timeout=30) as s:
            s.sendall(b"GET %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n" % (path, c.token.encode()))
            assert s.recv(12, socket.MSG_WAITALL) == b"HTTP/1.1 200"
        c.wait(lambda: "backup" not in thread_names(c.pid(replica)), 10, "the backup to end")
    assert os.listdir(os.path.join(c.data_dir, replica, "tmp")) == []


def thread_names(pid):
    names = []
    for task in os.listdir("/proc/%d/task" % pid):
        try:
            with open("/proc/%d/task/%s/comm" % (pid, task)) as f:
                names.append(f.read().strip())
        except (FileNotFoundError, ProcessLookupError):
            pass
    return names


@scenario(variables=INDEX_STEPS)
def a_load_is_one_transaction_among_others(c):
    empty = get(c, "/db/backup").body
    assert contents(c, empty) == {"user_version": (0,), "application_id": (0,)} and len(empty) > 0
    rows = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300000) SELECT i, random() FROM n"
    large = make_file(c, "CREATE TABLE t(a, b); INSERT INTO t " + rows)
    replace(c, large)
    master, replica = c.master(), c.replicas()[0]

    def log_has(node, words):
        with open(os.path.join(c.data_dir, "log", node + ".log")) as f:
            return words in f.read()

    reader = open_stream(c)
    reader.run("BEGIN", "SELECT count(*) FROM t")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        index = pool.submit(c.query, "CREATE INDEX i ON t(b)")
        c.wait(lambda: index.done() or log_has(master, "is built beside other writes"), 20, "the index to begin", 0.002)
        replace(c, make_file(c, "CREATE TABLE t(b); INSERT INTO t VALUES (1)"))
        index.result().must()
        assert reader.value("SELECT count(*) FROM t") == 300000
        reader.run("COMMIT")
        assert c.query("SELECT * FROM t").rows == [[1]]
        c.check_integrity()

        # The master dies while it executes a load that has no end.
        endless = "DELETE FROM t; CREATE TABLE u AS %s; SELECT count(*) FROM u, u, u WHERE random()" % rows
        lost = pool.submit(load, c, endless, replica)
        c.wait(lambda: c.query("UPDATE t SET b = 1", timeout_ms=100).code == "TIMEOUT", 20, "the load to begin")
        c.kill(master)
        assert lost.result().must_fail(502, "REMOTE_ERROR")["outcome"] == "unknown"
    assert c.query("SELECT b FROM t").rows == [[1]]
    c.query("SELECT * FROM u").must_fail(400, "SQL_ERROR")
    c.wait_all_up()
    replace(c, empty)
    assert get(c, "/dump").body == EMPTY_SCRIPT
    c.wait_converged()
