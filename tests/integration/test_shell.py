"""The program grizzly: arguments and scripts, the prompt on a pseudo-terminal, and failovers in the middle of both."""
import json
import os
import pathlib
import re
import signal
import socket
import sqlite3
import subprocess
import tempfile

import certs
from fakes import FakeNode, Listener, typed_rows
from harness import SANITIZER_MARKS, scenario
from terminal import PROMPT, Terminal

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


def prompt(c, *words, size=(24, 120), **variables):
    environment = {**c.environment(), "TERM": "xterm", "NO_COLOR": "1", "PAGER": "", "HOME": str(scratch(c)),
                   **variables}
    t = Terminal(["grizzly", "--data-dir", c.data_dir, *words], environment, 10 * c.ctx.patience, size,
                 environment["HOME"])
    t.expect(PROMPT)
    return t


def other_requests(c):
    return int(re.search(r"requests_in_flight\{.* (\d+)", c.client().request("GET", "/metrics").text)[1]) - 1


def response(body, kind="application/json", missing=0):
    return b"HTTP/1.1 200 OK\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s" % (
        kind.encode(), len(body) + missing, body)


# ---- arguments and scripts

@scenario(shared=True)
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
    assert run(c, "--box", "SELECT '熊' AS a, NULL AS b UNION ALL SELECT 'x', 7").splitlines() == [
        "┌────┬──────┐", "│ a  │ b    │", "├────┼──────┤", "│ 熊 │ NULL │", "│ x  │    7 │", "└────┴──────┘"]


@scenario(shared=True)
def errors_have_their_exit_code_and_line(c):
    script = "SELECT 1;\n-- a comment;\n\nSELECT\nnowhere;\nSELECT 3"
    message = "grizzly: standard input, line 4: no such column: nowhere\n"
    assert finish(start(c), script, 1) == ("1\n", message)
    assert finish(start(c, "--keep-going"), script, 1) == ("1\n3\n", message)
    for words in (["--nothing"], ["-f"], ["--token", "secret"], ["--timeout=x"], ["--url", "ftp://127.0.0.1"]):
        assert "secret" not in fail(c, 2, *words)
    assert "usage: .mode" in fail(c, 1, ".mode round")
    assert "not UTF-8" in fail(c, 1, script=b"SELECT 'caf\xe9';")
    with open("/dev/full", "w") as full:
        assert "No space left" in fail(c, 1, "SELECT 1", stdout=full)
    loop = scratch(c) / "loop.sql"
    loop.write_text(".read %s\n" % loop * 2)
    assert "nested" in fail(c, 1, "--keep-going", "-f", loop)


@scenario(shared=True)
def addresses_are_tried_in_turn_and_get_no_local_token(c):
    stranger = FakeNode(lambda _, s: s.sendall(response(b"<html>", "text/html")))
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        dead, live = "127.0.0.1:%d" % closed.getsockname()[1], "http://127.0.0.1:%d/" % c.port
        assert "cannot reach" in fail(c, 3, "--url", dead, "SELECT 1")
        assert "does not answer like Grizzly" in fail(c, 3, "--url", stranger.address, "SELECT 1")
        assert c.token not in stranger.requests[0][0]
        assert "a token is needed" in fail(c, 1, "--url", live, "SELECT 1")
        assert run(c, "SELECT 1",
                   env=dict(c.environment(), GRIZZLY_URL=dead + "," + live, GRIZZLY_TOKEN=c.token)) == "1\n"


