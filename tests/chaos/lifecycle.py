#!/usr/bin/env python3
"""A cluster's whole life, with TLS, tokens, the feed, a filtered sink, a live query and an encrypted bucket.

Between clients' writes, an operator acts. A plain SQLite database is the model. Each action below checks that what it
endangers equals the model or is reported as a problem, and applies the manual's remedy. Then Life.check() compares
everything, and accepts no problem. With --partitions, the cluster grows into a group (lifecycle_group.py).

The seed determines the actions and the writes, but not the timing.
Exit codes: 0 passed, 1 failed, 3 only deadlines were missed.
"""
import argparse
import concurrent.futures
import contextlib
import itertools
import os
import random
import shutil
import signal
import sys
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(HERE))

import evidence  # noqa: E402
import lifecycle_group  # noqa: E402
import transactions  # noqa: E402
from breaker import Breaker  # noqa: E402
from findings import Findings, command_line  # noqa: E402
from lifecycle_consumers import Consumer  # noqa: E402
from lifecycle_model import ARCHIVE_PROBLEMS, COLUMNS, TABLES, Life  # noqa: E402
from schedule import Fault  # noqa: E402
from support import feed, long_writes, recovery, tokens  # noqa: E402
from support.buckets import await_backup  # noqa: E402
from support.built_sqlite import use_sqlite_of  # noqa: E402
from support.cluster import remove_directory  # noqa: E402
from support.harness import Context, build_sanitizer  # noqa: E402

STRAY_WRITE = "INSERT INTO item(v) VALUES ('not from production')"


def start_from_bucket(life, c):
    c.start_supervisor("--restore-from", life.archive.url)
    c.wait_ready()
    c.wait_all_up()
    await_backup(c, 1)  # its own history is restorable from here on


@contextlib.contextmanager
def second_cluster(life):
    c = life.cluster()
    yield c
    c.stop(code=None)
    life.erase(c)
    c.ports.release()


def await_problem(life, c, code):
    life.wait(lambda: code in life.problems(c), "the problem " + code)


def delete(life, names):
    for name in names:
        life.store.objects.pop(name, None)  # retention may have been faster


# -- the actions

def migration(life):
    """Rebuilds a table as ORMs do. On one cluster, the past of another table stays readable."""
    table, other = life.dice.sample(TABLES, 2)
    before = life.moments[-1]
    life.write("CREATE TABLE new_%s(%s)" % (table, COLUMNS[table]),
               "INSERT INTO new_{0} SELECT * FROM {0}".format(table),
               "UPDATE new_%s SET v = upper(v)" % table, "DROP TABLE " + table,
               "ALTER TABLE new_{0} RENAME TO {0}".format(table), role="admin")
    life.work()
    if life.is_group:
        return
    life.check()
    past = life.query(life.client("read"), [other], as_of=before.lsn)
    life.expect_now("as_of", past, {other: before.contents[other]})


def rebuild_under_a_view(life):
    table = life.dice.choice(TABLES)
    life.write("CREATE VIEW w AS SELECT v FROM " + table, role="admin")
    life.write("PRAGMA legacy_alter_table = ON", "CREATE TABLE new_%s(%s)" % (table, COLUMNS[table]),
               "INSERT INTO new_{0} SELECT * FROM {0}".format(table), "DROP TABLE " + table,
               "ALTER TABLE new_{0} RENAME TO {0}".format(table), "PRAGMA legacy_alter_table = OFF", role="admin")
    life.work()
    life.write("DROP VIEW w", role="admin")


def hidden_column(life):
    """A table is renamed, and a view without one of its columns takes the name."""
    life.write("CREATE TABLE users(id INTEGER PRIMARY KEY, hash)", "INSERT INTO users VALUES (1, 'secret')",
               role="admin")
    life.work()
    life.write("ALTER TABLE users RENAME TO users_private", "CREATE VIEW users AS SELECT id FROM users_private",
               role="admin")
    life.work()
    lines = life.wait(lambda: feed.changes(life.client("page"), after="oldest", min_lsn=life.moments[-1].lsn), "events")
    assert {line["table"] for line in lines if "table" in line} == {"item"}, "a role gets the rows behind a view"
    life.write("DROP VIEW users", "DROP TABLE users_private", role="admin")


