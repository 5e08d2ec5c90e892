"""A cluster with a few rows, which reads another one's large table through a proxy."""
import os

from support.proxy import Proxy

EVENTS = 20000


def numbers(count):
    return "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) " % count


class Events:
    """The remote event(id, k) has k = 10 * id. The local few(id, x) has the ids 1 to 3, and x = 0."""

    def __init__(self, ctx, replicas=0, **settings):
        self.far = ctx.cluster(replicas=0).start()
        self.far.ok("CREATE TABLE event(id INTEGER PRIMARY KEY, k INT);" + numbers(EVENTS) +
                    "INSERT INTO event SELECT i, 10 * i FROM n")
        self.bytes, self.during_fetch = 0, None
        self.proxy = Proxy((self.far.address, self.far.port), self.forward)
        self.remote = {"nodes": {self.proxy.address: {"token_file": os.path.join(self.far.data_dir, "token")}}}
        self.near = ctx.cluster(replicas=replicas, settings={"remote": self.remote, **settings}).start()
        self.near.ok("CREATE TABLE few(id INTEGER PRIMARY KEY, x INT NOT NULL DEFAULT 0);"
                     "INSERT INTO few(id) VALUES (1), (2), (3)")
        self.ok("SELECT k FROM few JOIN R@event USING (id)")

    def forward(self, request):
        response = request.forward()
        self.bytes += len(response)
        if self.during_fetch is not None and b"event" in request.body:
            self.during_fetch()
        return response

    def once_during_fetch(self, action):
        def run():
            self.during_fetch = None
            action()
        self.during_fetch = run

    def sql(self, text):
        return text.replace("R@", self.proxy.address + "@")

    def query(self, text, *params, **more):
        return self.near.query(self.sql(text), *params, **more)

    def ok(self, text, *params, **more):
        return self.query(text, *params, **more).must()

    def assert_no_full_scan(self):
        assert self.bytes < 3 * EVENTS, self.bytes
        self.bytes = 0
