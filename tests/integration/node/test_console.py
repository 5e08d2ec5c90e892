"""The web console in Chromium against a real cluster, and the reports behind it."""
import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import subprocess
import tempfile
import time
import urllib.parse

from support.backups import back_up, look_into
from support.browser import CONTROL, ENTER, ESCAPE
from support.buckets import Archive, await_backup, insert
from support.console import MARKUP, answer, check_page, fill, open_table, run_sql, start_browser, token_command
from support.group import Group
from support.harness import scenario
from support.proxy import OWN_ERRORS, Proxy, response
from support.s3_mock import S3Mock
from support.tokens import metric

SETTINGS = {"logging": {"slow_query_ms": 1}, "heartbeat": {"misses": 100, "stall_ms": 30000}}
HOSTILE = MARKUP + "\"'/%\u202e"
ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
SLOW = ENDLESS + "SELECT max(i), 'private' FROM (SELECT i FROM n LIMIT 100000)"


def get(c, path, node=None):
    return c.client(node).request("GET", path)


@scenario(settings=SETTINGS)
def reports_need_a_token_and_outlive_a_failover(c):
    token = token_command(c, "add", "viewer", "--role", "read")
    for path in ("/cluster", "/events", "/history", "/slow"):
        assert c.client().request("GET", path, token=None).http == 401
        c.client("node2").request("GET", path, token=token).must()
    c.client().request("GET", "/archive", token=token).must_fail(403, "FORBIDDEN")
    assert c.client().request("GET", "/status", token=token).headers["grizzly-role"] == "read"
    assert get(c, "/status").headers["grizzly-role"] == "admin"
    for options in ("last=0", "last=10001", "last=", "x", "depths=1", "last=1&"):
        get(c, "/events?" + options).must_fail(400, "BAD_REQUEST")
    c.ok("CREATE TABLE t(a)")
    c.ok(SLOW)
    slow = c.wait(lambda: [s for s in get(c, "/slow").json["statements"] if "max" in s["sql"]], 10,
                  "the slow statement")
    sample = c.wait(lambda: [s for s in get(c, "/history").json["samples"] if s["writes"]], 20, "a sample", 0.3)[0]
    assert 0 < sample["p50_us"] <= sample["p99_us"] and sample["cpu_us"] and sample["memory_bytes"], sample
    c.wait(lambda: any(s["client_errors"] for s in get(c, "/history").json["samples"]), 20, "the errors", 0.3)
    c.kill(c.master())
    c.wait_writable()
    assert sample in get(c, "/history").json["samples"] and slow[0] in get(c, "/slow").json["statements"]
    assert "SCAN" in slow[0]["plan"] and "private" not in slow[0]["sql"], slow
    nested, = [s for s in get(c, "/slow?depths=1&last=100").json["statements"] if s["time"] == slow[0]["time"]]
    depths = slow[0]["plan_depths"]
    assert nested == slow[0] and len(depths) == len(nested["plan"].split("; ")) and max(depths) > 0, (nested, depths)
    events = get(c, "/events").json["events"]
    assert events and events == [json.loads(line)
                                 for line in c.command("events", "--json").stdout.splitlines()][:len(events)]


@scenario(replicas=0)
def page_needs_no_token(c):
    files = list(pathlib.Path(c.ctx.source_dir, "console", "page").iterdir())
    for file in files:
        asset = c.client().request("GET", "/console/" + file.name, token=None)
        assert asset.text == file.read_text(encoding="utf-8") and "innerHTML" not in asset.text, file
        assert asset.headers["content-security-policy"].startswith("default-src 'none'; script-src 'self';")
    for path in ("/console/../token", "/consoles", "/console/none.js"):
        get(c, path).must_fail(404, "NOT_FOUND")
    root = c.client().request("GET", "/", token=None, headers={"Accept": "text/html,*/*;q=0.8"})
    assert (root.http, root.headers["location"]) == (302, "/console")
    c.client().request("GET", "/", headers={"Accept": "*/*"}).must_fail(404, "NOT_FOUND")
    assert get(c, "/slow").json["slow_query_ms"] == 1000


def seconds(time_us):
    return "%d.%06d" % divmod(time_us, 10 ** 6)


