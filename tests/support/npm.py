"""Installs the npm packages of tests/clients for the scenarios that use them."""
import fcntl
import filecmp
import os
import re
import shutil
import subprocess
import sys

INSTALL = ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline", "--fetch-retries=0",
           "--fetch-timeout=30000", "--engine-strict"]
INSTALL_S = 300
NO_NETWORK = r"\b(ENOTFOUND|EAI_AGAIN|ECONN\w+|ETIMEDOUT|E\w+UNREACH|ERR_SOCKET_TIMEOUT|FETCH_ERROR|E40[13]|E5\d\d)\b"


def need(ctx, program):
    if shutil.which(program) is None:
        ctx.skip("%s is not installed" % program)


def client_environment(c, node=None):
    """For a program that uses tests/clients/cluster.mjs. It outlives the cluster's hosts."""
    port = c.node_port(node) if node else c.port
    url = "%s://%s:%d" % ("https" if c.tls else "http", c.program_address(), port)
    kept = {name: value for name, value in c.ctx.environment().items()
            if name != "LD_PRELOAD" and not name.lower().endswith("_proxy")}
    return dict(kept, GRIZZLY_URL=url, GRIZZLY_TOKEN=c.token, DATA_DIR=c.data_dir)


def install(source_dir, place):
    """Installs the packages unless they are there. Without the registry or a current Node.js, it returns the reason."""
    sources = os.path.join(source_dir, "tests", "clients")
    wanted, installed = os.path.join(sources, "package-lock.json"), os.path.join(place, "node_modules", ".installed")
    os.makedirs(place, exist_ok=True)
    with open(os.path.join(place, "lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if os.path.exists(installed) and filecmp.cmp(wanted, installed, shallow=False):
            return None
        for name in ("package.json", "package-lock.json"):
            shutil.copyfile(os.path.join(sources, name), os.path.join(place, name))
        try:
            done = subprocess.run(INSTALL, cwd=place, capture_output=True, text=True, timeout=INSTALL_S, check=False)
        except FileNotFoundError:
            return "npm is not installed"
        except subprocess.TimeoutExpired:
            return "npm did not get the clients within %d s" % INSTALL_S
        if 'Required: {"node":">=26"}' in done.stderr:
            return "the clients need Node.js 26 or later"
        unreachable = re.search(NO_NETWORK, done.stderr)
        if done.returncode != 0 and unreachable:
            return "npm cannot reach its registry (%s)" % unreachable.group()
        assert done.returncode == 0, done.stderr[-3000:]
        shutil.copyfile(wanted, installed)
    return None


def provide_clients(ctx):
    """Puts tests/clients and its packages into the scenario's directory."""
    need(ctx, "npm")
    place = os.environ.get("GRIZZLY_TESTS_NPM") or os.path.join(ctx.build_dir, "build-npm")
    failure = install(ctx.source_dir, place)
    if failure:
        ctx.skip(failure)
    if not os.path.exists(os.path.join(ctx.directory, "node_modules")):
        os.symlink(os.path.join(place, "node_modules"), os.path.join(ctx.directory, "node_modules"))
        shutil.copytree(os.path.join(ctx.source_dir, "tests", "clients"), os.path.join(ctx.directory, "clients"))


if __name__ == "__main__":
    sys.exit(install(*sys.argv[1:]))
