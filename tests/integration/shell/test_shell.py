"""The program grizzly: arguments and scripts, the prompt on a pseudo-terminal, and failovers in the middle of both."""
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import sqlite3
import subprocess
import tempfile

from support import certs
from support.fakes import FakeNode, Listener, typed_rows
from support.harness import SANITIZER_MARKS, scenario
from support.hrana import Stream
from support.terminal import PROMPT, Terminal

SHARED = {"replicas": 0, "settings": {"heartbeat": {"misses": 100, "stall_ms": 30000}}}
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
VALUES = "9223372036854775807 AS i, 1.0 AS r, NULL AS n, '' AS e, 'a,\"b''' AS t, x'00ff' AS b, -9e999 AS i"
VALUES_JSON = ('{"i":9223372036854775807,"r":1.0,"n":null,"e":"","t":"a,\\"b\'","b":{"$blob":"AP8="},'
               '"i:1":{"$real":"-inf"}}')


def start(c, *words, **options):
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    return subprocess.Popen(["grizzly", *words], **{"env": c.environment(), "cwd": c.data_dir, **pipes, **options})


def finish(process, script=b"", code=0):
    """(stdout, stderr)"""
    out, err = process.communicate(script.encode() if isinstance(script, str) else script)
    assert process.returncode == code and not any(mark.encode() in err for mark in SANITIZER_MARKS), \
        (process.args, process.returncode, err.decode())
    return (out or b"").decode(), err.decode()


def run(c, *words, script=b"", **options):
    out, err = finish(start(c, *words, **options), script)
    assert err == "", err
    return out


def fail(c, code, *words, script=b"", **options):
    return finish(start(c, *words, **options), script, code)[1]


def scratch(c):
    return pathlib.Path(tempfile.mkdtemp(dir=c.ctx.directory))


def run_on_a_file(c, script):
    """What SQLite's shell prints."""
    db, statement, rows = sqlite3.connect(scratch(c) / "file.db", isolation_level=None), "", []
    for piece in script.split(";"):
        statement += piece + ";"
        if sqlite3.complete_statement(statement):
            rows += db.execute(statement)
            statement = ""
    return "".join("|".join(map(str, row)) + "\n" for row in rows)


def prompt(c, *words, size=(24, 120), **variables):
    environment = {**c.environment(), "TERM": "xterm", "NO_COLOR": "1", "PAGER": "", "HOME": str(scratch(c)),
                   **variables}
    t = Terminal(["grizzly", "--data-dir", c.data_dir, *words], environment, 10 * c.ctx.patience, size,
                 environment["HOME"])
    t.expect(PROMPT)
    return t


def other_requests(c):
    return int(re.search(r"requests_in_flight\{.* (\d+)", c.client().request("GET", "/metrics").text)[1]) - 1


def open_streams(c):
    return int(re.search(r"^grizzly_streams_open\b.* (\d+)$", c.client().request("GET", "/metrics").text, re.M)[1])


def response(body, kind="application/json", missing=0):
    return b"HTTP/1.1 200 OK\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s" % (
        kind.encode(), len(body) + missing, body)


# ---- arguments and scripts

@scenario(shared=True, quick=True)
def every_mode_writes_exact_values(c):
    modes = {
        "list": "9223372036854775807|1.0|||a,\"b'|x'00ff'|-Inf\n",
        "csv": "i,r,n,e,t,b,i\n9223372036854775807,1.0,,\"\",\"a,\"\"b'\",x'00ff',-Inf\n",
        "tsv": "i\tr\tn\te\tt\tb\ti\n9223372036854775807\t1.0\t\t\"\"\t\"a,\"\"b'\"\tx'00ff'\t-Inf\n",
        "json": "[%s]\n" % VALUES_JSON,
        "jsonl": VALUES_JSON + "\n",
        "line": "i = 9223372036854775807\nr = 1.0\nn = NULL\ne = \nt = a,\"b'\nb = x'00ff'\ni = -Inf\n",
        "insert=x": 'INSERT INTO "x"("i","r","n","e","t","b","i") '
                    "VALUES(9223372036854775807,1.0,NULL,'','a,\"b''',x'00ff',-9e999);\n"}
    c.ok("CREATE TABLE returned(a)")
    for mode, text in modes.items():  # a read is answered in typed rows, a write in JSON
        assert run(c, "--" + mode, "SELECT " + VALUES,
                   "INSERT INTO returned VALUES (1) RETURNING " + VALUES) == 2 * text, mode
    assert run(c, "--json", "SELECT 1 WHERE 0") == "[]\n"
    assert run(c, "--header", "--null", "-", "SELECT NULL AS a, char(27) AS b") == "a|b\n-|\x1b\n"
    assert run(c, "--markdown", "SELECT 'a|b' || char(10) AS t") == "| t        |\n|----------|\n| a\\|b<br> |\n"
    assert "| ![a]\\(b) [1] (c) |" in run(c, "--markdown", "SELECT '![a](b) [1] (c)' AS t")
    assert run(c, "--box", "SELECT '熊' AS a, NULL AS b UNION ALL SELECT 'x', 7").splitlines() == [
        "┌────┬──────┐", "│ a  │ b    │", "├────┼──────┤", "│ 熊 │ NULL │", "│ x  │    7 │", "└────┴──────┘"]


