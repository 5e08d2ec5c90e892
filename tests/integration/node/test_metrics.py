"""/metrics as Prometheus reads it, the rules and the dashboard that are installed, slow queries, what JSON lines hold."""
import json
import os
import re
import shutil
import subprocess

from support.harness import scenario
from support.metrics import await_supervisor_metrics, metrics

SHARED = {"replicas": 2}


def promtool(ctx):
    found = shutil.which("promtool")
    if found is None:
        ctx.skip("promtool is not installed (Debian package: promtool, or prometheus)")
    return found


def stage(found, kind, name):
    """Observations and their sum."""
    wanted = 'kind="%s",stage="%s"' % (kind, name)
    counts = [v for k, v in found.get("grizzly_request_stage_seconds_count", {}).items() if k.endswith(wanted)]
    sums = [v for k, v in found.get("grizzly_request_stage_seconds_sum", {}).items() if k.endswith(wanted)]
    return (counts[0], sums[0]) if counts else (0, 0.0)


@scenario(shared=True)
def promtool_has_nothing_to_say(c):
    tool = promtool(c.ctx)
    c.ok(statements=[{"sql": "CREATE TABLE IF NOT EXISTS p(a)"}, {"sql": "INSERT INTO p VALUES(1)"}])
    c.ok("SELECT * FROM p")
    for node in ("node1", "node2", "node3"):
        text = c.client(node).request("GET", "/metrics").text
        done = subprocess.run([tool, "check", "metrics"], input=text, capture_output=True, text=True, check=False)
        assert done.returncode == 0 and not done.stderr.strip(), "%s: %s" % (node, done.stdout + done.stderr)


