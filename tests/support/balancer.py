"""A load balancer in front of test hosts, and a rolling restart behind it.

Like a Kubernetes service, the balancer chooses a host for each new connection, and never moves or retries one.
"""
import http.client
import itertools
import signal
import threading

from support.client import Client

PROBE_INTERVAL_S = 0.05


def is_ready(host, path="/ready"):
    try:
        return host.client(timeout_s=2).request("GET", path, token=None).http == 200
    except (OSError, http.client.HTTPException):
        return False


class BalancedClient(Client):
    def __init__(self, balancer, timeout_s, keep_alive):
        first = balancer.hosts[1]
        super().__init__(first.address, first.port, first.token, timeout_s, keep_alive, first.tls)
        self.balancer = balancer

    def request(self, *arguments, **options):
        if self.connection is None:
            self.host = self.balancer.choose().address
        return super().request(*arguments, **options)


class Balancer:
    """A context manager. It has the methods of a Cluster that Load uses."""

    def __init__(self, hosts):
        self.hosts, self.ctx, self.wait = hosts, hosts.ctx, hosts.wait
        self.ready = {host: False for host in hosts}
        self.turns = itertools.count()
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.probe, args=(host,), daemon=True) for host in hosts]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def probe(self, host):
        while not self.stopping.wait(PROBE_INTERVAL_S):
            self.ready[host] = is_ready(host)

    def choose(self):
        """Waits if no host is ready, as for some milliseconds of a switchover."""
        ready = self.wait(lambda: [host for host in self.hosts if self.ready[host]], 20, "a host that is ready")
        return ready[next(self.turns) % len(ready)]

    def client(self, timeout_s=30.0, keep_alive=False):
        return BalancedClient(self, timeout_s * self.ctx.slow, keep_alive)

    def ok(self, sql, params=None, node=None):
        assert node is None, "a balancer cannot address a node"
        return self.client().query(sql, params).must()


def restart(host, *options):
    """Restarts a host as Kubernetes restarts a pod in a rollout."""
    host.signal("supervisor", signal.SIGTERM)
    assert host.supervisor.wait(30 * host.ctx.patience) == 0
    host.start_supervisor(*options)
    host.wait(lambda: is_ready(host, "/ready?settled"), 30, "host %d to be settled" % host.number)
