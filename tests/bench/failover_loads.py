"""The loads of driver_failover.py. Each has await_progress(), and stop(), which returns the calls.

After stop(), `wrong` counts the writes whose rows differ from what their worker was told.
"""
import collections
import contextlib
import json
import os
import select
import shutil
import subprocess
import time

from support.driver import connect, rows, url_of
from support.driver_load import TABLES, THINK_S, Call, DriverLoad, Program

WORKERS = 12
PATIENCE_S = 120


def count_skipped_values(db):
    """On a shared row, each transaction must have read the value that the one before has written."""
    (total,), = rows(db, "SELECT sum(n) FROM counters")
    return total - rows(db, "SELECT count(DISTINCT n) FROM entries")[0][0]


class SharingProgram(Program):
    def read(self, _):
        return rows(self.db, "SELECT n FROM counters WHERE thread = 0")[0][0]

    def transaction(self, name):
        self.db.execute("BEGIN")
        n = self.read(name)
        self.db.execute("UPDATE counters SET n = n + 1 WHERE thread = 0")
        time.sleep(THINK_S)
        self.db.execute("INSERT INTO entries VALUES (?, ?)", [name, n])
        self.db.commit()


class PythonLoad(DriverLoad):
    """Its stop() fails at a wrong row."""

    wrong = {}

    def __init__(self, c, url, row_use):
        url = ",".join(host + "/parallel/" for host in url.split(","))
        super().__init__(c, url, threads=0, generates_keys=row_use == "generated keys")
        self.shares_row = row_use == "one row"
        self.programs = [(SharingProgram if self.shares_row else Program)(self, number) for number in range(WORKERS)]
        for program in self.programs:
            program.start()

    def stop(self):
        calls = super().stop()
        with contextlib.closing(connect(self.c, self.url)) as db:
            assert not self.shares_row or count_skipped_values(db) == 0
        return calls


class JavaScriptLoad:
    """The context's directory must have node_modules."""

    def __init__(self, c, url, row_use):
        self.c, self.shares_row = c, row_use == "one row"
        self.messages, self.wrong = set(), collections.Counter()
        c.ok(TABLES + "INSERT INTO counters SELECT value, 0 FROM generate_series(0, %d)" % (WORKERS - 1))
        program = shutil.copy(os.path.join(os.path.dirname(__file__), "failover_workers.mjs"), c.ctx.directory)
        self.process = subprocess.Popen(
            ["node", program, str(WORKERS), "shared" if self.shares_row else "separate"], text=True,
            env=dict(c.ctx.environment(), GRIZZLY_URL=url + "/parallel/", GRIZZLY_TOKEN=c.token),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def await_progress(self):
        print(file=self.process.stdin, flush=True)
        assert select.select([self.process.stdout], [], [], PATIENCE_S)[0], "a worker is stuck"
        assert self.process.stdout.readline() == "ok\n", "the workers have ended"

    def stop(self):
        output = self.process.communicate(timeout=PATIENCE_S)[0]
        assert self.process.returncode == 0, "the workers have failed"
        calls = json.loads(output)
        self.messages = {"%(error)s: %(message)s" % call for call in calls if "error" in call}
        with contextlib.closing(connect(self.c, url_of(self.c))) as db:
            self.check_rows(db, calls, "single_write", "SELECT name, id FROM orders")
            self.check_rows(db, calls, "transaction", "SELECT name, n FROM entries")
            (total, count), = rows(db, "SELECT sum(n), (SELECT count(*) FROM entries) FROM counters")
            self.wrong["half done"] += abs(total - count)
            self.wrong["not serializable"] += count_skipped_values(db) if self.shares_row else 0
        return [Call(call["kind"], call["name"], call.get("error"), call["began"], call["ended"], None, None)
                for call in calls]

    def check_rows(self, db, calls, kind, sql):
        stored = collections.defaultdict(list)
        for name, *values in db.execute(sql):
            stored[name].append(values)
        for call in (call for call in calls if call["kind"] == kind):
            found = stored[call["name"]]
            if len(found) > 1:
                self.wrong["doubled"] += 1
            elif "error" in call:
                self.wrong["stored though failed"] += len(found)
            elif found != [call["told"]]:
                self.wrong["changed" if found else "lost"] += 1
