"""The install.sh of scripts/make-setup.sh can be repeated at any point, and harms neither data nor keys."""
import json
import os
import pathlib
import re
import shutil
import signal

from support import network, s3_mock
from support.harness import scenario
from support.peers import Peers
from support.service_hosts import (await_bucket, await_health, copy_setup, give_to_service, home, install_on_all,
                                   mount_empty_disk, prepare_host, start_service, stop_service, try_on, type_here,
                                   type_on)

INSTALL = "host/install.sh --selftest-seconds 0"
# Ends the script before its Nth command that changes a file or the service. =~ would overwrite its BASH_REMATCH.
INTERRUPTED = """
cat >interrupt <<'END'
set -o functrace
left=%d
changes='@(mv|cp|sync|systemctl|supervisor restart) *'
trap '[[ $BASHPID != $$ || $BASH_COMMAND != $changes ]] || ((--left)) || kill -9 $$' DEBUG
END
BASH_ENV=interrupt """ + INSTALL


def set_up(ctx, count=1, bucket=True, peers=None):
    hosts = Peers(ctx, count)
    store = s3_mock.S3Mock(ctx, network.address(network.CLIENTS))
    options = "--peers " + (peers or ",".join(host.name for host in hosts))
    if bucket:
        options += " --bucket %s --endpoint %s --credentials %s" % (
            store.url("shop"), store.endpoint, store.credentials_file)
    type_here(ctx, "scripts/make-setup.sh %s shop" % options)
    edit_settings(ctx, drain_ms=0, store=ctx.store_settings)
    for host in hosts:
        prepare_host(host)
    return hosts, store


def edit_settings(ctx, **changes):
    path = pathlib.Path(ctx.directory, "shop/host/settings.json")
    path.write_text(json.dumps({**json.loads(path.read_text()), **changes}, indent="\t"))


def installed(host):
    paths = [*(home(host) / "etc").glob("*"), home(host) / "default"]
    return {path.name: (path.read_bytes(), path.stat().st_mode & 0o777) for path in paths if path.is_file()}


def refuses(host, words, commands=INSTALL):
    before = installed(host)
    done = try_on(host, commands)
    assert done.returncode == 1 and words in done.stderr, done.stdout + done.stderr
    assert installed(host) == before
    return done.stderr


def install_with_interruptions(host):
    """Each run gets one command further. Returns their number."""
    for count in range(1, 100):
        done = try_on(host, INTERRUPTED % count)
        assert done.returncode in (0, -signal.SIGKILL), done.stdout + done.stderr
        if done.returncode == 0:
            return count
    raise AssertionError("the script never ends")


@scenario(start=False, timeout_s=120, long=True)
def interrupted_runs_are_completed(ctx):
    (host,), store = set_up(ctx)
    (home(host) / "default").write_text('# mine\nGRIZZLY_OPTIONS=""\nGRIZZLY_SET_LOGGING_LEVEL=info\n')
    assert install_with_interruptions(host) > 10
    host.ok("CREATE TABLE t(n); INSERT INTO t VALUES (1)")

    type_here(ctx, "scripts/make-setup.sh --renew --bucket %s shop" % store.url("moved"))
    copy_setup(host)
    assert install_with_interruptions(host) > 10
    files = installed(host)
    assert {name for name, (_, mode) in files.items() if mode != 0o600} == {".options", "ca.pem", "default"}
    assert files["node.pem"][0] == (home(host) / "host/node.pem").read_bytes()
    assert re.fullmatch(r'# mine\nGRIZZLY_SET_LOGGING_LEVEL=info\nGRIZZLY_OPTIONS=".* --restore-from \S+/moved"\n',
                        files["default"][0].decode())
    host.wait(lambda: not host.status()["problems"] and not host.status()["notices"], 30, "no complaint")

    pids = host.pids()
    assert type_on(host, INSTALL).startswith("cluster ")
    assert (installed(host), host.pids()) == (files, pids)

    host.ok("INSERT INTO t VALUES (2)")
    stop_service(host)
    shutil.rmtree(host.data_dir)
    mount_empty_disk(host)
    type_on(host, INSTALL)
    assert host.query("SELECT n FROM t").rows == [[1], [2]]


