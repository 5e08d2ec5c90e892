"""Adds and removes partitions, and writes to the group and to plain SQLite while each step of the move is held."""
import collections
import random
import sqlite3

from generated.move_writes import KEYS, PARTITIONING, REFERENCE_TABLES, RESTARTING_WRITES, SCHEMA, WRITES, draw_write
from support import hrana
from support.group import Group
from support.held_moves import HeldGroup, own_file

MOVES_IN_ROUND = 10
WRITES_IN_MOVE = 250
RESTARTS_MAX = 2    # in one move, after the first
OLD_COPY = "the copy of a moving row with another key still has the id"  # a refusal that the manual states
STOP = "STOP REBALANCE;"
PATHS = {"/query": 12, "/v2": 1, "/parallel/v2": 3}  # with their weights
MOVES, WRITTEN, HELD = "moves", "writes", "writes while a step is held"


class Diverged(Exception):
    """The group and SQLite no longer have the same rows, which ends the round."""


def describe_difference(rows, expected):
    have, want = collections.Counter(rows), collections.Counter(expected)
    extra, missing = list((have - want).elements()), list((want - have).elements())
    return (extra or missing) and "%d extra rows such as %s, and %d missing ones such as %s" % (
        len(extra), extra[:3], len(missing), missing[:3])


