"""The commands explain themselves, find their cluster, and ignore nothing in silence."""
import os
import pathlib
import re
import shutil
import socket
import subprocess

from support.harness import scenario


def shell(c, line, code=0):
    """Runs a command line beside the data directory; even root obeys the modes of files."""
    unprivileged = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
    done = subprocess.run([*unprivileged, "sh", "-c", line], cwd=c.ctx.directory, env=c.environment(), text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, check=False)
    assert done.returncode == code, (done.stdout, done.stderr)
    return done


def single_node(ctx):
    return ctx.cluster(replicas=0, data_dir=os.path.join(ctx.directory, "data"))


@scenario(start=False)
def each_command_has_its_own_help(ctx):
    c = single_node(ctx)
    for words, commands in [("restore --help", ["restore"]), ("help stop", ["stop"]), ("token add -h", ["token"]),
                            ("token --help", ["token"] * 3)]:
        assert re.findall(r"^  (\w+)", shell(c, "grizzly-supervisor " + words).stdout, re.M) == commands
    assert shell(c, "grizzly-supervisor start --help").stdout == shell(c, "grizzly-supervisor --help").stdout


@scenario(start=False)
def a_configuration_file_alone_is_no_data_directory(ctx):
    c = single_node(ctx)
    shell(c, "mkdir home && echo {} >home/cluster.json")
    for command in ("stop", "run --config cluster.json", "token add bo --role read"):
        assert "--data-dir is missing" in shell(c, "cd home && grizzly-supervisor " + command, 2).stderr
    assert os.listdir(os.path.join(ctx.directory, "home")) == ["cluster.json"]


@scenario(start=False, timeout_s=120)
def commands_find_the_cluster_and_need_no_current_directory(ctx):
    c = single_node(ctx).start()
    c.ok("CREATE TABLE t(n)")
    shell(c, "grizzly-supervisor token list && grizzly-supervisor backup --to copy.db")
    shell(c, "cd data && grizzly-supervisor reload")
    own, other = "%s:%d" % (c.address, c.port), "%s:%d" % (c.address, c.port + 1)
    assert "GRIZZLY_URL" in shell(c, "GRIZZLY_URL=http://%s grizzly-supervisor reload" % other, 2).stderr
    shell(c, "GRIZZLY_URL=http://%s,http://%s/parallel/ grizzly-supervisor token list" % (other, own))
    shell(c, "GRIZZLY_URL=%s grizzly-supervisor token list" % own)
    shell(c, "GRIZZLY_URL=http://%s grizzly-supervisor token list --data-dir data" % other)
    assert "missing" in shell(c, "GRIZZLY_DATA_DIR=missing grizzly 'SELECT 1'", 2).stderr
    shell(c, "TMPDIR=$PWD grizzly-supervisor temporary -- grizzly-supervisor token add rehearsal --role read")
    assert "rehearsal" not in shell(c, "grizzly-supervisor token list").stdout
    assert "--data-dir is missing" in shell(c, "grizzly-supervisor restore --from copy.db", 2).stderr
    shell(c, 'top=$PWD; mkdir home; cd home; chmod 0 .; grizzly-supervisor run --data-dir "$top/data" && '
             'grizzly-supervisor restore --from "$top/copy.db" --data-dir "$top/new" && rmdir "$top/home"')
    for closed in ("private", "public/run"):
        line = "mkdir -pm 0 %s; grizzly-supervisor status --data-dir %s" % (closed, closed.split("/")[0])
        assert "use sudo" in shell(c, line, 3).stderr
        shell(c, "rmdir " + closed)


@scenario(start=False, cases={"peers": ("--peers 127.0.0.2,127.0.0.3", "this host waits"),
                              "standby": ("--standby", "this host is on standby")})
