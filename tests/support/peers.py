"""Test hosts (hosts.py) that all start with the same `run --peers` command, on empty data directories."""
import json
import os
import secrets
import shutil

from support import certs
from support.hosts import Hosts

SHARED_SETTINGS = ("lease_ms", "heartbeat", "commit_timeout_ms", "store")


class Peers(Hosts):
    """settings: for --settings. listed: the hosts in the list, which is at first all of them."""

    def __init__(self, ctx, count=3, settings=None, tls=False, names=True):
        super().__init__(ctx, count, names=names)
        self.listed = list(self)
        settings = {**{k: v for k, v in self[1].config.items() if k in SHARED_SETTINGS}, **(settings or {})}
        if tls:
            names = [word for host in self for word in ("--host", host.address)]
            directory = certs.make_certs(ctx, os.path.join(ctx.directory, "certs"), *names)
            settings["tls"] = {key: os.path.join(ctx.directory, path) for key, path in certs.FILES.items()}
        self.settings = os.path.join(ctx.directory, "settings.json")
        with open(self.settings, "w") as file:
            json.dump({"insecure": not tls, **settings}, file)
        token = secrets.token_hex(24)
        for host in self:
            host.tls = certs.trusting(directory) if tls else None
            host.variables["GRIZZLY_TOKEN"] = token
        self.wipe(*self)

    def options(self):
        return ["--peers", ",".join(host.identity for host in self.listed), "--settings", self.settings]

    def launch(self, *hosts):
        for host in hosts:
            host.start_supervisor(*self.options())

    def start(self, count=None):
        self.listed = self.all[:count]
        self.launch(*self.listed)
        self.wait_voters(*self.listed)
        return self

    @staticmethod
    def wipe(*hosts):
        for host in hosts:
            host.kill_all()
            shutil.rmtree(host.data_dir)

    def wait_voters(self, *hosts):
        """Until these hosts are ready, and each knows that they are the only members and all vote."""
        wanted = sorted((host.identity, "voter", "up") for host in hosts)

        def complete(host):
            host.check_supervisor()
            nodes = [(n["host"], n["member"], n["state"]) for n in host.status()["nodes"]]
            return sorted(nodes) == wanted and host.client(timeout_s=2).request("GET", "/ready").http == 200
        self.wait(lambda: all(map(complete, hosts)), 30, "a voter on each of %s" % [host.number for host in hosts])
