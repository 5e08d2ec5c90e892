"""After a move of the archive, a restore from the old place is announced beforehand, and reported afterwards."""
import json
import os
import pathlib
import shutil
import time

from support import network
from support.backups import look_into, open_bank
from support.buckets import Archive, await_backup, insert, last_round
from support.group import Group
from support.harness import scenario
from support.host_checks import succeeds
from support.peers import Peers
from support.s3_mock import S3Mock

LATER, FORKED, OUTDATED = "archive_has_later_writes", "archive_forked", "restore_from_outdated"


def await_findings(c, *codes):
    """Returns the problems and notices by code, once these are the only findings, each of them once."""
    def listed():
        status = c.status()
        return sorted(f["code"] for f in status.get("setup", [])) == sorted(codes) and status
    status = c.wait(listed, 40, "the findings %s" % (codes,))
    return {p["code"]: p for p in status["problems"] + status["notices"]}


def start(c, source):
    c.start_supervisor("--restore-from", source)
    c.wait_ready()
    return c


def rows(c):
    return [n for n, in c.query("SELECT n FROM t ORDER BY n").rows]


def move(old, settings):
    """Returns a running cluster that has archived row 1 to old, and row 2 with these settings."""
    c = start(old.cluster(), old.url)
    await_backup(c, 1)
    c.ok("CREATE TABLE t(n INTEGER PRIMARY KEY, v)")
    insert(c, 1)
    c.config["archive"] = dict(settings)
    c.write_config()
    succeeds(c.command("restart", "all"))
    insert(c, 2)
    return c


def move_to_bucket(old, new):
    c = move(old, new.settings)
    new.back_up(c)
    return c


def settings_file(ctx, archive):
    path = pathlib.Path(ctx.directory, "settings.json")
    path.write_text(json.dumps({"archive": archive.settings}))
    return str(path)


def set_aside(s3, folder):
    for key in s3.names(folder + "/"):
        s3.objects["aside/" + key] = s3.objects.pop(key)


@scenario(start=False, timeout_s=120, tsan=True)
def later_writes_are_reported_kept_and_restored(ctx):
    s3 = S3Mock(ctx)
    old, new = Archive(ctx, s3), Archive(ctx, s3, "new", keep_ms=1000)
    first = move_to_bucket(old, new)
    notice = await_findings(first, OUTDATED)[OUTDATED]
    assert notice["severity"] == "notice" and old.url in notice["message"] and new.url in notice["message"]
    first.stop()
    folder = "new/" + first.config["cluster"]
    objects = s3.names(folder)

    second = start(new.cluster(), old.url)
    assert rows(second) == [1]
    problem = await_findings(second, LATER, OUTDATED)[LATER]
    assert problem["severity"] == "critical" and s3.url(folder) in problem["message"]
    await_backup(second, 1)
    oldest = s3.names(second.config["cluster"] + "/backups/")[0]
    second.wait(lambda: second.ok("REPLACE INTO t VALUES (3, random())") and new.back_up(second)
                and oldest not in s3.objects, 30, "the retention")
    assert s3.names(folder) == objects
    assert "warning: " + problem["message"] in new.run("archive", "verify", "--data-dir", second.data_dir)

    second.stop()
    pathlib.Path(second.data_dir, "origin").write_text("{damaged")  # The backups name the origin too.
    await_findings(start(second, new.url), LATER)
    new.restore(url=s3.url(folder))
    later = os.path.join(ctx.directory, "later.db")
    new.run("backup", "--offline", "--data-dir", new.directory, "--to", later)
    assert [n for n, in look_into(later, "SELECT n FROM t")] == [1, 2]
    set_aside(s3, folder)
    await_findings(second)
    assert new.rows() == [1, 3]


@scenario(start=False, timeout_s=120)
def an_unreadable_archive_delays_nothing_and_is_checked_later(ctx):
    s3 = S3Mock(ctx)
    old, new = Archive(ctx, s3), Archive(ctx, s3, "new")
    move_to_bucket(old, new).stop()
    s3.fail("hang", key="new/")
    second = start(new.cluster(), old.url)
    assert rows(second) == [1]
    s3.heal()
    s3.fail(403, key="new/")
    second.stop()
    assert "403" in await_findings(second.start(), "archive_unchecked")["archive_unchecked"]["message"]
    s3.heal()
    await_findings(second, LATER)


