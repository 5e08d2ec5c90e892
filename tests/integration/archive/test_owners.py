"""A restore gives the asker's own newest cluster, with its tokens, or refuses. No other cluster takes its place."""
import os
import pathlib
import secrets
import shutil
import time

from support import tokens
from support.backups import open_bank
from support.buckets import Archive, await_backup, insert, last_round, lose_disk
from support.group import Group
from support.harness import scenario
from support.host_checks import succeeds
from support.s3_mock import S3Mock

UNRESTORABLE = "not_restorable"


def new_token(ctx):
    path = pathlib.Path(ctx.directory, "token-" + secrets.token_hex(4))
    path.write_text(secrets.token_hex(24))
    return ["--token-file", str(path)]


def start(c, *options):
    c.start_supervisor(*options)
    c.wait_ready()
    return c


def refusal(c, *options):
    done = c.command("run", *options)
    assert done.returncode == 2, done.stderr
    return done.stderr


def shop(ctx, **settings):
    """Returns the store, the archive, a running cluster with row 1, and the options of every start."""
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3, **settings)
    options = ["--restore-from", a.url, *new_token(ctx)]
    c = start(a.cluster(), *options)
    await_backup(c, 1)
    c.ok("CREATE TABLE t(n INTEGER PRIMARY KEY, v)")
    insert(c, 1)
    c.wait(lambda: s3.names("/tokens"), 30, "the record and the tokens")
    return s3, a, c, options


def rows(c):
    return [n for n, in c.query("SELECT n FROM t ORDER BY n").rows]


def await_problems(c, *codes):
    def listed():
        problems = c.status()["problems"]
        return sorted(p["code"] for p in problems) == sorted(codes) and ["".join(p["message"] for p in problems)]
    return c.wait(listed, 20, "the problems %s" % (codes,))[0]


def accepts(c, token):
    return tokens.ask(c, token, "SELECT 1").http != 401


@scenario(start=False, tsan=True)
def a_second_cluster_with_copied_options_is_refused(ctx):
    s3, a, c, options = shop(ctx)
    blog, other_token = a.cluster(), new_token(ctx)
    assert "still runs on this host" in refusal(blog, *options)
    c.stop()
    objects = dict(s3.objects)
    for token in other_token, []:
        assert "another first token" in refusal(blog, "--restore-from", a.url, *token)
    a.restore("--http-port", blog.port)
    blog.data_dir = a.directory
    blog.environment = lambda: {**ctx.environment(), **a.variables()}
    assert "another first token" in refusal(blog) and s3.objects == objects
    assert rows(start(lose_disk(c), *options)) == [1]


@scenario(start=False)
def new_hosts_or_a_new_token_need_no_command_and_doubt_is_refused(ctx):
    _, a, first, options = shop(ctx)
    first.stop()
    options = ["--restore-from", a.url, *new_token(ctx)]
    insert(start(lose_disk(first), *options), 2)
    first.stop()
    second = start(a.cluster(), *options)
    insert(second, 3)
    second.stop()
    insert(start(lose_disk(second), *options), 4)
    second.stop()

    # For the first host, these are either its successors or copies.
    former = first.config["cluster"]
    assert "cannot be restored" in a.run("archive", "verify", "--data-dir", first.data_dir, code=1)
    output = refusal(lose_disk(first), *options)
    assert former in output and second.config["cluster"] in output
    assert rows(start(first, "--restore-from", a.url + "/" + second.config["cluster"], *options[2:])) == [1, 2, 3, 4]
    first.stop()
    assert "has later writes" in refusal(lose_disk(first), "--restore-from", a.url + "/" + former, *options[2:])
    assert rows(start(first, *options)) == [1, 2, 3, 4]