@scenario(shared=True)
def errors_have_their_exit_code_and_line(c):
    script = "SELECT 1;\n-- a comment;\n\nSELECT\nnowhere;\nSELECT 3"
    message = "grizzly: standard input, line 5: no such column: nowhere\n  nowhere;\n  ^--- error here\n"
    assert finish(start(c), script, 1) == ("1\n", message)
    assert finish(start(c, "--keep-going"), script, 1) == ("1\n3\n", message)
    for words in (["--nothing"], ["-f"], ["--token", "secret"], ["--timeout=x"], ["--url", "ftp://127.0.0.1"]):
        assert "secret" not in fail(c, 2, *words)
    assert "usage: .mode" in fail(c, 1, ".mode round")
    assert "not UTF-8" in fail(c, 1, script=b"SELECT 'caf\xe9';")
    with open("/dev/full", "w") as full:
        for words in "SELECT 1", "--version", "--help", ".mode":
            assert "No space left" in fail(c, 1, words, stdout=full)
        for table, script in (["previewed"], "a,b\n1,2\n"), ([], "CREATE TABLE previewed(a);\n"):
            assert "No space left" in fail(c, 1, "import", "--dry-run", "-", *table, script=script, stdout=full)
    for words in ["SELECT 1"], ["dump"]:
        assert "cannot write" in fail(c, 1, *words, preexec_fn=lambda: os.close(1))
    saved = scratch(c) / "saved"
    fail(c, 1, "--keep-going", ".output %s" % saved, "nonsense", "SELECT 1", preexec_fn=lambda: os.close(2))
    assert saved.read_text() == "1\n"
    loop = scratch(c) / "loop.sql"
    loop.write_text(".read %s\n" % loop * 2)
    assert "nested" in fail(c, 1, "--keep-going", "-f", loop)


@scenario(shared=True)
def errors_are_marked_where_they_are(c):
    c.ok("CREATE TABLE marked(a); CREATE VIEW broken AS SELECT a, gone FROM marked")
    bad = "INSERT INTO marked\n\tSELECT '熊é', nowhere, 1;\n"
    mark = "no such column: nowhere\n   SELECT '熊é', nowhere, 1;\n" + " " * 17 + "^--- error here\n"
    for before in ("SELECT 'é';\n\n", "PRAGMA foreign_keys=off;\n\n", "BEGIN;\nINSERT INTO marked VALUES ('é');\n",
                   "PRAGMA foreign_keys=off; BEGIN;\nSELECT 1;\n",
                   "BEGIN;\n.mode csv\nDELETE FROM marked WHERE 'é'; "):  # the command moves it to a stream
        assert "standard input, line 4: " + mark in (said := fail(c, 1, script=before + bad + "COMMIT;")), said
        assert "between here" not in said
    _, line, pointer = fail(c, 1, "SELECT %s nowhere %s" % ("'é\x1b'," * 40, ", 2" * 90)).splitlines()
    assert line.index("nowhere") == pointer.index("^") and line[2] == line[-1] == "…" and "\x1b" not in line, line
    assert "^" not in fail(c, 1, "SELECT %s FROM broken" % ",".join("1" * 40))
    with prompt(c) as t:
        assert "\n  SELECT * form t;\n           ^--- error here\ngrizzly*> " in t.enter("BEGIN; SELECT * form t;")
        t.enter("ROLLBACK;")
    c.ok("DROP VIEW broken")


@scenario(shared=True)
def habits_of_other_shells_work_or_get_a_hint(c):
    files = scratch(c)
    (files / "my script.sql").write_text("SELECT 1")
    c.ok("CREATE TABLE habit(a); CREATE INDEX habit_a ON habit(a); CREATE TABLE IF NOT EXISTS grizzly_import(a)")
    assert run(c, "-c", ".tab %habit", "\\di+ habit", ".tables grizzly%", "\\i '%s/my script.sql'" % files,
               "\\! echo 2", ".mode tabs", "-e", "SELECT 3 a, 4 b", ".mode column", ".mode", ".q", "SELECT 5") == \
        "habit\nhabit_a\n1\n2\na\tb\n3\t4\nbox\n"
    assert finish(start(c, "\\timing", "SELECT 1", "\\timing", "SELECT 2"))[1].count("Time:") == 1
    for word, code, hint in (("show  Tables;", 1, ".tables"), ("DESCRIBE habit", 1, ".schema"), (".e", 1, ".help"),
                             (".separator ,", 1, ".mode csv"), (".param set a 1", 1, "params"), ("-U", 2, "--url"),
                             ("shop.db", 2, "grizzly import shop.db"), ("status", 2, ".status"),
                             (files / "my script.sql", 2, "grizzly -f"), (files, 2, "--data-dir")):
        assert hint in fail(c, code, word), word
    c.ok("DROP TABLE grizzly_import")
    plan = "EXPLAIN QUERY PLAN SELECT 1 UNION SELECT (SELECT max(a) FROM habit) UNION SELECT 2"
    rows = c.ok(plan)["rows"]
    assert run(c, plan) == "QUERY PLAN\n" + "".join(draw_tree(rows, 0, "")) and "|  " in run(c, "--box", plan)
    assert len(json.loads(run(c, "--json", plan))) == len(rows)
    assert run(c, "SELECT 1 id, 0 parent, 0 notused, 'x' detail") == "1|0|0|x\n"


