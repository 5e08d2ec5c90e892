#!/usr/bin/env python3
"""The checks of invariants.py accept correct histories and reject planted faults, and its rounds cover everything."""
import collections
import os
import random
import sys
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

import trials  # noqa: E402
from client_processes import LANGUAGES  # noqa: E402
from findings import HARNESS_ERROR  # noqa: E402
from history import Op  # noqa: E402
from idioms import IDIOMS, READ_COMMITTED  # noqa: E402

KEY = 2


def op(action, mark, outcome="ok", seen=None, start=0, url=READ_COMMITTED, **result):
    """It lasts for one unit of time."""
    made = Op({"n": mark, "p": 0, "t": start, "f": action, "k": KEY, "v": mark, "url": url})
    made.completed({"e": outcome, "t": start + 1, "v": seen, **result})
    return made


class Checks(unittest.TestCase):
    def expect(self, text, idiom, ops, **rows):
        """`text` is a part of the only violation, or None."""
        found = list(IDIOMS[idiom].check(ops, collections.defaultdict(list, rows)))
        self.assertEqual([text in violation for violation in found] if text else found, [True] if text else [], found)

    def test_a_balance_has_the_acknowledged_updates_and_no_failed_one(self):
        ops = [op("deposit", 1), op("add", 2), op("deposit", 4, "info"), op("deposit", 8, "fail")]
        for balance, text in ((3, None), (7, None), (1, "add 2 is lost"), (6, "deposit 1 is lost"),
                              (11, "update 8 is stored"), (19, "update 16 is stored")):
            self.expect(text, "reload-beside-locks", ops, account=[[balance]])

    def test_a_seat_is_sold_once(self):
        def expect(text, seats, tickets, *ops):
            self.expect(text, "count", [op("book", 1, seen=0), *ops], event=[[seats]], ticket=tickets)

        expect(None, 1, [[0, 1]], op("book", 2), op("book", 4, "fail"))
        expect(None, 2, [[0, 1], [1, 2]], op("book", 2, "info"))
        expect("has sold the seats [0, 0]", 2, [[0, 1], [0, 2]], op("book", 2, seen=0))
        expect("has sold the seats [0, 1]", 1, [[0, 1], [1, 2]], op("book", 2, seen=1))
        expect("book 1 is lost", 1, [])
        expect("ticket 2 is stored", 2, [[0, 1], [1, 2]], op("book", 2, "fail"))
        expect("ticket 2 is stored", 2, [[0, 1], [1, 2]], op("book", 2))
        expect("ticket 2 is stored", 3, [[0, 1], [1, 2], [2, 2]], op("book", 2, "info"))
        expect("a seat is free", 2, [[0, 1]], op("book", 2))
        expect("another seat", 2, [[0, 1], [1, 2]], op("book", 2, seen=0))

    def test_all_get_the_stored_tag(self):
        getter = op("get_or_create", 2, seen=[7, 1])
        self.expect(None, "get-or-create", [op("get_or_create", 1, "info"), getter], tag=[[7, 1]])
        self.expect("tag 1 is stored", "get-or-create", [op("get_or_create", 1, "fail"), getter], tag=[[7, 1]])
        for tags in ([], [[8, 1]], [[7, 1], [8, 2]]):
            self.expect("got the tag", "get-or-create", [op("get_or_create", 1, "info"), getter], tag=tags)

    def test_a_change_is_seen_by_the_worker_or_has_a_job(self):
        def expect(text, finished, pending, worker="ok", enqueue="ok"):
            ops = [op("work", 1, worker), op("add", 2), op("enqueue", 4, enqueue, start=2)]
            self.expect(text, "queue-partial", ops, account=[[2]], finished=finished, pending=pending)

        expect(None, [[2]], [])
        expect(None, [[0]], [[4]])
        expect(None, [], [[0]], worker="fail")
        expect(None, [[0]], [], enqueue="info")
        expect("the job for the change 2 is lost", [[0]], [])
        expect("work 1 is lost", [], [[0]])
        expect("result 1 is stored", [[2]], [], worker="fail")
        expect("job 4 is stored", [[0]], [[4]], enqueue="fail")
        expect("2 jobs", [], [[0], [4]], worker="fail")

    def test_a_read_sees_acknowledged_updates(self):
        def expect(text, balance, idiom="read", notes=(), **times):
            ops = [op("add", 2, start=5), op("read", 1, seen=[KEY, balance], **times)]
            self.expect(text, idiom, ops, account=[[2]], note=notes)

        expect(None, 0, released=5.5)
        expect(None, 2, released=7)
        expect(None, 0, released=7, url="/parallel/")
        expect("has missed", 0, released=7)
        expect("has missed", 0, start=7, url="/parallel/")
        expect("not stored", 6)
        expect(None, 0, "read-after-write", notes=[[1]])
        expect("read 1 is lost", 0, "read-after-write")


class Rounds(unittest.TestCase):
    def kinds(self, *ops):
        this = trials.Round(1, "kill", [trials.Trial(KEY, "reload-beside-writes", "django", "kill")], [])
        balance = sum(op.value for op in ops if op.outcome == "ok")
        return [kind for kind, _, _ in trials.judge([this], {KEY: ops}, {KEY: {"account": [[balance]]}})]

    def test_a_round_needs_a_holder_and_an_acknowledged_transaction(self):
        lost = op("deposit", 1, "fail", err="STREAM_EXPIRED", released=1)
        self.assertEqual(self.kinds(lost, op("add", 2)), [])
        self.assertEqual(self.kinds(lost, op("add", 2, "info")), [HARNESS_ERROR])
        self.assertEqual(self.kinds(op("deposit", 1, "fail", err="STREAM_EXPIRED"), op("add", 2)), [HARNESS_ERROR])

    def test_a_broken_idiom_is_no_ordinary_failure(self):
        broken = op("deposit", 1, "fail", err="TypeError", released=1)
        self.assertEqual(self.kinds(broken, op("add", 2)), [HARNESS_ERROR])

    def test_sixteen_faults_meet_each_idiom_of_each_client(self):
        seed, clients = int(os.environ.get("CHAOS_SEED", 1)), list("abc")
        faults = trials.draw_faults(random.Random(seed), trials.FAULTS, 16)
        rounds = trials.draw_rounds(seed, list(IDIOMS), clients, faults, 5000)
        self.assertEqual(len(faults) - faults.count(trials.NO_FAULT), 16)
        self.assertEqual(len({trial[1:] for this in rounds for trial in this.aimed}),
                         (len(IDIOMS) - 1) * len(clients) * len(trials.FAULTS))
        self.assertGreaterEqual(
            sum(IDIOMS[trial.idiom].transaction_count for this in rounds for trial in this.aimed + this.others), 5000)

    def test_the_gate_has_each_idiom_and_each_client(self):
        for clients, has_one_holder in ((list(LANGUAGES), True), (list(LANGUAGES), False),
                                        (trials.LOCKING_CLIENTS, False)):
            for seed in range(100):
                faults = trials.draw_faults(random.Random(seed), trials.FAULTS, 4)
                rounds = trials.draw_rounds(seed, list(IDIOMS), clients, faults, 650, has_one_holder)
                drawn = [trial for this in rounds for trial in this.aimed + this.others]
                self.assertEqual({trial.idiom for trial in drawn}, set(IDIOMS))
                self.assertEqual({trial.client for trial in drawn}, set(clients))


if __name__ == "__main__":
    unittest.main()
