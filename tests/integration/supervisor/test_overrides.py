"""Settings from --settings and GRIZZLY_SET_ variables, and those for containers: drain_ms and logging.stderr."""
import json
import os
import signal
from pathlib import Path

from support.balancer import is_ready
from support.harness import scenario
from support.host_checks import empty, fails, get, succeeds
from support.hosts import Hosts
from support.service_manager import Manager

THREE_ROWS = [{"sql": "SELECT 1"}, {"sql": "VALUES (2), (3)"}]


def set_variables(c, **variables):
    c.environment = lambda: dict(c.ctx.environment(), **variables)


def write_settings(ctx, settings):
    path = Path(ctx.directory, "settings.json")
    path.with_suffix(".new").write_text(json.dumps(settings))
    return str(path.with_suffix(".new").replace(path))


def output(c):
    return "".join(path.read_text() for path in Path(c.ctx.directory).glob("supervisor-*.out"))


def allows(c, origin):
    return "Access-Control-Allow-Origin" in get(c, "/health", headers={"Origin": origin}).headers


@scenario(start=False)
def file_and_variables_override_cluster_json_and_follow_changes(ctx):
    c = ctx.cluster(replicas=0, settings={"query": {"statements_max": 1, "result_rows_max": 1, "timeout_ms": 7000}})
    written = Path(c.data_dir, "cluster.json").read_text()
    settings = {"query": {"statements_max": 2, "result_rows_max": 2}, "logging": {"stderr": True}}
    path = write_settings(ctx, settings)
    set_variables(c, GRIZZLY_SET_QUERY_RESULT_ROWS_MAX="3", GRIZZLY_SERVICE_HOST="ignored")
    c.start_supervisor("--settings", path)
    c.wait_ready()
    c.ok(statements=THREE_ROWS)
    c.query("VALUES (1), (2), (3), (4)").must_fail(413, "TOO_LARGE")
    assert " node1 " in output(c) and not os.path.exists(os.path.join(c.data_dir, "log", "node1.log"))

    set_variables(c)
    done = c.command("check-config")
    assert json.loads(succeeds(done))["query"]["result_rows_max"] == 3
    assert {"query.timeout_ms is set by cluster.json", "query.statements_max is set by " + path,
            "query.result_rows_max is set by GRIZZLY_SET_QUERY_RESULT_ROWS_MAX"} <= set(done.stderr.splitlines())

    succeeds(c.command("restart", "supervisor"))
    write_settings(ctx, dict(settings, http={"cors_origins": ["https://a.example"]}))
    c.wait(lambda: allows(c, "https://a.example"), 10, "the changed file to be loaded")
    write_settings(ctx, {"htp": {}})
    c.wait(lambda: 'unknown key "htp"' in output(c), 10, "the error to be logged")
    fails(c.command("restart", "supervisor"), 1, "htp")
    succeeds(c.command("restart", "node1"))
    assert allows(c, "https://a.example")
    c.ok(statements=THREE_ROWS)

    c.stop()
    c.start()
    c.query("VALUES (1), (2)").must_fail(413, "TOO_LARGE")
    assert Path(c.data_dir, "cluster.json").read_text() == written


@scenario(start=False)
def a_start_without_its_overrides_does_not_end_the_archive(ctx):
    c = ctx.cluster(replicas=0)
    c.start_supervisor("--settings", write_settings(ctx, {"archive": {"dir": "archive"}}))
    c.wait_ready()
    c.stop()
    for variables in {}, {"GRIZZLY_SET_LOGGING_LEVEL": "debug"}:
        set_variables(c, **variables)
        fails(c.command("run", "--daemon"), 2, "give them again", "empty GRIZZLY_SET_ARCHIVE_URL")
    set_variables(c, GRIZZLY_SET_ARCHIVE_URL="")
    c.start().stop()
    set_variables(c)
    c.start()


@scenario(start=False, cases={"alone": (False,), "with_peers": (True,)})
def an_edit_of_the_config_file_is_not_ignored(ctx, has_peers):
    c = ctx.cluster(replicas=0)
    stored = Path(c.data_dir, "cluster.json")
    settings = {**c.config, "feed": {"keep_s": 1000}}
    given = Path(write_settings(ctx, settings))
    options = ["--config", str(given), *(["--peers", "127.0.0.1:%d" % c.port] * has_peers)]
    stored.unlink()

    def start_with(keep_s):
        c.start_supervisor(*options)
        c.wait_ready()
        assert json.loads(succeeds(c.command("check-config")))["feed"]["keep_s"] == keep_s
        c.stop()

    def store(old, new):
        stored.write_text(stored.read_text().replace('"keep_s": %d' % old, '"keep_s": %d' % new))

    start_with(1000)
    store(1000, 2000)
    start_with(2000)
    # The file lags behind, and that stops neither a new comment nor an edit of another setting in both files.
    given.write_text("// a comment\n" + given.read_text())
    start_with(2000)
    for path in given, stored:
        path.write_text(path.read_text().replace("{", '{"drain_ms": 1,', 1))
    start_with(2000)
    # The upgrade steps name these two, and the file may predate them.
    stored.write_text(stored.read_text().replace("{", '{"trust_clocks": true, "sql.double_quoted_strings": true,', 1))
    start_with(2000)
    write_settings(ctx, settings)
    fails(c.command("run", "--daemon", *options), 2, "in drain_ms;")
    settings["drain_ms"] = 1
    write_settings(ctx, {**settings, "feed": {"keep_s": 3000}})
    fails(c.command("run", "--daemon", *options), 2, "feed.keep_s", "--settings")
    store(2000, 3000)
    start_with(3000)