def draw_tree(rows, parent, prefix):
    children = [row for row in rows if row[1] == parent]
    for row in children:
        yield prefix + ("`--" if row is children[-1] else "|--") + row[3] + "\n"
        yield from draw_tree(rows, row[0], prefix + ("   " if row is children[-1] else "|  "))


@scenario(shared=True)
def addresses_are_tried_in_turn_and_get_no_local_token(c):
    stranger = FakeNode(lambda _, s: s.sendall(response(b"<html>", "text/html")))
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        dead, live = "127.0.0.1:%d" % closed.getsockname()[1], "http://127.0.0.1:%d/" % c.port
        for sql in "SELECT 1", "DELETE FROM nowhere":
            assert "cannot reach" in fail(c, 3, "--url", dead, sql)
            assert "a token is needed" in fail(c, 1, "--url", live, sql)
        assert "does not answer like Grizzly" in fail(c, 3, "--url", stranger.address, "SELECT 1")
        assert c.token not in stranger.requests[0][0]
        assert run(c, "BEGIN; SELECT 1; COMMIT",
                   env=dict(c.environment(), GRIZZLY_URL=dead + "," + live, GRIZZLY_TOKEN=c.token)) == "1\n"


@scenario(start=False)
def a_local_cluster_is_found_and_its_state_is_explained(ctx):
    def supervisor(command):
        return subprocess.run(["grizzly-supervisor", command], cwd=ctx.directory, env=c.environment(),
                              capture_output=True, text=True, check=False)

    c = ctx.cluster(replicas=0, data_dir=os.path.join(ctx.directory, "data")).start()
    assert "node1" in supervisor("status").stdout
    c.stop()
    assert 'the cluster in "data" is stopped' in fail(c, 3, "SELECT 1", cwd=ctx.directory)
    os.chmod(os.path.join(c.data_dir, "cluster.json"), 0)
    unprivileged = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
    done = subprocess.run([*unprivileged, "grizzly", "SELECT 1"], cwd=ctx.directory, env=c.environment(),
                          capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "use sudo" in done.stderr, done


@scenario(shared=True)
def frozen_server_is_left_for_the_next(c):
    class Frozen(Listener):
        def serve(self, s):
            while s.recv(65536):
                pass
    assert run(c, "--url", "%s,127.0.0.1:%d" % (Frozen().address, c.port), "--token-file", "token", "SELECT 1") == "1\n"


@scenario(start=False)
def certificates_are_checked(ctx):
    c = certs.serve(ctx)
    sql = "SELECT 1; BEGIN; COMMIT"
    assert run(c, "--data-dir", c.data_dir, sql, cwd=ctx.directory) == "1\n"
    words = ("--url", "https://127.0.0.1:%d" % c.port, "--token-file", "token", sql)
    # On a busy machine, loading the system's CAs can outlast the shell's time limit for connecting.
    c.wait(lambda: "certificate" in fail(c, 3, *words), 30, "the shell to refuse the certificate")
    assert run(c, "--ca-file", "certs/ca.pem", *words) == "1\n"


@scenario(shared=True)
def transaction_of_a_script_is_atomic(c):
    script = "PRAGMA foreign_keys=OFF;\r\nBEGIN;\r\nCREATE TABLE kid(p REFERENCES gone(id));\r\n" \
             "INSERT INTO kid VALUES('é;');\r\n" \
             "CREATE TRIGGER k AFTER DELETE ON kid BEGIN\r\nSELECT CASE 1 WHEN 1 THEN 2 END;\r\nEND;\r\n"
    assert "rolled back" in fail(c, 1, script=script)
    assert "line 8: no such table" in fail(c, 1, script=(script + "DELETE FROM nowhere;\nCOMMIT;").encode("utf-8-sig"))
    assert run(c, script=(script + "COMMIT; PRAGMA foreign_keys; SELECT * FROM kid").encode("utf-16")) == "0\né;\n"
    assert run(c, "SAVEPOINT a; CREATE TABLE s(a); SAVEPOINT A; INSERT INTO s VALUES (1); ROLLBACK TO a; RELEASE a",
               "INSERT INTO s VALUES (2) -- kept", "RELEASE \"a\"; SELECT * FROM s") == "2\n"
    assert finish(start(c, "SAVEPOINT a; RELEASE a; VACUUM"))[0] == ""
    assert run(c, "BEGIN CONCURRENT", "UPDATE s SET a = 3", "COMMIT; BEGIN READONLY; SELECT * FROM s; END") == "3\n"


@scenario(shared=True)
def session_keeps_counters_and_pragmas_between_requests(c):
    script = """CREATE TABLE counted(id INTEGER PRIMARY KEY, of DEFAULT (last_insert_rowid()));
        CREATE VIEW latest AS SELECT last_insert_rowid();
        INSERT INTO counted VALUES (6, 0), (7, 0);
        SELECT last_insert_rowid(), changes(), total_changes(), * FROM latest;
        INSERT INTO counted(id) VALUES (20);
        INSERT INTO counted VALUES (0, 0);
        SELECT last_insert_rowid();
        CREATE TRIGGER noted AFTER DELETE ON counted
            BEGIN UPDATE counted SET of = last_insert_rowid() WHERE id = 6; END;
        INSERT INTO counted VALUES (30, 0);
        DELETE FROM counted WHERE id = 0;
        BEGIN; INSERT INTO counted VALUES (31, changes()), (32, total_changes()); SELECT changes(); COMMIT;
        SELECT changes(), total_changes(), last_insert_rowid();
        BEGIN; DELETE FROM counted WHERE id > 30; ROLLBACK;
        SELECT changes(), total_changes();
        SELECT * FROM counted ORDER BY id;
        PRAGMA recursive_triggers = +1; PRAGMA recursive_triggers;
        DROP VIEW latest; DROP TABLE counted;"""
    for words in (), ("--consistency", "session"):
        assert run(c, *words, script=script) == run_on_a_file(c, script)
    assert "CHECK" in fail(c, 1, "CREATE TABLE checked(n CHECK (n > 0)); PRAGMA ignore_check_constraints=ON; BEGIN;"
                                 "INSERT INTO checked VALUES (-1); PRAGMA ignore_check_constraints=OFF; COMMIT;"
                                 "INSERT INTO checked VALUES (-2)")
    assert c.ok("SELECT n FROM checked")["rows"] == [[-1]]
    c.ok("DROP TABLE checked")


@scenario(replicas=0)
def temporary_tables_last_for_the_session(c):
    script = """CREATE TABLE t(a); INSERT INTO t VALUES ('stored'); CREATE TEMP TABLE t(a); INSERT INTO t VALUES (1);
        BEGIN; INSERT INTO t VALUES (2); ROLLBACK; BEGIN; INSERT INTO t VALUES (3); COMMIT;
        SELECT *, last_insert_rowid() FROM t; PRAGMA foreign_keys = OFF; DROP TABLE t; SELECT * FROM t;
        SELECT * FROM pragma_foreign_keys; DROP TABLE t;"""
    for words in (), ("--consistency", "session"):
        assert run(c, *words, script=script) == run_on_a_file(c, script)


@scenario(replicas=0, settings={"query": {"stream_idle_ms": 1500}})
def temporary_tables_outlast_an_idle_prompt(c):
    with prompt(c, "--list") as t:
        t.enter("CREATE TEMP TABLE kept AS SELECT 7;")
        for _ in range(2):  # Each of these younger streams outlasts the limit.
            Stream(c.client()).run("CREATE TEMP TABLE forgotten(a)")
            c.wait(lambda: open_streams(c) == 1, 20, "the other stream to expire")
        assert t.enter("SELECT * FROM kept;") == "7\ngrizzly> "
    assert open_streams(c) == 0


@scenario(settings=SHARED["settings"])
def temporary_tables_are_not_replaced_by_stored_ones_unnoticed(c):
    c.ok("CREATE TABLE t(a); INSERT INTO t VALUES ('stored')")
    script = start(c, "--keep-going", bufsize=0)
    script.stdin.write(b"CREATE TEMP TABLE t(a); SELECT count(*) FROM t;\n")
    assert script.stdout.readline() == b"0\n"
    with prompt(c, "--list") as t:
        t.enter("PRAGMA recursive_triggers = ON; CREATE TEMP TABLE t(a);")
        fail_over(c)
        assert "temporary tables, views and triggers are gone" in t.enter("SELECT * FROM t;")
        assert t.enter("PRAGMA recursive_triggers; SELECT * FROM t;") == "1\nstored\ngrizzly> "
    assert "are gone" in finish(script, "SELECT 1; DELETE FROM t;", 1)[1]
    assert c.query("SELECT a FROM t").value == "stored"


@scenario(replicas=0)
def remote_tables_work_alone_and_in_a_scripts_transaction(c):
    far = "%s:%d@far" % (c.address, c.port)
    script = """CREATE TABLE far(a); CREATE TABLE near(a); INSERT INTO {0} VALUES (1);
        BEGIN; INSERT INTO {0} VALUES (2); INSERT INTO {0} VALUES (3); COMMIT;
        BEGIN; INSERT INTO near SELECT a FROM {0}; SELECT changes(); COMMIT;
        SELECT count(*), last_insert_rowid() FROM near JOIN {0} USING (a)""".format(far)
    assert run(c, script=script) == "3\n3|3\n"
    assert "^" not in fail(c, 1, "BEGIN; INSERT INTO {0} VALUES (4); SELECT nowhere FROM {0}; COMMIT".format(far))


@scenario(replicas=0)
def path_of_the_url_chooses_the_kind(c):
    def at(path):
        return "--list", "--url", "127.0.0.1:%d%s" % (c.port, path), "--token-file", os.path.join(c.data_dir, "token")

    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0), (2, 0)")
    for path, sees_commits in ("", False), ("/read-committed/", True):
        with prompt(c, *at(path)) as t:
            before = t.enter("BEGIN; SELECT n FROM t WHERE id = 1;")
            c.ok("UPDATE t SET n = n + 1 WHERE id = 1")
            assert (t.enter("SELECT n FROM t WHERE id = 1;") != before) == sees_commits
    for path, code in ("/", 1), ("/parallel/", 0), ("/parallel", 0), ("/concurrent/", 0):
        with prompt(c, *at(path)) as t:
            t.enter("BEGIN; UPDATE t SET n = n + 1 WHERE id = 1;")
            finish(start(c, *at(path), "PRAGMA busy_timeout = 50; BEGIN; UPDATE t SET n = 9 WHERE id = 2; COMMIT"),
                   code=code)
            assert t.enter("COMMIT;") == "grizzly> "
            t.send("\x04")
    assert "different paths" in fail(c, 2, "--url", "127.0.0.1:1/parallel/,127.0.0.1:2/read-committed/", "SELECT 1")