@scenario(start=False)
def range_of_a_bucket_can_be_restored_after_retention(ctx):
    s3, key = S3Mock(ctx), pathlib.Path(ctx.directory, "key")
    key.write_text("5a" * 32)
    a = Archive(ctx, s3, key_file=str(key), keep_ms=1000)
    c = a.started()
    first = insert(c, 1)
    c.wait(lambda: a.back_up(c) and len(a.clusters()[0]["backups"]) == 1, 30, "the first backup to expire", 0.5)
    last = [insert(c, n) for n in (2, 3)][-1]
    backup, = get(c, "/archive").must()["backups"]
    assert (backup["lsn"], backup["to_lsn"]) == (first, last), backup
    assert a.rows("--to-time", seconds(backup["time_us"])) == [1]
    assert a.rows("--to-time", seconds(backup["to_time_us"] - 1)) == [1, 2]
    a.refusal("--to-time", seconds(backup["to_time_us"]))
    s3.objects.pop(next(name for name in s3.objects if name.endswith("/000001.gz")))
    assert "000001.gz" in get(c, "/archive").must()["backups"][0]["error"]
    key.write_text("5b" * 32)
    get(c, "/archive").must_fail(502, "REMOTE_ERROR")


@scenario(replicas=0, settings={"archive": {"dir": "archive", "interval_ms": 20}})
def range_of_a_directory_ends_at_a_gap(c):
    c.ok("CREATE TABLE t(n, v)")
    first = insert(c, 1)
    assert get(c, "/archive").must()["backups"] == []
    back_up(c, c.ctx.directory + "/backup.db")
    _, lost, last = [insert(c, n) for n in (2, 3, 4)]
    backup, = c.wait(lambda: get(c, "/archive").json["backups"], 20, "the backup to be known")
    assert (backup["lsn"], backup["to_lsn"]) == (first, last) and 0 < backup["time_us"] < backup["to_time_us"], backup
    next(pathlib.Path(c.data_dir, "archive").glob("*/%020d-*.gza" % lost)).unlink()
    assert get(c, "/archive").json["backups"][0]["to_lsn"] == lost - 1


# ---- in the browser: the steps share one, because its start costs more than they do

def sign_in(c, b):
    b.open("http://127.0.0.1:%d/" % c.port)
    check_page(c, b)
    b.type("#token", c.token + ENTER)
    b.wait_for("is the master. All 3 nodes are up.")
    assert b.run("return document.cookie + localStorage.length") == "0"
    assert (errors := b.errors()) == [], errors


def browse_tables(c, b):
    c.ok('CREATE TABLE a(a); CREATE TABLE grizzly_import(a); CREATE TABLE parent(id PRIMARY KEY, note);'
         'CREATE TABLE "{0}"("{0}" UNIQUE, p REFERENCES PARENT);'
         "INSERT INTO parent VALUES (1, 'one'), (2, 'two' || char(10) || 'lines' || char(8238, 27));"
         '{1} INSERT INTO "{0}" SELECT ? || i, i % 2 + 1 FROM n LIMIT 52'
         .format(HOSTILE.replace('"', '""'), ENDLESS), [HOSTILE])
    escaped = HOSTILE.replace("\u202e", "\\u202e")
    b.open("http://127.0.0.1:%d/console#tables/%s" % (c.port, urllib.parse.quote(HOSTILE, safe="")))
    b.wait_for("Rows 1 to 50 of 52")
    b.wait_for("KiB with its indexes")
    assert b.wait_for("52", ".browser nav").split()[-5:] == ["52", "a", "0", "parent", "2"]
    b.press("Next")
    shown = b.wait_for("Rows 51 to 52")
    assert escaped + "52" in shown and "sqlite_autoindex" in shown and "\u202e" not in shown, shown
    check_page(c, b)
    for mark, first in (("▲", "1"), ("▼", "9")):
        b.type("#rows th button", ENTER)
        b.wait_for(mark, "#rows th")
        assert b.wait_for(MARKUP, "#rows td") == escaped + first
    b.type("#filter", "\"'/%\u202e5" + ENTER)
    b.wait_for("Rows 1 to 4 of 4")
    b.type('//*[@id="rows"]//a[.="2"]', ENTER)
    assert "one" not in b.wait_for("two…", "#rows")
    b.type("#rows td button", ENTER)
    b.wait_for("two\nlines\\u202e\\x1b", "dialog")
    check_page(c, b)
    b.press("Close")