@scenario(start=False, tsan=True)
def restored_clusters_are_restored_before_their_first_backup(ctx):
    s3, a, c, options = shop(ctx)
    lsn = c.ok("SELECT 1")["lsn"]
    s3.fail("hang", kind="PUT", key="/backups/")
    for n in (2, 3, 4):
        c.kill_all()
        insert(start(lose_disk(c), *options), n)
        assert rows(c) == list(range(1, n + 1)) and c.status()["problems"] == []
    assert "verified cluster " + c.config["cluster"] in a.run("archive", "verify", "--data-dir", c.data_dir)
    assert a.rows(url=a.url + "/" + c.config["cluster"]) == [1, 2, 3, 4]
    assert a.rows("--to-lsn", lsn) == [1]
    c.stop()

    del s3.objects["shop/%s/record" % c.config["cluster"]]  # as 0.8.0 has left it
    damaged = c.config["cluster"] + " (no backup)"
    assert damaged in a.refusal(code=2) and damaged in refusal(lose_disk(c), *options)


@scenario(start=False)
def a_restore_from_a_file_becomes_the_cluster_to_restore(ctx):
    s3, a, c, options = shop(ctx)
    past = os.path.join(ctx.directory, "past.db")
    succeeds(c.command("backup", "--to", past))
    insert(c, 2)
    moment = time.time()
    insert(c, 3)
    c.stop()
    shutil.rmtree(c.data_dir)
    succeeds(c.command("restore", "--from", past, "--replicas", "0", "--http-port", str(c.port), *options[2:]))
    c.environment = lambda: {**ctx.environment(), **a.variables()}
    s3.fail("hang", kind="PUT", key="/backups/")
    insert(start(c, *options), 5)
    assert "no complete backup" in await_problems(c, UNRESTORABLE)
    c.wait(lambda: 'grizzly_setup_finding{code="not_restorable"' in c.client().request("GET", "/metrics").text, 20,
           "the metric of the alert")
    assert "no complete backup" in a.run("archive", "verify", "--data-dir", c.data_dir, code=1)
    assert "no complete backup" in c.stop(code=1) and "no complete backup" in a.refusal()
    s3.heal()
    await_backup(start(c, *options), 1)
    await_problems(c)
    c.stop()
    assert a.rows("--to-time", moment) == [1, 2]
    assert rows(start(lose_disk(c), *options)) == [1, 5]


@scenario(start=False, cases={"salvage": ("node1.salvage",), "removed": ("node2.removed",), "emptied": ("node1",)})
def a_leftover_folder_does_not_turn_the_restore_off(ctx, folder):
    _, _, c, options = shop(ctx)
    c.stop()
    os.mkdir(os.path.join(lose_disk(c).data_dir, folder))
    assert "would hide" in refusal(c)
    assert rows(start(c, *options)) == [1]


@scenario(start=False, tsan=True)
def tokens_come_back_but_not_in_a_copy(ctx):
    key_file = pathlib.Path(ctx.directory, "key")
    key_file.write_text(secrets.token_hex(32))
    s3, a, c, options = shop(ctx, key_file=str(key_file))
    app, reader, revoked = (tokens.add(c, name, role, *words) for name, role, *words in (
        ("app", "write"), ("reader", "read", "--expires", "30d"), ("former", "admin")))
    tokens.revoke(c, "former")
    listed = tokens.token_command(c, "list").stdout
    for _ in range(2):
        c.stop()
        start(lose_disk(c), *options)
        assert tokens.token_command(c, "list").stdout == listed
        assert tokens.ask(c, app, "DELETE FROM t").ok and tokens.ask(c, reader, "DELETE FROM t").http == 403
        assert not accepts(c, revoked)
    assert all(s3.objects[key].startswith(b"GzE1") for key in s3.names("/tokens"))
    assert "already" in tokens.token_command(c, "add", "app", "--role", "read").stderr

    for number, token in enumerate((new_token(ctx), options[2:], [])):
        staging = Archive(ctx, s3, "staging%d" % number, key_file=str(key_file)).cluster()
        assert not accepts(start(staging, "--restore-from", a.url, *token), app)

    lsn, later = insert(c, 1), tokens.add(c, "later", "read")
    tokens.revoke(c, "app")
    c.stop()
    shutil.rmtree(c.data_dir)
    a.run("restore", "--from", a.url, "--to-lsn", str(lsn - 2), "--data-dir", c.data_dir, "--replicas", "0",
          "--http-port", str(c.port), *options[2:])
    c.environment = lambda: {**ctx.environment(), **a.variables(key_file=key_file)}
    start(c)
    assert accepts(c, later) and accepts(c, reader) and not accepts(c, app)
    c.stop()
    assert "verified" in a.run("archive", "verify", "--data-dir", c.data_dir)
    tokens.revoke(c, "later")
    assert "other tokens" in a.run("archive", "verify", "--data-dir", c.data_dir, code=1)


