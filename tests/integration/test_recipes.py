"""Follows each recipe of docs/start/connect.md, and kills the master before its program commits.

The tests' own packages stand in for those that a recipe installs. The suite fetches no Go modules, so that recipe runs
only if GRIZZLY_TESTS_GO_DRIVER names a directory with the source of its driver.
"""
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import threading

from support.cluster import Ports
from support.documents import FENCE, chapter, checkout, read_document
from support.harness import scenario
from support.java import driver_jar
from support.lock_replays import kill_master
from support.npm import need, provide_clients
from support.proxy import Proxy
from support.python_tools import need_python, package_path

INSTALLATION = re.compile(r"^(python3 -m venv |pip install |npm init |make -C |export CLASSPATH=).*\n", re.M)
GO_FROM_DIRECTORY = r'go mod edit -require \1@v0.0.0 -replace \1="$GRIZZLY_TESTS_GO_DRIVER"'
# The heading, the table, and a part of the request that would commit the visit.
RECIPES = {"django": ("Django", "shop_visit", b"COMMIT"), "sqlalchemy": ("SQLAlchemy", "visit", b"COMMIT"),
           "javascript": ("JavaScript", "visit", b"COMMIT"), "go": ("Go", "visit", b"COMMIT"),
           "java": ("Java", "visit", b"COMMIT")}
# A recipe works at the other URLs if only its path changes.
PATHS = {"": "", "_parallel": "/parallel/", "_read_committed": "/read-committed/"}
CASES = {name + suffix: (*recipe, path) for name, recipe in RECIPES.items() for suffix, path in PATHS.items()}
CASES["http"] = ("Plain HTTP", "visit", b"/home", "")
QUICK_CASES = {"django", "sqlalchemy", "javascript", "http"}


def as_script(text):
    """A block in another language than sh goes into the file that the text before it names."""
    script = ""
    for block in FENCE.finditer(text):
        language, _, body = block.groups()
        if language == "sh":
            script += re.sub(r"go get (\S+)", GO_FROM_DIRECTORY, INSTALLATION.sub("", body))
        else:
            name = text[:block.start()].split("`")[-2]
            script += "cat >> %s <<'END'\n%sEND\n" % (name, body)
    return script


def environment_for(c, heading):
    ctx, environment = c.ctx, {**c.environment(), "LD_PRELOAD": ""}
    if heading in ("Django", "SQLAlchemy"):
        environment["PATH"] = os.path.dirname(need_python(ctx)) + os.pathsep + environment["PATH"]
        environment["PYTHONPATH"] = package_path(ctx.source_dir, ctx.directory)
    elif heading == "JavaScript":
        provide_clients(ctx)
    elif heading == "Java":
        environment["CLASSPATH"] = str(driver_jar(ctx))
    elif heading == "Go":
        need(ctx, "go")
        if "GRIZZLY_TESTS_GO_DRIVER" not in os.environ:
            ctx.skip("needs the source of tursogo-serverless in GRIZZLY_TESTS_GO_DRIVER")
        environment["GRIZZLY_TESTS_GO_DRIVER"] = os.environ["GRIZZLY_TESTS_GO_DRIVER"]
    return environment


def last_line_of(script, directory, environment):
    """Runs the script, and then ends what it has left in the background."""
    output, errors = (pathlib.Path(directory).with_name(name) for name in ("recipe.out", "recipe-errors.out"))
    with output.open("wb") as out, errors.open("wb") as err:
        shell = subprocess.Popen(["bash", "-ec", script], cwd=directory, env=environment, stdin=subprocess.DEVNULL,
                                 stdout=out, stderr=err, start_new_session=True)
    try:
        assert shell.wait() == 0, errors.read_text()
    finally:
        with contextlib.suppress(ProcessLookupError):  # It has left nothing.
            os.killpg(shell.pid, signal.SIGKILL)
    return output.read_text().splitlines()[-1]


@scenario(start=False, timeout_s=120, cases=CASES, long=sorted(CASES.keys() - QUICK_CASES))
def a_visit_is_stored_once_despite_a_failover(ctx, heading, table, commit, path):
    """Another visit takes the row's id meanwhile. No replay can hide that, so the recipe's own retry has to run."""
    inserted, failed_over, pause = threading.Event(), threading.Event(), threading.Lock()
    commit_paths = []

    def fail_over_at_commit(request):
        with pause:
            if b"/home" in request.body:
                inserted.set()
            if inserted.is_set() and commit in request.body and not failed_over.is_set():
                failed_over.set()
                commit_paths.append(request.head.split()[1].decode())
                kill_master(c)
                c.ok("INSERT INTO %s(page) VALUES ('/other')" % table)
                return None
        return request.forward()

    c = ctx.cluster(replicas=2)
    directory, environment = checkout(c), environment_for(c, heading)
    c.start()
    page = read_document(c, "docs/start/connect.md")
    page = re.sub(r'(URL=\S+:8080|"(?:http|jdbc:grizzly)://[\d.]+:8079)/?', r"\1" + path, page) if path else page
    script = as_script(chapter(page, "Create the tokens")) + "mkdir app; cd app\n" + as_script(chapter(page, heading))
    ports, relay = Ports(0), Proxy((c.address, c.port), fail_over_at_commit)
    try:
        script = script.replace("http://127.0.0.1:8080", relay.url).replace(":8079", ":%d" % ports.base)
        printed = last_line_of(script, directory, environment)
    finally:
        relay.close()
        ports.release()
    assert re.fullmatch(r"/query|%sv\d/\w+" % (path or "/"), commit_paths[0])
    assert printed == "2" or '"rows":[[2]]' in printed, printed
    assert c.query("SELECT page FROM %s ORDER BY page" % table).rows == [["/home"], ["/other"]]