@scenario(start=False, timeout_s=120)
def a_move_by_a_restore_is_announced_without_asking_the_old_place(ctx):
    s3 = S3Mock(ctx)
    old, new = Archive(ctx, s3), Archive(ctx, s3, "new")
    first = old.started()
    insert(first, 1)
    first.stop()
    second = start(new.cluster(), old.url)
    await_backup(second, 1)
    second.stop()
    seen = len(s3.requests)
    notice = await_findings(start(second, old.url), OUTDATED)[OUTDATED]
    assert old.url in notice["message"] and new.url in notice["message"]
    assert not [key for _, key in s3.requests[seen:] if key.startswith("shop/")]
    second.stop()
    assert not start(second, new.url + "/").status()["notices"]


@scenario(start=False, timeout_s=120)
def a_staging_cluster_has_no_problem_and_names_a_copy_with_the_last_writes(ctx):
    s3 = S3Mock(ctx)
    source, own = Archive(ctx, s3), Archive(ctx, s3, "staging")
    production = source.started()

    def copy(*codes):
        c = start(own.cluster(), source.url)
        await_backup(c, 1)
        insert(c, 100)
        own.back_up(c)
        listed = await_findings(c, OUTDATED, *codes)
        assert c.status()["problems"] == [] and last_round(c)["error"] == ""
        c.stop()
        return c, listed

    first, _ = copy()
    _, listed = copy(FORKED)  # The source is idle, so the first copy may have replaced it.
    assert own.url + "/" in listed[FORKED]["message"] and first.config["cluster"] in listed[FORKED]["message"]
    insert(production, 1)
    last, _ = copy()
    s3.fail(403, kind="LIST", key="staging/" + first.config["cluster"])
    await_findings(last.start(), "archive_unchecked")  # Its end shows that the check has run.
    s3.heal()
    await_findings(last)


@scenario(start=False, timeout_s=120)
def a_successors_writes_since_its_last_backup_are_reported(ctx):
    s3 = S3Mock(ctx)
    old, new = Archive(ctx, s3), Archive(ctx, s3, "new")
    first = old.started()
    second = start(new.cluster(), old.url)
    await_backup(second, 1)
    insert(first, 1)
    first.stop()
    stopped = time.time()
    second.wait(lambda: time.time() > stopped + 1, 30, "the store's next second")
    insert(second, 2)
    second.stop()
    stale = start(new.cluster(), old.url)
    assert rows(stale) == [1]
    assert second.config["cluster"] in await_findings(stale, FORKED, OUTDATED)[FORKED]["message"]


@scenario(start=False, timeout_s=120)
def successors_are_reported_after_the_original_was_deleted(ctx):
    s3 = S3Mock(ctx)
    old, new = Archive(ctx, s3), Archive(ctx, s3, "new")
    first = move_to_bucket(old, new)
    first.stop()

    def replace(c):
        successor = start(new.cluster(), new.url)
        await_backup(successor, 1)
        assert successor.status()["problems"] == [] and "setup" not in successor.status()
        successor.stop()
        set_aside(s3, "new/" + c.config["cluster"])
        return successor

    second = replace(first)
    stale = start(new.cluster(), old.url)
    stale.wait(lambda: second.config["cluster"] in last_round(stale).get("error", ""), 30, "the report")
    stale.stop()
    set_aside(s3, "new/" + stale.config["cluster"])

    third = replace(second)  # Nothing in the archive names the first cluster any more.
    stale = start(new.cluster(), old.url)
    assert third.config["cluster"] in await_findings(stale, FORKED, OUTDATED)[FORKED]["message"]
    set_aside(s3, "new/" + third.config["cluster"])
    await_findings(stale, OUTDATED)


@scenario(start=False, timeout_s=120)
def a_restore_to_an_earlier_point_is_no_problem(ctx):
    s3 = S3Mock(ctx)
    old, new = Archive(ctx, s3), Archive(ctx, s3, "new")
    move_to_bucket(old, new).stop()
    c = new.cluster()
    c.data_dir = old.directory
    original, = old.clusters()
    for target in ("--to-lsn", original["to_lsn"]), ("--to-time", original["backups"][0]["time"]):
        old.restore(*target, "--http-port", c.port)
        c.start_supervisor("--settings", settings_file(ctx, new))
        assert await_findings(c, FORKED)[FORKED]["severity"] == "notice"
        c.stop()


@scenario(start=False, timeout_s=120)
def later_writes_in_a_directory_are_reported(ctx):
    old = Archive(ctx, S3Mock(ctx))
    directory = os.path.join(ctx.directory, "archive")
    settings = {**{key: value for key, value in old.settings.items() if key != "url"}, "dir": directory}
    first = move(old, settings)
    assert directory in await_findings(first, OUTDATED)[OUTDATED]["message"]
    first.stop()
    second = start(ctx.cluster(replicas=0, settings={"archive": settings}), old.url)
    folder = os.path.join(directory, first.config["cluster"])
    assert folder in await_findings(second, LATER, OUTDATED)[LATER]["message"]
    shutil.move(folder, ctx.directory)
    await_findings(second, OUTDATED)


