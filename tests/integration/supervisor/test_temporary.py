"""grizzly-supervisor temporary: a cluster for one command, which leaves nothing behind and never reaches production."""
import json
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import sys
import textwrap
import time

from support import backups, buckets, certs, temporary
from support.cluster import alive, wait_until
from support.documents import blocks, chapter, read_document
from support.group import Group
from support.harness import scenario
from support.receivers import Webhook, events_of
from support.s3_mock import S3Mock
from support.temporary import PREFIX, assert_nothing_remains, finish, own_pids, run, serve, start, tmpdir
from support.terminal import Terminal

UNUSED = "received no request"
# It prints the name of each signal, and ends after SIGTERM.
REPORTS_SIGNALS = """
import signal, sys
awaited = {signal.SIGHUP, signal.SIGINT, signal.SIGTERM, signal.SIGUSR1}
signal.pthread_sigmask(signal.SIG_BLOCK, awaited)
print("ready", flush=True)
while (number := signal.sigwait(awaited)) != signal.SIGTERM:
    print(signal.Signals(number).name, flush=True)
print("last")
sys.exit(9)
"""


def await_no_process(ctx):
    wait_until(lambda: not own_pids(ctx), 10 * ctx.patience, "all processes to end")


def can_bind(port):
    with socket.socket() as s:
        try:
            s.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def write_file(ctx, name, text):
    path = pathlib.Path(ctx.directory, name)
    path.write_text(text)
    return str(path)


@scenario(start=False, quick=True)
def a_command_gets_a_new_cluster_and_gives_its_exit_code(ctx):
    script = ('grizzly "CREATE TABLE t(n); INSERT INTO t VALUES (42)" >/dev/null && grizzly "SELECT n FROM t" && '
              'test "$GRIZZLY_TOKEN" = "$(cat "$GRIZZLY_DATA_DIR/token")" && test "$GRIZZLY_TOKEN" != "$1" && '
              'pwd && cat && exit 7')
    old_token = "the-token-of-production"
    done = run(ctx, "--", "sh", "-c", script, "--help", old_token, code=7, text="input\n", GRIZZLY_TOKEN=old_token,
               GRIZZLY_URL="http://127.0.0.1:1")
    assert (done.stdout, done.stderr) == ("42\n%s\ninput\n" % os.path.realpath(ctx.directory), "")
    assert_nothing_remains(ctx)

    assert UNUSED in run(ctx, "--", "true").stderr
    assert run(ctx, "--", "no-such-program", code=127).stderr.count("\n") == 1
    assert "Permission denied" in run(ctx, "--", write_file(ctx, "plain", ""), code=126).stderr
    assert_nothing_remains(ctx)


@scenario(start=False)
def its_own_failures_are_code_125_and_the_command_does_not_run(ctx):
    marker = os.path.join(ctx.directory, "ran")
    for words, variables, expected in (
            (["--replicas", "31"], {}, "--replicas takes"),
            (["--data-dir", "d"], {}, "takes no --data-dir"),
            (["--http-port", "1"], {}, "unknown or incomplete option"),
            (["stray"], {}, "unexpected argument"),
            (["--to-time", "-10m"], {}, "--from is missing"),
            (["--from", "http://127.0.0.1:1"], {}, "--from-token-file is missing"),
            (["--from", "missing.db"], {}, "missing.db"),
            (["--from", write_file(ctx, "text.db", "no database")], {}, "not a SQLite database"),
            (["--settings", write_file(ctx, "wrong.json", '{"qeury": {}}')], {}, "qeury"),
            ([], {"GRIZZLY_SET_NOTHING": "1"}, "GRIZZLY_SET_NOTHING"),
            ([], {"GRIZZLY_SET_SQL_EXTENSIONS": "missing.so"}, os.path.realpath(ctx.directory) + "/missing.so"),
            ([], {"TMPDIR": os.path.join(ctx.directory, "missing")}, "TMPDIR")):
        done = run(ctx, *words, "--", "touch", marker, code=125, **variables)
        assert expected in done.stderr and done.stdout == "" and not os.path.exists(marker), (words, done.stderr)
    assert "a command is missing" in run(ctx, "--", code=125).stderr
    assert_nothing_remains(ctx)