@scenario(start=False, timeout_s=120, long=True)
def bad_files_and_other_keys_change_nothing(ctx):
    (host,), store = set_up(ctx)
    copy = home(host) / "host"
    s3_mock.write_credentials(str(copy / "s3-credentials"), secret="mistyped")
    assert "mistyped" not in refuses(host, "the secret key does not match")
    copy_setup(host)
    type_on(host, INSTALL)
    host.ok("CREATE TABLE t(n)")

    type_here(ctx, "scripts/make-setup.sh --peers %s --bucket %s other" % (host.name, store.url("shop")))
    other = pathlib.Path(ctx.directory, "other/host")
    for name, text, words in (("settings.json", '{"drain_ms": "soon"}', "host/settings.json"),
                              ("node.key", (other / "node.key").read_text(), "host/node.key"),
                              ("ca.pem", (other / "ca.pem").read_text(), "another cluster's CA"),
                              ("archive.key", (other / "archive.key").read_text(), "has a key that"),
                              ("s3-credentials", "[default]\n", "the bucket cannot be used"),
                              ("peers", "a$(id)", "no list of hosts"), ("token", "", "is missing"),
                              ("ca.key", "key", "can join the cluster")):
        (copy / name).write_text(text)
        refuses(host, words)
        (copy / name).unlink()
        copy_setup(host)
    (copy / "settings.json").write_text((copy / "settings.json").read_text(), "utf-16")
    refuses(host, "UTF-8")
    copy_setup(host)
    refuses(host, "none of them", INSTALL + " --name db-9.example.org")
    for peers, is_listed in ("db-1.example.com", False), (host.name + ":8080", True), (host.name, True):
        (copy / "peers").write_text(peers)
        assert ("could not rejoin" not in try_on(host, INSTALL).stderr) == is_listed

    token = (copy / "token").read_bytes()
    shutil.copy(other / "token", copy)
    assert "token stays" in try_on(host, INSTALL).stderr
    assert installed(host)["token"][0] == token

    # With an empty disk, the installed keys may be the last ones that open the backups.
    stop_service(host)
    shutil.rmtree(host.data_dir)
    mount_empty_disk(host)
    copy_setup(host, "other/host")
    refuses(host, "another cluster's CA")
    copy_setup(host)
    type_on(host, INSTALL)
    host.ok("SELECT n FROM t")


@scenario(start=False, timeout_s=60)
def an_archive_key_of_another_name_is_not_replaced(ctx):
    (host,), _ = set_up(ctx)
    copy = home(host) / "host"
    (copy / "archive.key").rename(copy / "backups.key")
    (copy / "settings.json").write_text((copy / "settings.json").read_text().replace("archive.key", "backups.key"))
    type_on(host, INSTALL)
    old, new = (copy / "backups.key").read_text(), "5" * 64 + "\n"
    (copy / "backups.key").write_text(new)
    refuses(host, "backups.key has a key that")
    (copy / "backups.key").write_text(new + old)
    type_on(host, INSTALL)


@scenario(start=False, timeout_s=60)
def the_packages_own_cluster_is_refused_until_it_is_set_aside(ctx):
    (host,), _ = set_up(ctx, bucket=False)
    (home(host) / "default").write_text('GRIZZLY_OPTIONS="--replicas 0 --bind 127.0.0.1"\n')
    refuses(host, "those of another setup")
    start_service(host)
    host.wait(lambda: host.status()["master"], 20, "the single-host cluster")
    (home(host) / "default").write_text('GRIZZLY_OPTIONS=""\n')
    advice = refuses(host, "has another cluster").split("repeat:\n")[1]
    shutil.copy(os.path.join(host.data_dir, "token"), home(host) / "host")
    refuses(host, "has another cluster")

    copy_setup(host)
    type_on(host, advice + INSTALL)
    host.ok("SELECT 1")
    assert list(pathlib.Path(ctx.directory).glob("host1-old.*/node1/main.db"))