@scenario(start=False, timeout_s=180, long=True)
def each_partition_reports_its_later_writes(ctx):
    s3 = S3Mock(ctx)
    old, new = Archive(ctx, s3), Archive(ctx, s3, "new")
    g = Group(ctx, partitions=1, settings={"archive": dict(old.settings)})
    open_bank(g, is_partitioned=True)
    second = old.cluster()
    shutil.copy(os.path.join(g[1].data_dir, "token"), second.data_dir)
    pathlib.Path(second.data_dir, "partition").write_text("2")
    await_backup(second.start(), 1)
    g.add(second)
    for c in (second, g[1]):
        old.back_up(c)
    for c in (second, g[1]):
        c.stop()
    for c in (second, g[1]):
        c.config["archive"] = dict(new.settings)
        c.write_config()
        c.start_supervisor()
    for c in (second, g[1]):
        c.wait_ready()
    g[1].ok("UPDATE bank SET balance = 7")
    for c in (second, g[1]):
        new.back_up(c)
    for c in (second, g[1]):
        c.stop()

    first = ctx.cluster(replicas=0)
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 1))
    old.restore("--http-port", first.port, "--to-time", now)  # The old archive ends earlier, so this omits nothing.
    other = ctx.cluster(replicas=0, port=first.port + 10, data_dir=first.data_dir + ".unused")
    for c, folder in (first, ""), (other, "/partition2"):
        c.data_dir = old.directory + folder
        c.start_supervisor("--settings", settings_file(ctx, new))
    for c, folder in (first, "/" + g[1].config["cluster"]), (other, "/partition2/" + second.config["cluster"]):
        assert new.url + folder in await_findings(c, LATER)[LATER]["message"]
    new.directory += ".later"
    assert "2 partitions" in new.restore(url=new.url + "/" + g[1].config["cluster"])
    database = os.path.join(new.directory, "node1", "main.db")
    assert [n for n, in look_into(database, "SELECT DISTINCT balance FROM bank")] == [7]


@scenario(start=False, timeout_s=180, long=True)
def every_host_reports_later_writes_without_the_one_that_restored(ctx):
    hosts = Peers(ctx)
    s3 = S3Mock(ctx, address=network.address(network.CLIENTS))
    old, new = Archive(ctx, s3), Archive(ctx, s3, "new")

    def start_all(archive, source):
        for host in hosts:
            host.kill_all()
        for host in hosts:
            host.variables.update(archive.variables())
            host.start_supervisor(*hosts.options(), "--restore-from", source.url)
        hosts.wait_voters(*hosts)

    def write(archive, n):
        lsn = hosts[2].ok("CREATE TABLE IF NOT EXISTS t(n); INSERT INTO t VALUES (%d)" % n)["lsn"]
        hosts.wait(lambda: any(c["to_lsn"] >= lsn and c["backups"] for c in archive.clusters()), 30, "the archive")

    start_all(old, old)
    write(old, 1)
    start_all(new, old)
    write(new, 2)
    succeeds(hosts[1].command("restart", "all"))
    for host in hosts:
        await_findings(host, OUTDATED, OUTDATED, OUTDATED)
    original, = (c["cluster"] for c in new.clusters())

    hosts.wipe(*hosts)
    s3.fail(403, kind="PUT", key="/backups/")
    start_all(new, old)
    assert rows(hosts[3]) == [1]
    for host in hosts:
        await_findings(host, LATER, OUTDATED, OUTDATED, OUTDATED)
    restorer, = (host for host in hosts if os.path.exists(os.path.join(host.data_dir, "node1")))
    restorer.kill_all()
    s3.heal()
    hosts.wait(lambda: [bool(c["backups"]) for c in new.clusters()] == [True, True], 30, "the first backup")
    assert [c["origin"]["cluster"] for c in new.clusters() if c["origin"]] == [original]
    for host in hosts.others(restorer):
        await_findings(host, LATER, OUTDATED, OUTDATED)

    hosts.wipe(*hosts)
    set_aside(s3, "new/" + next(c["cluster"] for c in new.clusters() if c["cluster"] != original))
    start_all(new, new)
    assert rows(hosts[3]) == [1, 2]
    for host in hosts:
        await_findings(host)
