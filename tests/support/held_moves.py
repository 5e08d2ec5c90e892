"""A group whose partitions reach each other through relays, which hold the messages of a move. Any release will do."""
import collections
import contextlib
import socket
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor

from .backups import own_pages
from .fakes import Listener
from .group import Group

OPEN, PREPARE, FINISH, INTAKE, DESCRIBE = 0, 1, 3, 5, 11  # enum step_kind
SCRIPT, ROWS, SWEEP = 3, 4, 5  # enum intake_op

Step = collections.namedtuple("Step", "kind op payload_bytes")
# stage: greeting, sweep, further sweep, rows, handover (all partitions are locked), old copies (their
# source has yet to delete them), or schema. is_reply: the receiver has executed the step.
Hold = collections.namedtuple("Hold", "stage is_reply message release")


def decode_step(body):
    """Reads the head that step_encode() writes. The size of the payload is right only without a request_id."""
    at = 8

    def number(skip=0):
        nonlocal at
        at, value, shift = at + skip, 0, 0
        while True:
            value, shift, at = value | (body[at] & 127) << shift, shift + 7, at + 1
            if body[at - 1] < 128:
                return value
    kind = [number() for _ in range(4)][-1]
    number(skip=16)
    for skip in 8, 0, 0, 0, 0, 1, 0, 0, 0:
        number(skip)
    op, _, _, size = (number() for _ in range(4))
    return Step(kind, op, size)


def read_message(file):
    """Returns the head and the body as they were sent; None at the end of the connection."""
    head, length, is_chunked = b"", 0, False
    while (line := file.readline()) != b"\r\n":
        if not line:
            return None
        head += line
        name, _, value = line.lower().partition(b":")
        length = int(value) if name == b"content-length" else length
        is_chunked |= name == b"transfer-encoding"
    body = file.read(length)
    while is_chunked:
        line = file.readline()
        size = int(line.strip() or b"0", 16)
        body, is_chunked = body + line + file.read(size + 2), size > 0
    return head + b"\r\n", body


def own_file(c):
    """What one partition stores, including the rows that it does not own."""
    image = bytearray(own_pages(c))
    image[18:20] = b"\1\1"  # A database in memory has no WAL.
    db = sqlite3.connect(":memory:")
    db.deserialize(image)
    return contextlib.closing(db)


class StepRelay(Listener):
    def __init__(self, group, cluster):
        self.group, self.cluster, self.response_sizes = group, cluster, []
        super().__init__()

    def serve(self, near):
        with near, socket.create_connection((self.cluster.address, self.cluster.port)) as far:
            for s in near, far:
                s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with near.makefile("rb") as requests, far.makefile("rb") as responses:
                while request := read_message(requests):
                    stage = self.group.stage_of(decode_step(request[1])) if request[1][:6] == b"GzStep" else None
                    self.group.hold(stage, False, request[1])
                    far.sendall(b"".join(request))
                    if not (response := read_message(responses)):
                        return
                    self.response_sizes.append(len(response[1]))
                    self.group.hold(stage if stage not in ("greeting", "old copies") else None, True, request[1])
                    near.sendall(b"".join(response))


class HeldGroup(Group):
    """Only one thread may send requests. It needs two partitions, because a partition sends no message to itself."""

    def __init__(self, ctx, first, second):
        super().__init__(ctx, 1, first=first, settings={"query": first.config.get("query", {})})
        self.relays, self.clients, self.held, self.changed = {}, {}, [], threading.Condition()
        self.is_holding = self.is_idle = self.is_locked = self.has_handed_over = False
        self.pool, self.statement = ThreadPoolExecutor(2), None
        self.leaving = None  # the caller sets it for REMOVE PARTITION
        self.ok("ALTER PARTITION 1 ADDRESS " + self.relay_to(first))
        self.ok("ADD PARTITION " + self.relay_to(second))
        self.enter(second)

    def client_of(self, c):
        if self.clients.get(c, [None])[0] is not c.supervisor:
            self.clients[c] = c.supervisor, c.client(keep_alive=True)
        return self.clients[c][1]

    def query(self, sql=None, params=None, statements=None, at=1, **more):
        return self.client_of(self[at]).query(sql, params, statements, **more)

    def relay_to(self, c):
        if c not in self.relays:
            self.relays[c] = StepRelay(self, c)
        return self.relays[c].address

    def enter(self, c):
        number, = [p["partition"] for p in self.show() if p["address"] == self.relays[c].address]
        self.clusters[number] = c

    def drop(self, number):
        c = self.clusters.pop(number)
        c.stop()
        self.relays.pop(c).close()

    def close(self):
        self.stop_holding()
        for number in list(self.clusters):
            self.drop(number)
        self.pool.shutdown()

    # -- on the relays' threads

    def stage_of(self, step):
        """None: the step is not held. While no client writes, only a mover takes locks."""
        if step.kind == OPEN:
            self.is_locked |= self.is_idle
        elif step.kind == DESCRIBE and step.op == 0:
            self.is_locked = False
            if self.statement is None or self.statement.done():  # A statement would fail after two seconds.
                return "old copies" if self.has_handed_over else "greeting"
        elif step.kind == INTAKE and step.op >= SCRIPT:
            self.has_handed_over = self.is_locked
            if self.is_locked:
                return "handover"
            return {SCRIPT: "schema", ROWS: "rows", SWEEP: "further sweep" if step.payload_bytes else "sweep"}[step.op]
        return None

    def hold(self, stage, is_reply, message):
        hold = Hold(stage, is_reply, message, threading.Event())
        with self.changed:
            if stage is None or not self.is_holding:
                return
            self.held.append(hold)
            self.changed.notify()
        hold.release.wait()

    # -- on the test's thread

    def release(self):
        with self.changed:
            while self.held:
                self.held.pop().release.set()

    def stop_holding(self):
        self.is_holding = False
        self.release()

    def is_moving(self):
        return any(self.query("SELECT max(moving) FROM _grizzly_partitions", at=n).rows != [[0]]
                   for n in self.clusters if n != self.leaving)

    def begin(self, sql, at):
        self.statement = self.pool.submit(self[at].client().query, sql)

    def holds(self, sql, at=1):
        """Sends a statement, and yields each held step until that has returned and no rows move. The step goes on when
        the next one is asked for. self.statement then has the response."""
        def next_hold():
            with self.changed:
                if self.changed.wait_for(lambda: self.held, 0.05):
                    return self.held[0]
            return self.statement.done() and not self.is_moving()

        self.is_holding = self.is_idle = True
        self.is_locked = self.has_handed_over = False
        self.begin(sql, at)
        try:
            while (hold := self[1].wait(next_hold, 60, "the next step of " + sql, interval_s=0)) is not True:
                self.is_idle = False
                yield hold
                self.is_idle = True
                self.release()
        finally:
            self.stop_holding()

    def beside_handover(self, action):
        """Returns the result of an action that has to wait for the mover's locks."""
        future = self.pool.submit(action)

        def has_returned():
            with self.changed:
                if any(hold.stage == "handover" for hold in self.held):
                    self.release()
            return future.done()
        self[1].wait(has_returned, 60, "a write beside a handover", interval_s=0.002)
        return future.result()