def online_index(life):
    """A consumer begins with a snapshot while an index is built. Its copy must allow the column to be dropped."""
    life.write("CREATE TABLE wide(id INTEGER PRIMARY KEY, v)", "INSERT INTO wide WITH RECURSIVE n(i) AS (SELECT 1 "
               "UNION ALL SELECT i + 1 FROM n WHERE i < 300) SELECT i, i FROM n", role="admin")
    consumer = Consumer(TABLES)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        index = pool.submit(life.admin, "CREATE INDEX IF NOT EXISTS slow ON wide(v) "
                                        "WHERE length(hex(zeroblob(400000 + id))) > 0")
        life.wait(lambda: index.done() or life.c.query(
            "SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_building'").rows, "the build to begin")
        life.expect("a snapshot", lambda: consumer.follow(life.client("read")))
        index.result()
    life.admin("DROP INDEX IF EXISTS slow")
    life.write("ALTER TABLE wide DROP COLUMN v", "DROP TABLE wide", role="admin")
    life.work()
    life.expect("that consumer's copy", lambda: consumer.follow(life.client("read"), min_lsn=life.moments[-1].lsn))


def lost_majority(life):
    """Only a replica survives that lacks the last writes, as does the bucket. The consumers have them."""
    number, c = life.dice.choice(list(life.clusters.items()))
    life.expect("a restore", life.restore)
    life.store.fail(403, kind="PUT", key=c.config["cluster"])
    life.doubt = "writes are lost"
    with life.forgotten_writes(), recovery.lost_writes(c):
        life.write_only_to(number)
        life.check_consumers()
    life.store.heal()
    recovery.recover(c)
    life.rejoin(number)
    life.work()


def load(life):
    life.doubt = "the outcome of a load is unknown"
    life.model.executescript("DELETE FROM note; DELETE FROM item WHERE id % 2; INSERT INTO item(v) VALUES ('loaded')")
    with tempfile.NamedTemporaryFile(dir=life.path()) as f:
        life.model.execute("VACUUM INTO ?", [f.name])
        body = f.read()
    life.wait(lambda: life.client().request("POST", "/db/load", body).json == {"results": []}, "the load")
    life.record(life.admin("SELECT 1")["lsn"])


def failover(life):
    kind, target = life.dice.choice([("kill", "master"), ("kill", "nodes"), ("stop", "master"), ("power", "all")])
    c = life.any_cluster()
    breaker = Breaker(c, [Fault(life.dice.random() / 50, kind, target, 0.5)], 0, False, life.findings, postpones=False)
    evidence.append(life.ctx, evidence.FAULTS, "         %s %s at port %d" % (kind, target, c.port))
    breaker.start()
    if kind == "power":  # of all partitions
        others = [other for other in life.clusters.values() if other is not c]
        for other in others:
            other.supervisor.wait()
            breaker.join()
        lifecycle_group.start(others)
    life.work()
    breaker.join()
    evidence.append(life.ctx, evidence.FAULTS, "\n".join("\t" + line for line in breaker.log))
    c.wait_all_up()


def new_tokens(life):
    old = life.client("write")
    for role in life.tokens:
        tokens.revoke(life.any_cluster(), role)
    life.add_tokens()
    life.wait(lambda: old.query("SELECT 1").code == "UNAUTHORIZED", "the old token to be refused")


def disaster(life, stop_code=0):
    """All disks are lost, and the cluster starts from its bucket, with its tokens."""
    life.expect("a restore", life.restore)
    life.c.stop(stop_code)
    life.erase(life.c)
    life.moments.pop()  # a restore to a time needs a later record of the same cluster
    os.mkdir(life.c.data_dir)
    life.c.config["cluster"] = life.dice.randbytes(16).hex()
    life.c.write_config()
    start_from_bucket(life, life.c)
    life.work()
    life.check_sink(unless={"sink_gone"})
    life.admin("REMOVE SINK crm")


def restore_drill(life):
    """A second cluster with production's settings is refused. With an archive of its own, it changes its rows."""
    life.expect("a restore", life.restore)
    with second_cluster(life) as drill:
        done = drill.command("run", "--restore-from", life.archive.url)
        assert done.returncode == 2 and "take over its backups" in done.stderr, done
        drill.config["archive"]["url"] += "-drill"
        drill.write_config()
        start_from_bucket(life, drill)
        life.expect_now("the drill", life.query(drill.client()))
        life.wait(lambda: drill.ok(STRAY_WRITE), "the drill's write")
    if life.dice.randrange(2):
        life.work()
    life.check_sink()
    life.expect("a restore", life.restore)
    delete(life, life.store.names(drill.config["cluster"]))