@scenario(replicas=0)
def port_of_the_shells_proxy_serves_no_other_program(c):
    process = start(c, bufsize=0)
    process.stdin.write(b"PRAGMA foreign_keys;\n")
    assert process.stdout.readline() == b"1\n"
    sockets = {os.readlink(fd) for fd in pathlib.Path("/proc/%d/fd" % process.pid).iterdir()}
    rows = [row for row in map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines())
            if "socket:[%s]" % row[9] in sockets]
    listener, = (row[1] for row in rows if row[3] == "0A")
    assert listener.startswith("0100007F:")
    for secret in {}, {"Proxy-Authorization": "0" * 32}:
        connection = http.client.HTTPConnection("127.0.0.1", int(listener[-4:], 16))
        connection.request("POST", "/query", '{"sql":"SELECT 1"}', {"Authorization": "Bearer " + c.token, **secret})
        assert connection.getresponse().status == 403
    inherited = finish(process, ".shell ls -l /proc/self/fd\n")[0]
    assert not any("socket:[%s]" % row[9] in inherited for row in rows)


@scenario(shared=True)
def no_database_replaces_a_file_with_a_journal(c):
    files = scratch(c)
    (files / "link.db").symlink_to("copy.db")
    (files / "copy.db").write_text("old")
    for journal in (files / "copy.db-wal", files / "copy.db-journal"):
        journal.write_text("pages")
        for path in (files / "copy.db", files / "link.db"):
            for words in ([".backup %s" % path], ["dump", "-o", str(path)]):
                assert "has a journal" in fail(c, 1, *words)
        journal.unlink()
    assert (files / "copy.db").read_text() == "old" and len(list(files.iterdir())) == 2


