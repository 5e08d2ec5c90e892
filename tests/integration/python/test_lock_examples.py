"""Runs the job queues of the manual."""
import subprocess

from support.documents import blocks, read_document
from support.driver import connect_parallel
from support.harness import scenario
from support.npm import client_environment, provide_clients
from support.python_tools import run_python

DJANGO_MODEL = """
import django.conf
from django.db import models

django.conf.settings.configure(DATABASES={"default": {"ENGINE": "grizzlydb.django"}})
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


def example_with(c, page, text):
    example, = (body for _, _, body in blocks(read_document(c, "docs/develop/%s.md" % page)) if text in body)
    return example


def create_queue(c):
    c.ok(example_with(c, "locks", "CREATE TABLE job") + "INSERT INTO job(recipient) VALUES ('ann'), ('bob'), ('cem')")


def run_node(c, program):
    provide_clients(c.ctx)
    return subprocess.check_output(["node", "--input-type=module"], text=True, cwd=c.ctx.directory,
                                   input=program.replace(":8080", ":%d" % c.port), env=client_environment(c))


def python_worker(c, model, example):
    url = client_environment(c)["GRIZZLY_URL"] + "/read-committed/"
    return run_python(c, "-c", model + example + "send = print\nwhile work_once(): pass", GRIZZLY_URL=url).stdout


def node_worker(c, _, example):
    recipe = example_with(c, "../start/connect", "createClient")
    client = recipe.split("async function")[0].replace(":8079", ":8080/parallel/")
    return run_node(c, client + example + "const send = console.log; while (await workOnce());")


@scenario(timeout_s=120, replicas=0, cases={
    "javascript": ("locks", node_worker, None),
    "django": ("python", python_worker, DJANGO_MODEL),
    "sqlalchemy": ("sqlalchemy", python_worker, SQLALCHEMY_MODEL)})
def a_worker_skips_a_locked_job_in(c, page, worker, model):
    create_queue(c)
    with connect_parallel(c) as other_worker:
        other_worker.execute("SELECT * FROM job WHERE id = 1 FOR UPDATE")
        assert worker(c, model, example_with(c, page, "send(job.recipient)")).split() == ["bob", "cem"]
    assert c.query("SELECT state FROM job ORDER BY id").rows == [["new"], ["done"], ["done"]]


@scenario(timeout_s=120, replicas=0, settings={"query": {"turn_ms": 60000}})
def four_clients_at_the_recipes_url_do_each_job_and_sell_each_item_once(c):
    create_queue(c)
    c.ok("""INSERT INTO job(recipient) SELECT value FROM generate_series(1, 37);
            CREATE TABLE items(id INTEGER PRIMARY KEY, stock); INSERT INTO items VALUES (7, 3)""")
    client = example_with(c, "../start/connect", "createClient").split("async function")[0].replace(":8079", ":8080")
    printed = run_node(c, client + example_with(c, "locks", "send(job.recipient)") + """
        const send = console.log;
        async function sell() { %s }
        await Promise.all([1, 2, 3, 4].map(async () => { await sell(); while (await workOnce()); }));
        """ % example_with(c, "transactions", "stock - 1"))
    assert len(printed.split()) == len(set(printed.split())) == 40
    assert c.query("SELECT DISTINCT state FROM job").rows == [["done"]]
    assert c.query("SELECT stock FROM items").value == 0


@scenario(timeout_s=120, replicas=0)
def the_queue_without_locks_works_with_the_rust_driver(c):
    create_queue(c)
    printed = run_node(c, """
        import Database from "libsql";
        const db = new Database(process.env.GRIZZLY_URL, { authToken: process.env.GRIZZLY_TOKEN });
        for (let job; [job] = db.prepare(`%s`).all(), job;) console.log(job.recipient);
        """ % example_with(c, "locks", "RETURNING"))
    assert printed.split() == ["ann", "bob", "cem"]
    assert c.query("SELECT DISTINCT state FROM job").rows == [["running"]]