@scenario(start=False, timeout_s=60)
def the_services_variables_count_and_stay(ctx):
    (host,), store = set_up(ctx, bucket=False)
    type_here(ctx, "scripts/make-setup.sh --bucket %s --endpoint %s shop" % (store.url("shop"), store.endpoint))
    copy_setup(host)
    refuses(host, "there are no credentials")
    mine = "# a \" \\\nAWS_ACCESS_KEY_ID='%s'\nAWS_SECRET_ACCESS_KEY=%s" % (s3_mock.KEY_ID, s3_mock.SECRET)
    mine = (r'GRIZZLY_SET_HTTP_CORS_ORIGINS="[\"https://a.example.org\"]"' + "\nGRIZZLY_SET_REMOTE_NODES='{\n}'\n"
            "NOTE='3.5\" disk'\n" + mine)
    # Only the service gets the key from the harness, which passes it no variable of that file.
    host.variables.update(AWS_ACCESS_KEY_ID=s3_mock.KEY_ID, AWS_SECRET_ACCESS_KEY=s3_mock.SECRET)
    for options in 'GRIZZLY_OPTIONS=""\n', 'GRIZZLY_OPTIONS=""\r\n', 'GRIZZLY_OPTIONS = "\n \\\n"\n':
        (home(host) / "default").write_bytes((options + mine).encode())
        (home(host) / "default").chmod(0o644)
        type_on(host, "unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY; " + INSTALL)
        text, mode = installed(host)["default"]
        assert text.decode().startswith(mine + '\nGRIZZLY_OPTIONS="--peers ') and mode == 0o600


@scenario(start=False, timeout_s=60)
def an_upgrade_is_completed_and_a_damaged_package_is_refused(ctx):
    (host,), _ = set_up(ctx, bucket=False)
    programs = home(host) / "bin"
    programs.mkdir()
    for name in "grizzly-master", "grizzly-replica":
        (programs / name).symlink_to(os.path.join(ctx.build_dir, name))
    built, host.supervisor_bin = host.supervisor_bin, shutil.copy(host.supervisor_bin, programs)
    type_on(host, INSTALL)

    os.remove(host.supervisor_bin)
    shutil.copy(built, programs)
    assert "for the new programs" in type_on(host, INSTALL)
    assert os.path.exists(os.readlink("/proc/%d/exe" % host.supervisor.pid))
    assert type_on(host, INSTALL).startswith("cluster ")

    (home(host) / "host/grizzly_99.0.0-1_all.deb").touch()
    refuses(host, "is damaged", "dpkg-query() { echo installed 0.8.0-1; }; export -f dpkg-query; " + INSTALL)


@scenario(start=False, timeout_s=60)
def the_cluster_of_an_interrupted_selftest_is_ended(ctx):
    (host,), _ = set_up(ctx, bucket=False)
    running, kept = (pathlib.Path(host.data_dir, "selftest-" + name) for name in ("cut", "bad"))
    run = "grizzly-supervisor run --daemon --replicas 0 --http-port 9000 --data-dir %s\n"
    type_on(host, run % kept + "grizzly-supervisor stop --data-dir %s\n" % kept + run % running)
    type_on(host, INSTALL)
    assert kept.exists() and not running.exists()


@scenario(start=False, timeout_s=60)
def a_name_is_asked_for_and_kept(ctx):
    (host,), _ = set_up(ctx, bucket=False, peers="alias.example.org:8080")
    host.hosts.set_dns({"alias.example.org": host.address})
    done = try_on(host, INSTALL)
    assert done.returncode == 1 and "choose this host's entry with --name" in done.stderr
    type_on(host, INSTALL + " --name=alias.example.org:8080")
    files = installed(host)
    assert "alias.example.org" in type_on(host, INSTALL) and installed(host) == files

    own = files["default"][0].decode().replace("--peers", "--http-port 8080 --peers")
    (home(host) / "default").write_text(own)
    assert "you have changed GRIZZLY_OPTIONS" in try_on(host, INSTALL).stderr
    assert (home(host) / "default").read_text() == own
    (home(host) / "default").write_text('GRIZZLY_OPTIONS=""\n')
    type_on(host, INSTALL)
    assert installed(host) == files


