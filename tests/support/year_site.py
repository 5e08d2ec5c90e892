"""The hosts of docs/start/production.md, on which an operator types the manual's commands for a year.

Beyond service_hosts.py, each host has its own programs, and the service runs as another user than the operator,
because a file's owner is one of the things that operators forget.
"""
import contextlib
import itertools
import json
import os
import pathlib
import pwd
import re
import shutil

from support import network, releases, s3_mock
from support.documents import blocks, commands_in_prose, read_document
from support.peers import Peers
from support.service_hosts import (copy_setup, home, install_on_all, make_setup, prepare_host, production_steps,
                                   replaced, type_here, type_on)

SERVICE_USER = "nobody"
POLL_S = 0.2


def edited(text, old, new):
    """Fails if the manual no longer has the words that the test changes."""
    assert old in text
    return text.replace(old, new)


class Site:
    """The scenario's directory is the operator's own machine, which has `shop`."""

    def __init__(self, ctx):
        self.ctx, self.hosts = ctx, Peers(ctx)
        self.store = s3_mock.S3Mock(ctx, network.address(network.CLIENTS))
        self.directory = pathlib.Path(ctx.directory)
        self.setup = self.directory / "shop/host"
        self.steps = production_steps(self.hosts[1], self.store)
        self.archive_url = self.store.url("shop")
        self.mistakes = []  # those of year_mistakes.py that are not mended yet
        self.user = pwd.getpwnam(SERVICE_USER)
        self.tokens = {}  # name: a token that every host must accept
        self.former_tokens = []
        self.serial_numbers = itertools.count(1)
        self.exports = ""  # the variables of a client
        self.application = None

    def wait(self, condition, what):
        return self.hosts[1].wait(condition, 20, what, interval_s=POLL_S)

    # -- the manual

    def section(self, page, heading):
        text = read_document(self.hosts[1], "docs/" + page).split("# %s\n" % heading)[1].split("\n##")[0]
        return replaced(text, {"s3://acme-backups/shop": self.archive_url})

    def blocks(self, page, heading):
        return [body for language, _, body in blocks(self.section(page, heading)) if language == "sh"]

    def command(self, page, heading, words):
        """The section's first command with these words, for the service's data directory."""
        text = self.section(page, heading)
        lines = [line.removeprefix("$ ") for _, _, body in blocks(text) for line in body.splitlines()]
        line = next(line for line in lines + commands_in_prose(text) if words in line)
        return re.sub(r"--data-dir (D|data)\b", "--data-dir /var/lib/grizzly", line.split(" #")[0])

    # -- the operator

    def type_here(self, commands):
        return type_here(self.ctx, commands)

    def install(self, *hosts, commands=None):
        """Copies the operator's files to one host after the other, and installs them. That mends the host's files."""
        for host in hosts:
            self.await_settled(host)
            copy_setup(host)
            type_on(host, commands or self.steps["install"])
            self.await_settled(host)
            self.mistakes = [m for m in self.mistakes if m.host is not host or m.mend]

    def install_by_hand(self, host, name, with_owner=True):
        """As the reference describes for those with their own tools."""
        copy_setup(host)
        command = self.command("reference/setup.md", "Without the scripts", "sudo install ")
        command = edited(command, "setup/*", "host/" + name)
        type_on(host, command if with_owner else edited(command, "-o grizzly ", ""))

    def await_settled(self, host):
        self.wait(lambda: host.client().request("GET", "/ready?settled").http == 200, host.name + " to settle")

    @staticmethod
    @contextlib.contextmanager
    def editing_settings(directory):
        path = directory / "settings.json"
        settings = json.loads(path.read_text())
        yield settings
        path.write_text(json.dumps(settings, indent="\t"))

    def add_tokens(self):
        type_on(self.hosts[1], self.steps["add_tokens"])
        self.tokens = {name: (home(self.hosts[1]) / (name + ".token")).read_text().strip()
                       for name in ("shop", "migrations")}
        self.tokens["first"] = (self.setup / "token").read_text().strip()

    def await_backup(self):
        folder = "%s/%s/backups/" % (self.archive_url.split("/", 3)[3], self.hosts[1].status()["cluster"])
        self.wait(lambda: any(name.endswith(".json") for name in self.store.names(folder)), "a backup in " + folder)

    def replace_token(self, name, token):
        self.former_tokens.append(self.tokens[name])
        self.tokens[name] = token

    # -- the package

    @staticmethod
    def install_programs(host, build):
        releases.take(build, home(host) / "bin")

    def readable_variables(self):
        """The service's user may be unable to read the checkout, so it gets copies of the harness's files."""
        def copy(match):
            return shutil.copy(match[0], self.directory)
        environment = self.ctx.environment()
        return {name: re.sub(r"/[^:\s]+\.(supp|so)\b", copy, environment.get(name, ""))
                for name in ("LD_PRELOAD", "LSAN_OPTIONS", "TSAN_OPTIONS")}

    def prepare_host(self, host, build, variables):
        host.service_user = SERVICE_USER
        prepare_host(host)
        self.install_programs(host, build)
        host.variables.update(variables, PATH="%s/bin:%s" % (home(host), self.ctx.environment()["PATH"]))
        launcher = home(host) / "as-service"
        launcher.write_text('#!/bin/sh\ncd /\numask 077\nexec setpriv --reuid %d --regid %d --clear-groups '
                            'grizzly-supervisor "$@"\n' % (self.user.pw_uid, self.user.pw_gid))
        launcher.chmod(0o755)
        host.supervisor_bin = str(launcher)

    def go_to_production(self, build):
        """Follows the page with the programs in build. test_production.py runs the self-test and the rehearsals."""
        os.umask(0o022)
        for directory in (self.directory.parent, self.directory):
            directory.chmod(0o711)
        make_setup(self.ctx, self.steps)
        with self.editing_settings(self.setup) as settings:  # These only save time.
            settings.update(store=self.ctx.store_settings, drain_ms=500, heartbeat={"interval_ms": 250})
            settings["archive"]["interval_ms"] = 1000

        variables = self.readable_variables()
        for host in self.hosts:
            self.prepare_host(host, build, variables)
        install_on_all(self.hosts.all, self.steps["install"])
        self.hosts.wait_voters(*self.hosts)
        self.add_tokens()
        type_on(self.hosts[1], self.steps["connect"])
        self.exports = "".join(re.findall(r"(?m)^export .*\n", self.steps["connect"]))
        self.exports = edited(self.exports, "/etc/grizzly", str(self.setup))
        self.await_backup()
