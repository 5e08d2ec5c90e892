"""A program keeps its locks for as long as it lives, and loses them soon after."""
import gc
import os
import subprocess
import sys

from support import certs, tokens
from support.driver import connect_parallel, grizzlydb, rows, url_of
from support.group import Group
from support.harness import scenario
from support.hrana import HranaError, fails, open_stream
from support.python_tools import need_python, python_environment, run_python

TABLE = "CREATE TABLE job(id INTEGER PRIMARY KEY); INSERT INTO job VALUES (1), (2)"
LOCK = "SELECT id FROM job WHERE id = %d FOR UPDATE"
ADVISORY = "SELECT id FROM job WHERE id = %d /*grizzly FOR UPDATE*/"
LEASE_MS = 1500

# The child outlives its parent, with a lock of its own.
FORKING_PROGRAM = """
import os, sys, grizzlydb.heartbeats
grizzlydb.heartbeats.LEASE_MS = int(sys.argv[2])

def lock(key):
    db = grizzlydb.connect()
    db.execute("BEGIN")
    db.execute(sys.argv[1] % key)
    return db

first = lock(1)
if os.fork() == 0:
    second = lock(2)
    print("locked", flush=True)
sys.stdin.read()
"""


def parallel(c, **options):
    return open_stream(c, prefix="/parallel/v3", **options)


def is_free(c, key):
    try:
        return parallel(c).value(LOCK % key + " NOWAIT") == key
    except HranaError as error:
        assert error.code == "SQLITE_BUSY", error
        return False


def await_free(c, key):
    c.wait(lambda: is_free(c, key), 20, "the lock to end", interval_s=0.1)


def outlast_a_lease(c, lease_ms):
    witness = parallel(c)
    witness.fields["lease_ms"] = lease_ms
    c.ok("INSERT OR IGNORE INTO job VALUES (9)")
    witness.run("BEGIN", LOCK % 9)
    await_free(c, 9)


def kill_a_holder(c, sql, path="/parallel"):
    c.ok(TABLE)
    lease_ms = LEASE_MS * c.ctx.slow
    environment = os.environ | {"GRIZZLY_URL": url_of(c) + path, "GRIZZLY_TOKEN": c.token,
                                "PYTHONPATH": os.path.dirname(grizzlydb.__path__[0])}
    with subprocess.Popen([sys.executable, "-B", "-c", FORKING_PROGRAM, sql, str(lease_ms)], env=environment,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as parent:
        assert parent.stdout.readline() == b"locked\n"
        outlast_a_lease(c, lease_ms)
        assert not is_free(c, 1)
        parent.kill()
        await_free(c, 1)
        assert not is_free(c, 2)


@scenario(replicas=0, cases={"explicit": (LOCK,), "advisory": (ADVISORY,),
                             "write": ("DELETE FROM job WHERE id = %d", "/read-committed")})
def only_a_killed_process_loses_its_lock(c, sql, path="/parallel"):
    kill_a_holder(c, sql, path)


@scenario(start=False, cases={"explicit": (2, LOCK), "advisory": (1, ADVISORY)})
def the_same_holds_in_a_group_with(ctx, router, sql):
    kill_a_holder(Group(ctx, settings={"query": {"turn_ms": 100}})[router], sql)


@scenario(replicas=0, cases={"gevent": ("gevent",), "asyncio": ("asyncio",)})
def a_blocked_event_loop_keeps_its_lock(c, loop):
    if run_python(c, "-c", "import " + loop, check=False).returncode != 0:
        c.ctx.skip("needs gevent, which scripts/run-tests.sh fetches with micromamba")
    c.ok(TABLE)
    lease_ms = LEASE_MS * c.ctx.slow
    environment = python_environment(c, GRIZZLY_URL=url_of(c) + "/parallel/")
    path = os.path.join(c.ctx.source_dir, "tests", "clients", "python", "blocked_loop.py")
    with subprocess.Popen([need_python(c.ctx), path, loop, str(lease_ms)], env=environment,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as program:
        assert program.stdout.readline() == b"locked\n", program.communicate()
        outlast_a_lease(c, lease_ms)
        assert not is_free(c, 1)
        output = program.communicate()[0].decode(errors="replace")
        assert not output and program.returncode == 0, "exit code %d: %s" % (program.returncode, output)


@scenario(start=False)
def heartbeats_pass_tls_and_a_replica_until_the_connection_is_garbage(ctx):
    c = certs.serve(ctx, replicas=2, query={"stream_idle_ms": LEASE_MS * ctx.slow})
    c.ok(TABLE)
    transport = grizzlydb.Transport(url_of(c, c.replicas()[0]) + "/parallel/", c.token, context=c.tls)
    db = grizzlydb.connect(transport=transport)  # With a borrowed transport, it sends no last ROLLBACK.
    db.execute("BEGIN")
    assert rows(db, LOCK % 1) == [(1,)]
    outlast_a_lease(c, None)
    assert not is_free(c, 1)
    del db
    gc.collect()
    await_free(c, 1)


@scenario(replicas=0, settings={"query": {"turn_ms": 500}})
def heartbeats_do_not_keep_ordinary_claims(c):
    c.ok(TABLE)
    db = connect_parallel(c)
    db.execute("BEGIN")
    db.execute(ADVISORY % 1)
    parallel(c).run("BEGIN", "DELETE FROM job WHERE id = 1", "COMMIT")
    assert c.query("SELECT id FROM job").rows == [[2]]


@scenario(replicas=0)
def a_heartbeat_needs_the_token_and_leaves_the_baton_valid(c):
    c.ok(TABLE)
    token = tokens.add(c, "other", "write")
    own, foreign, sender = parallel(c), parallel(c, token=token), parallel(c)
    for key, stream in enumerate((own, foreign), 1):
        stream.fields["lease_ms"] = LEASE_MS * c.ctx.slow
        stream.run("BEGIN", LOCK % key)
    sender.fields["heartbeats"] = [own.baton, foreign.baton, "no baton"]
    c.wait(lambda: sender.pipeline() == [] and is_free(c, 2), 20, "the lease to end", interval_s=0.1)
    own.run("COMMIT")
    with fails("STREAM_EXPIRED"):
        foreign.run("COMMIT")
    for sender.fields in {"heartbeats": [1]}, {"heartbeats": "a"}, {"lease_ms": 0}, {"is_replay": 1}:
        with fails("BAD_REQUEST", http=400):
            sender.pipeline()


@scenario(replicas=0)
def a_revoked_token_loses_its_locks(c):
    c.ok(TABLE)
    parallel(c, token=tokens.add(c, "worker", "write")).run("BEGIN", LOCK % 1)
    assert not is_free(c, 1)
    tokens.check_success(tokens.token_command(c, "revoke", "worker"))
    await_free(c, 1)
