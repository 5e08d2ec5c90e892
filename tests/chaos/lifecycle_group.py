"""The lifecycle test of a group: partitions are added, removed, lost, rolled back and copied."""
import contextlib
import itertools
import pathlib
import re
import shutil

from lifecycle_model import Life
from support.buckets import await_backup
from support.cluster import Ports
from support.feed import Stream
from support.group import address

PARTITIONING = {"item": "PARTITION BY (id)", "note": "PARTITION BY (item)", "tag": "COPY TO ALL PARTITIONS"}
NUMBER_MAX = 10  # that `restore` lays out on one host


def cluster_id(directory):
    return re.search(r'"cluster":\s*"(\w+)"', pathlib.Path(directory, "cluster.json").read_text())[1]


def start(clusters):
    for c in clusters:
        c.start_supervisor()
    for c in clusters:
        c.wait_ready()
        c.wait_all_up()


def restore_partition(archive, number, c, token_file, *options):
    """From the bucket, into the directory of a cluster that does not run."""
    shutil.rmtree(c.data_dir, ignore_errors=True)
    archive.run("restore", "--from", archive.url, "--partition", str(number), "--data-dir", c.data_dir,
                "--token-file", token_file, "--http-port", str(c.port), "--replicas", str(c.replica_count), *options)
    c.config["cluster"] = cluster_id(c.data_dir)
    c.write_config()


class GroupLife(Life):
    """The consumers and the tokens are from before the growth."""
    is_group = True

    def __init__(self, ctx, dice, findings, query_settings, partitions):
        super().__init__(ctx, dice, findings, query_settings)
        self.last_number, self.restored_ports = 1, Ports(0)
        shutil.copy(pathlib.Path(self.c.data_dir, "token"), self.path("token"))
        self.work(rows=30)
        super().check()
        self.admin("; ".join("ALTER TABLE %s %s" % table for table in PARTITIONING.items()))
        for _ in range(partitions - 1):
            self.add()
        self.move("REBALANCE PARTITIONS")

    def close(self):
        super().close()
        self.restored_ports.release()

    def is_used_up(self):
        return self.last_number >= NUMBER_MAX

    def add(self):
        self.last_number += 1
        c = self.cluster()
        shutil.copy(self.path("token"), c.data_dir)
        pathlib.Path(c.data_dir, "partition").write_text("%d\n" % self.last_number)
        self.admin("ADD PARTITION " + address(c.start()))
        self.clusters[self.last_number] = c
        self.work()
        return self.last_number

    def move(self, sql):
        def has_ended():
            self.work()
            return [row[2] for row in self.c.ok("SHOW PARTITIONS")["rows"]] == ["up"] * len(self.clusters)

        self.admin(sql)
        self.wait(has_ended, "the move to end")

    def write_only_to(self, number):
        ids = (n for n, in self.model.execute("SELECT id FROM item").fetchall())
        explain = "EXPLAIN PARTITIONS SELECT * FROM item WHERE id = %d"
        for n in itertools.islice((n for n in ids if str(number) in self.admin(explain % n)["rows"][0]), 3):
            self.write("UPDATE item SET v = 'lost' WHERE id = %d" % n)

    def rejoin(self, number):
        c = self.clusters[number]
        other = self.dice.choice([other for other in self.clusters.values() if other is not c])
        sql = "ALTER PARTITION %d ADDRESS %s" % (number, address(c))

        def has_rejoined():
            answer = other.query(sql)
            return other.ok(sql + " CONFIRM") if answer.code == "CONFLICT" else answer.must()
        self.wait(has_rejoined, sql)
        c.wait_all_up()
        await_backup(c, 1)
        restart_sink(self)

    def discard(self, c):
        c.stop(code=None)
        self.erase(c)
        if c.ports:
            c.ports.release()

    def restore(self, *options):
        return super().restore("--http-port", str(self.restored_ports.base), *options)

    def read_restored(self):
        """The group must run, because its files have prepared transactions and copies of moving rows."""
        top = pathlib.Path(self.archive.directory)
        directories = {1: top} | {int(d.name[9:]): d for d in top.glob("partition?*")}
        clusters = [self.ctx.cluster(replicas=0, data_dir=str(d), port=self.restored_ports.base + 10 * (number - 1),
                                     settings={"cluster": cluster_id(d)}) for number, d in directories.items()]
        start(clusters)
        rows = self.query(clusters[0].client())  # any other one may leave, if the moment is during its removal
        for c in reversed(clusters):
            self.discard(c)
        return rows

    def check(self):
        super().check()
        dump = self.wait(lambda: (a := self.client().request("GET", "/dump")).http == 200 and a.text, "a dump")
        assert all("%s %s" % table in dump.replace('"', "") for table in PARTITIONING.items()), "a table is ordinary"
        assert self.admin("PRAGMA integrity_check")["rows"] == [["ok"]]


