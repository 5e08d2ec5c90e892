"""After a move of the archive, a restore from the old place is announced beforehand, and refused."""
import json
import os
import pathlib
import shutil
import time

from support.backups import look_into, open_bank
from support.buckets import Archive, await_backup, insert, lose_disk
from support.group import Group
from support.harness import scenario
from support.host_checks import succeeds
from support.s3_mock import S3Mock

LATER, OUTDATED = "archive_has_later_writes", "restore_from_outdated"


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


def refusal(c, *options):
    done = c.command("run", *options)
    assert done.returncode == 2, done.stderr
    return done.stderr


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


@scenario(start=False, timeout_s=180, long=True)
def each_partition_refuses_to_start_behind_its_archive(ctx):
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
    for folder, c in ("", g[1]), ("/partition2", second):
        first.data_dir = old.directory + folder
        assert "%s%s/%s has later" % (new.url, folder, c.config["cluster"]) in refusal(
            first, "--settings", settings_file(ctx, new))
    new.directory += ".later"
    assert "2 partitions" in new.restore(url=new.url + "/" + g[1].config["cluster"])
    database = os.path.join(new.directory, "node1", "main.db")
    assert [n for n, in look_into(database, "SELECT DISTINCT balance FROM bank")] == [7]


@scenario(start=False, tsan=True)
def a_start_from_the_former_archive_is_refused(ctx):
    s3 = S3Mock(ctx)
    old, new = Archive(ctx, s3), Archive(ctx, s3, "new")
    first = move_to_bucket(old, new)
    notice = await_findings(first, OUTDATED)[OUTDATED]
    assert notice["severity"] == "notice" and old.url in notice["message"] and new.url in notice["message"]
    first.stop()
    objects, second = dict(s3.objects), new.cluster()
    assert "%s/%s has later writes" % (new.url, first.config["cluster"]) in refusal(second, "--restore-from", old.url)
    assert s3.objects == objects and rows(start(second, new.url)) == [1, 2]
    insert(second, 3)
    second.stop()

    set_aside(s3, "new/" + first.config["cluster"])  # Now only the times show that the old place is behind.
    assert second.config["cluster"] + " has later writes" in refusal(lose_disk(second), "--restore-from", old.url)


@scenario(start=False)
def a_start_behind_a_directory_is_refused(ctx):
    old = Archive(ctx, S3Mock(ctx))
    directory = os.path.join(ctx.directory, "archive")
    settings = {**{key: value for key, value in old.settings.items() if key != "url"}, "dir": directory}
    first = move(old, settings)
    assert directory in await_findings(first, OUTDATED)[OUTDATED]["message"]
    first.stop()
    second, folder = ctx.cluster(replicas=0, settings={"archive": settings}), directory + "/" + first.config["cluster"]
    assert folder + " has later writes" in refusal(second, "--restore-from", old.url)
    shutil.move(folder, ctx.directory)
    assert rows(start(second, old.url)) == [1]


@scenario(start=False)
def a_staging_cluster_replaces_its_earlier_copy(ctx):
    s3 = S3Mock(ctx)
    source, own = Archive(ctx, s3), Archive(ctx, s3, "staging")
    production, c = source.started(), own.cluster()
    for n in (1, 2):
        insert(production, n)
        await_backup(start(c, source.url), 1)
        insert(c, 100 * n)
        await_findings(c, OUTDATED)
        c.stop()
        assert own.rows() == [*range(1, n + 1), 100 * n]
        lose_disk(c)
    assert "has later writes" in refusal(c, "--restore-from", source.url)  # It may have replaced production.


@scenario(start=False)
def a_restore_to_an_earlier_point_gives_up_the_later_writes(ctx):
    s3 = S3Mock(ctx)
    old, new = Archive(ctx, s3), Archive(ctx, s3, "new")
    move_to_bucket(old, new).stop()
    c = new.cluster()
    c.data_dir = old.directory
    old.restore("--to-lsn", old.clusters()[0]["to_lsn"], "--http-port", c.port)
    c.start_supervisor("--settings", settings_file(ctx, new))
    c.wait_ready()
    insert(c, 3)
    c.stop()
    assert new.rows() == [1, 3]


@scenario(start=False)
def an_original_that_writes_again_is_reported_and_kept(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3, backup_interval_ms=1000)
    first = a.started()
    first.stop()
    second = start(a.cluster(), a.url)
    insert(second, 2)
    insert(first.start(), 1)
    folder = "shop/" + first.config["cluster"]
    problem = await_findings(second, LATER)[LATER]
    assert problem["severity"] == "critical" and s3.url(folder) in problem["message"]
    assert "warning: this cluster was restored" in a.run("archive", "verify", "--data-dir", second.data_dir)
    first.stop()
    assert a.rows(url=s3.url(folder)) == [1]
    await_backup(second, 1)
    set_aside(s3, folder)
    await_findings(second)
    s3.fail(403, kind="LIST", key="/backups/")
    assert "403" in await_findings(second, "archive_unchecked")["archive_unchecked"]["message"]
