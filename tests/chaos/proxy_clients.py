"""Runs the clients of driver_clients.py as plain Hrana clients, through grizzly-proxy processes that are killed too.

"outcome":"unknown" and a broken connection to the proxy are unknown outcomes. Every other error promises that nothing
was committed. A proxy passes its clients' headers on, so a header tells the relay whose request it has.
"""
import atexit
import collections
import contextlib
import itertools
import random
import re
import signal
import threading
import time

import driver_clients
import evidence
import relay
import transactions
from findings import CRASH
from support.cluster import TAG, kill_tagged
from support.hrana import HranaError
from support.local_proxy import LocalProxy
from support.plain_client import SHAPES, PlainClient
from support.proxy import Proxy

PROXY_COUNT = 3  # The last has no relay, so that it meets the cluster's own TLS and broken connections.
CLIENT_HEADER = "Chaos-Client"
SIGNALS = {signal.SIGKILL: 3, signal.SIGSTOP: 1, signal.SIGTERM: 1}
FAULT_INTERVAL_S = 2
DOWNTIMES_S = (0, 0, 0.1, 0.5)
PAUSES_S = (0.1, 0.5, 1.2, 2.5)  # The last outlasts an idle transaction.
COUNTERS = "retries", "replays", "failed_replays", "lost_transactions", "unknown_outcomes"


class WatchedRelay(relay.Relay):
    """Disturbs the requests of one client, and counts their BEGINs like driver_clients.WatchedTransport.

    It cannot tell whether the proxy was told of a cancel, because a failed probe makes the proxy abandon its requests.
    """
    begins, was_told_of_cancel = 0, False

    def __init__(self, seed):
        super().__init__(seed, [], None, 0)

    def handle(self, request):
        self.begins += bool(relay.BEGIN.search(request.body))
        return super().handle(request)


class Client(driver_clients.Connection):
    def __init__(self, dice, sidecar, prefix):
        self.dice, self.sidecar = dice, sidecar
        self.number, self.watch = next(sidecar.numbers), WatchedRelay(dice.random())
        sidecar.relays[self.number] = self.watch
        self.http = sidecar.proxy.client(timeout_s=6 * driver_clients.TIMEOUT_S, keep_alive=True)
        prefixes = ("", prefix) if prefix == sidecar.prefix else (prefix,)
        self.plain = PlainClient(self.http, dice.choice(list(SHAPES)), dice.choice(prefixes))
        self.plain.stream.headers[CLIENT_HEADER] = str(self.number)
        self.earlier_error = None

    def close(self):
        self.http.close()
        self.sidecar.relays.pop(self.number).close()

    def request(self, method, path, body, headers):
        """For RandomTransaction.on_stream()."""
        return self.http.request(method, path, body, headers | self.plain.stream.headers)

    @contextlib.contextmanager
    def naming_causes(self):
        """Gives an error the code that the driver would report, by which the checks excuse it."""
        try:
            yield
        except HranaError as e:
            if "HTTP status" in e.message:
                e.code = "PROXY"
            if e.code == "SQLITE_ABORT" and self.earlier_error is not None:
                e.code = self.earlier_error.code
            self.earlier_error = e if self.plain.is_in_transaction else None
            raise

    def run(self, sql, params=()):
        with self.naming_causes():
            return self.plain.run(sql, params)

    def run_together(self, statements):
        if self.plain.shape not in ("batch", "stored"):
            return super().run_together(statements)
        with self.naming_causes():
            return self.plain.run_batch(statements)

    def rollback(self):
        self.earlier_error = None
        self.plain.rollback()

    def run_random(self, transaction):
        """Half of them have several statements in a request. A cancel is judged only if the relay can tell whether
        the transaction was begun again, so the others get no tag."""
        if self.dice.random() < 0.5:
            transaction.tag = ""
            outcome, what = transaction.run(lambda: self, 4000 * self.sidecar.c.ctx.slow)
            return outcome, what | ({"err": "PROXY"} if "HTTP status" in what.get("message", "") else {})
        if not self.sidecar.has_relay:
            transaction.tag = ""
        return super().run_random(transaction)


def tag_of(c):
    """The proxies have their own tag, so that they outlive a power failure of the cluster."""
    return c.ctx.directory + "-proxies"