def answer_question(b, sql, reply):
    b.run("document.querySelector('#sql').value = arguments[0]", sql)
    b.type("#sql", " " + CONTROL + ENTER)
    return answer(b, reply)


def confirm_what_destroys(c, b):
    assert "DROP TABLE doomed" in answer_question(b, "CREATE TABLE doomed(a); DROP TABLE doomed", "dismiss")
    b.wait_for("Not executed.")
    run_sql(b, "CREATE TABLE doomed(a)", "Done")
    b.wait_for("doomed", "#schema")
    answer_question(b, "DROP TABLE doomed", "accept")
    c.wait(lambda: c.query("SELECT * FROM doomed").code == "SQL_ERROR", 10, "the DROP")
    b.wait_for("Done")
    cases = {"delete from t -- where": True, "DELETE FROM t WHERE a": False, "SELECT ';drop', [;drop] /*;drop": False,
             "WITH a(b) AS (SELECT 1 WHERE 1) UPDATE t SET a = (SELECT 1 WHERE 1)": True, "ALTER TABLE t DROP a": True,
             "DELETE FROM t -- \u2028 WHERE a": True, "SELECT :a('); DROP TABLE t": True,
             "CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT 1; DELETE FROM u; END": False,
             "CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT 1; END; DROP VIEW v": True}
    assert b.run("return import('/console/sql.js')"
                 ".then(m => arguments[0].map(s => m.statementsOf(s).some(m.dangerOf)))",
                 list(cases)) == list(cases.values())


def query_and_save(c, b):
    b.press("Query")
    b.element("#sql")
    b.press("parent")
    b.wait_for("note", "#schema")
    assert "role" not in run_sql(b, "INSERT INTO a VALUES (1)", "“Allow writes” is off")
    run_sql(b, "\n SELECT 'é熊';\nSELECT '熊' form t", "Line 3, column 17, in statement 2")
    assert b.wait_for("t", "mark") == "t"
    run_sql(b, "SELECT ';'; SELECT * FROM nowhere", "Line 1, column 13, in statement 2")
    run_sql(b, "SELECT [%s]" % MARKUP, "no such column: " + MARKUP)
    run_sql(b, ENDLESS + "SELECT max(i) FROM n", "Running")
    b.type("#sql", ESCAPE)
    b.wait_for("Cancelled")
    run_sql(b, ENDLESS + "SELECT '\"]]' || hex(zeroblob(100000)) FROM n", "rows only")
    b.type("#allow-writes", " ")
    run_sql(b, "INSERT INTO a VALUES (9223372036854775807) RETURNING a, 1.0 b, NULL c, '' d, 'x\"' e, "
            "'=1+1' [@f], -1 g", "9223372036854775807")
    check_page(c, b)
    b.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=c.ctx.directory)
    b.press("Save as CSV")
    saved = pathlib.Path(c.ctx.directory, "result.csv")
    assert c.wait(lambda: saved.exists() and saved.read_text("utf-8"), 20, "the download") == \
        '\ufeffa,b,c,d,e,\'@f,g\n9223372036854775807,1.0,,"","x""",\'=1+1,-1\n'
    run_sql(b, "SELECT 'rows: ' || count(*) FROM a", "rows: 1")
    b.press("Plan")
    b.wait_for("SCAN a")
    b.press("History")
    b.wait_for("INSERT INTO a VALUES (1)", ".history")
    forms = [row[0] for row in c.query("SHOW STATEMENTS").rows]
    assert "SELECT ? || count(*) FROM a" in forms and not any("dbstat" in form or "pragma_" in form for form in forms)