@scenario(start=False, timeout_s=60)
def a_members_address_counts_as_its_name(ctx):
    (host,), _ = set_up(ctx, bucket=False, peers=network.address(1))
    type_on(host, INSTALL)
    (home(host) / "default").write_text("")
    assert "could not rejoin" not in try_on(host, INSTALL).stderr
    assert " --bind %s " % host.address in (home(host) / "default").read_text()


@scenario(start=False, timeout_s=180, long=True)
def a_mistyped_list_is_corrected_and_a_restart_waits_for_a_host_that_is_off(ctx):
    hosts, _ = set_up(ctx, 3, peers="db-1.example.org,db-2.example.org,db-4.example.org")
    assert "db-4.example.org (no address)" in type_on(hosts[1], INSTALL)
    type_here(ctx, "scripts/make-setup.sh --renew --peers %s shop" % ",".join(host.name for host in hosts))
    for host in hosts:
        copy_setup(host)
    install_on_all(hosts.all, INSTALL)
    await_health(hosts)
    await_bucket(hosts)

    master = hosts.master()
    off, replica = hosts.others(master)
    lost_node = off.own_node()
    off.power_off()
    replica.wait(lambda: replica.node(lost_node)["state"] != "up", 30, "the loss to be noticed")
    edit_settings(ctx, query={"statements_max": 20})
    copy_setup(replica)
    pid = replica.node(replica.own_node())["pid"]
    done = try_on(replica, INSTALL)
    assert done.returncode == 1 and "wait for a restart" in done.stderr
    assert replica.node(replica.own_node())["pid"] == pid
    master.ok("CREATE TABLE t(n)")

    hosts.net.plug(off.number)
    start_service(off)
    hosts.wait_voters(*hosts)
    assert "restarting this host's processes for query.statements_max\n" in type_on(replica, INSTALL).replace('"', "")


@scenario(start=False, timeout_s=180, long=True)
def a_new_durability_is_installed_only_after_a_stop_of_all_hosts(ctx):
    hosts, _ = set_up(ctx, 3, bucket=False)
    install_on_all(hosts.all, INSTALL)
    await_health(hosts)
    edit_settings(ctx, durability="all")
    for host in hosts:
        copy_setup(host)
    refuses(hosts[1], "stop --all")
    type_on(hosts[1], "grizzly-supervisor stop --all --data-dir /var/lib/grizzly")
    for host in hosts:
        host.supervisor.wait()
    # The script's clock advances only when it sleeps, so the lines count the seconds that it waits.
    clock = "export slept=0; sleep() { command sleep 0.25; SECONDS=$((++slept)); echo tick; }; export -f sleep; "
    assert type_on(hosts[1], clock + INSTALL).count("tick") < 20
    for host in hosts.others(hosts[1]):
        type_on(host, INSTALL)
    await_health(hosts)
    assert not any(host.status()["notices"] for host in hosts)


@scenario(start=False, timeout_s=60)
def an_archive_that_systemd_would_delete_is_not_installed(ctx):
    (host,), _ = set_up(ctx, bucket=False)
    give_to_service(host)
    edit_settings(ctx, archive={"dir": "/tmp/missing/archive"})
    copy_setup(host)
    refuses(host, "systemd deletes")


@scenario(start=False, timeout_s=60)
def the_files_of_another_cluster_with_the_same_ca_are_refused(ctx):
    (host,), _ = set_up(ctx)
    type_on(host, "CDPATH=. " + INSTALL)
    type_here(ctx, "mkdir -p staging/certs; cp shop/certs/ca.* staging/certs\n"
                   "scripts/make-setup.sh --peers staging.example.org staging")
    shutil.rmtree(home(host) / "host")
    copy_setup(host, "staging/host")
    refuses(host, "has another cluster")
