"""Runs the examples of docs/develop/locks.md."""
import subprocess

from support.documents import blocks, read_document
from support.driver import connect, rows
from support.harness import scenario
from support.npm import client_environment, provide_clients
from support.python_tools import run_python

DJANGO_MODEL = """
import django.conf
from django.db import models

django.conf.settings.configure(DATABASES={
    "default": {"ENGINE": "grizzlydb.django", "OPTIONS": {"isolation_level": "READ COMMITTED"}}})
django.setup()

class Job(models.Model):
    recipient, state = models.TextField(), models.TextField()

    class Meta:
        app_label, db_table = "mail", "job"
"""
SQLALCHEMY_MODEL = """
from sqlalchemy import orm

class Job(orm.declarative_base()):
    __tablename__ = "job"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    recipient: orm.Mapped[str]
    state: orm.Mapped[str]
"""


def python_worker(c, model, example):
    return run_python(c, "-c", model + example + "send = print\nwhile work_once(): pass").stdout


def node_worker(c, _, example):
    provide_clients(c.ctx)
    program = example + "const send = console.log; while (await workOnce());"
    return subprocess.check_output(["node", "--input-type=module"], input=program, text=True, cwd=c.ctx.directory,
                                   env=client_environment(c))


@scenario(timeout_s=120, replicas=0, cases={
    "javascript": ("JavaScript", node_worker, None),
    "django": ("Django", python_worker, DJANGO_MODEL),
    "sqlalchemy": ("SQLAlchemy", python_worker, SQLALCHEMY_MODEL)})
def a_worker_skips_a_locked_job_in(c, heading, worker, model):
    page = read_document(c, "docs/develop/locks.md")
    schema, cancel, take_long_job = (body for language, _, body in blocks(page) if language == "sql")
    _, _, example = blocks(page.split("\n### %s\n" % heading)[1])[0]
    db = connect(c, isolation_level=None)
    db.executescript(schema + cancel)
    with connect(c) as other_worker:
        other_worker.execute("SELECT * FROM job WHERE id = 1 FOR UPDATE")
        assert worker(c, model, example).split() == ["bob", "cem"]
        assert rows(db, take_long_job) == []
    assert rows(db, take_long_job) == [(1, "ann")]
    assert rows(db, "SELECT state FROM job ORDER BY id") == [("running",), ("done",), ("done",), ("cancelled",)]