def restart_sink(life):
    life.work()
    life.check_sink(unless={"sink_gone"})
    if "sink_gone" in life.problems():
        life.admin("REMOVE SINK crm")


def copy_directory(source, target):
    """Like a snapshot of a disk, the result does not show that it is a copy."""
    shutil.rmtree(target, ignore_errors=True)
    shutil.copytree(source, target, ignore=shutil.ignore_patterns("run", "log", "directory.id"))


def replace(life, number):
    """Restores one partition alone, at its old address or a new one. The bucket has all writes of clients, but may lack
    a later record that another partition has heard of."""
    c = life.clusters[number]
    if life.dice.randrange(2):
        life.discard(c)
        c = life.clusters[number] = life.cluster()
    else:
        c.stop(code=None)
        life.erase(c)
    life.c = life.entry = life.clusters[1]
    restore_partition(life.archive, number, c, life.path("token"))
    c.start_supervisor()
    life.rejoin(number)


# -- the actions

def shrink_and_grow(life):
    number = life.dice.choice(list(life.clusters)[1:])
    removed = life.clusters.pop(number)
    with Stream(removed.client(), "/watch", sql="SELECT * FROM tag") as watch:
        life.move("REMOVE PARTITION %d" % number)
        life.wait(lambda: removed.client().request("GET", "/ready").http == 503, "the partition not to be ready")
        *_, end = watch
    assert end["status"] == "error", end
    life.discard(removed)
    life.check()
    life.add()
    life.move("REBALANCE PARTITIONS")


def cancelled_move(life):
    """The move is stopped at some moment. A new partition that has no buckets by then is lost."""
    number = life.add()
    c = life.clusters.pop(number)
    await_backup(c, 1)
    life.admin("REBALANCE PARTITIONS")
    if life.dice.randrange(2):
        life.work()
    life.admin("STOP REBALANCE")
    with contextlib.ExitStack() as stack:
        stack.callback(life.discard, c)
        if life.admin("SHOW PARTITIONS")["rows"][-1][3] == 0:
            stack.close()
        life.move("REMOVE PARTITION %d" % number)
    restart_sink(life)


def lost_partition(life):
    life.expect("a restore", life.restore)
    replace(life, life.dice.choice(list(life.clusters)))


def rolled_back_partition(life):
    """The old disk starts once or twice. It serves nothing, at its own endpoint or through the others."""
    number, c = life.dice.choice(list(life.clusters.items()))
    c.stop()
    copy_directory(c.data_dir, life.path("copy"))
    c.start()
    life.work(rows=60)
    life.write("UPDATE item SET v = lower(v)")
    life.check()
    c.stop()
    life.erase(c)
    copy_directory(life.path("copy"), c.data_dir)
    for is_restart in range(life.dice.randint(1, 2)):
        if is_restart:
            c.stop(code=None)
        c.start_supervisor()
        life.wait(lambda: "partition_outdated" in life.problems(c), "the problem partition_outdated")
        for at, sql in (c, "SELECT * FROM tag"), (c, "DELETE FROM item"), (life.any_cluster(), "SELECT * FROM item"):
            assert not at.query(sql, timeout_ms=1000).ok, sql
    replace(life, number)


def copied_group(life):
    """A copy of all partitions, or of one, runs on other ports. Its writes reach nothing of production."""
    originals = life.dice.choice([list(life.clusters.values()), [life.any_cluster()]])
    twins = [life.cluster() for _ in originals]
    for c, twin in zip(originals, twins):
        c.stop()
        copy_directory(c.data_dir, twin.data_dir)
        twin.config["cluster"] = c.config["cluster"]
        twin.write_config()
    start(originals)
    life.work()
    life.check()
    start(twins)
    for twin in twins:
        life.wait(lambda: "partition_displaced" in life.problems(twin), "the problem partition_displaced")
        assert not twin.query("DELETE FROM item").ok
        twin.query("INSERT INTO item(v) VALUES ('not from production')")
    life.work()
    for twin in twins:
        life.discard(twin)


def lost_group(life):
    """All disks are lost, and each partition is restored on its own host."""
    life.expect("a restore", life.restore)
    for c in life.clusters.values():
        c.stop()
        life.erase(c)
    life.moments.pop()  # a restore to a time needs a later record of the same group
    for number, c in life.clusters.items():
        restore_partition(life.archive, number, c, life.path("token"), "--partitions-at",
                          ",".join(map(address, life.clusters.values())))
    start(life.clusters.values())
    for c in life.clusters.values():
        await_backup(c, 1)
    restart_sink(life)


ACTIONS = shrink_and_grow, cancelled_move, lost_partition, rolled_back_partition, copied_group, lost_group