@scenario(start=False, no_asan="runs none of our programs", long=True)
def rules_are_right_and_alert_when_they_should(ctx):
    tool = promtool(ctx)
    folder = os.path.join(ctx.source_dir, "packaging", "monitoring")
    for words in (["check", "rules", "alerts.yml"], ["test", "rules", "alerts_test.yml", "alerts_days_test.yml"]):
        done = subprocess.run([tool, *words], cwd=folder, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr


@scenario(start=False, no_asan="runs none of our programs")
def the_dashboard_lets_nothing_healthy_hide_a_failure(ctx):
    def series(name, cluster, instance, value, more=""):
        return {"series": 'grizzly_%s{cluster="%s",instance="%s"%s}' % (name, cluster, instance, more), "values": value}

    def shows(title, cluster, value):
        return {"expr": panels[title].replace("$cluster", cluster), "eval_time": "2m",
                "exp_samples": [{"labels": "{}", "value": value}]}

    tool = promtool(ctx)
    with open(os.path.join(ctx.source_dir, "packaging", "monitoring", "dashboard.json")) as f:
        panels = {p["title"]: p["targets"][0]["expr"] for p in json.load(f)["panels"]}
    given = []
    for host, is_master, seen, member_up in ((("well", "a"), 1, "0+60x2", 1), (("ill", "b"), 0, "0+60x2", 0),
                                             (("ill", "c"), 0, "0x2", 1)):  # The supervisor of c has died.
        given += [series("is_master", *host, "%dx2" % is_master), series("ready", *host, "1x2"),
                  series("supervisor_seen_timestamp_seconds", *host, seen),
                  series("supervisor_node_up", *host, "%dx2" % member_up, ',member="node1"')]
    path = os.path.join(ctx.directory, "dashboard_test.yml")
    with open(path, "w") as f:
        json.dump({"tests": [{"interval": "1m", "input_series": given, "promql_expr_test": [
            shows("Master", ".*", 0), shows("Master", "well", 1), shows("Members up", "ill", 0),
            shows("Supervisor seen", "ill", 120)]}]}, f)
    done = subprocess.run([tool, "test", "rules", path], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@scenario(shared=True)
def rules_and_dashboard_ask_for_what_there_is(c):
    c.ok("CREATE TABLE IF NOT EXISTS p(a)")
    c.ok("SELECT 1")
    await_supervisor_metrics(c)
    known = {"grizzly_backup_failing", "grizzly_backup_age_seconds", "grizzly_proved_age_seconds"}  # need a bucket
    known |= {"grizzly_sink_lag_events", "grizzly_sink_failing"}  # need a sink
    known |= {"grizzly_setup_finding"}  # needs a finding
    known |= {"grizzly_token_expiry_timestamp_seconds"}  # needs an expiring token
    for node in ("node1", "node2", "node3"):
        known |= set(metrics(c, node))
    folder = os.path.join(c.ctx.source_dir, "packaging", "monitoring")
    with open(os.path.join(folder, "dashboard.json")) as f:
        board = json.load(f)
    asked = [t["expr"] for p in board["panels"] for t in p["targets"]]
    with open(os.path.join(folder, "alerts.yml")) as f:
        asked.append(f.read())
    names = set(re.findall(r"\bgrizzly_\w+", " ".join(asked)))
    assert len(names) > 20, names
    assert names <= known, "nobody shows %s" % sorted(names - known)
    ids = [p["id"] for p in board["panels"]]
    assert len(set(ids)) == len(ids) > 15


@scenario(replicas=2)
def stages_of_reads_and_writes_are_counted(c):
    def syncs():
        return sum(stage(metrics(c, node), "write", "sync")[0] for node in ("node1", "node2", "node3"))
    c.ok("CREATE TABLE t(a)")
    before, before_syncs = metrics(c), syncs()
    for i in range(10):
        c.ok("INSERT INTO t VALUES(%d)" % i)
        c.ok("SELECT count(*) FROM t")
    after = metrics(c)
    for kind, stages in (("read", ("parse", "execute", "whole")),
                         ("write", ("parse", "wait", "execute", "quorum", "whole"))):
        for name in stages:
            count = stage(after, kind, name)[0] - stage(before, kind, name)[0]
            assert count == 10, "%s/%s was counted %d times" % (kind, name, count)
        total = stage(after, kind, "whole")[1] - stage(before, kind, "whole")[1]
        parts = sum(stage(after, kind, s)[1] - stage(before, kind, s)[1] for s in stages if s != "whole")
        assert 0 < parts <= total * 1.01 + 1e-4, (kind, parts, total)
    c.wait(lambda: syncs() - before_syncs >= 20, 10, "two nodes' syncs of each write")
    batches = after["grizzly_write_batch_size_requests_sum"], before["grizzly_write_batch_size_requests_sum"]
    assert sum(batches[0].values()) - sum(batches[1].values()) == 10, batches
    replica = c.replicas()[0]
    c.wait(lambda: stage(metrics(c, replica), "write", "sync")[0] > 0, 10, "a replica's sync")
    c.query("SELECT count(*) FROM t", node=replica).must()
    assert stage(metrics(c, replica), "forwarded", "whole")[0] == 1
    # Buckets grow, and the last one has all.
    buckets = [v for k, v in after["grizzly_request_stage_seconds_bucket"].items() if 'kind="read",stage="whole"' in k]
    assert buckets == sorted(buckets) and buckets[-1] == stage(after, "read", "whole")[0], buckets


@scenario(replicas=2)
def failovers_and_roles_are_told(c):
    old = c.master()
    for labels in metrics(c, old)["grizzly_is_master"]:
        assert labels == 'node="%s",role="master"' % old, labels

    def told(name, labels=""):
        return metrics(c)[name].get(labels, 0)
    c.wait(lambda: told("grizzly_supervisor_has_master") == 1, 10, "the supervisor's figures")
    assert told("grizzly_supervisor_failovers_total") == 0
    c.kill(old)
    c.wait_ready()
    c.wait(lambda: told("grizzly_supervisor_failovers_total") == 1, 10, "the failover to be shown")
    c.wait_all_up()
    c.wait(lambda: told("grizzly_supervisor_outage_seconds_count", 'cause="failover"') == 1, 10, "the outage")
    assert 0 < told("grizzly_supervisor_outage_seconds_sum", 'cause="failover"') < 20 * c.ctx.slow
    c.wait(lambda: told("grizzly_supervisor_node_restarts_total", 'member="%s"' % old) == 1, 10, "the restart")
    c.wait(lambda: told("grizzly_supervisor_events_total", 'event="master-lost"') == 1, 10, "the event")
    new = c.master()
    assert new != old and list(metrics(c, new)["grizzly_is_master"].values()) == [1]
    lags = metrics(c, new)["grizzly_replica_lag_records"]
    assert len(lags) == 2 and all('role="master"' in k for k in lags), lags
    assert c.command("switchover", "--to", old).returncode == 0
    c.wait(lambda: told("grizzly_supervisor_outage_seconds_count", 'cause="switchover"') == 1, 10, "the switchover")
    assert told("grizzly_supervisor_outage_seconds_count", 'cause="failover"') == 1


def log_lines(c, node):
    with open(os.path.join(c.data_dir, "log", node + ".log")) as f:
        return f.read().splitlines()


@scenario(replicas=0, settings={"logging": {"slow_query_ms": 1, "format": "json"}})
def slow_queries_are_logged_without_values(c):
    c.ok(statements=[{"sql": "CREATE TABLE t(a INTEGER PRIMARY KEY, b)"}, {"sql": "CREATE INDEX i ON t(b)"}])
    c.ok("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c WHERE x < 300000) /* a\n remark */ "
         "SELECT count(*), 'hidden \"value\"', x'c0ffee', -12345.5 FROM c CROSS JOIN t WHERE t.b = 'hidden' OR t.b = ?",
         ["hidden parameter"])
    c.ok("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c WHERE x < 50000) "
         "INSERT INTO t(b) SELECT 'hidden' || x FROM c")

    def slow():
        lines = [json.loads(s) for s in log_lines(c, "node1") if '"slow query"' in s]
        return {line["kind"]: line for line in lines if "RECURSIVE" in line["sql"]}
    lines = c.wait(lambda: len(slow()) == 2 and slow(), 10, "both to be logged")
    read, write = lines["slow_read"], lines["write"]
    assert float(read["ms"]) > 1 and read["level"] == "warn" and read["process"] == "node1", read
    assert "SELECT count(*), ?, x?, -? FROM c CROSS JOIN t WHERE t.b = ? OR t.b = ?" in read["sql"], read
    assert "USING" in read["plan"] and "INDEX i" in read["plan"], read
    assert write["sql"].endswith("INSERT INTO t(b) SELECT ? || x FROM c") and "SCAN c" in write["plan"], write
    with open(os.path.join(c.data_dir, "log", "node1.log")) as f:
        assert "hidden" not in f.read(), "a value is in the log"
    assert sum(metrics(c)["grizzly_slow_queries_total"].values()) >= 2
    doubling = "".join(", v{1} AS (SELECT (SELECT a FROM v{0}) + (SELECT a FROM v{0}) a)".format(i, i + 1)
                       for i in range(12))
    assert c.query("WITH v0 AS (SELECT 1 a)%s SELECT a FROM v12" % doubling).value == 4096
    c.wait(lambda: "no plan: the statement is too complex" in "".join(log_lines(c, "node1")), 10, "its line")
    # Off while running.
    c.config["logging"] = {"slow_query_ms": 0, "format": "json"}
    c.write_config()
    assert c.command("reload").returncode == 0
    c.wait(lambda: "reloaded" in log_lines(c, "node1")[-1], 10, "the node to have reloaded")
    before = sum(metrics(c)["grizzly_slow_queries_total"].values())
    c.ok("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c WHERE x < 100000) SELECT count(*) FROM c")
    assert sum(metrics(c)["grizzly_slow_queries_total"].values()) == before


@scenario(replicas=0, settings={"logging": {"slow_query_ms": 1}})
def a_change_of_the_members_is_no_slow_query(c):
    def slow():
        return c.client().request("GET", "/slow").json["statements"]

    c.ok("ADD REPLICA 127.0.0.1:%d" % (c.port + 2))
    c.ok("CREATE TABLE big AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 50000) "
         "SELECT i FROM n")
    c.wait(lambda: any("CREATE" in s["sql"] for s in slow()), 10, "the DDL to be recorded")
    assert not [s for s in slow() if "REPLICA" in s["sql"] or "no plan" in s["plan"]]