@scenario(start=False)
def without_a_command_it_serves_until_its_input_or_its_cluster_ends(ctx):
    served = serve(ctx, "--replicas", 2)
    assert list(served.access) == ["url", "token", "data_dir"]
    assert os.stat(os.path.dirname(served.data_dir)).st_mode & 0o777 == 0o700
    print("ignored", file=served.process.stdin, flush=True)
    assert len(served.rows("SHOW REPLICAS")) == 3
    done = served.finish()
    assert (done.stdout, done.stderr) == ("", "")
    subprocess.run(["sh", "-c", 'exec "$@" <&- >&-', "sh", *temporary.words_of(ctx)], env=temporary.environment(ctx),
                   timeout=30 * ctx.slow, check=True)
    assert_nothing_remains(ctx)

    served = serve(ctx)
    os.kill(int(pathlib.Path(served.data_dir, "run/supervisor.lock").read_text()), signal.SIGKILL)
    served.process.wait(30 * ctx.slow)
    assert "supervisor has ended" in finish(ctx, served.process, code=125).stderr
    await_no_process(ctx)
    assert_nothing_remains(ctx)


@scenario(start=False)
def signals_reach_the_command_once(ctx):
    signal.signal(signal.SIGHUP, signal.SIG_DFL)  # Under nohup it is ignored, and `temporary` leaves it so.
    process = start(ctx, "--", sys.executable, "-c", REPORTS_SIGNALS)
    assert process.stdout.readline() == "ready\n"
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGUSR1):
        process.send_signal(number)
        assert process.stdout.readline() == number.name + "\n"
    process.terminate()
    assert finish(ctx, process, code=9).stdout == "last\n"
    run(ctx, "--", "sh", "-c", "kill -PIPE $$", code=128 + signal.SIGPIPE)

    terminal = Terminal(temporary.words_of(ctx, "--", sys.executable, "-c", REPORTS_SIGNALS),
                        temporary.environment(ctx), 30 * ctx.slow)
    try:
        terminal.expect("ready")
        terminal.process.send_signal(signal.SIGSTOP)  # Otherwise the kernel could merge two SIGINTs into one.
        terminal.send("\x03")
        terminal.expect("SIGINT")
        terminal.process.send_signal(signal.SIGCONT)
        terminal.process.terminate()
        assert "SIGINT" not in terminal.expect("last")
        assert terminal.process.wait(30 * ctx.slow) == 9
    finally:
        os.close(terminal.fd)
    assert_nothing_remains(ctx)


@scenario(start=False)
def a_restore_keeps_the_ports_reserved_until_a_signal_ends_it(ctx):
    source = Webhook()
    source.response = None
    token_file = write_file(ctx, "token", "a-token-that-nobody-checks\n")
    process = start(ctx, "--from", "http://" + source.address, "--from-token-file", token_file, "--", "echo", "ran")
    wait_until(lambda: source.heads, 10 * ctx.patience, "the restore's request")
    settings, = pathlib.Path(tmpdir(ctx)).glob("*/*/cluster.json")
    port = json.loads(settings.read_text())["http_port"]
    assert not any(map(can_bind, (port, port + 1, port + 101, port + 201)))
    process.terminate()
    assert finish(ctx, process, code=128 + signal.SIGTERM).stdout == ""
    assert_nothing_remains(ctx)


@scenario(start=False, cases={"four": (4,), "sixteen": (16,)}, long=["sixteen"], timeout_s=120)
def runs_at_once_get_their_own_ports_and_share_the_cleaning(ctx, count):
    for number in range(40):
        os.makedirs(os.path.join(tmpdir(ctx), "%s%016x" % (PREFIX, number), "data", "node1"))
    processes = [start(ctx) for _ in range(count)]
    clusters = [temporary.Served(ctx, process) for process in processes]
    for served in clusters:
        served.rows("CREATE TABLE t AS SELECT %d" % served.port)
    assert [served.rows("SELECT * FROM t") for served in clusters] == [[[served.port]] for served in clusters]
    assert len(os.listdir(tmpdir(ctx))) == count
    assert [served.finish().stderr for served in clusters] == [""] * count
    assert_nothing_remains(ctx)


