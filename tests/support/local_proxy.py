"""Runs grizzly-proxy. Helpers such as open_stream() and metrics() take it in place of a cluster."""
import os
import signal
import socket
import subprocess

from support.certs import certs_of
from support.client import Client
from support.cluster import ClusterError, Ports, wait_until
from support.driver import url_of
from support.metrics import metrics


def spawn(ctx, words, listener, build=None, **options):
    """Passes a listener on as systemd does for a socket unit."""
    activate = ["sh", "-c", 'LISTEN_PID=$$ LISTEN_FDS=${LISTEN_FDS:-1} exec "$@" 3<&0 </dev/null', "sh"]
    program = os.path.join(build or ctx.build_dir, "grizzly-proxy")
    return subprocess.Popen([*(activate if listener else []), program, *words], stdin=listener or subprocess.DEVNULL,
                            **options)


class LocalProxy:
    """c gives the token and the CA, and by default the URL. Its port stays the same after a restart."""

    address, tls = "127.0.0.1", None

    def __init__(self, c, *words, urls=None, ready=True, environment=None, inherits_socket=False, build=None):
        self.c, self.ctx, self.token, self.build = c, c.ctx, c.token, build
        self.environment = environment or c.ctx.environment
        self.ports = Ports(0)
        self.port = self.ports.base
        self.url = "http://%s:%d" % (self.address, self.port)
        self.log_path = os.path.join(self.ctx.directory, "proxy-%d.out" % self.port)
        trust = ["--ca-file", os.path.join(certs_of(c), "ca.pem")] if c.tls else []
        self.words = ["--url", ",".join(urls or [url_of(c)]), "--listen", "%s:%d" % (self.address, self.port), *trust,
                      *words]
        self.listener = socket.create_server((self.address, self.port), backlog=4096) if inherits_socket else None
        self.process = None
        self.start(ready)

    def start(self, ready=True):
        with open(self.log_path, "ab") as out:
            self.process = spawn(self.ctx, self.words, self.listener, self.build, stdout=out, stderr=out,
                                 env=self.environment())
        self.await_status("/ready" if ready else "/health", 200)

    def set_urls(self, urls):
        """They apply from the next start."""
        self.words[1] = ",".join(urls)

    def await_status(self, path, status):
        def has_status():
            if self.process.poll() is not None:
                raise ClusterError("grizzly-proxy has ended with %d: %s" % (self.process.returncode, self.log()))
            try:
                return self.client().request("GET", path, token=None).http == status
            except ConnectionError:
                return False
        self.wait(has_status, 20, "status %d of the proxy's %s" % (status, path))

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        """Under a sanitizer, only such an end checks for leaks."""
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(30 * self.ctx.patience) == 0, self.log()

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind is None and self.process.returncode is None:
            self.stop()
        self.kill()
        if self.listener:
            self.listener.close()
        self.ports.release()

    def wait(self, condition, deadline_s, what, interval_s=None):
        return wait_until(condition, deadline_s * self.ctx.patience, what, interval_s)

    def client(self, node_id=None, timeout_s=60, keep_alive=False):
        assert node_id is None
        return Client(self.address, self.port, self.token, timeout_s * self.ctx.slow, keep_alive)

    def query(self, sql=None, params=None, statements=None, **more):
        return self.client().query(sql, params, statements, **more)

    def count(self, name):
        """A metric without its prefix, such as "replays_total"."""
        return int(sum(metrics(self)["grizzly_proxy_" + name].values()))

    def log(self):
        with open(self.log_path, errors="replace") as f:
            return f.read()