def commands_find_a_host_that_has_not_joined(ctx, option, reason):
    if any(os.path.exists(place) for place in ("/var/lib/grizzly", "/usr/local/var/lib/grizzly")):
        ctx.skip("the commands would find this machine's own cluster")
    c = single_node(ctx)
    os.unlink(os.path.join(c.data_dir, "cluster.json"))
    shell(c, "GRIZZLY_TOKEN=%s grizzly-supervisor run --data-dir data --daemon --bind 127.0.0.2 --http-port %d %s" % (
        "made-up-" * 4, c.port, option))
    for place in ".", "data":
        assert reason in shell(c, "cd %s && grizzly-supervisor status" % place).stdout
    assert reason in shell(c, "grizzly-supervisor replicas", 1).stderr
    assert "has not joined a cluster yet" in shell(c, "grizzly 'SELECT 1'", 3).stderr
    assert "--data-dir is missing" in shell(c, "grizzly-supervisor run", 2).stderr
    shell(c, "cd data && grizzly-supervisor stop")
    assert "--data-dir is missing" in shell(c, "grizzly-supervisor status", 2).stderr


@scenario(start=False, timeout_s=120)
def a_running_cluster_refuses_other_options_and_a_changed_id(ctx):
    c = single_node(ctx).start()
    start = os.path.join(ctx.source_dir, "scripts", "start-cluster.sh")
    assert "warning" not in shell(c, start + " --replicas 0 --token-file data/token --config data/cluster.json").stderr
    pathlib.Path(ctx.directory, "other").write_text('{"http.workers": 7}')
    for option, remedy in (("--replicas 2", "add-replica"), ("--http-port 1", "http_port"),
                           ("--config other", "http.workers"), ("--settings other", "stop it first")):
        said = shell(c, start + " " + option, 2).stderr
        assert "already running" in said and remedy in said
    said = shell(c, start + " --token-file other --foreground").stderr
    assert "warning: --token-file" in said and "warning: --foreground" in said

    config = pathlib.Path(c.data_dir, "cluster.json")
    original = config.read_text()
    config.write_text(re.sub(r"\b[0-9a-f]{32}\b", "7" * 32, original))
    for command in ("reload", "restart all"):
        assert '"cluster" has changed' in shell(c, "grizzly-supervisor " + command, 1).stderr
    config.write_text(original)


@scenario(start=False)
def no_file_takes_the_place_of_a_closed_stream(ctx):
    c = single_node(ctx)
    shell(c, "grizzly-supervisor run --data-dir data --daemon <&- >&- && grizzly-supervisor stop --data-dir data")
    c.supervisor = subprocess.Popen(["sh", "-c", "exec grizzly-supervisor run --data-dir data <&- >&- 2>&-"],
                                    cwd=ctx.directory, env=c.environment(), start_new_session=True)
    c.wait_ready()
    assert {os.readlink("/proc/%d/fd/%d" % (c.supervisor.pid, fd)) for fd in range(3)} == {"/dev/null"}
    assert "could not be written" in shell(c, "grizzly-supervisor token add bo --role read >&-", 1).stderr
    shell(c, "grizzly-supervisor stop --data-dir data")


@scenario(start=False)
def the_stop_script_reports_a_cluster_whose_directory_was_removed(ctx):
    c = single_node(ctx).start()
    stop = "cd %s/scripts && bash stop-cluster.sh --data-dir %s" % (ctx.source_dir, c.data_dir)
    assert "no cluster runs" in shell(c, stop + "-other").stdout
    c.freeze("supervisor")  # It would write new files meanwhile.
    c.freeze_pid(c.last_pids["node1"])
    shutil.rmtree(c.data_dir)
    assert "still runs" in shell(c, stop, 1).stderr
    c.kill_all()


@scenario(start=False, no_asan="runs none of our programs")
def the_scripts_ignore_cdpath(ctx):
    shell(single_node(ctx), "cd %s && CDPATH=. scripts/make-certs.sh --help" % ctx.source_dir)


@scenario(start=False)
def the_stop_script_fails_if_it_may_not_see_the_directory(ctx):
    stop = "mkdir -p hidden/data && chmod 0 hidden && %s/scripts/stop-cluster.sh --data-dir hidden/data"
    assert "no permission" in shell(single_node(ctx), stop % ctx.source_dir, 1).stderr


@scenario(replicas=0)
def the_start_script_uses_no_proxy(c):
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        variables = "no_proxy= NO_PROXY= http_proxy=http://127.0.0.1:%d" % refusing.getsockname()[1]
        done = shell(c, "%s %s/scripts/start-cluster.sh --data-dir %s" % (variables, c.ctx.source_dir, c.data_dir))
    assert "is running already" in done.stdout
