"""Random transactions for a cluster or a group. serial.py checks their history.

They use every kind of BEGIN, savepoints, and generated and explicit ids. Their statements travel alone, in pipelines or
in batches, or all in one request to /query. Some statements fail on a list, and show its length in their error. Clients
go on after errors, and an admin cancels some transactions. In a parallel run, most of them use /parallel/. Some of
those only read, and a few stall until the waits for their claims time out. In a group, the lists are in a
partitioned, an ordinary and a reference table, and a few clients abandon their transactions.
"""
import contextlib
import http.client
import itertools
import random
import re
import time

import serial
from support import hrana
from support.lock_replays import open_transactions
from support.metrics import metrics

TABLES = ["CREATE TABLE journal(k INTEGER PRIMARY KEY, elements TEXT NOT NULL)",
          "CREATE TABLE ticket(id INTEGER PRIMARY KEY, element TEXT NOT NULL)",
          "CREATE TABLE receipt(id INTEGER PRIMARY KEY AUTOINCREMENT, element TEXT NOT NULL)"]
PARTITIONING = ["ALTER TABLE journal PARTITION BY (k)", "ALTER TABLE receipt PARTITION BY (id)"]
FINAL_QUERIES = ["SELECT k, elements FROM journal", "SELECT id, element FROM ticket", "SELECT id, element FROM receipt"]
# A group has lists in these tables, with these weights. Each table has its own range of keys.
JOURNALS = {"journal": 6, "ordinary_journal": 3, "reference_journal": 1}
FIRST_KEYS = {table: position * 10 ** 9 for position, table in enumerate(JOURNALS)}
GROUP_TABLES = [*TABLES, *PARTITIONING, *(TABLES[0].replace("journal", table) for table in list(JOURNALS)[1:]),
                "ALTER TABLE reference_journal COPY TO ALL PARTITIONS"]
GROUP_FINAL_QUERIES = [" UNION ALL ".join("SELECT k, elements FROM " + table for table in JOURNALS), *FINAL_QUERIES[1:]]
ONE_REQUEST, READONLY = "/query", "BEGIN READONLY"
MODES = {ONE_REQUEST: 4, READONLY: 2, "BEGIN CONCURRENT": 4, "BEGIN IMMEDIATE": 5, "BEGIN": 4, "BEGIN EXCLUSIVE": 1}
PARALLEL = "/parallel"
PARALLEL_MODES = {"BEGIN": 12, "BEGIN DEFERRED": 4, "BEGIN IMMEDIATE": 12, "BEGIN CONCURRENT": 1, "BEGIN EXCLUSIVE": 1,
                  READONLY: 1}
TURN_MS = 500
READING_KINDS = {"read": 3, "probe": 1}
KINDS = {"read": 4, "probe": 3, "append": 5, "insert": 3, "insert or ignore": 1, "savepoint": 2}
KINDS_IN_ONE_REQUEST = {"read": 2, "append": 2, "insert": 1, "insert or ignore": 3}
KINDS_IN_SAVEPOINT = {"rollback": 4, "release": 1}
SAVEPOINTS = {"savepoint": "SAVEPOINT s", "rollback": "ROLLBACK TO s", "release": "RELEASE s"}
APPEND = "INSERT INTO journal VALUES (?, ?) ON CONFLICT(k) DO UPDATE SET elements = elements || excluded.elements"
# None of them replaces a row if the transactions run one after the other.
INSERTS = ["INSERT INTO {0}(element) VALUES (?)", "REPLACE INTO {0} VALUES (NULL, ?)",
           "INSERT OR REPLACE INTO {0}(element) VALUES (?)", "INSERT INTO {0}(element) SELECT ?",
           "INSERT OR REPLACE INTO {0} SELECT coalesce(max(id), 0) + 1, ? FROM {0}"]
# A probe changes no list. It fails if the list ?1 exists, and its message has the length. ?2 is another list.
LENGTH = "length(elements) - length(replace(elements, ' ', ''))"
FAILURE = "iif(k = ?1, json_extract('{}', 'length ' || (%s)), elements)" % LENGTH
READING_PROBES = ["SELECT %s FROM journal WHERE k = ?1" % FAILURE,
                  "SELECT max(%s) IS 0 FROM journal WHERE k IN (?1, ?2)" % FAILURE]
