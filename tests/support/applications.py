"""Runs the applications of tests/clients (see application.mjs), and compares their reports with the database."""
import json
import os
import subprocess
import threading

from support import certs
from support.npm import client_environment, provide_clients


class Application:
    """Has migrated its schema, and works. node: connect to it instead of the endpoint."""

    def __init__(self, c, name, node=None, sockets_break=True):
        provide_clients(c.ctx)
        self.c, self.name = c, name
        self.state, self.done, self.errors = None, [0], {}  # the migration has inserted order 0
        environment = client_environment(c, node)
        if sockets_break:
            environment["SOCKETS_BREAK"] = "1"
        if c.tls:
            ca = os.path.join(certs.certs_of(c), "ca.pem")
            environment.update(NODE_EXTRA_CA_CERTS=ca, SSL_CERT_FILE=ca)
        self.log = open(os.path.join(c.ctx.directory, name + ".out"), "w", buffering=1)
        self.process = subprocess.Popen(["node", name + ".mjs"], cwd=os.path.join(c.ctx.directory, "clients"),
                                        env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=self.log, text=True, bufsize=1)
        threading.Thread(target=self.read_reports, daemon=True).start()
        self.tell("go")
        self.wait_working()

    def read_reports(self):
        for line in self.process.stdout:
            report = json.loads(line) if line.startswith("{") else {}
            if "state" in report:
                self.state = report["state"]
            elif "id" in report and not report["error"]:
                self.done.append(report["id"])
            else:
                self.log.write(line)
                if report:
                    self.errors[report["id"]] = report["error"]

    def wait(self, condition, what):
        self.c.wait(lambda: condition() or self.process.poll() is not None, 40, "%s to %s" % (self.name, what))
        assert self.process.poll() is None, "%s has ended" % self.name

    def tell(self, state):
        """After "pause" no transaction is running, so none hangs."""
        self.process.stdin.write(state + "\n")
        self.wait(lambda: self.state == state, state)

    def wait_working(self):
        goal = len(self.done) + 12
        self.wait(lambda: len(self.done) >= goal, "commit transactions")

    def settle(self):
        """Returns the number of failed transactions, once those that a fault has met are over."""
        self.wait_working()
        self.tell("pause")
        self.tell("go")
        return len(self.errors)

    def finish(self):
        self.tell("pause")
        self.process.stdin.close()
        items = dict(self.c.query("SELECT order_id, count(*) FROM %s_item GROUP BY 1" % self.name).rows)
        assert not set(self.done) - set(items), "acknowledged orders are lost"
        assert set(items.values()) == {2}, "a transaction is half done"
        assert self.c.query("SELECT sum(spent) FROM %s_customer" % self.name).value == 2 * len(items)
        assert not [error for order, error in self.errors.items() if "STREAM_EXPIRED" in error and order in items]
