"""The hosts of docs/start/production.md, on which an operator types the manual's commands for a year.

Unlike in service_hosts.py, each host has its own programs, `systemctl` starts and stops the service, and the service
runs as another user than the operator, because a file's owner is one of the things that operators forget.
"""
import contextlib
import json
import os
import pathlib
import pwd
import re
import shutil

from support import network, releases, s3_mock
from support.documents import blocks, commands_in_prose, read_document
from support.peers import Peers
from support.service_hosts import (copy_setup, home, localized, mount_empty_disk, production_page, replaced,
                                   start_service, type_in, type_on)

SERVICE_USER = "nobody"
POLL_S = 0.2
SYSTEMCTL = re.compile(r"(?m)^sudo systemctl (start|stop|enable --now) grizzly\n")


def edited(text, old, new):
    """Fails if the manual no longer has the words that the test changes."""
    assert old in text
    return text.replace(old, new)


class Site:
    """The scenario's directory is the operator's own machine, which has `setup` and `certs`."""

    def __init__(self, ctx):
        self.ctx, self.hosts = ctx, Peers(ctx)
        self.store = s3_mock.S3Mock(ctx, network.address(network.CLIENTS))
        self.directory = pathlib.Path(ctx.directory)
        self.setup = self.directory / "setup"
        self.user = pwd.getpwnam(SERVICE_USER)
        self.tokens = {}  # name: a token that every host must accept
        self.former_tokens = []
        self.exports = ""  # the variables of a client
        self.application = None

    def wait(self, condition, what):
        return self.hosts[1].wait(condition, 20, what, interval_s=POLL_S)

    # -- the manual

    def section(self, page, heading):
        text = read_document(self.hosts[1], "docs/" + page).split("# %s\n" % heading)[1].split("\n##")[0]
        return replaced(text, {"acme-backups": self.store.bucket})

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
        return type_in(commands, self.directory, self.ctx.environment())

    def type_on(self, host, commands):
        output = ""
        for part in SYSTEMCTL.split(commands):
            if part == "stop":
                self.stop_service(host)
            elif part in ("start", "enable --now"):
                self.start_service(host)
            elif part:
                output += type_on(host, replaced(part, {"-o grizzly": "-o " + SERVICE_USER,
                                                        "/var/log/grizzly": home(host) / "log"}))
        return output

    def copy_to(self, host, *names):
        for name in names:
            (home(host) / "setup" / name).write_text(localized(host, (self.setup / name).read_text()))

    @staticmethod
    @contextlib.contextmanager
    def editing_settings(directory):
        path = directory / "setup" / "settings.json"
        settings = json.loads(path.read_text())
        yield settings
        path.write_text(json.dumps(settings, indent="\t"))

    def replace_token(self, name, token):
        self.former_tokens.append(self.tokens[name])
        self.tokens[name] = token

    # -- the package and systemd

    @staticmethod
    def install_programs(host, build):
        releases.take(build, home(host) / "bin")

    def start_service(self, host):
        type_on(host, "chown -RHh --from=root %s: /var/lib/grizzly log" % SERVICE_USER)  # as ExecStartPre does
        host.variables["GRIZZLY_OPTIONS"] = type_on(host, '. /etc/default/grizzly; printf %s "$GRIZZLY_OPTIONS"')
        start_service(host)

    def stop_service(self, host):
        host.supervisor.terminate()
        assert host.supervisor.wait(60 * self.ctx.patience) == 0
        host.supervisor = None

    def readable_variables(self):
        """The service's user may be unable to read the checkout, so it gets copies of the harness's files."""
        def copy(match):
            return shutil.copy(match[0], self.directory)
        environment = self.ctx.environment()
        return {name: re.sub(r"/[^:\s]+\.(supp|so)\b", copy, environment.get(name, ""))
                for name in ("LD_PRELOAD", "LSAN_OPTIONS", "TSAN_OPTIONS")}

    def prepare_host(self, host, build, variables):
        copy_setup(host)
        mount_empty_disk(host)
        self.install_programs(host, build)
        host.variables.update(variables, PATH="%s/bin:%s" % (home(host), self.ctx.environment()["PATH"]))
        launcher = home(host) / "as-service"
        launcher.write_text('#!/bin/sh\ncd /\numask 077\nexec setpriv --reuid %d --regid %d --clear-groups '
                            'grizzly-supervisor "$@"\n' % (self.user.pw_uid, self.user.pw_gid))
        launcher.chmod(0o755)
        host.supervisor_bin = str(launcher)

    def go_to_production(self, build):
        """Follows the page with the programs in build. test_production.py runs the self-test and the rehearsals."""
        page = production_page(self.hosts[1], self.store)
        prepare, install, add_tokens, connect = [body for _, _, body in blocks(page)][:4]
        os.umask(0o022)
        for directory in (self.directory.parent, self.directory):
            directory.chmod(0o711)
        (self.directory / "scripts").symlink_to(pathlib.Path(self.ctx.source_dir, "scripts"))
        self.type_here(prepare)
        with self.editing_settings(self.directory) as settings:  # These only save time.
            settings.update(store=self.ctx.store_settings, drain_ms=500, heartbeat={"interval_ms": 250})
            settings["archive"]["interval_ms"] = 1000

        variables = self.readable_variables()
        for host in self.hosts:
            self.prepare_host(host, build, variables)
            self.type_on(host, re.sub(r".* selftest .*\n", "", install))
        self.hosts.wait_voters(*self.hosts)
        self.type_on(self.hosts[1], add_tokens + connect)
        self.exports = "".join(re.findall(r"(?m)^export .*\n", connect))
        self.tokens = {name: (home(self.hosts[1]) / (name + ".token")).read_text().strip()
                       for name in ("shop", "migrations")}
        self.tokens["first"] = (self.setup / "token").read_text().strip()
        self.wait(lambda: any(name.endswith(".json") for name in self.store.names("/backups/")), "the first backup")
