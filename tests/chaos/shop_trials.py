"""The idiom `shop` of invariants.py: random programs of interleavings/shop.py, which interleavings/judge.py judges.

A trial has a set of tables for itself, so that max(id) and the generated keys depend only on its own transactions.
"""
import queue
import random
import threading

from interleavings import judge
from interleavings.history import Result, sorted_rows
from interleavings.shop import READ_COMMITTED, STORED_ROWS, Grammar, Shop, creation
from interleavings.statements import BEGIN, WRITE

SHOP_COUNT = 6  # for the lanes, and an aimed trial of each plain driver
OUTCOMES = {"ok": judge.COMMITTED, "info": judge.UNKNOWN}


def calls_of(statements, reports):
    """A client reports the rows, the changes, the rowid, the error and the times of each statement that has ended."""
    last_key = 0
    for statement, (rows, changes, key, error, sent, ended) in zip(statements, reports):
        result = Result(error=judge.error_name(error)) if error else Result(
            sorted_rows(map(tuple, rows)), changes if statement.role == WRITE else None,
            key=key if statement.table else None)
        yield judge.Call(statement, result, sent, ended, last_key)
        last_key = result.key or last_key


def script(transactions):
    lines = sorted((call.sent, "%.6f to %.6f %s: %s;  -- %s" % (call.sent, call.ended, t.session, call.statement.sql,
                                                                call.result)) for t in transactions for call in t.calls)
    return "".join("\n\t" + line for _, line in lines) + "".join(
        "\n\tthe outcome of %s is unknown" % t.session for t in transactions if t.outcome == judge.UNKNOWN)


class Visit:
    """One trial in its shop. Only transactions that may have committed count, because a failover undoes the others."""

    def __init__(self, shops, shop, trial):
        self.shops, self.shop, self.trial = shops, shop, trial
        self.programs, self.transactions, self.lacks_result = {}, [], False
        self.grammar = Grammar(random.Random("%d %d" % (shops.seed, trial.key)))

    def draw(self, mark):
        """Mark 1 is the holder's."""
        grammar, more = self.grammar, ()
        if mark > 1 and grammar.rng.random() < 0.3:
            statements = grammar.statements()[:1]
        else:
            if grammar.rng.random() < 0.05 and not self.shop.is_partitioned:
                more = grammar.temporary_objects()
            begin = "BEGIN" if self.shops.kind == READ_COMMITTED else grammar.pick("BEGIN", "BEGIN IMMEDIATE")
            statements = grammar.transaction(begin, *more)
        self.programs[mark] = statements, grammar.rng.randint(1, max(1, len(statements) - 2))

    def arguments(self, mark):
        statements, holds_after = self.programs[mark]
        return {"statements": [self.shop.rename(statement.sql) for statement in statements], "holdsAfter": holds_after}

    def add(self, mark, message):
        statements, _ = self.programs[mark]
        if message["event"] not in OUTCOMES or statements[-1].sql == "ROLLBACK":
            return
        calls = list(calls_of(statements, message["reports"]))
        if len(calls) == len(statements) - 1 and statements[0].role == BEGIN:
            calls.append(judge.Call(statements[-1], Result(), calls[-1].ended, calls[-1].ended, 0))
        if len(calls) == len(statements):
            outcome = OUTCOMES[message["event"]]
            self.transactions.append(judge.Transaction("T%d" % mark, self.shops.kind, calls, outcome))
        self.lacks_result |= not calls


class Shops:
    def __init__(self, c, kind, seed, is_group):
        self.c, self.kind, self.seed = c, kind, seed
        self.all, self.free = [Shop(number, is_group) for number in range(SHOP_COUNT)], queue.SimpleQueue()
        self.judge, self.lock = judge.Judge(), threading.Lock()
        self.found, self.judged, self.not_judged = [], 0, 0

    def create(self):
        self.c.ok(";".join(creation(self.all)), request_id="shops")
        for shop in self.all:
            self.refill(shop, "shop%s" % shop.suffix)

    def refill(self, shop, name):
        """Returns the results of STORED_ROWS before that."""
        statements = [{"sql": shop.rename(sql)} for sql in [*(s.sql for s in STORED_ROWS), *shop.refill().split("; ")]]
        response = self.c.wait(lambda: self.c.ok(statements=statements, request_id=name), 20, "the shop's rows")
        self.free.put(shop)
        return [Result(sorted_rows(map(tuple, result["rows"]))) for result in response["results"][:len(STORED_ROWS)]]

    def enter(self, trial, transaction_count):
        visit = Visit(self, self.free.get(timeout=60 * self.c.ctx.patience), trial)
        for bit in range(transaction_count):
            visit.draw(1 << bit)
        return visit

    def leave(self, visit):
        """Without the result of a single write whose outcome is unknown, its key and its clock value are unknown."""
        moment = max((t.calls[-1].ended for t in visit.transactions), default=0) + 1
        final = judge.final_read("R", self.refill(visit.shop, "trial%d" % visit.trial.key), moment)
        with self.lock:
            if visit.lacks_result:
                self.not_judged += 1
                return
            self.judged += 1
            transactions = [*visit.transactions, final]
            if found := self.judge.mismatch(visit.shop, transactions):
                self.found.append((visit.trial, "%s in shop%s: in the best order, %s has %s;  -- %s%s" % (
                    found.name, visit.shop.suffix, found.session, found.call.statement.sql, found.expected,
                    script(transactions))))