def stop_and_copy(life):
    life.c.stop()
    lifecycle_group.copy_directory(life.c.data_dir, life.path("copy"))


def go_on(life):
    life.c.start()
    life.work()
    life.check()


def install_copy(life, c):
    shutil.rmtree(c.data_dir, ignore_errors=True)
    os.rename(life.path("copy"), c.data_dir)
    c.config["cluster"] = life.c.config["cluster"]
    c.write_config()


def start_old_disk(life, c):
    """It starts once or twice, and may write. It must report that, and harm neither the bucket nor the receiver."""
    install_copy(life, c)
    for is_restart in range(life.dice.randint(1, 2)):
        if is_restart:
            c.stop(code=None)
        c.start()
        for _ in range(life.dice.choice([0, 1, 40])):
            life.wait(lambda: c.ok(STRAY_WRITE), "a write to the old disk")
    await_problem(life, c, "archive_failing")
    life.expect_now("a restore", life.restore())
    life.check_past()
    life.check_sink()


def rolled_back_disk(life):
    stop_and_copy(life)
    go_on(life)
    life.c.stop()
    life.erase(life.c)
    life.doubt = "the disk is rolled back"
    start_old_disk(life, life.c)
    disaster(life, stop_code=None)


def copied_directory(life):
    stop_and_copy(life)
    go_on(life)
    with second_cluster(life) as twin:
        start_old_disk(life, twin)


def copy_starts_first(life):
    """A clone of the disk passes for the original, so it is production that must report the other history."""
    stop_and_copy(life)
    with second_cluster(life) as twin:
        install_copy(life, twin)
        twin.start()
        life.wait(lambda: twin.ok(STRAY_WRITE), "the copy's write")
        life.wait(lambda: "not from production" in str(life.restore()), "the copy's write to be archived")
    life.c.start()
    life.work()
    life.expect("a restore", life.restore, unless={"archive_failing"})
    life.check_sink(unless={"sink_gone"})
    delete(life, life.store.names(life.c.config["cluster"]))
    life.c.stop(code=None)
    life.c.start()
    await_repair(life)
    life.admin("REMOVE SINK crm")


def await_archive(life):
    """The bucket has every write. Mostly a backup has them too, so that no further one is due."""
    life.check()
    if life.dice.randrange(3):
        life.wait(lambda: life.c.ok("SHOW SINKS")["rows"][0][3] == 0, "the sink's position to be stored")
        await_backup(life.c, life.admin("SELECT 1")["lsn"])


def await_repair(life):
    """The bucket becomes restorable or is reported, also while the cluster is idle. The remedy is a new backup. The
    folders of earlier clusters are deleted, because a restore asks for an id if their descriptions are lost."""
    def back_up():
        life.write("INSERT INTO tag (v) VALUES ('backup') RETURNING *")
        process = life.archive.popen("archive", "backup", "--data-dir", life.c.data_dir)
        output = process.communicate()[0]
        if process.returncode != 0:
            raise ValueError(output)
        return True

    if life.dice.randrange(2):
        life.work()
    life.expect("a restore by id", life.restore_by_id, unless=ARCHIVE_PROBLEMS)
    delete(life, [name for name in life.store.names() if life.c.config["cluster"] not in name])
    life.wait(back_up, "a verified backup")
    life.lost_before = time.time()


def deleted_objects(life):
    await_archive(life)
    part, share = life.dice.choice(["", "/log/", "/backups/", "/000001.gz", ".json"]), life.dice.random()
    names = [name for name in life.store.names(life.c.config["cluster"]) if part in name]
    delete(life, life.dice.choice([life.store.names(part), names[-1:], names[int(share * len(names)):][:1]]))
    await_repair(life)


def rotated_key(life):
    life.set_keys([life.dice.randbytes(32).hex()] + life.keys)
    life.work()


def replaced_key(life):
    await_archive(life)
    life.set_keys([life.dice.randbytes(32).hex()])
    await_repair(life)