@scenario(start=False)
def the_next_run_removes_only_its_users_abandoned_directories(ctx):
    place, precious = pathlib.Path(tmpdir(ctx)), pathlib.Path(ctx.directory, "precious")
    precious.mkdir()
    (precious / "file").write_text("kept")
    living = serve(ctx)

    # This command starts the cluster again, so these processes are not tied to the run.
    script = ('grizzly-supervisor stop --data-dir "$GRIZZLY_DATA_DIR" >&2 && ln -s "$0" "$GRIZZLY_DATA_DIR/link" && '
              'grizzly-supervisor run --data-dir "$GRIZZLY_DATA_DIR" --daemon >&2 && '
              'cat "$GRIZZLY_DATA_DIR/run/supervisor.lock" && exec cat')
    killed = start(ctx, "--", "sh", "-c", script, precious)
    restarted = int(killed.stdout.readline())
    killed.kill()
    finish(ctx, killed, code=-signal.SIGKILL)
    assert alive(restarted) and len(os.listdir(place)) == 2

    kept = [place / (PREFIX + name) for name in ("a" * 16, "b" * 16, "backup", "c" * 17, "d" * 16)]
    kept[0].symlink_to(precious)
    kept[1].write_text("a file")
    for path in kept[2:]:
        path.mkdir()
    if os.geteuid() == 0:
        os.chown(kept[-1], 65534, 65534)
    else:
        kept.pop().rmdir()
    assert serve(ctx).finish().stderr == ""
    assert set(place.iterdir()) == {*kept, pathlib.Path(living.data_dir).parent}
    assert (precious / "file").read_text() == "kept" and not alive(restarted)
    assert living.rows("SELECT 1") == [[1]]
    living.finish()
    await_no_process(ctx)


@scenario(start=False, cases={"6": (6,), "100": (100,)}, long=["100"], full_only={"100": "only more kills"},
          timeout_s=400)
def nothing_remains_after_random_kills(ctx, rounds):
    seed = int(os.environ.get("GRIZZLY_TEMPORARY_SEED", rounds))
    ctx.note("GRIZZLY_TEMPORARY_SEED=%d" % seed)
    dice, source = random.Random(seed), backups.file_in(ctx.cluster(), "source.db", "CREATE TABLE t(n)")
    began = time.monotonic()
    run(ctx, "--from", source, "--", "true")
    duration_s = time.monotonic() - began
    for _ in range(rounds):
        process = start(ctx, "--replicas", dice.randrange(2), *dice.choice([[], ["--from", source]]),
                        *dice.choice([[], ["--", "true"], ["--", "sleep", "600"]]))
        time.sleep(dice.random() ** 2 * 1.5 * duration_s)  # This chooses the moment of the kill.
        victims = dice.choice([[process.pid], [process.pid], [-process.pid], sorted(own_pids(ctx))[:2]])
        for pid in [*victims, process.pid]:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass  # The run has ended by itself.
        await_no_process(ctx)
        process.communicate()
    run(ctx, "--", "true")
    assert_nothing_remains(ctx)


