"""A TCP relay that delays what the clients send, and counts bytes and round trips."""
from __future__ import annotations

import collections
import contextlib
import select
import socket
import threading
import time
from collections.abc import Iterator

from workloads.sessions import connect

POLL_S = 0.1


class Relay:
    """Its sends block, so it suits only clients that wait for each response."""

    def __init__(self, listener: socket.socket, server_port: int, delay_s: float) -> None:
        self.listener, self.server_port, self.delay_s = listener, server_port, delay_s
        self.peers: dict[socket.socket, socket.socket] = {}
        self.clients: set[socket.socket] = set()
        self.delayed: collections.deque[tuple[float, socket.socket, bytes]] = collections.deque()
        self.is_stopped = False
        self.port: int = listener.getsockname()[1]
        self.bytes = self.round_trips = 0
        self.waiting: set[socket.socket] = set()  # clients whose server has not responded yet

    def accept(self) -> None:
        client = self.listener.accept()[0]
        try:
            server = connect(self.server_port)
        except ConnectionRefusedError:  # The client sees that the server has gone.
            client.close()
            return
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.peers |= {client: server, server: client}
        self.clients.add(client)

    def deliver(self, source: socket.socket, data: bytes) -> None:
        """Closes both sides if the source has ended or the peer has gone. A client that minds reports that."""
        if source not in self.peers:
            return
        with contextlib.suppress(ConnectionError):
            if data:
                self.peers[source].sendall(data)
                return
        for sock in source, self.peers[source]:
            del self.peers[sock]
            self.clients.discard(sock)
            self.waiting.discard(sock)
            sock.close()

    def receive(self, source: socket.socket) -> None:
        try:
            data = source.recv(1 << 16)
        except ConnectionError:
            data = b""
        self.bytes += len(data)
        self.waiting.discard(self.peers[source])
        if data and source in self.clients:
            self.round_trips += source not in self.waiting
            self.waiting.add(source)
            self.delayed.append((time.monotonic() + self.delay_s, source, data))
        else:
            self.deliver(source, data)

    def run(self) -> None:
        while not self.is_stopped:
            wait_s = max(0.0, self.delayed[0][0] - time.monotonic()) if self.delayed else POLL_S
            for sock in select.select([self.listener, *self.peers], (), (), wait_s)[0]:
                if sock in self.peers:
                    self.receive(sock)
                elif sock is self.listener:
                    self.accept()
            while self.delayed and self.delayed[0][0] <= time.monotonic():
                self.deliver(*self.delayed.popleft()[1:])
        for sock in self.peers:
            sock.close()


@contextlib.contextmanager
def running_relay(server_port: int, delay_s: float) -> Iterator[Relay]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        relay = Relay(listener, server_port, delay_s)
        thread = threading.Thread(target=relay.run)
        thread.start()
        try:
            yield relay
        finally:
            relay.is_stopped = True
            thread.join()


@contextlib.contextmanager
def delayed_port(server_port: int, delay_s: float) -> Iterator[int]:
    """Yields a port that leads to the server's."""
    with running_relay(server_port, delay_s) as relay:
        yield relay.port