@scenario(shared=True)
def transaction_beyond_one_request_stays_whole(c):
    c.ok("CREATE TABLE large(a)")
    rows = "INSERT INTO large VALUES (length('%s'));\n" % ("x" * 1000000) * 18
    assert run(c, script="BEGIN;\n" + rows + "SELECT count(*) FROM large; COMMIT;") == "18\n"
    broken = "BEGIN; DELETE FROM large;\n.mode csv\nSELECT nowhere;\n.mode list\n" \
             "DELETE FROM large; COMMIT; SELECT count(*) FROM large"
    assert finish(start(c, "--keep-going"), broken, 1)[0] == "18\n"
    many = "BEGIN;\n" + "UPDATE large SET a = 1 WHERE 0;\n" * 10500
    assert "line 10503: integer overflow" in fail(
        c, 1, script=many + "DELETE FROM large;\nSELECT abs(-9223372036854775808);\nCOMMIT;")
    assert len(run(c, "DELETE FROM large RETURNING zeroblob(100000)").splitlines()) == 18


@scenario(shared=True)
def commands_show_the_schema_and_write_files(c):
    schema, files = "CREATE TABLE den(a);\nCREATE INDEX by_a ON den(a);\n", scratch(c)
    assert run(c, schema, ".tables de%", "\\dt %grizzly%", ".indexes den", ".schema den",
               "\\d den") == "den\nby_a\n" + 2 * schema
    assert run(c, "--data-dir", c.data_dir, ".once 'a b'", "SELECT 1", "SELECT 2", ".output |tr 3 4 >c",
               "SELECT 3", ".output",
               ".backup copy.db", ".consistency session", ".consistency", "\\x", "SELECT 5 AS x", "\\q", "SELECT 6",
               cwd=files) == "2\nsession\nx = 5\n"
    assert [(files / name).read_text() for name in ("a b", "c")] == ["1\n", "4\n"]
    assert sqlite3.connect(files / "copy.db").execute("SELECT count(*) FROM den").fetchall() == [(0,)]
    assert json.loads(run(c, "--json", ".status"))[0]["role"] == "master"
    (files / "den.csv").write_text("a\nx\n")
    out, _ = finish(start(c, ".import %s/den.csv den" % files, ".export den --jsonl", ".dump den"))
    assert out.startswith('{"a":"x"}\n') and "CREATE INDEX by_a" in out, out
    assert len(run(c, ".events 2").splitlines()) == 2


@scenario(shared=True)
def endless_output_begins_at_once_and_can_be_ended(c):
    for words in (["--box", ENDLESS + "SELECT i FROM n"], [".watch 0.01 SELECT 1"]):
        process = start(c, *words)
        assert all(process.stdout.readline() for _ in range(5))
        process.send_signal(signal.SIGINT)
        finish(process, code=130)
    for before in "", "CREATE TEMP TABLE kept(a); ":
        process = start(c, before + ENDLESS + "SELECT i FROM n")
        assert process.stdout.readline() == b"1\n"
        process.stdout.close()
        assert process.wait() == 0 and process.stderr.read() == b""


# ---- the prompt

