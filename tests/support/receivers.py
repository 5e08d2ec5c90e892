"""Receivers for sinks, on loopback: a webhook, an NNG peer, and librdkafka's mock of a Kafka cluster."""
import ctypes
import http.client
import json
import os
import queue
import shutil
import socket
import ssl
import subprocess

from support import sp
from support.fakes import Listener


def events_of(batches):
    return [json.loads(line) for batch in list(batches) for line in batch.splitlines()]


class Webhook(Listener):
    """Keeps the bodies that it accepts in batches. response: the bytes that it replies with, or None to hang."""
    OK = b"HTTP/1.1 204 No Content\r\n\r\n"

    def __init__(self, certs=None):
        self.response, self.batches, self.heads, self.connections, self.tls = self.OK, [], [], 0, None
        if certs is not None:
            self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            self.tls.load_cert_chain(os.path.join(certs, "node.pem"), os.path.join(certs, "node.key"))
        super().__init__()

    def response_to(self, body):
        return self.response

    def serve(self, s):
        self.connections += 1
        with self.tls.wrap_socket(s, server_side=True) if self.tls else s as connection, connection.makefile("rb") as f:
            while request_line := f.readline():
                headers = http.client.parse_headers(f)
                length = int(headers.get("Content-Length", -1))
                body = f.read(length)
                if len(body) != length:
                    return
                response = self.response_to(body)
                if response == self.OK:
                    self.batches.append(body)
                self.heads.append((request_line.decode().strip(), headers))
                connection.sendall(response or b"")


class PullPeer(Listener):
    """A PULL socket at url, and a PUSH socket at ack_url that returns each batch's last id while `acknowledges`."""

    def __init__(self):
        self.batches, self.dropped, self.acknowledges = [], [], True
        self.connection, self.acks, self.ack_peers = None, None, queue.Queue()
        self.ack_listener = Listener()
        self.ack_listener.serve = lambda s: self.ack_peers.put(sp.Peer.accepted(s, sp.PUSH))
        super().__init__()
        self.url, self.ack_url = "nng+tcp://" + self.address, "nng+tcp://" + self.ack_listener.address

    def dies_with(self, batch):
        """Whether the connection ends before this batch is processed."""
        return False

    def serve(self, s):
        peer, acks = sp.Peer.accepted(s, sp.PULL, timeout_s=None), None
        while True:
            batch, acknowledges = peer.receive(), self.acknowledges
            # After a disconnect, libnng may dial again without sending. That must not take the next sender's ack peer.
            self.acks = acks = acks or self.ack_peers.get()
            self.connection = s
            if self.dies_with(batch):
                self.disconnect()
                return
            (self.batches if acknowledges else self.dropped).append(batch)
            ids = [event["id"] for event in events_of([batch]) if "id" in event]
            if ids and acknowledges:
                acks.send(ids[-1].encode())

    def disconnect(self):
        """Ends the connection, as the death of the peer's process does."""
        self.connection.shutdown(socket.SHUT_RDWR)


class MockKafka:
    """One broker that runs in this process, and creates topics with four partitions on demand."""
    PRODUCE, MESSAGE_TOO_LARGE = 0, 10

    def __init__(self, ctx):
        if shutil.which("kcat") is None:
            ctx.skip("needs kcat")
        self.library = ctypes.CDLL("librdkafka.so.1")
        conf = self.create("conf_new")
        self.library.rd_kafka_conf_set(conf, b"log_level", b"0", None, ctypes.c_size_t(0))
        self.cluster = self.create("mock_cluster_new", self.create("new", 0, conf, None, ctypes.c_size_t(0)), 1)
        self.address = ctypes.string_at(self.create("mock_cluster_bootstraps", self.cluster)).decode()

    def create(self, name, *arguments):
        function = getattr(self.library, "rd_kafka_" + name)
        function.restype = ctypes.c_void_p
        return ctypes.c_void_p(function(*arguments))

    def set_up(self, is_up):
        assert getattr(self.library, "rd_kafka_mock_broker_set_" + ("up" if is_up else "down"))(self.cluster, 1) == 0

    def refuse_next_message(self, error):
        self.library.rd_kafka_mock_push_request_errors(self.cluster, self.PRODUCE, ctypes.c_size_t(1), error)

    def read(self, topic):
        """[(partition, key, value)], with the JSON parsed; the order holds within each partition."""
        return [message[:3] for message in self.read_with_headers(topic)]

    def read_without_repeats(self, topic):
        """The same without the messages that the manual tells a consumer to drop, in a topic without a truncate."""
        messages, seen = [], set()
        for partition, key, value, headers in self.read_with_headers(topic):
            identity = partition, json.dumps(key), headers.get("id"), value and value.get("op")
            if "id" not in headers or identity not in seen:
                messages.append((partition, key, value))
            seen.add(identity)
        return messages

    def read_with_headers(self, topic):
        done = subprocess.run(["kcat", "-C", "-b", self.address, "-t", topic, "-e", "-q", "-J",
                               "-X", "fetch.wait.max.ms=10"], capture_output=True, timeout=30, check=False)
        assert done.returncode == 0 or b"Unknown topic" in done.stderr, done.stderr
        return [(m["partition"], *(m[part] and json.loads(m[part]) for part in ("key", "payload")),
                 dict(zip(m.get("headers", [])[::2], m.get("headers", [])[1::2])))
                for m in events_of([done.stdout])]