def store_outage(life):
    life.store.fail(403, kind="PUT")
    life.work()
    life.expect("a restore", life.restore, unless={"archive_failing"})
    life.store.heal()


def receiver_outage(life):
    status = life.dice.choice([400, 401, 429, 500, 503])
    life.receiver.refuses = lambda body: status
    life.work()
    life.check_sink(unless={"sink_failing"})
    life.receiver.refuses = None


def receiver_limits(life):
    """The receiver limits the size and the rate of requests. Events and a snapshot get through without an admin."""
    requests = itertools.count()
    life.receiver.refuses = lambda body: 413 if len(body) > 20000 else 429 if next(requests) % 5 == 4 else None
    life.work(rows=200)
    if life.dice.randrange(2) and not life.is_group:
        load(life)
    life.check_sink()
    life.receiver.refuses = None


MIGRATIONS = migration, rebuild_under_a_view, hidden_column, online_index
ACTIONS = {action.__name__: action for action in (
    *MIGRATIONS, load, failover, lost_majority, new_tokens, disaster, restore_drill, rolled_back_disk, copied_directory,
    copy_starts_first, deleted_objects, rotated_key, replaced_key, store_outage, receiver_outage, receiver_limits)}
GROUP_ACTIONS = {action.__name__: action for action in (
    *MIGRATIONS, failover, lost_majority, new_tokens, rotated_key, store_outage, receiver_outage, receiver_limits,
    *lifecycle_group.ACTIONS)}


def act(life, options, started):
    """Each round has every action once, in a random order. A group's life ends when its numbers are used up."""
    names = []
    actions = GROUP_ACTIONS if life.is_group else ACTIONS
    life.check()
    while not life.findings.found:
        names = names or life.dice.sample(options.actions or list(actions), len(options.actions or actions))
        line = "%8.1f %s" % (time.monotonic() - started, names[-1])
        print(line, flush=True)
        evidence.append(life.ctx, evidence.FAULTS, line)
        life.log(action=names[-1])
        life.overlap_transactions()
        life.work()
        actions[names.pop()](life)
        life.check()
        life.counts["actions"] += 1
        if time.monotonic() - started >= options.seconds or life.is_group and life.is_used_up():
            break


def live(ctx, options, dice, findings, started):
    settings = transactions.query_settings(options, options.seed)
    life = (lifecycle_group.GroupLife(ctx, dice, findings, settings, options.partitions) if options.partitions > 1 else
            Life(ctx, dice, findings, settings))
    with findings.checking("the actions"):
        act(life, options, started)
    with findings.checking("the final rows"):
        life.check_final_rows()
    if findings.found:
        findings.not_run.append("the last comparison of dumps, consumers and restores, and the orderly stop")
    else:
        life.close()
    print("\t" + ", ".join("%s %d" % count for count in sorted(life.counts.items())))


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--build-dir", type=os.path.abspath, default=os.environ.get("GRIZZLY_BUILD_DIR", "build"))
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 31))
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--actions", nargs="+", choices=ACTIONS | GROUP_ACTIONS)
    parser.add_argument("--partitions", type=int, default=1)
    transactions.add_options(parser)
    options = parser.parse_args()
    use_sqlite_of(options.build_dir)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    variant = "group of %d" % options.partitions if options.partitions > 1 else "one cluster"
    name = "lifecycle, %s, seed %d" % (variant, options.seed)
    print("%s: %g s" % (name, options.seconds), flush=True)
    dice, findings, started = random.Random(options.seed), Findings(), time.monotonic()
    while time.monotonic() - started < options.seconds and not findings.found:
        ctx = Context(options.build_dir, os.path.dirname(os.path.dirname(HERE)), tempfile.mkdtemp(prefix="gz-chaos-"),
                      build_sanitizer(options.build_dir))
        ctx.variables = long_writes.INDEX_STEPS
        try:
            with findings.checking("the run"):
                live(ctx, options, dice, findings, started)
            evidence.conclude(ctx, findings, name, command_line(os.path.abspath(__file__), vars(options)))
        finally:
            remove_directory(ctx.directory)
    print("0 passed, 1 failed" if findings.found else "1 passed, 0 failed")
    return findings.exit_code()


if __name__ == "__main__":
    sys.exit(main())