class Sidecar:
    """A grizzly-proxy, and the relays between it and the cluster."""

    def __init__(self, c, dice, addresses, prefix, has_relay):
        self.c, self.prefix, self.has_relay = c, prefix, has_relay
        self.numbers, self.relays, self.listeners = itertools.count(), {}, []
        self.own_relay = WatchedRelay(dice.random())  # for the probes, and for clients that have left
        self.proxy = LocalProxy(c, "--retry-for", str(driver_clients.TIMEOUT_S * c.ctx.slow), "--path", prefix + "/",
                                urls=self.route_to(addresses), ready=False,
                                environment=lambda: c.ctx.environment() | {TAG: tag_of(c)})

    def route_to(self, addresses):
        """Returns the proxy's URLs."""
        self.close_listeners()
        self.addresses = addresses
        if not self.has_relay:
            return ["%s://%s:%d" % ("https" if self.c.tls else "http", *address) for address in addresses]
        self.listeners = [Proxy(address, self.handle, self.c.tls, driver_clients.TIMEOUT_S * self.c.ctx.slow / 2)
                          for address in addresses]
        return [listener.url for listener in self.listeners]

    def close_listeners(self):
        for listener in self.listeners:
            listener.close()

    def handle(self, request):
        number = re.search(CLIENT_HEADER.encode() + rb": (\d+)", request.head)
        return self.relays.get(number and int(number[1]), self.own_relay).handle(request)


class Proxies(threading.Thread):
    """The proxies of a run. The thread kills, stops and pauses them."""

    def __init__(self, run, c, seed, prefix=transactions.PARALLEL):
        super().__init__(name="the proxies' faults", daemon=True)
        self.c, self.findings, self.draw_addresses = c, run.findings, run.draw_addresses
        self.dice, self.started = random.Random("%d proxies" % seed), time.monotonic()
        self.ending, self.lock = threading.Event(), threading.Lock()
        self.faults, self.counts = collections.Counter(), collections.Counter()  # counts: of processes that have ended
        atexit.register(kill_tagged, tag_of(c))
        self.sidecars = [Sidecar(c, self.dice, self.draw_addresses(self.dice), prefix, has_relay=number < PROXY_COUNT)
                         for number in range(1, PROXY_COUNT + 1)]

    def connect(self, dice, prefix=transactions.PARALLEL):
        return Client(dice, dice.choice(self.sidecars), prefix)

    def run(self):
        with self.findings.during(self.name):
            while not self.ending.wait(self.dice.uniform(0, 2 * FAULT_INTERVAL_S)):
                with self.lock:
                    self.disturb(self.dice.choice(self.sidecars).proxy, transactions.draw(self.dice, SIGNALS))

    def disturb(self, proxy, number):
        self.faults[number.name] += 1
        evidence.append(self.c.ctx, evidence.FAULTS, "%8.3f %s to the proxy at port %d" % (
            time.monotonic() - self.started, number.name, proxy.port))
        if number == signal.SIGSTOP:
            proxy.process.send_signal(number)
            time.sleep(self.dice.choice(PAUSES_S))
            proxy.process.send_signal(signal.SIGCONT)
        else:
            self.end(proxy, number)
            time.sleep(self.dice.choice(DOWNTIMES_S))
            proxy.start(ready=False)

    def end(self, proxy, number):
        """Under a sanitizer, SIGTERM also checks for leaks."""
        has_crashed = proxy.process.poll() is not None
        if not has_crashed:
            self.counts.update({name: proxy.count(name + "_total") for name in COUNTERS})
            proxy.process.send_signal(number)
        code = proxy.process.wait(60 * self.c.ctx.slow)
        if has_crashed or code != (0 if number == signal.SIGTERM else -number):
            self.findings.add(CRASH, "grizzly-proxy has ended with %d: %s" % (code, proxy.log()[-1000:]))

    def leave(self, address):
        """Gives other URLs to the proxies that use a removed partition."""
        with self.lock:
            for sidecar in self.sidecars:
                if address in sidecar.addresses:
                    self.end(sidecar.proxy, signal.SIGTERM)
                    sidecar.proxy.set_urls(sidecar.route_to(self.draw_addresses(self.dice)))
                    sidecar.proxy.start(ready=False)

    def end_faults(self):
        self.ending.set()
        if self.is_alive():
            self.join()

    def await_replays(self):
        """The clients must still run. A run without a replay has not tested the proxy."""
        def count():
            with self.lock:
                return self.counts["replays"] + sum(sidecar.proxy.count("replays_total") for sidecar in self.sidecars)

        self.c.wait(count, 10, "a proxy to replay a transaction", interval_s=0.1)

    def close(self):
        self.end_faults()
        for sidecar in self.sidecars:
            with self.findings.during("stopping a proxy"), sidecar.proxy:
                self.end(sidecar.proxy, signal.SIGTERM)
            sidecar.close_listeners()
        for what, counts in ("signals to the proxies", self.faults), ("the proxies' metrics", self.counts):
            print("\t%s: %s" % (what, ", ".join("%s %d" % count for count in sorted(counts.items()))))