@scenario(start=False, timeout_s=120)
def a_copy_with_productions_settings_reaches_neither_its_bucket_nor_its_sinks(ctx):
    store, hook, others = S3Mock(ctx), Webhook(), Webhook()
    archive = buckets.Archive(ctx, store)
    sinks = [{"name": "hook", "url": "http://" + hook.address}]
    kept = {"sql": {"double_quoted_strings": True}, "logging": {"audit": ["schema"]},
            "roles": {"app": {"select": ["t"]}}}
    c = archive.started(feed={"sinks": sinks}, **kept)
    c.ok("START FEED")
    first_lsn = buckets.insert(c, 1)
    buckets.insert(c, 2)
    c.wait(lambda: len([e for e in events_of(hook.batches) if e.get("table") == "t"]) == 2, 20, "the sink's events")
    c.stop()
    c.config.update(name="db1", bind="0.0.0.0", insecure=True, replicas=2, http_read_port=c.port + 50, drain_ms=60000,
                    tls=certs.FILES, coordinator={"etcd": ["http://" + others.address]},
                    remote={"allow": [others.address]})
    c.write_config()
    store.requests.clear()
    connections = hook.connections

    variables = {**archive.variables(), "GRIZZLY_SET_FEED_SINKS": json.dumps(sinks), "GRIZZLY_SET_BIND": "0.0.0.0",
                 "GRIZZLY_SET_SQL_DOUBLE_QUOTED_STRINGS": "true", "GRIZZLY_TOKEN": c.token,
                 "GRIZZLY_SET_LOGGING_AUDIT": '["schema"]', "GRIZZLY_SET_ROLES": json.dumps(kept["roles"])}
    from_file = ["--settings", os.path.join(c.data_dir, "cluster.json")]
    script = """grizzly 'INSERT INTO t(n) VALUES (9)' >&2 && grizzly 'SELECT group_concat(n) FROM t' &&
        ! grizzly-supervisor archive backup --data-dir "$GRIZZLY_DATA_DIR" >&2 && ! env | grep GRIZZLY_SET_ &&
        cat "$GRIZZLY_DATA_DIR/cluster.json" && test "$GRIZZLY_TOKEN" != "$0" """
    for words, given, rows in ((["--from", archive.url, *from_file], {}, "1,2,9"),
                               (["--from", archive.url, "--to-lsn", first_lsn], variables, "1,9")):
        found, settings = run(ctx, *words, "--", "sh", "-c", script, c.token, **given).stdout.split("\n", 1)
        settings = json.loads(settings)
        assert found == rows and settings["sql"] == kept["sql"] and settings["logging"] == kept["logging"]
        assert settings["roles"]["app"]["select"] == ["t"]
        assert set(settings) <= {"cluster", "replicas", "http_port", "commit_timeout_ms", "heartbeat", "query", "store",
                                 *kept} and settings["replicas"] == 0
        assert settings["cluster"] != c.config["cluster"] and settings["http_port"] != c.port
    assert {kind for kind, _ in store.requests} == {"GET", "LIST"}

    store.requests.clear()
    empty = serve(ctx, *from_file, **variables)
    empty.rows("START FEED")
    empty.rows("CREATE TABLE t AS SELECT 1")
    assert empty.rows("SHOW SINKS") == []
    empty.finish()
    assert store.requests == [] and hook.connections == connections and others.connections == 0
    assert_nothing_remains(ctx)


@scenario(replicas=0, settings={"archive": {"dir": "archive", "interval_ms": 20}})
def a_copy_comes_from_a_running_cluster_or_from_a_backup_and_its_archive(c):
    ctx, backup = c.ctx, os.path.join(c.ctx.directory, "backup.db")
    c.ok("CREATE TABLE t(n INTEGER PRIMARY KEY, v)")
    c.ok("ALTER TABLE t PARTITION BY (n)")
    backups.back_up(c, backup)
    lsn = buckets.insert(c, 1)
    buckets.insert(c, 2)
    running = ["--from", "http://127.0.0.1:%d" % c.port, "--from-token-file", os.path.join(c.data_dir, "token")]
    archived = ["--from", "backup.db", "--archive", os.path.join(c.data_dir, "archive"), "--to-lsn", lsn]
    for words, rows in ((running, [[1], [2], [9]]), (archived, [[1], [9]])):
        copy = serve(ctx, *words)
        copy.rows("INSERT INTO t(n) VALUES (9)")
        assert copy.rows("SELECT n FROM t ORDER BY n") == rows
        copy.finish()
    assert c.ok("SELECT n FROM t ORDER BY n")["rows"] == [[1], [2]]
    # With partitioned tables, the nodes send requests to each other.
    assert UNUSED in run(ctx, *running, "--replicas", 1, "--", "true").stderr
    assert_nothing_remains(ctx, c)