def cancel_a_write(c, b):
    c.ok("CREATE TABLE busy(n); INSERT INTO busy VALUES (1), (2)")
    c.ok("SELECT n [%s] FROM busy WHERE n <> 'private'" % MARKUP)
    b.press("Activity")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        endless = pool.submit(c.client(timeout_s=300).query, timeout_ms=200000,
                              sql="DELETE FROM busy; " + ENDLESS + "INSERT INTO busy SELECT max(i) FROM n")
        b.wait_for("DELETE FROM busy", "#queries")
        b.run("const ask = confirm; window.confirm = () => true;"
              "document.querySelector('[data-cancel][data-sql^=DELETE]').click(); window.confirm = ask")
        assert endless.result().code == "CANCELLED"
    b.wait_for("cancelled", ".banner.good")
    assert c.query("SELECT count(*) FROM busy").value == 2
    assert "private" not in b.wait_for(MARKUP, "#statements")
    b.run("document.querySelector('[data-plan*=onerror]').click()")
    b.wait_for("SCAN busy", "dialog")
    b.press("Close")
    b.type(".search", "BUSY " + MARKUP)
    assert "CREATE TABLE" not in b.wait_for(MARKUP, "#statements")
    check_page(c, b)
    b.type(".search", " absent")
    b.wait_for("No statement matches.", "#statements")
    c.ok("DROP TABLE busy")


def watch_a_failover(c, b):
    c.ok("CREATE TABLE guessed(a UNIQUE, b UNIQUE); INSERT INTO guessed VALUES (1, 1)")
    c.ok(SLOW + ", guessed")
    b.press("Cluster")
    b.wait_for("is the master")
    term = c.wait_all_up()["term"]
    began = time.monotonic()
    c.kill(c.master())
    ready = c.wait(lambda: [e for e in get(c, "/events").json["events"] if "outage_ms" in e and e["term"] > term],
                   20, "a new master")[0]
    b.wait_for("%(node)s is the master" % ready)
    b.wait_for("%(outage_heard_ms)d ms outage" % ready)
    c.ctx.note("failover shown after %.1f s" % (time.monotonic() - began))
    check_page(c, b)
    for page, text in (("Timeline", "Failover to %(node)s: %(outage_heard_ms)d ms"), ("Load", "%(node)s took over"),
                       ("Slow", "SCAN"), ("Slow", "statistics.md")):
        b.press(page)
        b.wait_for(text % ready)
        check_page(c, b)
    b.wait_for("\n      RECURSIVE STEP\n         SCAN n")
    for words, shown in (("absent", "No statement matches."), ("GUESSED max", "SCAN")):
        fill(b, {"Search statements": words})
        b.wait_for(shown)


def keep_a_result_live(c, b):
    c.wait_all_up()
    b.press("Query")
    b.type("#live", " ")
    run_sql(b, "DELETE FROM a", "a live query cannot write")
    run_sql(b, "SELECT note FROM parent WHERE id = 1", "Live on " + c.master())
    c.kill(c.master())
    c.wait(lambda: c.ok("UPDATE parent SET note = ? WHERE id = 1", [MARKUP]), 20, "a new master")
    b.wait_for(MARKUP, "#results")
    check_page(c, b)
    for leave in (lambda: b.type("#live", " "), lambda: b.press("Cluster")):
        c.wait(lambda: metric(c, None, "watches") == 1, 10, "the live query")
        leave()
        c.wait(lambda: metric(c, None, "watches") == 0, 10, "its end")
        b.run("document.querySelector('#live')?.click()")


def lose_the_login(c, b):
    b.press("Sign out")
    b.type("#token", token_command(c, "add", "viewer", "--role", "read") + ENTER)
    b.press("Query")
    b.type("#allow-writes", " ")
    run_sql(b, "DELETE FROM a WHERE 1", "FORBIDDEN")
    for page in ("Activity", "Backups"):
        b.press(page)
        b.wait_for(page, "#page h1")
        b.wait_for("needs a token with the role admin")
    b.press("Query")
    b.element("#sql")
    token_command(c, "revoke", "viewer")
    run_sql(b, "SELECT 1", "wrong, expired or revoked")
    b.call("/refresh")
    b.type("#token", c.token + ENTER)
    b.element("#sql")
    run_sql(b, "SELECT 'back'", "Done")


def diagnose_faults(c, b):
    c.ok("START FEED")
    c.config["feed"] = {"sinks": [{"name": "crm", "command": ["./`" + MARKUP + "x" * 60]}]}
    c.write_config()
    assert c.command("reload").returncode == 0
    b.press("Cluster")
    b.wait_for("0 events behind", ".figures")
    c.ok("INSERT INTO parent VALUES (3, 'three')")
    assert "sink crm" in b.wait_for("`" + MARKUP, ".banner.warn h1")
    check_page(c, b)
    assert (errors := [e for e in b.errors() if e["source"] != "network"]) == [], errors


