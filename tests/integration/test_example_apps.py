"""The applications in examples/, started by the commands of their READMEs and used through their pages."""
import concurrent.futures
import contextlib
import html
import json
import os
import re
import shutil
import signal
import subprocess

from support.cluster import Ports
from support.documents import blocks, checkout, read_document
from support.harness import scenario
from support.lock_replays import kill_master
from support.npm import provide_clients
from support.proxy import Proxy
from support.python_tools import need_python, package_path, run_python
from support.visitor import Visitor

APPLICATIONS = {"django": ("django", "tickets_"), "node": ("node", "")}  # the folder, and the prefix of the tables
NAME = "<b>\"Bø\" & O'Hara</b>"


def install(c, name, directory):
    """Stands in for the README's first block, with the tests' own packages. It returns the environment."""
    shutil.copytree(os.path.join(c.ctx.source_dir, "examples"), os.path.join(directory, "examples"),
                    ignore=shutil.ignore_patterns("node_modules"))
    environment = {**c.environment(), "LD_PRELOAD": "", "PYTHONPATH": package_path(c.ctx.source_dir, directory)}
    if name == "django":
        environment["PATH"] = os.path.dirname(need_python(c.ctx)) + os.pathsep + environment["PATH"]
    else:
        provide_clients(c.ctx)
    return environment


@contextlib.contextmanager
def application(c, name, has_local_proxy=False):
    """Yields a visitor, and the proxy between the application and the cluster."""
    directory, ports, proxy = checkout(c), Ports(0), Proxy((c.address, c.port))
    environment, visitor = install(c, name, directory), Visitor(c.ctx, ports.base)
    _, commands, *more = (body for _, _, body in blocks(read_document(c, "examples/%s/README.md" % name)))
    if has_local_proxy:
        address = "127.0.0.1:%d" % (ports.base + 1)
        commands = re.sub(r".*server.js\n", "", commands) + more[0]
        commands = commands.replace("127.0.0.1:8079", address).replace(" &\n", " --listen %s &\n" % address)
    commands = re.sub(r"\b[38]000\b", str(ports.base), commands).replace("http://127.0.0.1:8080", proxy.url)
    with open(os.path.join(c.ctx.directory, "application.out"), "wb") as log:
        shell = subprocess.Popen(["bash", "-ec", commands], cwd=directory, env=environment, stdin=subprocess.DEVNULL,
                                 stdout=log, stderr=log, start_new_session=True)
    try:
        c.wait(lambda: shell.poll() is not None or visitor.open("/"), 60, "the application")
        assert shell.poll() is None, "the README's commands have failed"
        yield visitor, proxy
    finally:
        if shell.poll() is None:
            os.killpg(shell.pid, signal.SIGKILL)
            shell.wait()
        proxy.close()
        ports.release()


def seats(c, prefix):
    """Those of the first event that are left, and those that are booked."""
    return c.query(f"SELECT seats_left, (SELECT total(seats) FROM {prefix}booking) FROM {prefix}event").rows[0]


@scenario(start=False, timeout_s=120, cases=APPLICATIONS)
def each_seat_is_sold_once(ctx, name, prefix):
    c = ctx.cluster(replicas=0, settings={"query": {"turn_ms": 60000}})
    with application(c, name) as (visitor, _):
        form = visitor.home()
        for invalid in {"name": " "}, {"name": "x" * 101}, {"seats": -1}, {"seats": 1.5}, {"seats": 9}, {"id": "x"}:
            assert visitor.submit(form, **{"name": "Bo", **invalid})[0] == 400, invalid
        assert visitor.open("/bookings/00000000-0000-0000-0000-000000000000")[0] == 404

        for _ in range(2):
            status, page = visitor.submit(form, name=NAME, seats=3)
            assert status == 200 and "Booked for %s: 3" % html.escape(NAME) in page
        status, page = visitor.submit(form, name=NAME, seats=4)
        assert status == 409 and "another booking" in page and html.escape(NAME) in page
        assert "Seats left: 7" in visitor.home()

        with concurrent.futures.ThreadPoolExecutor(5) as pool:
            statuses = pool.map(lambda _: visitor.submit(visitor.home(), name="Bo", seats=2)[0], range(5))
        assert sorted(statuses) == [200, 200, 200, 409, 409]
        assert seats(c, prefix) == [1, 9]


@scenario(start=False, timeout_s=120, cases=APPLICATIONS)
def a_form_can_be_sent_again_after_a_failure(ctx, name, prefix):
    def lose_response(request):
        request.forward()

    def fail_over_and_sell_out(_):
        c.kill(c.master())
        c.wait_writable()
        c.ok(f"UPDATE {prefix}event SET seats_left = seats_left - 8")

    c = ctx.cluster(replicas=2)
    with application(c, name) as (visitor, proxy):
        form = visitor.home()
        commits = proxy.intercept(b"COMMIT", lose_response)
        status, page = visitor.submit(form, name=NAME, seats=2)
        if name == "node":  # Django's driver finds out the outcome by itself.
            assert status == 503 and "may or may not" in page
            status, page = visitor.submit(page)
        assert commits and status == 200 and seats(c, prefix) == [8, 2]

        proxy.intercept(b"INSERT INTO", fail_over_and_sell_out)
        status, page = visitor.submit(visitor.home(), name="Bo")
        assert status == 503 and "may or may not" in page
        status, page = visitor.submit(page)
        assert status == 409 and "Not enough seats" in page
        assert seats(c, prefix) == [0, 2]


@scenario(start=False, timeout_s=120, long=True)
def node_example_books_once_through_the_proxy(ctx):
    def lose_response_and_master(request):
        request.forward()
        kill_master(c)

    c = ctx.cluster(replicas=2)
    with application(c, "node", has_local_proxy=True) as (visitor, relay):
        c.wait(lambda: visitor.open("/")[0] == 200, 20, "the proxy to listen")
        commits = relay.intercept(b"COMMIT", lose_response_and_master)
        status, page = visitor.submit(visitor.home(), name="Bo", seats=2)
        assert commits and status == 200 and "Booked for Bo: 2" in page
        assert seats(c, "") == [8, 2]


@scenario(replicas=0)
def django_migrations_match_the_models(c):
    done = run_python(c, "-B", c.ctx.source_dir + "/examples/django/manage.py", "makemigrations", "--check")
    assert "No changes detected" in done.stdout


@scenario(start=False, no_asan="runs none of our programs")
def node_example_locks_the_tested_driver(ctx):
    c = ctx.cluster()  # never started
    example, tested = (json.loads(read_document(c, folder + "/package-lock.json"))["packages"]
                       for folder in ("examples/node", "tests/clients"))
    assert example[""]["dependencies"].items() <= tested[""]["dependencies"].items()
    assert not any("resolved" in package for package in example.values()), "the lock file names a registry"
