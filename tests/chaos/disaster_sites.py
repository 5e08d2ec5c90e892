"""The hosts and the bucket of disasters.py, and what can happen to them."""
import glob
import json
import os
import pathlib
import random
import secrets
import shutil
import threading
import time

from support import network
from support.buckets import Archive, lose_disk
from support.cluster import TAG, ClusterError, kill_tagged
from support.peers import Peers
from support.s3_mock import S3Mock


class Site:
    """A subclass sets self.hosts, and has start() and kill_master()."""

    def __init__(self, ctx, interval_ms, s3):
        self.ctx, self.s3, self.archive = ctx, s3, Archive(ctx, s3)
        self.archive.settings["interval_ms"] = interval_ms
        self.interval_s, self.lag_limit_s = interval_ms / 1000, 3 * interval_ms / 1000 + 5
        self.hosts, self.lives, self.gone = [], 0, threading.Event()

    def any_host(self):
        return random.choice(self.hosts)

    def delay_uploads(self, seconds):
        """An upload whose sender is gone never ends."""
        gone = self.gone
        self.s3.hook = lambda _, kind, key: kind == "PUT" and gone.wait(seconds) and "drop"

    def kill(self):
        for host in self.hosts:
            host.kill_all()
        return []

    def shut_down(self, way, dice):
        """Returns the exit codes."""
        hosts = dice.sample(self.hosts, len(self.hosts))
        if way == "stop":
            return [host.command("stop").returncode for host in hosts]
        for host in hosts:
            host.supervisor.terminate()
            time.sleep(dice.choice([0, 0, 0.02, 0.3]))
        return [host.supervisor.wait(timeout=60 * self.ctx.slow) for host in hosts]

    def lose_disks(self, dice):
        """The logs are evidence."""
        self.kill()
        self.gone.set()
        self.gone, self.s3.hook, self.lives = threading.Event(), None, self.lives + 1
        self.s3.heal()
        for number, host in enumerate(self.hosts):
            for path in glob.glob(os.path.join(host.data_dir, "log", "*")):
                shutil.move(path, "%s/life%d-host%d-%s.out" % (self.ctx.directory, self.lives, number,
                                                               os.path.basename(path)))
            self.empty(host)
            if dice.random() < 0.2:
                os.makedirs(os.path.join(host.data_dir, "node1.salvage"))

    def start_second_cluster(self, dice):
        """It has copied the options. Unless it is refused, it takes other data and ends in order."""
        c = self.archive.cluster()
        token = dice.choice([secrets.token_hex(24), self.hosts[0].token])
        c.environment = lambda: {**self.ctx.environment(), TAG: c.data_dir, "GRIZZLY_TOKEN": token}
        is_store_whole = not self.s3.rules and self.s3.hook is None
        try:
            if is_store_whole and self.s3.names("/log/") and self.s3.names("/record") + self.s3.names("/backups/"):
                c.start_supervisor("--restore-from", self.archive.url)
                c.wait_ready()
                c.ok("DROP TABLE IF EXISTS t; CREATE TABLE post(p)")
                c.wait(lambda: self.s3.names(c.config["cluster"] + "/backups/"), 20, "the second cluster's backup")
                c.stop()
        except ClusterError:
            if c.supervisor.poll() != 2:
                raise
        finally:
            kill_tagged(c.data_dir)
            c.ports.release()
            self.ctx.clusters.remove(c)
            shutil.rmtree(c.data_dir)

    def close(self):
        self.s3.close()


class OneHost(Site):
    def __init__(self, ctx, interval_ms):
        super().__init__(ctx, interval_ms, S3Mock(ctx))
        self.hosts = [ctx.cluster(settings={"archive": self.archive.settings})]
        self.token_file = pathlib.Path(ctx.directory, "token")
        self.token_file.write_text(secrets.token_hex(24))

    def start(self):
        c, = self.hosts
        c.start_supervisor("--restore-from", self.archive.url, "--token-file", str(self.token_file))
        c.wait_ready()
        c.wait_all_up()
        return c

    def empty(self, host):
        lose_disk(host)

    def kill_master(self):
        c, = self.hosts
        c.kill(c.master())
        c.wait_all_up()

    def close(self):
        self.hosts[0].close()
        super().close()


class ThreeHosts(Site):
    def __init__(self, ctx, interval_ms):
        self.peers = Peers(ctx)
        super().__init__(ctx, interval_ms, S3Mock(ctx, address=network.address(network.CLIENTS)))
        self.hosts = list(self.peers)
        settings = pathlib.Path(self.peers.settings)
        settings.write_text(json.dumps({**json.loads(settings.read_text()), "archive": self.archive.settings}))

    def start(self):
        for host in self.hosts:
            host.start_supervisor(*self.peers.options(), "--restore-from", self.archive.url)
        self.peers.wait_voters(*self.hosts)
        return self.any_host()

    def empty(self, host):
        Peers.wipe(host)

    def kill_master(self):
        host = self.peers.master()
        host.kill(host.own_node())
        self.peers.wait_all_up()

    def close(self):
        self.peers.close()
        super().close()
