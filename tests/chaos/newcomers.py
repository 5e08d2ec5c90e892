"""A guest is a node or a host that joins the cluster, becomes its master at once, and is removed again.

The steps are generators for Breaker.step(), so that the other faults go on, and may hit the guest too.
"""
import concurrent.futures
import contextlib
import glob
import http.client
import os
import shutil
import threading
import time

from support.client import QueryFailed
from support.cluster import MissedDeadline

FIRST_SEAT, LAST_SEAT = 5, 31  # of the standard ports, after the residents'
REMOVAL_S = 30


def call(function, *arguments):
    """Waits for a call that may block, for example on a process that the breaker has paused. Returns its result."""
    def work():
        try:
            future.set_result(function(*arguments))
        except Exception as error:
            future.set_exception(error)
    future = concurrent.futures.Future()
    threading.Thread(target=work, daemon=True).start()
    while not future.done():
        yield
    return future.result()


def pause_until(moment):
    while time.monotonic() < moment:
        yield


def make_master(breaker, name, end, met):
    """Asks until the switchover succeeds. It is refused while the node has not caught up."""
    while time.monotonic() < end:
        done = yield from call(breaker.dice.choice(breaker.c.ctx.clusters).command, "switchover", "--to", name)
        if done.returncode == 0:
            met["new masters"] += 1
            breaker.log.append("         the new %s is the master" % name)
            return
        yield from pause_until(time.monotonic() + 0.1)


class Guest:
    """residents: the ids of the nodes that stay. A subclass has address, arrive() and leave()."""

    def __init__(self, c):
        self.c, self.residents, self.is_visiting = c, [], False

    def ask(self, sql):
        """The rows, or None if a fault has prevented a response. A change may have begun even then."""
        with contextlib.suppress(OSError, http.client.HTTPException, QueryFailed):
            response = self.c.client(timeout_s=3).query(sql, format="objects", timeout_ms=2000 * self.c.ctx.slow)
            return response.must().get("rows", [])

    def strangers(self):
        rows = self.ask("SHOW REPLICAS")
        return None if rows is None else [row for row in rows if row["id"] not in self.residents]

    def try_removal(self):
        """Returns whether only the residents are members."""
        rows = self.strangers()
        for row in rows or []:
            self.ask("REMOVE REPLICA " + row["id"])
        return rows == []

    def remove_leftovers(self):
        """An addition with an unknown outcome may have taken effect after its guest had left."""
        self.c.wait(self.try_removal, REMOVAL_S, "the removal of the last guest")

    def remove(self):
        seconds = REMOVAL_S * self.c.ctx.patience
        give_up = time.monotonic() + seconds
        while not (yield from call(self.try_removal)):
            if time.monotonic() > give_up:
                raise MissedDeadline("waited %d s for the removal of a guest" % seconds)
            yield from pause_until(time.monotonic() + 0.1)

    def await_vote(self, end):
        """Returns the guest's id, or None if it has not become a voter in time."""
        while time.monotonic() < end:
            rows = yield from call(self.strangers)
            if rows == []:
                yield from self.ask_to_join()
            for row in rows or []:
                if row["member"] == "voter":
                    return row["id"]
            yield from pause_until(time.monotonic() + 0.05)

    def visit(self, breaker, end, met):
        self.arrive()
        self.is_visiting = True
        yield from self.remove()
        if name := (yield from self.await_vote(end)):
            met["new voters"] += 1
            yield from make_master(breaker, name, end, met)
        yield from pause_until(end)
        yield from self.remove()
        yield from self.leave(breaker)
        self.is_visiting = False


class GuestNode(Guest):
    visits = 0

    def arrive(self):
        self.address = self.c.address, self.c.port + FIRST_SEAT + self.visits % (LAST_SEAT - FIRST_SEAT + 1)
        self.visits += 1

    def ask_to_join(self):
        yield from call(self.ask, "ADD REPLICA '%s:%d'" % self.address)

    def leave(self, breaker):
        for path in glob.glob(os.path.join(self.c.data_dir, "node*.removed")):
            yield from call(shutil.rmtree, path)


class GuestHost(Guest):
    """The host is not among ctx.clusters, which must all run at the end."""

    def __init__(self, host, member):
        super().__init__(member)
        self.host, self.address = host, (host.address, host.port)
        self.own_files = [*os.listdir(host.data_dir), "log"]
        host.options = host.join_options(member)
        host.ctx.clusters.remove(host)
        host.ctx.other_data_dirs.append(host.data_dir)

    def may_give_up(self, host):
        """Its supervisor ends if it cannot join, or is refused after its removal."""
        return host is self.host

    def arrive(self):
        self.has_started = False

    def ask_to_join(self):
        if not self.has_started:
            self.has_started = True
            self.host.power_on()
        yield

    def leave(self, breaker):
        while self.host in breaker.held:
            yield
        self.host.power_off()
        for name in set(os.listdir(self.host.data_dir)) - set(self.own_files):
            path = os.path.join(self.host.data_dir, name)
            (shutil.rmtree if os.path.isdir(path) else os.unlink)(path)
        self.host.write_config()