@scenario(start=False)
def wrong_overrides_are_named_and_leave_no_cluster(ctx):
    c = ctx.cluster(replicas=0)
    os.remove(os.path.join(c.data_dir, "cluster.json"))
    port = ("--http-port", str(c.port))
    for name, value in (("GRIZZLY_SET_ARCHIVE_ULR", "s3://a"), ("GRIZZLY_SET_DRAIN_MS", "soon")):
        set_variables(c, **{name: value})
        fails(c.command("run", *port), 2, name)
    set_variables(c)
    fails(c.command("run", *port, "--settings", os.path.join(ctx.directory, "missing.json")), 2, "missing.json")
    path = write_settings(ctx, {"drain_ms": -1})
    fails(c.command("run", *port, "--settings", path), 2, "settings.json:1", "drain_ms")
    assert not os.path.exists(os.path.join(c.data_dir, "cluster.json"))


@scenario(start=False)
def name_from_a_variable_binds_all_addresses_at_the_first_start(ctx):
    host = Hosts(ctx, count=1)[1]
    empty(host)
    host.variables["GRIZZLY_SET_NAME"] = "db-0"
    fails(host.command("run"), 2, "--insecure")
    succeeds(host.command("run", "--daemon", "--insecure"), "endpoint db-0:")
    host.wait(lambda: get(host, "/health").http == 200, 20, "a response at the host's network address")
    succeeds(host.command("stop"))


@scenario(start=False)
def joining_host_writes_no_override_to_cluster_json(ctx):
    hosts = Hosts(ctx, count=2, settings={"remote": {"allow": ["a.example:1"]}})
    for host in hosts:
        host.variables = {"GRIZZLY_SET_LEASE_MS": "1700", "GRIZZLY_SET_QUERY_TIMEOUT_MS": "1700"}
    hosts[1].variables["GRIZZLY_SET_QUERY_TURN_MS"] = "1700"
    hosts.start()
    assert "1700" not in Path(hosts[2].data_dir, "cluster.json").read_text().replace(hosts[1].config["cluster"], "")
    hosts[2].variables = {}
    effective = json.loads(succeeds(hosts[2].command("check-config")))
    assert (effective["lease_ms"], effective["query"]["timeout_ms"]) == (1700, 1700)
    assert effective["remote"]["allow"] == ["a.example:1"]


@scenario(replicas=0, settings={"drain_ms": 500})
def a_stop_is_not_lost_in_a_restart_of_the_supervisor(c):
    assert c.ask_supervisor({"command": "replace", "program": c.supervisor_bin})["status"] == "ok"
    c.signal("supervisor", signal.SIGTERM)
    c.supervisor.wait(10 * c.ctx.patience)


@scenario(start=False)
def draining_host_serves_until_the_second_signal(ctx):
    c = ctx.cluster(replicas=0, settings={"drain_ms": 600000})

    def begin_drain():
        c.wait(lambda: all(c.client(node).request("GET", "/ready?settled").ok
                           for node in ("node1", "node2")), 20, "settled nodes")
        c.signal("supervisor", signal.SIGTERM)
        c.wait(lambda: not is_ready(c), 10, "the drain")

    c.start()
    c.ok("ADD REPLICA 127.0.0.1:%d READONLY" % c.node_port("node2"))
    begin_drain()
    assert "draining" in get(c, "/ready?settled").must_fail(503, "NO_MASTER")["message"]
    answer = c.client(keep_alive=True).query("CREATE TABLE t(n)")
    assert answer.ok and answer.headers["Connection"] == "close"
    assert get(c, "/health").ok and c.status()["stopping"]
    fails(c.command("restart", "supervisor"), 1, "stopping")

    c.kill("supervisor")  # its successor ends the drain
    with Manager(ctx.directory) as manager:
        set_variables(c, NOTIFY_SOCKET=manager.path)
        c.start(all_up=False)
        assert "Connection" not in c.client(keep_alive=True).query("SELECT 1").headers
        begin_drain()
        assert manager.read("EXTEND_TIMEOUT_USEC", 20) == "EXTEND_TIMEOUT_USEC=660000000"
        c.signal("supervisor", signal.SIGTERM)
        assert c.supervisor.wait(20 * ctx.patience) == 0


@scenario(start=False)
def retired_settings_load_from_every_source_and_are_ignored(ctx):
    c = ctx.cluster(replicas=0, settings={"query": {"parallel_long_writes": False}, "logging": {"stderr": True}})
    path = write_settings(ctx, {"tls.member_name_exact": False})
    set_variables(c, GRIZZLY_SET_SALVAGE_NOTICE="false")
    c.start_supervisor("--settings", path)
    c.wait_ready()
    checked = c.command("check-config", "--settings", path)
    shown = succeeds(checked)
    for name in "query.parallel_long_writes", "tls.member_name_exact", "salvage_notice":
        sentence = "the setting %s is retired and ignored" % name
        assert sentence in output(c) and sentence in checked.stderr and name.split(".")[-1] not in shown
    succeeds(c.command("reload"))
    assert c.command("status").returncode == 0
