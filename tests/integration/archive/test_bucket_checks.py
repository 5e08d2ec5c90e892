"""A bucket that can no longer be restored is repaired, and the checks of an idle cluster need few requests."""
import os
import secrets

from support.buckets import Archive, await_backup, insert, last_round
from support.harness import scenario
from support.s3_mock import S3Mock


def check(a, c):
    return a.popen("archive", "backup", "--data-dir", c.data_dir, "--if-needed").communicate()[0]


@scenario(start=False)
def an_idle_cluster_refills_an_emptied_bucket(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3, backup_interval_ms=1000)
    c = a.started()
    await_backup(c, insert(c, 0))
    with s3.lock:
        s3.objects.clear()
    c.wait(lambda: s3.names(".proved") and s3.names("/log/"), 30, "a backup and the log")
    assert a.rows() == [0]


@scenario(start=False, timeout_s=180)
def each_loss_is_followed_by_a_backup(ctx):
    s3, key_file = S3Mock(ctx), os.path.join(ctx.directory, "key")

    def replace_key():
        with open(key_file + ".new", "w") as f:
            print(secrets.token_hex(32), file=f)
        os.replace(key_file + ".new", key_file)

    def deletion(part, index=-1):
        return lambda: s3.objects.pop(s3.names(part)[index])

    replace_key()
    a = Archive(ctx, s3, key_file=key_file)
    c = a.started()
    rows = []

    def write():
        rows.append(len(rows))
        insert(c, rows[-1])

    # The first backup is empty, so only the log shows the first new key. None: the archiver races with the round.
    for spoil, loses_history in [(replace_key, True), (deletion("/000001.gz"), False), (deletion(".json"), False),
                                 (deletion("/log/"), None), (deletion("/log/", -2), True), (replace_key, True)]:
        write()
        write()
        assert "sufficient" in check(a, c)
        spoil()
        assert "sufficient" not in check(a, c) or loses_history is None
        assert loses_history in (None, last_round(c)["error"] != "") and a.rows() == rows, last_round(c)
        write()
        a.back_up(c)


@scenario(start=False)
def the_previous_backup_is_used_only_if_it_reaches_the_goal(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    c = a.started()
    for n in range(3):
        insert(c, n)
        a.back_up(c)
    c.stop()
    for key in s3.names("/000001.gz")[1:]:
        del s3.objects[key]
    last = s3.names("/log/")[-1]
    content = s3.objects.pop(last)
    assert "000001.gz" in a.refusal()
    s3.objects[last] = content
    restored = a.cluster()
    restored.start_supervisor("--restore-from", a.url)
    restored.wait_ready()
    assert restored.query("SELECT count(*) FROM t").value == 3


@scenario(start=False, timeout_s=120)
def an_idle_month_needs_less_than_1000_requests(ctx):
    s3 = S3Mock(ctx)
    a = Archive(ctx, s3)
    c = a.started()
    for n in range(20):
        insert(c, n)
    insert(c, 20, 9 << 20)
    a.back_up(c)
    folder = "shop/%s/log/" % c.config["cluster"]
    s3.objects.update({folder + "%020d-%020d-%020d-%016x.gza.gz" % (2, 2, 1, n): b"" for n in range(60000)})
    before = len(s3.requests)
    assert "sufficient" in check(a, c)
    archiver, pages_of_pieces = 1, 15  # each day; the latter only for the largest databases
    assert 31 * (len(s3.requests) - before + archiver + pages_of_pieces) <= 1000, s3.requests[before:]
    for piece in s3.names("/backups/")[-2:]:  # only one of them is downloaded
        del s3.objects[piece]
        a.run("archive", "backup", "--data-dir", c.data_dir, "--if-needed", verify="false")
        assert piece in s3.objects
