"""Runs clusters that archive to a bucket, and the commands that read it."""
import json
import os
import shutil
import subprocess
import uuid

from support.backups import look_into


class Archive:
    """One prefix of a store, with clusters that write to it and commands that read it."""

    def __init__(self, ctx, store, prefix="shop", **settings):
        self.ctx, self.url = ctx, store.url(prefix)
        self.settings = store.settings(prefix, interval_ms=20, **settings)
        self.directory = os.path.join(ctx.directory, "restored")

    def cluster(self, **settings):
        return self.ctx.cluster(replicas=0, settings={"archive": dict(self.settings), **settings})

    def started(self, **settings):
        """Returns a running cluster whose empty table t is archived."""
        c = self.cluster(**settings).start()
        await_backup(c, 1)
        write_archived(c, "CREATE TABLE t(n INTEGER PRIMARY KEY, v)")
        return c

    def variables(self, **settings):
        return {"GRIZZLY_SET_ARCHIVE_" + key.upper(): str(value)
                for key, value in {**self.settings, **settings}.items()}

    def popen(self, *words, **settings):
        return subprocess.Popen([os.path.join(self.ctx.build_dir, "grizzly-supervisor"), *words], text=True,
                                env={**self.ctx.environment(), **self.variables(**settings)},
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def run(self, *words, code=0, **settings):
        process = self.popen(*words, **settings)
        output = process.communicate()[0]
        assert process.returncode == code and "Sanitizer" not in output, (words, process.returncode, output)
        return output

    def back_up(self, c, **more):
        return self.run("archive", "backup", "--data-dir", c.data_dir, **more)

    def clusters(self):
        return json.loads(self.run("archive", "list", "--from", self.url, "--json"))["clusters"]

    def restore(self, *options, url=None, **more):
        shutil.rmtree(self.directory, ignore_errors=True)
        return self.run("restore", "--from", url or self.url, "--data-dir", self.directory, "--replicas", "0",
                        *map(str, options), **more)

    def rows(self, *options, **more):
        self.restore(*options, **more)
        return [n for n, in look_into(os.path.join(self.directory, "node1", "main.db"), "SELECT n FROM t ORDER BY n")]

    def refusal(self, *options, code=1, **more):
        output = self.restore(*options, code=code, **more)
        assert not os.path.exists(self.directory) and not os.path.exists(self.directory + ".restoring")
        return output


def lose_disk(c):
    """Leaves the stopped cluster's host with its settings, and nothing else."""
    shutil.rmtree(c.data_dir)
    os.mkdir(c.data_dir)
    c.config["cluster"] = uuid.uuid4().hex
    c.write_config()
    return c


def last_round(c):
    try:
        with open(os.path.join(c.data_dir, "run", "backups.json")) as f:
            return json.load(f)
    except FileNotFoundError:
        return {}


def await_backup(c, lsn):
    c.wait(lambda: last_round(c).get("lsn", 0) >= lsn and last_round(c)["done"], 30, "a backup at LSN %d" % lsn)


def write_archived(c, sql, params=None):
    """Returns the LSN of the write, once it is archived."""
    lsn = c.ok(sql, params)["lsn"]
    c.wait(lambda: c.node_status("node1")["archive"]["archived_lsn"] >= lsn, 30, "LSN %d to be archived" % lsn)
    return lsn


def insert(c, n, size=10):
    """Returns the LSN of the row, once it is archived."""
    return write_archived(c, "INSERT INTO t VALUES (?, randomblob(?))", [n, size])
