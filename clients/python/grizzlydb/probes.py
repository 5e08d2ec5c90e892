"""Asks the hosts for /ready while a request waits, so that it can leave a host that is dead or isolated.

One background thread for each host serves all connections of the process. It sends a probe only if a waiting request
wants one, and ends when none has for a while.

The same probes find the master for a process whose host forwards its requests.
"""
from __future__ import annotations

import contextlib
import errno
import os
import ssl
import time
import weakref
from collections.abc import Hashable

from . import native, native_network
from .hosts import Address, Hosts
from .http_response import HttpResponse
from .native_network import NativeSocket
from .network import Abandoned, Socket
from .readiness import Answer, Findings, State, choose_pace, should_leave

PATIENT_CHECK_S = 1.0
FIRST_TIMEOUT_S = 0.2  # Then a new connection tells a dead host from a busy one, and makes up for a lost packet.
CONNECT_TIMEOUT_S = 1.0
TIMEOUT_S = 2.0
IDLE_S_MAX = 2.0
SEARCH_INTERVAL_S = 3.0
BODY_BYTES_MAX = 1 << 14

_NO_ROUTE = (errno.EHOSTUNREACH, errno.EHOSTDOWN, errno.ENETUNREACH)


class _Prober:
    """Only its thread replaces findings, so others read them without a lock."""

    def __init__(self, key: Hashable, address: Address, route: str) -> None:
        self.findings = Findings()
        self._key, self._address = key, address
        self._request = f"GET {route} HTTP/1.1\r\nHost: {address.authority}\r\nUser-Agent: grizzlydb\r\n\r\n".encode()
        self._context: ssl.SSLContext | None = None
        self._connection: tuple[NativeSocket, Socket] | None = None  # without and with any TLS
        self._is_busy = False
        self._asked_at = float("-inf")
        self._is_wanted = native.allocate_lock()  # A release wakes the thread.
        self._is_wanted.acquire()

    def ask(self, interval_s: float, context: ssl.SSLContext | None) -> None:
        """Has a probe sent, unless there is a recent one. It does not block."""
        if not self._is_busy and time.monotonic() - self._asked_at >= interval_s:
            self._context = context if self._address.uses_tls else None
            with contextlib.suppress(RuntimeError):  # Another request has just released it.
                self._is_wanted.release()

    def run(self) -> None:
        try:
            while self._is_wanted.acquire(timeout=IDLE_S_MAX):
                self._is_busy, self._asked_at = True, time.monotonic()
                self._probe()
                self._is_busy = False
        finally:
            _probers.pop(self._key, None)
            self._disconnect()

    def probe_once(self, context: ssl.SSLContext | None) -> Answer | None:
        """Takes the place of run(), and blocks."""
        self._context = context if self._address.uses_tls else None
        try:
            self._probe()
        finally:
            self._disconnect()
        return self.findings.answer

    def _probe(self) -> None:
        self.findings = self.findings.with_probe(self._asked_at)
        try:
            answer = self._ask_again() or self._ask_anew()
        except (ConnectionError, ssl.SSLError):  # The host lives, so it would close a request that it drops.
            answer = Answer(State.UNCLEAR)
            self._disconnect()
        except OSError as error:  # The findings show this as silence.
            self._disconnect()
            if not isinstance(error, TimeoutError) and error.errno not in _NO_ROUTE:  # as for lack of descriptors
                self.findings = self.findings.without_attempt()
            return
        self.findings = self.findings.with_answer(answer, self._asked_at, time.monotonic())

    def _ask_again(self) -> Answer | None:
        """Returns None if the last probe has left no connection that works."""
        if self._connection is not None:
            plain, sock = self._connection
            plain.timeout = FIRST_TIMEOUT_S + 2 * self.findings.took_s
            try:
                return self._exchange(sock)
            except OSError:
                self._disconnect()
        return None

    def _ask_anew(self) -> Answer:
        places = native_network.resolve(self._address.host, self._address.port)
        self.findings = self.findings.with_attempt(time.monotonic())
        try:
            raw = native_network.connect(places, FIRST_TIMEOUT_S)
        except TimeoutError:
            raw = native_network.connect(places, CONNECT_TIMEOUT_S)
        self.findings = self.findings.without_attempt()
        plain = NativeSocket(raw, TIMEOUT_S)
        sock = plain.with_tls(self._address.host, self._context)
        self._connection = plain, sock
        return self._exchange(sock)

    def _exchange(self, sock: Socket) -> Answer:
        sock.sendall(self._request)
        response, body = HttpResponse(sock.recv), b""
        while len(body) < BODY_BYTES_MAX and (piece := response.read()):
            body += piece
        if not response.keeps_connection:
            self._disconnect()
        return Answer.parse(response.status, body, response.keeps_connection)

    def _disconnect(self) -> None:
        if self._connection is not None:
            self._connection[1].close()
        self._connection = None


# Its thread keeps a prober alive. The key has the process id, because a forked child has no thread.
_probers: weakref.WeakValueDictionary[Hashable, _Prober] = weakref.WeakValueDictionary()


def _prober_of(address: Address, route: str) -> _Prober:
    """A race at worst starts a second thread."""
    key = os.getpid(), address, route
    if (prober := _probers.get(key)) is None:
        prober = _Prober(key, address, route)
        if native.start_thread(prober.run):  # Otherwise it finds nothing, and the request waits for its timeouts.
            _probers[key] = prober
    return prober


def _search_master(hosts: Hosts, own: Address, context: ssl.SSLContext | None) -> None:
    """A master of another term has been replaced, or belongs to another partition."""
    def ask(address: Address) -> Answer | None:
        return _Prober(None, address, hosts.root + "/ready").probe_once(context)

    answer = ask(own)
    if answer is None or answer.state is not State.REPLICA:
        return
    for address in hosts.addresses:
        if address != own and ask(address) == Answer(State.MASTER, answer.term):
            hosts.master = hosts.preferred = address
            return


def start_master_search(hosts: Hosts, own: Address, context: ssl.SSLContext | None) -> None:
    """Makes the master the preferred host, if it is listed and `own` is its replica. It does not block."""
    now = time.monotonic()
    if now - hosts.searched_at >= SEARCH_INTERVAL_S and not native.is_background_thread():
        hosts.searched_at = now
        native.start_thread(lambda: _search_master(hosts, own, context))


class Watch:
    """Follows one connection to one host."""

    def __init__(self, hosts: Hosts, address: Address, context: ssl.SSLContext | None) -> None:
        self.is_sent = False  # The connection is made, so the host may have a request.
        self.is_patient = False  # The request stays in any case.
        self._hosts, self._address, self._context = hosts, address, context
        self._began = float("-inf")  # when the current wait first caused probes

    def check(self, waiting_since: float) -> float:
        """The Check of the connection's socket. It does not block."""
        now = time.monotonic()
        if self.is_patient:
            return PATIENT_CHECK_S
        if self._began < waiting_since:
            self._began = now
        route = self._hosts.root + "/ready"
        own = _prober_of(self._address, route)
        others = [_prober_of(address, route) for address in self._hosts.addresses if address != self._address]
        if should_leave(own.findings, [other.findings for other in others], self._began, self.is_sent):
            raise Abandoned("it is not ready, and another host is")
        pace = choose_pace(own.findings, self._began, now)
        own.ask(pace.own_s, self._context)
        for other in others:
            other.ask(pace.others_s, self._context)
        return pace.check_s