def try_another_origin(c, b):
    b.open("http://127.0.0.1:%d/health" % c.node_port(c.wait_all_up()["master"]))
    outcomes = b.run("""const post = more => fetch(arguments[0],
            {method: 'POST', body: '{"sql":"DELETE FROM a"}', ...more})
            .then(response => response.type, () => 'blocked');
        return Promise.all([post({mode: 'no-cors', credentials: 'include'}),
                            post({headers: {Authorization: arguments[1]}})])""",
                     "http://127.0.0.1:%d/query" % c.port, "Bearer " + c.token)
    assert outcomes[1] == "blocked" and c.query("SELECT count(*) FROM a").value == 1, outcomes


def open_without_a_master(c, b):
    c.stop()
    for node in ("node2", "node3"):
        pathlib.Path(c.data_dir, node + ".state").write_text("rebuild\n")
    c.start_supervisor()
    c.wait(lambda: get(c, "/ready").code == "NO_MASTER", 30, "the supervisor to answer at the endpoint")
    b.open("http://127.0.0.1:%d/console" % c.port)
    assert "recover" in b.wait_for("There is no master")
    assert b.run("""const source = new EventSource('/watch?sql=SELECT+1');
        return new Promise(resolve => {
            let code;
            source.onmessage = event => code = JSON.parse(event.data).code;
            source.onerror = () => resolve([code, source.readyState === EventSource.CONNECTING]);
        })""") == ["NO_MASTER", True]


