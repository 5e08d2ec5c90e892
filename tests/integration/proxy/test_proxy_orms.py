"""The ORMs and drivers of tests/clients/parallel see no failover through grizzly-proxy, and store each write once.

A relay between the proxy and the cluster kills the master when it sees a certain request.
"""
import contextlib
import re
import threading

from support.harness import scenario
from support.local_proxy import LocalProxy
from support.lock_replays import kill_master
from support.proxy import Proxy
from support.shop import BATCH_STOCKS, BUYERS, PATIENT, SINGLE_STOCK, check_shop

NAME = r"(?:\W+main)?\W+%s\b"  # however an ORM quotes it
FIRST_SALE = "insert into" + NAME % "sale"
READ_STOCK = "from" + NAME % "product"
# The master dies before it gets such a request, or after it has run one, whose response is then lost.
BEFORE, AFTER = "before", "after"
EVERY_MOMENT = [(BEFORE, "update" + NAME % "product"),
                (AFTER, "insert into" + NAME % "line"),
                (BEFORE, "rollback to"),
                (AFTER, r"\bcommit\b"),
                (AFTER, r"(?<![\w.])%d\b" % SINGLE_STOCK),
                (AFTER, r"(?<![\w.])%d\b" % BATCH_STOCKS[-1])]
PATHS = {"": "", "_at_parallel": "/parallel/"}
CASES = {program + suffix: (program, path) for program in BUYERS for suffix, path in PATHS.items()}
CASES |= {name + "_at_read_committed": (name, "/read-committed/") for name in ("knex", "prisma")}


class Killer:
    """The relay's handler. It waits for the first sale, and then for each moment in turn."""

    def __init__(self, c, moments):
        self.c, self.moments, self.is_armed, self.lock = c, list(moments), False, threading.Lock()

    def __call__(self, request):
        text = request.body.decode()
        if text:  # The proxy's probes do not wait for a kill.
            with self.lock:
                self.is_armed = self.is_armed or bool(re.search(FIRST_SALE, text, re.I))
                if self.is_armed and self.moments and re.search(self.moments[0][1], text, re.I):
                    return self.kill(request, self.moments[0][0])
        return request.forward()

    def kill(self, request, when):
        if when == AFTER:
            assert request.forward().startswith(b"HTTP/1.1 200")
        kill_master(self.c)
        self.moments.pop(0)
        return request.forward() if when == BEFORE else None


def check_failovers(c, program, path, buyers, moments):
    """Returns the number of replayed transactions."""
    killer = Killer(c, moments)
    relay = Proxy((c.address, c.port), killer)
    with contextlib.closing(relay), LocalProxy(c, urls=[relay.url]) as proxy:
        check_shop(c, program, proxy.url + path, buyers)
        assert killer.moments == []
        assert (proxy.count("lost_transactions_total"), proxy.count("unknown_outcomes_total")) == (0, 0)
        return proxy.count("replays_total")


@scenario(timeout_s=180, settings=PATIENT, cases=CASES, long=[name for name in CASES if name != "drizzle"])
def the_master_dies_in_each_kind_of_write_of(c, program, path):
    assert check_failovers(c, program, path, 1, EVERY_MOMENT) >= 3


@scenario(timeout_s=180, settings=PATIENT, cases={name: (name,) for name in BUYERS}, long=True)
def the_master_dies_under_overlapping_transactions_of(c, program):
    """Every buyer has inserted a sale before the first one reads the stock."""
    assert check_failovers(c, program, "/parallel/", BUYERS[program], [(BEFORE, READ_STOCK)]) == BUYERS[program]