WRITING_PROBES = ["UPDATE journal SET elements = %s WHERE k = ?1" % FAILURE,
                  "UPDATE journal SET elements = %s WHERE k IN (?1, ?2)" % FAILURE,
                  "UPDATE journal SET elements = %s WHERE k BETWEEN ?1 AND ?1 + 1" % FAILURE,
                  "INSERT INTO ticket(element) SELECT %s FROM journal WHERE k = ?1" % FAILURE,
                  "INSERT INTO journal VALUES (?1, ''), (?2, '') ON CONFLICT(k) DO UPDATE SET elements = " + FAILURE]
# This one violates a constraint if the length is ?3.
GUESS = "UPDATE journal SET elements = iif(k = ?1 AND %s = ?3, NULL, elements) WHERE k IN (?1, ?2)" % LENGTH
CANCEL_REFUSALS = {"NOT_FOUND", "CONFLICT"}
LISTS_IN_USE, TRANSACTIONS_PER_LIST = 5, 12
BROKEN = (OSError, http.client.HTTPException)


def add_options(parser):
    parser.add_argument("--pool", choices=("tiny", "default"), help="of the transactions' connections (by the seed)")


def query_settings(options, seed):
    pool = options.pool or random.Random(seed).choice(("tiny", "default"))
    settings = {"transaction_connections": 1} if pool == "tiny" else {}
    print("\tquery settings: %s" % settings)
    return settings


def await_evictions(clusters):
    """With a tiny pool, the clients must cause evictions. They must still run, because a new master counts from 0."""
    if "transaction_connections" in clusters[0].config["query"]:
        clusters[0].wait(lambda: any(sum(metrics(c)["grizzly_transaction_evictions_total"].values()) for c in clusters),
                         30, "a transaction to lose its connection", interval_s=0.1)


def cancel_abandoned(c):
    """Their snapshots may need old pages that the other nodes have overwritten, so a scrub could not repair them."""
    for transaction in open_transactions(c):
        answer = c.query("CANCEL QUERY '%s'" % transaction)
        assert answer.ok or answer.code == "NOT_FOUND", answer.text


def draw(dice, weights):
    return dice.choices(list(weights), list(weights.values()))[0]


def is_guess(sql):
    return "?3" in sql


def draw_url(dice, is_parallel_run):
    return PARALLEL if is_parallel_run and dice.random() < 0.7 else ""


class Source:
    """Makes the transactions of all clients. They move on to new lists, so that the lists stay short."""

    def __init__(self, is_group=False):
        self.is_group = is_group
        self.numbers = itertools.count()
        self.last_ids = {"ticket": 0, "receipt": 0}  # explicit ids aim at these, which may be only reserved

    def make(self, dice, is_parallel_run):
        if dice.random() < 0.15:
            return Cancel(dice)
        return RandomTransaction(dice, next(self.numbers), self.last_ids, draw_url(dice, is_parallel_run),
                                 self.is_group)

    def check(self, ops, journal, tickets, receipts):
        """Takes the rows of FINAL_QUERIES."""
        lists = {key: elements.split() for key, elements in journal}
        rows = {("ticket", rowid): element for rowid, element in tickets}
        rows |= {("receipt", rowid): element for rowid, element in receipts}
        cancelled = {op.seen for op in ops if op.f == Cancel.f and op.outcome == "ok"}
        ops = [op for op in ops if op.f == RandomTransaction.f]
        cancelled -= {op.key for op in ops if op.result.get("began_again")}  # by the driver
        committed = [op for op in ops if op.outcome == "ok"]
        print("\trandom transactions: %d, committed %d, of these after an error %d, cancelled %d" % (
            len(ops), len(committed), sum(op.result["errors"] > 0 for op in committed), len(cancelled)))
        if parallel := [op for op in ops if op.url == PARALLEL]:
            print("\tat /parallel/: %d, committed %d, conflicts %d, cancelled %d" % (
                len(parallel), sum(op.outcome == "ok" for op in parallel),
                sum(op.result.get("err") == "SQLITE_BUSY" for op in parallel),
                sum(op.key in cancelled for op in parallel)))
        return serial.check(ops, lists, rows, self.is_group, cancelled)


class Cancel:
    """Cancels a running transaction, which it knows by a comment in its SQL. On success, v is that one's number."""
    f, number, steps, mode, url = "cancel", None, None, None, ""

    def __init__(self, dice):
        self.dice = dice

    def run(self, next_client, timeout_ms):
        try:
            answer = next_client().query("SHOW QUERIES", format="objects", timeout_ms=timeout_ms)
            if answer.ok:
                running = [(row["id"], int(tag[1])) for row in answer.rows
                           if (tag := re.search(r"/\* transaction (\d+) \*/", row["sql"] or ""))]
                if not running:
                    return "fail", {}
                query_id, number = self.dice.choice(running)
                answer = next_client().query("CANCEL QUERY '%s'" % query_id, timeout_ms=timeout_ms)
                if answer.ok:
                    return "ok", {"v": number}
        except BROKEN as e:
            return "fail", {"err": type(e).__name__}
        return "fail", {} if answer.code in CANCEL_REFUSALS else {"err": answer.code, "message": answer.message}