def run_restore_command(c, b, **placeholders):
    """Runs the command that Backups shows, without GRIZZLY_SET_ variables. Returns the new data directory."""
    placeholders["NEW"] = os.path.join(tempfile.mkdtemp(dir=c.ctx.directory), "new")
    command = re.sub(r"\b(%s)\b" % "|".join(placeholders), lambda match: shlex.quote(placeholders[match[0]]),
                     b.wait_for("grizzly-supervisor restore", "#restore"))
    environment = {name: value for name, value in c.ctx.environment().items() if not name.startswith("GRIZZLY_SET_")}
    done = subprocess.run(command + " --replicas 0", shell=True, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, (command, done.stdout, done.stderr)
    return placeholders["NEW"]


def show_a_backup_without_an_archive(c, b):
    c = c.ctx.cluster(replicas=0).start()
    c.ok("CREATE TABLE t(n, v)")
    began_us = time.time() * 1e6
    back_up(c, os.path.join(c.ctx.directory, "plain.db"))
    c.wait(lambda: get(c, "/archive").json["backups"], 20, "the backup to be known")
    sent_us = get(c, "/cluster").json["nodes"][0]["backup_sent_us"]
    assert began_us < sent_us < time.time() * 1e6
    b.sign_in("127.0.0.1:%d" % c.port, c.token)
    b.wait_for(time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(sent_us // 1000000)), ".figures")
    b.press("Backups")
    assert "unknown" not in b.wait_for(time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(sent_us // 1000000)))
    check_page(c, b)
    c.stop()


def restore_from_a_directory(c, b):
    c = c.ctx.cluster(replicas=0, settings={"archive": {"dir": "bear's log", "interval_ms": 20}}).start()
    backup = os.path.join(c.ctx.directory, "backup.db")
    c.ok("CREATE TABLE t(n, v)")
    insert(c, 1)
    back_up(c, backup)
    for n in (2, 3):
        insert(c, n)
    c.wait(lambda: get(c, "/archive").json["backups"], 20, "the backup to be known")
    b.sign_in("127.0.0.1:%d" % c.port, c.token)
    b.press("Backups")
    _, end = re.findall(r"\d\S+Z", b.wait_for("Restorable: from", "#ranges h2"))
    restored = run_restore_command(c, b, FILE=backup, OLD=c.data_dir, TIME=end)
    assert look_into(os.path.join(restored, "node1", "main.db"), "SELECT n FROM t") == [(1,), (2,)]
    c.stop()


def show_a_group(c, b):
    a = Archive(c.ctx, S3Mock(c.ctx))
    g = Group(c.ctx, settings={**SETTINGS, "archive": dict(a.settings)})
    c = g[1]
    g.ok("CREATE TABLE t(n INTEGER PRIMARY KEY, v); ALTER TABLE t PARTITION BY (n)")
    for path in ("0/cluster", "3/cluster", "4294967298/cluster", "2/backup", "2/db/query?q=SELECT+1", "2", ""):
        get(c, "/partitions/" + path).must_fail(404, "NOT_FOUND")
    get(c, "/partitions/2/size?74'").must_fail(400, "BAD_REQUEST")
    b.sign_in("127.0.0.1:%d" % c.port, c.token)
    b.wait_for("127.0.0.1:%d" % g[2].node_port("node1"))
    b.wait_for("All 2 nodes of 2 partitions are up.")
    check_page(c, b)
    key, other = g.keys_of(2, "t", "n", 2)
    g.ok("INSERT INTO t VALUES (?, zeroblob(40000))", [key])
    open_table(c, b, "t")
    assert "Partitioned by n" in b.wait_for("(partition 1: 4 KiB, partition 2: 40 KiB)")
    b.press("Query")
    b.type("#sql", "SELECT count(*) FROM t WHERE v = ?")
    b.press("Plan")
    assert "SCAN t" in b.wait_for("split\t1,2")
    b.press("Load")
    b.press("Partition 2")
    b.element(".line circle")
    for part in (c, g[2]):
        await_backup(part, 1)
    insert(g[2], other)
    b.press("Backups")
    settings = pathlib.Path(c.ctx.directory, "bucket.json")
    settings.write_text(json.dumps({"archive": a.settings}))
    for end in re.findall(r"\d\S+Z", b.wait_for("Restorable: from", "#ranges h2")):
        run_restore_command(c, b, TIME=end, SETTINGS=str(settings))
    check_page(c, b)
    g[2].stop()
    b.press("Refresh")
    b.wait_for("is not known")
    b.press("Cluster")
    b.wait_for("Partition 2 gives no status")


@scenario(timeout_s=500, settings=SETTINGS, long=True)
def every_page_works_in_chromium(c):
    with start_browser(c) as b:
        for step in (sign_in, cancel_a_write, browse_tables, query_and_save, confirm_what_destroys, watch_a_failover,
                     keep_a_result_live, lose_the_login, diagnose_faults, try_another_origin, open_without_a_master,
                     show_a_backup_without_an_archive, restore_from_a_directory, show_a_group):
            step(c, b)


@scenario(replicas=0, timeout_s=120)
def a_write_in_doubt_is_revoked_before_it_is_reported(c):
    c.ok("CREATE TABLE t(a)")
    with start_browser(c) as b:
        b.sign_in("127.0.0.1:%d" % c.port, c.token)
        b.press("Query")
        b.type("#allow-writes", " ")
        b.run("""const send = fetch;
            window.fetch = async (path, options) => {
                if (!options.body?.includes('INSERT')) return send(path, options);
                window.deliver = () => send(path, options).then(response => response.status);
                if (options.body.includes('arrives')) await deliver();
                throw new TypeError('the connection broke');
            }""")
        run_sql(b, "INSERT INTO t VALUES ('arrives')", "The write was committed.")
        run_sql(b, "INSERT INTO t VALUES ('late')", "Nothing was written.")
        assert b.run("return deliver()") == 400
        run_sql(b, "INSERT INTO 127.0.0.1:%d@t VALUES ('remote')" % c.port, "not known whether")
    assert c.query("SELECT a FROM t").rows == [["arrives"]]


@scenario(replicas=0, timeout_s=120)
def an_error_after_a_commit_does_not_hide_the_write(c):
    def fail_for_the_repeated_copy(request):
        request.forward()
        proxy.intercept(b"INSERT", lambda _: response(503, b'{"status":"error","code":"NO_QUORUM","message":"x"}'))

    def fail_with(name):
        return lambda request: request.forward() and OWN_ERRORS[name]

    c.ok("CREATE TABLE t(a)")
    proxy = Proxy((c.address, c.port))
    with start_browser(c) as b:
        b.sign_in(proxy.address, c.token)
        b.press("Query")
        b.type("#allow-writes", " ")
        for count, handle in enumerate([fail_for_the_repeated_copy, *map(fail_with, ("400", "504 in our format"))], 1):
            run_sql(b, "SELECT 1", "Done in")
            proxy.intercept(b"INSERT", handle)
            run_sql(b, "INSERT INTO t VALUES (1)", "The write was committed.")
            assert c.query("SELECT count(*) FROM t").value == count