@scenario(start=False)
def tokens_that_cannot_be_stored_are_a_problem(ctx):
    s3, _, c, _ = shop(ctx)
    s3.fail(403, kind="PUT", key="/tokens")
    tokens.add(c, "app", "write")
    assert "tokens cannot be stored" in await_problems(c, UNRESTORABLE)
    assert "tokens cannot be stored" in c.stop(code=1)


@scenario(start=False)
def a_stop_replaces_tokens_that_the_bucket_has_lost(ctx):
    s3, a, c, options = shop(ctx)
    app = tokens.add(c, "app", "write")
    assert "verified" in a.run("archive", "verify", "--data-dir", c.data_dir)
    del s3.objects[s3.names("/tokens")[0]]
    c.stop()
    assert accepts(start(lose_disk(c), *options), app)


@scenario(start=False)
def a_folder_named_backups_does_not_move_the_prefix(ctx):
    s3, a, _, _ = shop(ctx)
    s3.objects["sites/staging/backups/dump.sql"] = b"SELECT 1"
    staging = start(Archive(ctx, s3, "sites/staging").cluster(), "--restore-from", a.url)
    assert s3.names("sites/" + staging.config["cluster"]) == []


@scenario(start=False)
def a_stop_notices_an_emptied_bucket(ctx):
    s3, _, c, _ = shop(ctx)
    s3.objects.clear()
    assert "no complete backup" in c.stop(code=1)


@scenario(start=False, timeout_s=120)
def a_stopped_group_comes_back_whole_with_its_tokens(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    g = Group(ctx, settings={"archive": dict(a.settings, interval_ms=600000)})
    open_bank(g, is_partitioned=True)
    issued = [tokens.add(g[k], "app%d" % k, "write") for k in (1, 2)]
    for c in g.clusters.values():
        await_backup(c, 1)
        for token in issued:
            tokens.await_token(c, token)
    g.ok("UPDATE bank SET balance = 7")
    token_file = shutil.copy(os.path.join(g[1].data_dir, "token"), ctx.directory)
    for c in g.clusters.values():
        c.stop()

    first = ctx.cluster(replicas=0)
    second = ctx.cluster(replicas=0, port=first.port + 10, data_dir=first.data_dir + ".unused")
    a.restore("--http-port", first.port, "--token-file", token_file)
    for c, folder in (first, ""), (second, "/partition2"):
        c.data_dir, c.environment = a.directory + folder, lambda: {**ctx.environment(), **a.variables()}
        c.start_supervisor()
    for c in first, second:
        c.wait_ready()
        for token in issued:
            tokens.await_token(c, token)
            assert tokens.ask(c, token, "SELECT DISTINCT balance FROM bank").rows == [[7]]
    for c in first, second:
        c.wait(lambda: last_round(c).get("done"), 30, "a backup")
    for c in first, second:
        await_problems(c)
        assert "of partition 2" in a.run("archive", "verify", "--data-dir", c.data_dir)
    s3.fail(403, kind="PUT", key="partition2/")
    first.ok("UPDATE bank SET balance = 8")
    await_problems(first, "partition_unarchived")