@scenario(shared=True)
def terminal_gets_wrapped_escaped_and_paged_results(c):
    with prompt(c, size=(24, 50), PAGER="head -n 4 | sed s/^/paged/") as t:
        box = re.findall("^│.*", t.enter("SELECT 1 AS n, hex(zeroblob(60)) AS t;"), re.M)
        assert len(box) == 4 and {len(line) for line in box} == {50} and "".join(box).count("0") == 120, box
        assert "c9 = NULL\n" in t.enter("SELECT %s;" % ",".join("NULL c%d" % i for i in range(10)))
        names = "SELECT 'Al Worthington Smith' a, 'Al Worthington Smith' b, 'Al Worthington Smith' c"
        assert "│ Worthington   │ Worthington   │" in t.enter(names + ";")
        assert "d = Al Worthington\n" in t.enter(names + ", 'Al Worthington' d;")
        shown = t.enter("SELECT char(27, 155, 8238) || '[2J';")
        assert "\\x1b\\x9b\\u202e[2J" in shown and "\x1b" not in shown, shown
        shown = t.enter(ENDLESS + "SELECT i FROM n;")
        assert shown.count("paged") == 4 and "grizzly:" not in shown, shown
    with prompt(c, NO_COLOR="") as t:
        assert "\x1b[1mname" in t.enter("SELECT 1 AS name;")


@scenario(shared=True)
def ctrl_c_drops_the_text_and_ends_a_statement(c):
    c.ok("CREATE TABLE endless(a)")
    c.wait(lambda: other_requests(c) == 0, 10, "earlier requests to end")
    with prompt(c, "--list") as t:
        assert t.enter("SELECT 'open") == "    ...> "
        t.send("more\x03")
        assert t.expect(PROMPT).endswith("grizzly> ")
        for verb, said in (("", "interrupted\ngrizzly> "),
                           ("INSERT INTO endless ", "the write was not done|not known whether")):
            t.send(ENDLESS + verb + "SELECT max(i) FROM n;\n")
            t.expect(";\n")
            c.wait(lambda: other_requests(c) > 0, 10, "it to run")
            t.send("\x03")
            assert re.search(said, t.expect(PROMPT))
            assert t.enter("SELECT count(*) FROM endless;") == "0\ngrizzly> "
            c.wait(lambda: other_requests(c) == 0, 10, "it to end")


@scenario(shared=True)
def ctrl_c_keeps_the_transaction(c):
    c.ok("CREATE TABLE going(a)")
    c.wait(lambda: other_requests(c) == 0, 10, "earlier requests to end")
    with prompt(c, "--list") as t:
        t.enter("BEGIN; INSERT INTO going VALUES (1);")
        for verb in "", "INSERT INTO going ":
            t.send(ENDLESS + verb + "SELECT max(i) FROM n;\n")
            t.expect(";\n")
            c.wait(lambda: "max(i)" in str(c.ok("SHOW QUERIES")["rows"]), 10, "it to run")
            t.send("\x03")
            assert t.expect(PROMPT).endswith("interrupted\ngrizzly*> ")
            assert t.enter("SELECT count(*) FROM going;") == "1\ngrizzly*> "
        assert t.enter("COMMIT;") == "grizzly> "
    assert c.query("SELECT * FROM going").rows == [[1]]


def interrupt_output(t, sql):
    """The result fits the buffers on its way, but not the terminal's. Returns the shell's last words."""
    t.send(sql + "\n")
    t.expect("0000")
    t.process.send_signal(signal.SIGINT)
    return t.expect(PROMPT).lstrip("0\n")


@scenario(replicas=0)
def ctrl_c_during_the_output_keeps_the_session(c):
    c.ok("CREATE TABLE kept(a)")
    rows = "SELECT hex(zeroblob(500)) FROM generate_series(1, 200)"
    with prompt(c, "--list") as t:
        t.enter("BEGIN; INSERT INTO kept VALUES (1);")
        assert interrupt_output(t, rows + ";") == "grizzly: interrupted\ngrizzly*> "
        assert "stays in the transaction" in interrupt_output(t, "INSERT INTO kept %s RETURNING a;" % rows)
        assert t.enter("COMMIT; SELECT count(*) FROM kept;") == "201\ngrizzly> "
        if c.ctx.tables is not None:    # in a group, a temporary table ends with its transaction
            return
        t.enter("CREATE TEMP TABLE work AS SELECT count(*) FROM kept;")
        assert interrupt_output(t, rows + ";") == "grizzly: interrupted\ngrizzly> "
        assert t.enter("SELECT * FROM work;") == "201\ngrizzly> "


@scenario(replicas=0)
def temporary_tables_outlast_a_pager_that_quits(c):
    with prompt(c, PAGER="head -n 4") as t:
        t.enter("CREATE TEMP TABLE work AS SELECT 77 AS a;")
        assert "grizzly:" not in t.enter("SELECT a, value FROM work, generate_series(1, 50000);")
        assert "77" in t.enter("SELECT * FROM work;")


@scenario(replicas=0, settings={"query": {"turn_ms": 200}})
def a_slowly_typed_transaction_is_replayed(c):
    c.ok("CREATE TABLE slow(id INTEGER PRIMARY KEY, a); CREATE TABLE other(a)")
    with prompt(c, "--list") as t:
        drawn = t.enter("BEGIN; INSERT INTO slow(a) VALUES (random()) RETURNING a;").split()[0]
        c.ok("INSERT INTO other VALUES (1)")
        assert t.enter("COMMIT; SELECT a, last_insert_rowid() FROM slow;") == drawn + "|1\ngrizzly> "
        assert "UNIQUE" in t.enter("BEGIN; DELETE FROM other WHERE a; INSERT OR ROLLBACK INTO slow VALUES (1, 1);")
        assert t.enter("SELECT count(*) FROM other;") == "1\ngrizzly> "


