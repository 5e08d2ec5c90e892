"""Random transactions for a cluster or a group. serial.py checks their history.

They use every kind of BEGIN, savepoints, and generated and explicit ids. Their statements travel alone, in pipelines or
in batches, or all in one request to /query.
"""
import contextlib
import http.client
import itertools
import random

import serial
from support import hrana
from support.metrics import metrics

TABLES = ["CREATE TABLE journal(k INTEGER PRIMARY KEY, elements TEXT NOT NULL)",
          "CREATE TABLE ticket(id INTEGER PRIMARY KEY, element TEXT NOT NULL)",
          "CREATE TABLE receipt(id INTEGER PRIMARY KEY AUTOINCREMENT, element TEXT NOT NULL)"]
PARTITIONING = ["ALTER TABLE journal PARTITION BY (k)", "ALTER TABLE receipt PARTITION BY (id)"]
FINAL_QUERIES = ["SELECT k, elements FROM journal", "SELECT id, element FROM ticket", "SELECT id, element FROM receipt"]
ONE_REQUEST, READONLY = "/query", "BEGIN READONLY"
MODES = {ONE_REQUEST: 4, READONLY: 2, "BEGIN CONCURRENT": 8, "BEGIN IMMEDIATE": 3, "BEGIN": 2, "BEGIN EXCLUSIVE": 1}
KINDS = {"read": 6, "append": 5, "insert": 3, "insert or ignore": 1, "savepoint": 2}
KINDS_IN_ONE_REQUEST = {"read": 2, "append": 2, "insert": 1, "insert or ignore": 3}
KINDS_IN_SAVEPOINT = {"rollback": 4, "release": 1}
SAVEPOINTS = {"savepoint": "SAVEPOINT s", "rollback": "ROLLBACK TO s", "release": "RELEASE s"}
APPEND = "INSERT INTO journal VALUES (?, ?) ON CONFLICT(k) DO UPDATE SET elements = elements || excluded.elements"
# None of them replaces a row if the transactions run one after the other.
INSERTS = ["INSERT INTO {0}(element) VALUES (?)", "REPLACE INTO {0} VALUES (NULL, ?)",
           "INSERT OR REPLACE INTO {0}(element) VALUES (?)", "INSERT INTO {0}(element) SELECT ?",
           "INSERT OR REPLACE INTO {0} SELECT coalesce(max(id), 0) + 1, ? FROM {0}"]
LISTS_IN_USE, TRANSACTIONS_PER_LIST = 5, 12
BROKEN = (OSError, http.client.HTTPException)


def add_options(parser):
    parser.add_argument("--pool", choices=("tiny", "default"), help="of the transactions' connections (by the seed)")
    parser.add_argument("--reserve-rowids", choices=("on", "off"), help="(by the seed: on in three runs of four)")


def query_settings(options, seed):
    dice = random.Random(seed)
    pool, reserves = dice.choice(("tiny", "default")), draw(dice, {"on": 3, "off": 1})
    settings = {"reserve_rowids": (options.reserve_rowids or reserves) == "on"}
    if (options.pool or pool) == "tiny":
        settings["transaction_connections"] = 1
    print("\tquery settings: %s" % settings)
    return settings


def await_evictions(clusters):
    """With a tiny pool, the clients must cause evictions. They must still run, because a new master counts from 0."""
    if "transaction_connections" in clusters[0].config["query"]:
        clusters[0].wait(lambda: any(sum(metrics(c)["grizzly_transaction_evictions_total"].values()) for c in clusters),
                         30, "a transaction to lose its connection", interval_s=0.1)


def draw(dice, weights):
    return dice.choices(list(weights), list(weights.values()))[0]


class Source:
    """Makes the transactions of all clients. They move on to new lists, so that the lists stay short."""

    def __init__(self):
        self.numbers = itertools.count()
        self.last_ids = {"ticket": 0, "receipt": 0}  # explicit ids aim at these, which may be only reserved

    def make(self, dice):
        return RandomTransaction(dice, next(self.numbers), self.last_ids)

    def check(self, ops, journal, tickets, receipts, is_group=False):
        """Takes the rows of FINAL_QUERIES."""
        lists = {key: elements.split() for key, elements in journal}
        rows = {("ticket", rowid): element for rowid, element in tickets}
        rows |= {("receipt", rowid): element for rowid, element in receipts}
        return serial.check([op for op in ops if op.f == RandomTransaction.f], lists, rows, is_group)


