"""SQLAlchemy and Alembic with the dialects of grizzlydb: the programs in tests/clients/sqlalchemy."""
import os
import subprocess

from support import certs
from support.group import Group
from support.harness import scenario
from support.python_tools import need_python, python_environment, run_python

# A busy machine must not end a wait for rows. So a transaction that a program forgets makes the scenario fail.
PATIENT = {"query": {"turn_ms": 600000}}


def program(c, name):
    return os.path.join(c.ctx.source_dir, "tests", "clients", "sqlalchemy", name)


def run(c, name, *words, **variables):
    done = run_python(c, program(c, name), *words, **variables)
    assert done.stdout.splitlines()[-1].startswith("ok"), done.stdout
    return done


@scenario(timeout_s=120, replicas=0, settings=PATIENT, cases={"sync": ("blocking.py",), "async": ("asynchronous.py",)})
def core_and_orm_work(c, name):
    assert run(c, name).stderr == ""


@scenario(timeout_s=120, replicas=0, settings=PATIENT, long=["async", "lost", "alembic", "foreign_keys"],
          cases={"implicit_autocommit": ("implicit_autocommit.py",), "sync": ("blocking.py",),
                 "async": ("asynchronous.py",), "lost": ("lost.py",), "alembic": ("migrations.py", "generic"),
                 "foreign_keys": ("foreign_keys.py",)})
def version_1_4_works(c, *words):
    run(c, *words, environment="analysts")


@scenario(timeout_s=120, replicas=0)
def urls_connect_or_get_a_clear_error(c):
    run(c, "addresses.py")


@scenario(timeout_s=120, start=False)
def tls_is_set_in_the_url_or_connect_args(ctx):
    need_python(ctx)
    c = certs.prepare(ctx, tls=dict(certs.CLIENTS, client_certificates="required"))
    client = os.path.join(certs.certs_of(c), "client")
    c.tls = certs.trusting(certs.certs_of(c), client)
    run(c.start(), "addresses.py", "tls", CERTS=certs.certs_of(c))
    run(c, "asynchronous.py", "a_large_result_outlives_its_connection",
        URL_OPTIONS="?ca_file=%s/ca.pem&cert_file=%s.pem&key_file=%s.key" % (certs.certs_of(c), client, client))


@scenario(timeout_s=120, replicas=0, cases={"sync": ("generic",), "async": ("async",)})
def alembic_rebuilds_parents_and_keeps_their_children(c, template):
    run(c, "migrations.py", template)


@scenario(timeout_s=120, start=False)
def partitioned_tables_get_their_ids_and_outlast_alembic(ctx):
    need_python(ctx)
    run(Group(ctx)[2], "partitions.py")


@scenario(timeout_s=120, long=["version_1_4"], cases={
    "sync": ("blocking", "python"), "async": ("asynchronous", "python"), "version_1_4": ("blocking", "analysts")})
def an_open_session_outlives_its_master(c, check, environment):
    python = need_python(c.ctx, environment)
    with subprocess.Popen([python, program(c, "failover.py"), check], env=python_environment(c), text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        for _ in range(2):
            line = process.stdout.readline()
            assert line == "kill\n", line + process.stdout.read()
            c.wait_all_up()
            c.kill(c.master())
            print(file=process.stdin, flush=True)
        assert process.stdout.read() == "ok %s\n" % check
    assert c.query("SELECT name, title FROM author JOIN book ON author.id = author_id ORDER BY title").rows == [
        ["a", "before"], ["a", "between"]]


@scenario(timeout_s=120, replicas=0)
def a_caught_error_does_not_hide_a_lost_transaction(c):
    run(c, "lost.py")


@scenario(timeout_s=120, start=False, cases={"cluster": (False,), "group": (True,)}, long=True,
          full_only={"group": "only another server for the same driver"})
def pragma_foreign_keys_works_as_on_a_file_in_a(ctx, is_group):
    need_python(ctx)
    run(Group(ctx)[2] if is_group else ctx.cluster(replicas=0).start(), "foreign_keys.py")


REPEAT_BEGIN = """
import grizzlydb, sqlalchemy

holder, engine = grizzlydb.connect(), sqlalchemy.create_engine("grizzly://")
sqlalchemy.event.listen(engine, "connect", lambda connection, _: connection.execute("PRAGMA busy_timeout = 10"))
for has_read in False, True:
    holder.execute("BEGIN IMMEDIATE")
    with engine.begin() as db:
        if has_read:
            db.exec_driver_sql("SELECT n FROM t").all()
        for _ in range(2):
            try:
                db.exec_driver_sql("BEGIN IMMEDIATE")
            except sqlalchemy.exc.OperationalError as error:
                print("locked" if "database is locked" in str(error) else error)
        holder.commit()
        db.exec_driver_sql("BEGIN IMMEDIATE")
        db.exec_driver_sql("INSERT INTO t VALUES (1)")
"""


@scenario(timeout_s=120, replicas=0, settings=PATIENT)
def a_program_can_repeat_a_begin_that_was_locked_out(c):
    c.ok("CREATE TABLE t(n)")
    done = run_python(c, "-c", REPEAT_BEGIN)
    assert (done.stdout.split(), done.stderr) == (["locked"] * 4, "")
    assert c.query("SELECT count(*) FROM t").value == 2