@scenario(shared=True)
def history_keeps_whole_statements_privately(c):
    home = scratch(c)
    with prompt(c, "--list", HOME=str(home), VISUAL="sed -i s/secret/edited/") as t:
        t.enter(" SELECT 'secret';")
        assert t.enter(".edit") == "edited\ngrizzly> "
        t.enter("SELECT 6 -- \\n")
        t.enter("* 7;")
    file = home / ".grizzly_history"
    assert file.stat().st_mode & 0o777 == 0o600 and file.read_text() == ".edit\nSELECT 6 -- \\\\n\\n* 7;\n"
    with prompt(c, "--list", HOME=str(home)) as t:
        assert t.enter("\x1b[A").endswith("42\ngrizzly> ")


@scenario(shared=True)
def tab_completes_names_keywords_commands_and_files(c):
    c.ok("""CREATE TABLE "honey pot"(weight, where_from); CREATE TABLE wasp(weird);
            INSERT INTO "honey pot" VALUES (5, 'x')""")
    home = scratch(c)
    (home / "script.sql").write_text("SELECT 8")
    with prompt(c, "--list", HOME=str(home)) as t:
        assert t.enter("sel\twhere_\tfro\thon\tWHERE wei\t= 5;") == "x\ngrizzly> "
        assert t.enter(".rea\tscr\t") == "8\ngrizzly> "
        assert t.enter("\x1b[200~SELECT 9\tsel\t;\x1b[201~") == "9\ngrizzly> "
        assert t.enter("SELECT strf\t'%Y', '2020-01-01');") == "2020\ngrizzly> "
        # A terminal may not mark what is pasted.
        assert t.enter("SELECT hex('wei\tb'), weight\tFROM \"honey pot\";") == "7765690962|5\ngrizzly> "
        assert t.enter("SELECT wei + was FROM (SELECT 1 was\t, 2 AS wei\tFROM \"honey pot\");") == "3\ngrizzly> "
        t.send(".e\t")
        t.expect(r"\.export  \.edit  \.events\n.*> \.e")
        t.enter("\x15")


@scenario(shared=True)
def typed_and_pasted_text_is_taken_whole_or_refused(c):
    with prompt(c, "--list") as t:
        assert t.enter("\x1b[200~SELECT hex('a\r\n\r\nb\rc\né');\x1b[201~").endswith("\n610A0A620A630AC3A9\ngrizzly> ")
        os.write(t.fd, b"SELECT 6 * 7, 'caf\xe9'\n")
        assert "not UTF-8" in t.expect(r"UTF-8\n.*\.\.\.> ")
        assert t.enter(", 1;") == "grizzly> "
        os.write(t.fd, b"SELECT '\xe9s\x7f\x7f")  # the user deletes the byte
        assert t.enter("ok';") == "ok\ngrizzly> "
        os.write(t.fd, b"\x1b[200~SELECT 'caf\xe9s';\x1b[201~")
        t.expect("not UTF-8; nothing was inserted\n.*> ")
        assert t.enter("SELECT hex('\ufffd');") == "EFBFBD\ngrizzly> "


@scenario(shared=True)
def destructive_statements_ask_first_at_the_prompt(c):
    c.ok("CREATE TABLE dear(a, b); INSERT INTO dear(a) VALUES (1), (2), (3)")
    with prompt(c) as t:
        assert "1 row changed" in t.enter("DELETE FROM dear WHERE a = 3;")
        for sql, answer, said in (("DROP TABLE dear;", "", "not executed"), ("DELETE FROM dear;", "n", "not executed"),
                                  ("UPDATE dear SET b = 1;", "y", "2 rows changed")):
            t.send(sql + "\n")
            t.expect(r"\[y/N\] ")
            assert said in t.enter(answer)
    assert run(c, "DROP TABLE dear") == ""


# ---- failovers

@scenario(shared=True)
def broken_answer_goes_on_only_if_its_rows_are_the_same(c):
    def ask(second_rows, code):
        def answer(number, s):
            body = typed_rows(["a"], [[1], [2]])[:-5] if number == 1 else typed_rows(["a"], second_rows)
            s.sendall(response(body, "application/vnd.grizzly.rows+v1", missing=number == 1))
        node = FakeNode(answer)
        out, _ = finish(start(c, "--url", node.address, "SELECT a FROM t"), code=code)
        assert len(node.requests) == 2 and len({body["request_id"] for _, body in node.requests}) == 1
        return out
    assert ask([[1], [2], [3]], 0) == "1\n2\n3\n"
    assert ask([[0], [2], [3]], 1) == ask([], 1) == "1\n2\n"


@scenario(replicas=0, settings={"query": {"turn_ms": 200}},
          cases={"commit": ("BEGIN", "COMMIT"), "release": ("SAVEPOINT a", "RELEASE a")})
def a_replay_leaves_out_a_refused(c, begin, end):
    c.ok("CREATE TABLE parent(id INTEGER PRIMARY KEY); "
         "CREATE TABLE child(id REFERENCES parent DEFERRABLE INITIALLY DEFERRED)")
    with prompt(c) as t:
        assert "FOREIGN KEY" in t.enter("%s; INSERT INTO child VALUES (1); %s;" % (begin, end))
        c.ok("INSERT INTO parent VALUES (1)")
        assert t.enter("INSERT INTO child VALUES (1);") == "1 row changed\ngrizzly*> "
        assert c.query("SELECT count(*) FROM child").value == 0
        assert t.enter(end + ";") == "grizzly> "
    assert c.query("SELECT count(*) FROM child").value == 2


