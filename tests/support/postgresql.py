"""A scratch PostgreSQL server, which listens only on a socket in its own directory."""
import contextlib
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import tempfile


def find_programs(ctx, directory):
    """The directory of the programs that scripts/run-tests.sh has fetched, or else of the system's."""
    prefix = pathlib.Path(ctx.source_dir, "build-tools", "postgresql")
    if prefix.exists():  # The server's user may have no access to the checkout.
        prefix = shutil.copytree(prefix, directory / "usr", ignore=shutil.ignore_patterns("bitcode", "locale", "doc"))
    else:
        prefix = pathlib.Path("/usr")
    found = sorted(prefix.glob("lib/postgresql/*/bin/initdb"))
    if not found:
        ctx.skip("PostgreSQL is not installed; scripts/run-tests.sh fetches it")
    return found[-1].parent


@contextlib.contextmanager
def postgresql(c):
    """Yields the environment of the cluster c, with the variables that lead psql to the server."""
    with tempfile.TemporaryDirectory(prefix="grizzly-postgresql-") as directory:
        programs = find_programs(c.ctx, pathlib.Path(directory))
        env = {name: value for name, value in c.environment().items() if not name.startswith("PG")}
        env.update(PATH="%s:%s" % (programs, env["PATH"]), PGHOST=directory, PGDATA=directory + "/data",
                   PGUSER="postgres", LC_ALL="C.UTF-8")
        with open(os.path.join(c.ctx.directory, "postgresql.out"), "wb") as log:
            options = {"env": env, "cwd": directory, "stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            if os.getuid() == 0:  # PostgreSQL refuses to run as root.
                nobody = pwd.getpwnam("nobody")
                os.chown(directory, nobody.pw_uid, nobody.pw_gid)
                options.update(user=nobody.pw_uid, group=nobody.pw_gid, extra_groups=[])
            subprocess.run(["initdb", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync"],
                           check=True, **options)
            with subprocess.Popen(["postgres", "-F", "-h", "", "-k", directory, "--jit=off"], **options) as server:
                try:
                    c.wait(lambda: subprocess.run(["pg_isready"], check=False, **options).returncode == 0, 30,
                           "PostgreSQL to start")
                    yield env
                finally:
                    server.send_signal(signal.SIGINT)