class RandomTransaction:
    f = "transaction"

    def __init__(self, dice, number, last_ids, url, is_group):
        self.dice, self.last_ids, self.url = dice, last_ids, url
        self.mode = draw(dice, PARALLEL_MODES if url == PARALLEL else MODES)
        self.only_reads = self.mode == READONLY or (url == PARALLEL and dice.random() < 0.25)
        self.stalls = url == PARALLEL and dice.random() < 0.02
        self.is_abandoned = is_group and url == PARALLEL and dice.random() < 0.01
        self.journals = JOURNALS if is_group else {"journal": 1}
        if dice.random() < 0.5:  # A transaction on ordinary tables alone takes other paths.
            self.journals = {draw(dice, self.journals): 1}
        self.keys = range(number // TRANSACTIONS_PER_LIST, number // TRANSACTIONS_PER_LIST + LISTS_IN_USE)
        self.steps, self.statements, self.results, self.may_have_committed = [], [], [], False
        self.number, self.error_count, self.first_error, self.has_committed = number, 0, None, False
        self.gives_up = dice.random() < 0.5
        self.tag = " /* transaction %d */" % number if dice.random() < 0.4 else ""  # It defeats the statement cache.
        kinds = READING_KINDS if self.only_reads else KINDS_IN_ONE_REQUEST if self.mode == ONE_REQUEST else KINDS
        depth = 0
        for i in range(dice.randint(1, 3 if self.mode == ONE_REQUEST else 8)):
            kind, element = draw(dice, kinds | KINDS_IN_SAVEPOINT if depth else kinds), "t%d.%d" % (number, i)
            depth += (kind == "savepoint") - (kind == "release")
            target, *statement = self.draw_statement(kind, element)
            self.steps.append(serial.Step(kind, target, element))
            self.statements.append(statement)

    def draw_lists(self):
        """A table, and the keys of two lists in it."""
        journal = draw(self.dice, self.journals)
        return journal, *(FIRST_KEYS[journal] + key for key in self.dice.sample(self.keys, 2))

    def draw_statement(self, kind, element):
        """The step's target, its SQL, and the arguments."""
        dice = self.dice
        (journal, key, other), table = self.draw_lists(), dice.choice(list(self.last_ids))
        if kind == "read":
            second_journal, second_key, _ = self.draw_lists()
            select, second = ("SELECT k, elements FROM %s WHERE k " % name for name in (journal, second_journal))
            return dice.choice([([key], select + "= ?", key)] * 3 + [
                ([key, second_key], select + "= ? UNION " + second + "= ?", key, second_key),
                ([key, other], select + "IN (?, ?)", key, other),
                ([key, key + 1, key + 2], select + "BETWEEN ? AND ?", key, key + 2)])
        if kind == "probe":
            sql = dice.choice(READING_PROBES + ([] if self.only_reads else WRITING_PROBES + [GUESS] * 2))
            sql = sql.replace("journal", journal)
            return key, sql, *[key, other, dice.randint(1, 4)][:1 + ("?2" in sql) + ("?3" in sql)]
        if kind == "append":
            return key, APPEND.replace("journal", journal), key, " " + element
        if kind == "insert":
            return table, dice.choice(INSERTS).format(table) + dice.choice(("", " RETURNING id")), element
        if kind == "insert or ignore":
            rowid = self.last_ids[table] + dice.choice((0, 0, 0, 1))
            return table, "INSERT OR IGNORE INTO %s VALUES (?, ?) RETURNING id" % table, rowid, element
        return None, SAVEPOINTS[kind]

    def run(self, next_client, timeout_ms):
        send = self.as_one_request if self.mode == ONE_REQUEST else self.on_stream
        return self.outcome_of(lambda: send(next_client, timeout_ms))

    def outcome_of(self, send):
        """Returns the outcome as history.py has it, and its details: v has the result of each step."""
        try:
            send()
        except hrana.HranaError as e:
            is_unknown = self.may_have_committed and e.outcome == "unknown"
            return "info" if is_unknown else "fail", describe(self.first_error or e) | {"v": self.results}
        except BROKEN as e:
            return "info" if self.may_have_committed else "fail", {"err": type(e).__name__, "v": self.results}
        what = {"v": self.results, "errors": self.error_count}
        return "ok" if self.has_committed else "fail", what | (describe(self.first_error) if self.first_error else {})

    def add_result(self, rows, last_rowid):
        step = self.steps[len(self.results)]
        if step.kind == "insert":
            rows = rows or [[int(last_rowid)]]
            self.last_ids[step.target] = rows[0][0]
        if step.kind == "probe":
            rows = None if is_guess(self.statements[len(self.results)][0]) else 0
        self.results.append(rows)

    def add_error(self, error):
        """After an unplanned error, half of the clients go on. Their COMMIT must then store all other steps or fail."""
        sql, *args = self.statements[len(self.results)]
        self.error_count += 1
        if error.code == "SQLITE_ERROR" and (shown := re.search(r"'length (\d+)'", error.message)):
            self.results.append(int(shown[1]))
        elif error.code.startswith("SQLITE_CONSTRAINT") and is_guess(sql):
            self.results.append(args[2])
        elif (self.may_have_committed and error.outcome == "unknown") or self.gives_up:
            raise error
        else:
            self.first_error = self.first_error or error
            self.results.append(serial.FAILED)

    def take(self, result, is_step):
        if isinstance(result, hrana.HranaError):
            if not is_step:
                raise result
            self.add_error(result)
        elif is_step:
            self.add_result(hrana.rows_of(result), result["last_insert_rowid"])

    def as_one_request(self, next_client, timeout_ms):
        self.may_have_committed = True
        statements = [{"sql": sql + self.tag, "params": args} for sql, *args in self.statements]
        answer = next_client().query(statements=statements, timeout_ms=timeout_ms)
        if not answer.ok:
            raise hrana.HranaError(answer.http, answer.json)
        for result in answer.json["results"]:
            self.add_result(result.get("rows", []), result.get("last_insert_id"))
        self.has_committed = True

    def on_stream(self, next_client, timeout_ms):
        stream, sent = hrana.Stream(None, self.url + "/v3"), 0
        stream.headers["Grizzly-Timeout-Ms"] = str(timeout_ms)
        ending = [] if self.is_abandoned else self.dice.choice([[["COMMIT"]]] * 14 + [[["ROLLBACK"]], []])
        statements = [[self.mode], *self.statements, *ending]
        try:
            while part := statements[sent:sent + self.dice.choice((1, 1, 1, 2, 4))]:
                if self.stalls and ["COMMIT"] in part:
                    time.sleep(1.5 * TURN_MS / 1000)
                stream.client, self.may_have_committed = next_client(), ["COMMIT"] in part
                # A pipeline goes on after an error, so it would write without its BEGIN, or commit unasked.
                needs_batch = len(part) > 1 and (sent == 0 or (self.may_have_committed and self.gives_up))
                send = send_batch if needs_batch or self.dice.random() < 0.3 else send_pipeline
                # A forwarding node may repeat the request with BEGIN, and no cancel should find the first copy.
                tag = self.tag if sent > 0 or self.may_have_committed else ""
                try:
                    results = send(stream, [[sql + tag, *args] for sql, *args in part])
                except hrana.HranaError as e:
                    results = [e] * len(part)
                for result in results:
                    self.take(result, is_step=1 <= sent <= len(self.steps))
                    sent += 1
            self.has_committed = self.may_have_committed
        finally:
            if stream.baton is not None and not self.is_abandoned:
                with contextlib.suppress(hrana.HranaError, *BROKEN):  # then the stream expires
                    stream.pipeline(hrana.CLOSE)


def describe(error):
    return {"err": error.code, "message": error.message, "reason": error.reason}


def send_pipeline(stream, statements):
    """Returns each statement's result or HranaError."""
    results = stream.pipeline(*(hrana.execute(*statement) for statement in statements))
    return [hrana.HranaError(200, r["error"]) if "error" in r else r["response"]["result"] for r in results]


def send_batch(stream, statements):
    """Likewise, but only up to the first error."""
    steps = [{"stmt": hrana.statement(*statement), "condition": {"type": "ok", "step": i - 1} if i else None}
             for i, statement in enumerate(statements)]
    batch = stream.ask({"type": "batch", "batch": {"steps": steps}})["result"]
    return [result or hrana.HranaError(200, error)
            for result, error in zip(batch["step_results"], batch["step_errors"]) if result or error]