@scenario(start=False)
def the_manuals_rehearsal_changes_only_the_copy(ctx):
    c = certs.serve(ctx)
    c.ok("CREATE TABLE orders(n); INSERT INTO orders VALUES (1), (2)")
    write_file(ctx, "migration.sql", "DELETE FROM orders WHERE n = 1;")
    for path in (os.path.join(c.data_dir, "cluster.json"), os.path.join(certs.certs_of(c), "ca.pem")):
        shutil.copy(path, ctx.directory)
    steps = textwrap.dedent("\n".join(line for line in chapter(
        read_document(c, "docs/develop/temporary.md"), "Rehearsing a migration").splitlines() if line.startswith(" ")))
    script = "".join(text for _, _, text in blocks(steps + "\n"))
    script = script.replace("sudo ", "").replace("db:8080", "127.0.0.1:%d" % c.port)
    done = subprocess.run(["bash", "-ec", script.replace("token add", "token add --data-dir " + c.data_dir)],
                          cwd=ctx.directory, env=temporary.environment(ctx), stdin=subprocess.DEVNULL, text=True,
                          capture_output=True, timeout=60 * ctx.slow, check=False)
    assert (done.returncode, done.stdout) == (0, "1\n"), done.stderr
    assert c.ok("SELECT count(*) FROM orders")["rows"] == [[2]]


@scenario(start=False, timeout_s=120)
def a_group_and_its_partitions_are_refused(ctx):
    archive = buckets.Archive(ctx, S3Mock(ctx))
    group = Group(ctx, settings={"archive": archive.settings})
    group.ok("CREATE TABLE t(n INTEGER PRIMARY KEY, v)")
    whole, part = os.path.join(ctx.directory, "whole"), os.path.join(ctx.directory, "part.db")
    backups.back_up(group[1], whole, "--all-partitions")
    backups.back_up(group[2], part, "--partition", "2")
    buckets.await_backup(group[1], 1)
    buckets.insert(group[1], 1)
    token = ["--from-token-file", os.path.join(group[1].data_dir, "token")]
    for source in ([whole], [part], [archive.url], *(["http://127.0.0.1:%d" % group[n].port, *token] for n in (1, 2))):
        refusal = run(ctx, "--from", *source, "--", "echo", "ran", code=125, **archive.variables())
        assert "give it to `restore`" in refusal.stderr and refusal.stdout == "", (source, refusal.stderr)
    assert os.listdir(tmpdir(ctx)) == []


@scenario(replicas=0)
def the_python_driver_refuses_other_clusters(c):
    program = """
import os, sys, grizzlydb
for url, token in ((None, None), (os.environ["OUTER_URL"], os.environ["OUTER_TOKEN"]), sys.argv[1:],
                   (os.environ["GRIZZLY_URL"] + "," + sys.argv[1], None)):
    try:
        print(grizzlydb.connect(url, token).execute("CREATE TABLE t(n)").fetchall())
    except grizzlydb.OperationalError as error:
        print(str(error).split(",")[0])
"""
    url = "http://127.0.0.1:%d" % c.port
    nest = 'OUTER_URL=$GRIZZLY_URL OUTER_TOKEN=$GRIZZLY_TOKEN exec grizzly-supervisor temporary -- "$@"'
    done = run(c.ctx, "--", "sh", "-c", nest, "sh", sys.executable, "-B", "-c", program, url, c.token,
               PYTHONPATH=os.path.join(c.ctx.source_dir, "clients/python"))
    assert done.stdout.splitlines() == ["[]", "[]", url + " is refused", url + " is refused"] and done.stderr == ""
    assert c.ok("SELECT name FROM sqlite_schema WHERE name = 't'")["rows"] == []