@scenario(shared=True)
def ctrl_c_does_not_run_what_a_pipe_has_left_unfinished(c):
    """The signal also ends the pipe's writer. Only some attempts let the shell see that end before the signal."""
    c.ok("CREATE TABLE spared(a); INSERT INTO spared VALUES (1)")
    for _ in range(30):
        with start(c, bufsize=0) as process:
            process.stdin.write(b"SELECT 1;\nDELETE FROM spared\n")
            process.stdout.readline()
            state = pathlib.Path("/proc/%d/stat" % process.pid)
            c.wait(lambda: ") S " in state.read_text(), 10, "the shell to read on", 0.005)
            process.send_signal(signal.SIGINT)
            process.stdin.close()
            assert (process.wait(), process.stderr.read()) == (130, b"")
    assert run(c, "SELECT a FROM spared") == "1\n"


@scenario(shared=True)
def a_missing_script_fails_its_transaction(c):
    for words in ("-f", "absent.sql"), (".read absent.sql",):
        assert "cannot open" in fail(c, 1, "--keep-going", "BEGIN; CREATE TABLE half(a)", *words, "COMMIT")
        assert run(c, ".tables half") == ""


def fail_over(c):
    c.kill(c.wait_all_up()["master"])


@scenario(timeout_s=120, settings=SHARED["settings"])
def scripts_results_and_transactions_survive_failovers(c):
    c.ok("CREATE TABLE t(a)")
    replica = ("--url", "127.0.0.1:%d" % c.node_port(c.replicas()[0]), "--token-file", "token")
    for script in ("", "BEGIN; INSERT INTO t VALUES ('é');", "BEGIN; DELETE FROM t;\n.mode csv\n"):
        assert "\n  SELECT 'é', x;\n              ^" in fail(c, 1, *replica, script + "SELECT 'é', x; COMMIT")
    writer = start(c, "".join("INSERT INTO t VALUES (%d) RETURNING a, zeroblob(2000);" % i for i in range(60)),
                   bufsize=0)
    reader = start(c, ENDLESS + "SELECT i, hex(zeroblob(5000)) FROM n LIMIT 2000", bufsize=0)
    firsts = [os.read(process.stdout.fileno(), 1).decode() for process in (writer, reader)]
    fail_over(c)
    for first, process, numbers in zip(firsts, (writer, reader), (range(60), range(1, 2001))):
        assert [int(line.split("|")[0]) for line in (first + finish(process)[0]).splitlines()] == list(numbers)
    assert c.query("SELECT count(*) FROM t").value == 60

    with prompt(c, "--jsonl") as t:
        assert t.enter("BEGIN; DELETE FROM t WHERE a > 0;") == "59 rows changed\ngrizzly*> "
        assert t.enter("SELECT nowhere;").endswith("^--- error here\ngrizzly*> ")
        assert VALUES_JSON in t.enter("SELECT %s;" % VALUES)
        assert c.query("SELECT count(*) FROM t").value == 60
        fail_over(c)
        assert t.enter("INSERT INTO t VALUES (1); COMMIT;") == "1 row changed\ngrizzly> "
        t.enter("BEGIN; DELETE FROM t WHERE a = 0; ROLLBACK; BEGIN; SELECT count(*) FROM t;")
        fail_over(c)
        run(c, "INSERT INTO t VALUES (2)")
        assert t.enter("DELETE FROM t WHERE a = 1;").endswith("rolled back\ngrizzly> ")
    assert run(c, "SELECT a FROM t") == "0\n1\n2\n"


@scenario(settings=SHARED["settings"])
def a_script_of_several_requests_survives_a_failover(c):
    c.ok("CREATE TABLE t(a)")
    rows = "INSERT INTO t VALUES (length('%s'));\n" % ("x" * 1000000) * 18
    process = start(c)
    process.stdin.write(("BEGIN;\n" + rows + ".shell echo sent\n").encode())
    process.stdin.flush()
    assert process.stdout.readline() == b"sent\n"
    fail_over(c)
    assert finish(process, "COMMIT; SELECT count(*), last_insert_rowid() FROM t") == ("18|18\n", "")


@scenario(replicas=0)
def a_write_without_a_cluster_fails_with_its_exit_code(c):
    process = start(c, "--retry-for", "0.5", bufsize=0)
    process.stdin.write(b"CREATE TABLE t(a); SELECT 1;\n")
    assert process.stdout.readline() == b"1\n"
    c.stop()
    assert "line 2" in finish(process, "INSERT INTO t VALUES (1);", 3)[1]


@scenario(shared=True)
def each_command_has_its_own_help(c):
    for name in ("import", "export", "dump", "changes", "watch"):
        assert run(c, name, "--help").startswith("Usage: grizzly " + name)
    assert run(c, ".backup --help").startswith("Usage: .backup FILE")


@scenario(shared=True, cases={"message": ["message"], "warning": ["warning"]})
def a_success_is_shown_with_its(c, key):
    node = FakeNode(lambda _, s: s.sendall(response(json.dumps({"status": "ok", key: "only one"}).encode())))
    assert finish(start(c, "--url", node.address, "VACUUM")) == ("", "grizzly: only one\n")
    node.close()