class RandomTransaction:
    f = "transaction"

    def __init__(self, dice, number, last_ids):
        self.dice, self.last_ids, self.mode = dice, last_ids, draw(dice, MODES)
        self.keys = range(number // TRANSACTIONS_PER_LIST, number // TRANSACTIONS_PER_LIST + LISTS_IN_USE)
        self.steps, self.statements, self.results, self.may_have_committed = [], [], [], False
        kinds = {READONLY: {"read": 1}, ONE_REQUEST: KINDS_IN_ONE_REQUEST}.get(self.mode, KINDS)
        depth = 0
        for i in range(dice.randint(1, 3 if self.mode == ONE_REQUEST else 8)):
            kind, element = draw(dice, kinds | KINDS_IN_SAVEPOINT if depth else kinds), "t%d.%d" % (number, i)
            depth += (kind == "savepoint") - (kind == "release")
            target, *statement = self.draw_statement(kind, element)
            self.steps.append(serial.Step(kind, target, element))
            self.statements.append(statement)

    def draw_statement(self, kind, element):
        """The step's target, its SQL, and the arguments."""
        dice = self.dice
        (key, other), table = dice.sample(self.keys, 2), dice.choice(list(self.last_ids))
        if kind == "read":
            select = "SELECT k, elements FROM journal WHERE k "
            return dice.choice([([key], select + "= ?", key)] * 3 + [
                ([key, other], select + "IN (?, ?)", key, other),
                ([key, key + 1, key + 2], select + "BETWEEN ? AND ?", key, key + 2)])
        if kind == "append":
            return key, APPEND, key, " " + element
        if kind == "insert":
            return table, dice.choice(INSERTS).format(table) + dice.choice(("", " RETURNING id")), element
        if kind == "insert or ignore":
            rowid = self.last_ids[table] + dice.choice((0, 0, 0, 1))
            return table, "INSERT OR IGNORE INTO %s VALUES (?, ?) RETURNING id" % table, rowid, element
        return None, SAVEPOINTS[kind]

    def run(self, next_client, timeout_ms):
        """Returns the outcome as history.py has it, and its details: v has the rows of each step."""
        try:
            (self.as_one_request if self.mode == ONE_REQUEST else self.on_stream)(next_client, timeout_ms)
        except hrana.HranaError as e:
            is_unknown = self.may_have_committed and e.outcome == "unknown"
            return "info" if is_unknown else "fail", {"err": e.code, "message": e.message}
        except BROKEN as e:
            return "info" if self.may_have_committed else "fail", {"err": type(e).__name__}
        return "ok" if self.may_have_committed else "fail", {"v": self.results}

    def add_result(self, rows, last_rowid):
        step = self.steps[len(self.results)]
        if step.kind == "insert":
            rows = rows or [[int(last_rowid)]]
            self.last_ids[step.target] = rows[0][0]
        self.results.append(rows)

    def as_one_request(self, next_client, timeout_ms):
        self.may_have_committed = True
        answer = next_client().query(statements=[{"sql": sql, "params": args} for sql, *args in self.statements],
                                     timeout_ms=timeout_ms)
        if not answer.ok:
            raise hrana.HranaError(answer.http, answer.json)
        for result in answer.json["results"]:
            self.add_result(result.get("rows", []), result.get("last_insert_id"))

    def on_stream(self, next_client, timeout_ms):
        stream, sent = hrana.Stream(None, "/v3"), 0
        stream.headers["Grizzly-Timeout-Ms"] = str(timeout_ms)
        ending = self.dice.choice([[["COMMIT"]]] * 14 + [[["ROLLBACK"]], []])
        statements = [[self.mode], *self.statements, *ending]
        try:
            while part := statements[sent:sent + self.dice.choice((1, 1, 1, 2, 4))]:
                stream.client, self.may_have_committed = next_client(), ["COMMIT"] in part
                # A pipeline goes on after an error, so it would commit a part, or write without its BEGIN.
                needs_batch = len(part) > 1 and (self.may_have_committed or sent == 0)
                for result in (send_batch if needs_batch or self.dice.random() < 0.3 else send_pipeline)(stream, part):
                    if 1 <= sent <= len(self.steps):
                        self.add_result(hrana.rows_of(result), result["last_insert_rowid"])
                    sent += 1
        finally:
            if stream.baton is not None:
                with contextlib.suppress(hrana.HranaError, *BROKEN):  # then the stream expires
                    stream.pipeline(hrana.CLOSE)


def raise_first(errors):
    for error in filter(None, errors):
        raise hrana.HranaError(200, error)


def send_pipeline(stream, statements):
    results = stream.pipeline(*(hrana.execute(*statement) for statement in statements))
    raise_first(result.get("error") for result in results)
    return [result["response"]["result"] for result in results]


def send_batch(stream, statements):
    steps = [{"stmt": hrana.statement(*statement), "condition": {"type": "ok", "step": i - 1} if i else None}
             for i, statement in enumerate(statements)]
    result = stream.ask({"type": "batch", "batch": {"steps": steps}})["result"]
    raise_first(result["step_errors"])
    return result["step_results"]