class MoveRound:
    def __init__(self, ctx, seed, counts, writes_in_move=WRITES_IN_MOVE):
        self.seed, self.pick, self.counts, self.writes_in_move = seed, random.Random(seed), counts, writes_in_move
        self.plan = random.Random(seed)  # draws the moves, which so do not depend on the timing of messages
        self.findings, self.history, self.serial = {}, [], 10 ** 6
        self.db = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
        self.db.executescript("PRAGMA foreign_keys = ON;" + SCHEMA)
        alone = Group(ctx, 1)
        alone.ok(SCHEMA)
        alone.ok(PARTITIONING)
        self.g, self.owed = HeldGroup(ctx, alone[1], *alone.start_empty()), 0
        if seed % 3 == 2:
            self.g.ok("START FEED ON ALL PARTITIONS")

    def note(self, kind, text):
        self.findings.setdefault(kind, "-- seed %d: %s\n-- %s\n%s" % (self.seed, kind, text, "\n".join(self.history)))

    # -- writes

    def send(self, write, path, c):
        """Returns the changed rows of each statement, or the error's code."""
        if path == "/query":
            answer = self.g.client_of(c).query(statements=[{"sql": sql} for sql in write.statements])
            if not answer.ok:
                return answer.code, answer.message
            return [result["rows_affected"] for result in answer.json.get("results", [answer.json])]
        stream = hrana.Stream(self.g.client_of(c), path)
        try:
            stream.run("BEGIN")
            changes = [stream.ask(hrana.execute(sql))["result"]["affected_row_count"] for sql in write.statements]
        except hrana.HranaError as error:
            stream.pipeline(hrana.CLOSE)
            return error.code, error.message
        error = stream.pipeline(hrana.execute("COMMIT"), hrana.CLOSE)[0].get("error")
        return (error["code"], error["message"]) if error else changes

    def run_in_sqlite(self, write):
        try:
            return [self.db.execute(sql).rowcount for sql in write.statements]
        except sqlite3.IntegrityError as error:
            return str(error)

    def adopt_generated(self, table, column):
        stored = self.g.query("SELECT %s FROM %s WHERE n = ?" % (column, table), [self.serial]).rows
        if len(stored) != 1:
            raise Diverged("the new row of %s is found %d times" % (table, len(stored)))
        self.db.execute("UPDATE %s SET %s = ? WHERE n = ?" % (table, column), [stored[0][0], self.serial])

    def write(self, stage, writes=WRITES):
        self.owed -= 1
        self.serial += 1000  # No UPDATE makes an older row's n reach it.
        write = draw_write(self.pick, writes, [sku for sku, in self.db.execute("SELECT sku FROM kinds")], self.serial)
        path, = self.pick.choices(list(PATHS), PATHS.values())
        c = self.pick.choice([c for number, c in self.g.clusters.items() if number != self.g.leaving])
        if stage == "handover":  # An interactive transaction may need a retry here.
            got = self.g.beside_handover(lambda: self.send(write, "/query", c))
        else:
            got = self.send(write, path, c)
        shown = "%s;  -- %s, %s" % ("; ".join(write.statements), path, stage)
        if write.kind in (other.kind for other in RESTARTING_WRITES):
            self.history.append(shown)
        self.counts.update([WRITTEN, "writes: " + write.kind, "writes at: " + stage] + [HELD] * (stage != "no move"))
        self.db.execute("BEGIN")
        expected, has_failed = self.run_in_sqlite(write), isinstance(got, tuple)
        self.db.execute("ROLLBACK" if has_failed else "COMMIT")
        if has_failed and write.kind == "import of ids" and stage != "no move" and OLD_COPY in got[1]:
            self.counts["imports that an old copy has refused"] += 1
        elif has_failed and not ("CONSTRAINT" in got[0] and isinstance(expected, str) and expected in got[1]):
            self.note("%s fails with %s" % (write.kind, got[0]), "%s\n-- %s" % (got[1], shown))
        elif not has_failed and got != expected:
            raise Diverged("%s changes %s rows, but in SQLite %s" % (shown, got, expected))
        elif not has_failed and write.generates:
            self.adopt_generated(*write.generates)

    # -- moves

    def change(self, sql, may_restart=True, stops=False):
        """Writes at each step of the statement and of its move. With `stops`, it is cancelled once rows have come."""
        restarts, at = 0, self.plan.choice([number for number in self.g.clusters if number != self.g.leaving])
        # One kind for each move, because the restart after a cascade could hide a fault of that after an import.
        first = self.plan.choice(RESTARTING_WRITES)
        restarting = [write for write in RESTARTING_WRITES if write.kind == first.kind]
        self.history.append(sql + ";")
        for hold in self.g.holds(sql, at):
            is_late = hold.stage == "old copies"
            if self.history[-1] == STOP and not self.g.statement.done():
                continue  # It takes locks, so an interactive transaction may need a retry.
            if hold.stage == "handover":
                self.write(hold.stage, WRITES + restarting)
                continue
            for _ in range(self.pick.randint(1, self.writes_in_move // 20)):
                self.write(hold.stage)
            # The scan reaches that table after `orders`, so the target has rows of both.
            has_rows = hold.stage == "rows" and hold.is_reply and b"orders_old" in hold.message
            chance = 0.5 if is_late or has_rows else 0.03
            if may_restart and has_rows and first:
                self.write(hold.stage, [first])
                first = None
            elif (is_late or may_restart and restarts < RESTARTS_MAX) and self.pick.random() < chance:
                restarts += not is_late
                self.write(hold.stage, RESTARTING_WRITES if is_late else restarting)
            elif stops and has_rows:
                stops = False
                self.g.statement.result().must()
                self.g.begin(STOP, at)
                self.history.append(STOP)
                self.counts["cancelled moves"] += 1
        self.g.statement.result().must()

    def move(self):
        g, self.history = self.g, []
        self.owed += self.writes_in_move
        has_empty = any(p["buckets"] == 0 for p in g.show())
        if has_empty or len(g.clusters) == 2 or (len(g.clusters) == 3 and self.plan.random() < 0.3):
            for c in g.start_empty(0 if has_empty else 1):
                self.change("ADD PARTITION " + g.relay_to(c), may_restart=False)  # It gives up after a few restarts.
                g.enter(c)
            self.change("REBALANCE PARTITIONS", stops=self.plan.random() < 0.2)
        else:
            g.leaving = self.plan.choice(list(g.clusters)[1:])
            self.change("REMOVE PARTITION %d" % g.leaving)
            g.drop(g.leaving)
        self.counts[MOVES] += 1
        self.check_rows()

    def check_rows(self):
        stored = collections.defaultdict(dict)
        self.g.wait_unlocked()
        for number in self.g.clusters:
            with own_file(self.g[number]) as db:
                for table in KEYS:
                    stored[table][number] = db.execute("SELECT %s, * FROM %s" % (KEYS[table], table)).fetchall()
                for table in REFERENCE_TABLES:
                    stored[table][number] = db.execute("SELECT rowid, * FROM %s" % table).fetchall()
        for table, parts in stored.items():
            rows = [row for part in parts.values() for row in part] if table in KEYS else parts[1]
            if difference := describe_difference([row[1:] for row in rows], self.db.execute("SELECT * FROM " + table)):
                raise Diverged("after the move, %s has %s" % (table, difference))
        for table in REFERENCE_TABLES:
            for number, rows in stored[table].items():
                if difference := describe_difference(rows, stored[table][1]):
                    raise Diverged("the copy of %s in partition %d has %s" % (table, number, difference))
        self.check_owners(stored)

    def check_owners(self, stored):
        owners = {}
        for table, column in KEYS.items():
            for number, rows in stored[table].items():
                for key in {row[0] for row in rows}:
                    if key not in owners:
                        (_, owners[key]), = self.g.explain("SELECT * FROM %s WHERE %s = ?" % (table, column), [key])
                    if owners[key] != str(number):
                        raise Diverged("partition %d has the key %r of %s, which belongs to partition %s" % (
                            number, key, table, owners[key]))

    def run(self, moves=MOVES_IN_ROUND):
        """Returns a report for each kind of finding."""
        try:
            for _ in range(moves):
                self.move()
            while self.owed > 0:
                self.write("no move")
            self.check_rows()
        except Diverged as difference:
            self.note("the rows differ", difference)
        finally:
            self.g.close()
        return list(self.findings.values())