@scenario(start=False, quick=False)
def a_local_cluster_is_found_and_its_state_is_explained(ctx):
    def supervisor(command):
        return subprocess.run(["grizzly-supervisor", command], cwd=ctx.directory, env=c.environment(),
                              capture_output=True, text=True, check=False)

    c = ctx.cluster(replicas=0, data_dir=os.path.join(ctx.directory, "data")).start()
    assert "node1" in supervisor("status").stdout
    assert "--data-dir is missing" in supervisor("stop").stderr
    c.stop()
    assert 'the cluster in "data" is stopped' in fail(c, 3, "SELECT 1", cwd=ctx.directory)
    os.chmod(os.path.join(c.data_dir, "cluster.json"), 0)
    unprivileged = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
    done = subprocess.run([*unprivileged, "grizzly", "SELECT 1"], cwd=ctx.directory, env=c.environment(),
                          capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "use sudo" in done.stderr, done


@scenario(shared=True, quick=False)
def frozen_server_is_left_for_the_next(c):
    class Frozen(Listener):
        def serve(self, s):
            while s.recv(65536):
                pass
    assert run(c, "--url", "%s,127.0.0.1:%d" % (Frozen().address, c.port), "--token-file", "token", "SELECT 1") == "1\n"


@scenario(start=False, quick=False)
def certificates_are_checked(ctx):
    c = certs.serve(ctx)
    assert run(c, "--data-dir", c.data_dir, "SELECT 1", cwd=ctx.directory) == "1\n"
    words = ("--url", "https://127.0.0.1:%d" % c.port, "--token-file", "token", "SELECT 1")
    assert "certificate" in fail(c, 3, *words)
    assert run(c, "--ca-file", "certs/ca.pem", *words) == "1\n"


@scenario(shared=True)
def transaction_of_a_script_is_one_request(c):
    script = "PRAGMA foreign_keys=OFF;\r\nBEGIN;\r\nCREATE TABLE kid(p REFERENCES gone(id));\r\n" \
             "INSERT INTO kid VALUES('é;');\r\n" \
             "CREATE TRIGGER k AFTER DELETE ON kid BEGIN\r\nSELECT CASE 1 WHEN 1 THEN 2 END;\r\nEND;\r\n"
    node = FakeNode(lambda _, s: s.sendall(response(b'{"status":"ok"}')))
    run(c, "--url", node.address, script=script + "COMMIT;")
    assert len(node.requests) == 1
    assert "rolled back" in fail(c, 1, script=script)
    assert "line 8: no such table" in fail(c, 1, script=(script + "DELETE FROM nowhere;\nCOMMIT;").encode("utf-8-sig"))
    assert run(c, script=(script + "COMMIT; PRAGMA foreign_keys; SELECT * FROM kid").encode("utf-16")) == "0\né;\n"
    assert run(c, "SAVEPOINT a; CREATE TABLE s(a); SAVEPOINT A; INSERT INTO s VALUES (1); ROLLBACK TO a; RELEASE a",
               "INSERT INTO s VALUES (2) -- kept", "RELEASE \"a\"; VACUUM; SELECT * FROM s") == "2\n"


@scenario(shared=True)
def session_keeps_counters_and_pragmas_between_requests(c):
    script = """CREATE TABLE counted(id INTEGER PRIMARY KEY, of); INSERT INTO counted VALUES (6, 0), (7, 0);
        SELECT last_insert_rowid(), changes(), 'changes()' AS text ORDER BY 1, changes();
        BEGIN; INSERT INTO counted(of) VALUES (last_insert_rowid()); SELECT changes(); COMMIT;
        PRAGMA foreign_keys = off; BEGIN; SELECT * FROM counted WHERE id = last_insert_rowid(); COMMIT"""
    assert run(c, "--csv", script) == "last_insert_rowid(),changes(),text\n7,2,changes()\nchanges()\n1\nid,of\n8,7\n"
    assert "between BEGIN and COMMIT" in fail(c, 1, "BEGIN; DELETE FROM counted; COMMIT; SELECT changes()")


@scenario(shared=True, quick=False)
def transaction_beyond_one_request_stays_whole(c):
    c.ok("CREATE TABLE large(a)")
    rows = "INSERT INTO large VALUES (length('%s'));\n" % ("x" * 1000000) * 18
    assert run(c, script="BEGIN;\n" + rows + "SELECT count(*) FROM large; COMMIT;") == "18\n"
    broken = "BEGIN; DELETE FROM large;\n.mode csv\nSELECT nowhere;\n.mode list\n" \
             "DELETE FROM large; COMMIT; SELECT count(*) FROM large"
    assert finish(start(c, "--keep-going"), broken, 1)[0] == "18\n"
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
    process = start(c, ENDLESS + "SELECT i FROM n")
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
        shown = t.enter("SELECT char(27, 155) || '[2J';")
        assert "\\x1b\\x9b[2J" in shown and "\x1b" not in shown, shown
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
                           ("INSERT INTO endless ", "the write (was not done|may still be)")):
            t.send(ENDLESS + verb + "SELECT max(i) FROM n;\n")
            t.expect(";\n")
            c.wait(lambda: other_requests(c) > 0, 10, "it to run")
            t.send("\x03")
            assert re.search(said, t.expect(PROMPT))
            assert t.enter("SELECT count(*) FROM endless;") == "0\ngrizzly> "
            c.wait(lambda: other_requests(c) == 0, 10, "it to end")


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
        t.send(".e\t")
        t.expect(r"\.export  \.edit  \.events\n.*> \.e")
        t.enter("\x15")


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


@scenario(shared=True)
def commit_without_an_answer_is_not_repeated(c):
    def answer(number, s):
        if "COMMIT" in json.dumps(node.requests[number - 1][1]):
            return False
        s.sendall(response(b'{"baton":"b","results":[]}'))
        return True
    node = FakeNode(answer)
    with prompt(c, "--url", node.address) as t:
        t.enter("BEGIN;")
        assert "not known whether the write was done" in t.enter("COMMIT;")
    assert len(node.requests) == 2


def fail_over(c):
    c.kill(c.wait_all_up()["master"])


@scenario(timeout_s=120, settings=SHARED["settings"])
def scripts_results_and_transactions_survive_failovers(c):
    c.ok("CREATE TABLE t(a)")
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
        assert t.enter("SELECT nowhere;").endswith("nowhere\ngrizzly*> ")
        assert VALUES_JSON in t.enter("SELECT %s;" % VALUES)
        assert c.query("SELECT count(*) FROM t").value == 60
        fail_over(c)
        assert t.enter("INSERT INTO t VALUES (1); COMMIT;") == "1 row changed\ngrizzly> "
        t.enter("BEGIN; DELETE FROM t WHERE a = 0; ROLLBACK; BEGIN; SELECT count(*) FROM t;")
        fail_over(c)
        run(c, "INSERT INTO t VALUES (2)")
        assert t.enter("DELETE FROM t WHERE a = 1;").endswith("rolled back\ngrizzly> ")
    assert run(c, "SELECT a FROM t") == "0\n1\n2\n"
