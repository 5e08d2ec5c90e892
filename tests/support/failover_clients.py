"""grizzlydb and grizzly-proxy behind one interface, because they follow the same rules."""
import contextlib
import functools
import time
from unittest import mock

from support.driver import connect, grizzlydb
from support.faults import Faults
from support.harness import scenario
from support.hrana import HranaError
from support.local_proxy import LocalProxy
from support.plain_client import PlainClient
from support.proxy import Proxy


class Failed(AssertionError):
    def __init__(self, code, message, is_unknown):
        super().__init__("%s, %s: %s" % (code, "unknown" if is_unknown else "undone", message))
        self.code, self.is_unknown = code, is_unknown


class Driver:
    """Like ThroughProxy, it makes connections: functions that run statements, and return the last one's rows."""

    LOSS = "RESULT_CHANGED"

    def __init__(self, c, relay, _cleanup, path=""):
        self.c, self.url = c, relay.url + path

    def connect(self):
        db = connect(self.c, self.url, isolation_level=None)

        def run(*sqls):
            try:
                return [db.execute(sql).fetchall() for sql in sqls][-1]
            except grizzlydb.Error as e:
                raise Failed(e.error_code, str(e), isinstance(e, grizzlydb.OutcomeUnknown)) from e
        return run

    def wrong_clock(self, offset_s):
        real_time = time.time
        return mock.patch("time.time", lambda: real_time() + offset_s)

    def held_back(self):
        """No replay starts in this block."""
        return contextlib.nullcontext()


class ThroughProxy:
    LOSS = "STREAM_EXPIRED"
    shape = "pipeline"

    def __init__(self, c, relay, cleanup, path=""):
        self.c, self.faults, self.prefix = c, None, path.rstrip("/")
        self.proxy = cleanup.enter_context(LocalProxy(c, urls=[relay.url]))

    def connect(self):
        client = PlainClient(self.proxy.client(keep_alive=True), self.shape, self.prefix)

        def run(*sqls):
            try:
                return [client.run(sql)["rows"] for sql in sqls][-1]
            except HranaError as e:
                raise Failed(e.code, e.message, e.outcome == "unknown") from e
        return run

    @contextlib.contextmanager
    def wrong_clock(self, offset_s):
        """The first use restarts the proxy. A sanitizer allows no preloaded library, so the clock stays right."""
        if not self.c.ctx.sanitizer:
            if self.faults is None:
                self.faults = Faults(self.c.ctx)
                self.proxy.stop()
                self.faults.prepare(self.proxy).start()
            self.faults.wall(offset_s)
        yield

    @contextlib.contextmanager
    def held_back(self):
        pid = self.c.freeze_pid(self.proxy.process.pid)
        yield
        self.c.thaw(pid)


class CursorsThroughProxy(ThroughProxy):
    shape = "cursor"


CLIENTS = {"driver": Driver, "proxy": ThroughProxy, "proxy_cursors": CursorsThroughProxy}


@contextlib.contextmanager
def fails(code="", text="", is_unknown=False):
    try:
        yield
    except Failed as e:
        assert e.code.startswith(code) and text in str(e) and e.is_unknown == is_unknown, e
    else:
        raise AssertionError("expected an error, got none")


def at_paths(*paths, clients=("driver", "proxy"), replicas=0, **marks):
    """Registers function(c, relay, client) as a scenario for each kind of client and each path."""
    cases = {"%s_%s" % (name, path.strip("/").replace("-", "_") or "root"): (CLIENTS[name], path)
             for name in clients for path in paths}

    def register(function):
        @functools.wraps(function)
        def run(c, kind, path):
            relay = Proxy((c.address, c.port))
            with contextlib.ExitStack() as cleanup:
                function(c, relay, kind(c, relay, cleanup, path))

        return scenario(replicas=replicas, cases=cases, **marks)(run)
    return register
