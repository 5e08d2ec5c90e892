"""Django's tests with "TEST": {"TEMPORARY": True}, in the project tests/clients/django."""
import json
import os
import pathlib
import subprocess

from support import temporary
from support.cluster import wait_until
from support.harness import scenario
from support.python_tools import need_python, package_path
from support.receivers import Webhook

TEMPORARY = {"TEMPORARY": True}
PROJECT = pathlib.Path(__file__).resolve().parents[2] / "clients/django"
MANAGE = [PROJECT / "manage.py", "test", "shop.temporary_tests"]
PYTEST = ["-m", "pytest", "-p", "no:cacheprovider", "--ds", "settings", PROJECT / "shop/temporary_tests.py"]


def run_tests(ctx, words, code=0, test=TEMPORARY, wrapper=(), **variables):
    """Returns the output, and what each test has reported. No connection may reach HOST, and nothing may remain."""
    host, report = Webhook(), pathlib.Path(ctx.directory, "report")
    report.write_text("")
    entry = {"ENGINE": "grizzlydb.django", "HOST": host.address, "PASSWORD": "production", "TEST": test}
    aliases = {"default": entry, "second": entry, "unused": entry, "mirror": {**entry, "TEST": {"MIRROR": "default"}}}
    path = os.pathsep.join([str(PROJECT), package_path(ctx.source_dir, ctx.directory)])
    environment = temporary.environment(ctx, SHOP_DATABASES=json.dumps(aliases), SHOP_REPORT=str(report),
                                        PYTHONPATH=path, PYTHONNOUSERSITE="1", PYTHONDONTWRITEBYTECODE="1", **variables)
    done = subprocess.run([*wrapper, need_python(ctx), *words], env=environment, stdin=subprocess.DEVNULL,
                          cwd=ctx.directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=100 * ctx.slow, check=False)
    assert done.returncode == code and "has ended with code" not in done.stdout, done.stdout[-6000:]
    wait_until(lambda: not temporary.own_pids(ctx), 10 * ctx.patience, "all processes to end")
    assert [name for name in os.listdir(temporary.tmpdir(ctx)) if name.startswith(temporary.PREFIX)] == []
    assert host.connections == 0
    return done.stdout, [json.loads(line) for line in report.read_text().splitlines()]


def assert_own_clusters(reports):
    assert len(reports) == 4 and all(report["mirror"] == report["default"] for report in reports)
    clusters = {report[alias] for report in reports for alias in ("default", "second")}
    assert len(clusters) == 2 * len({report["pid"] for report in reports})


@scenario(start=False, timeout_s=120, long=["parallel_4", "spawned"], cases={
    "one_process": (["--keepdb"], {}),
    "parallel_4": (["shop.tests", "--parallel", "4"], {"SHOP_WRITES_AT_IMPORT": "1"}),
    "spawned": (["--parallel", "2"], {"SHOP_START_METHOD": "spawn"}),
})
def each_alias_and_worker_has_its_own_cluster(ctx, words, variables):
    assert_own_clusters(run_tests(ctx, [*MANAGE, *words], **variables)[1])


@scenario(start=False, timeout_s=120, long=True)
def each_worker_of_pytest_has_its_own_clusters_even_under_temporary(ctx):
    if subprocess.run([need_python(ctx), "-c", "import xdist, pytest_django"], capture_output=True).returncode != 0:
        ctx.skip("needs pytest-django and pytest-xdist, which scripts/run-tests.sh fetches with micromamba")
    _, reports = run_tests(ctx, [*PYTEST, "-n", "2"], wrapper=temporary.words_of(ctx, "--"))
    assert_own_clusters(reports)
    assert len({report["pid"] for report in reports}) == 2


@scenario(start=False, long=True)
def failures_are_explained_and_leave_no_cluster(ctx):
    for options, expected in (({"test": {"TEMPORARY": "yes"}}, "must be True or False"),
                              ({"test": {**TEMPORARY, "HOST": "127.0.0.1:1"}}, "TEST must have no HOST"),
                              ({"PATH": ctx.directory}, "grizzly-supervisor cannot be run"),
                              ({"GRIZZLY_SET_NOTHING": "1"}, "GRIZZLY_SET_NOTHING names no setting")):
        last_line = run_tests(ctx, MANAGE, code=1, **options)[0].strip().split("\n\n")[0].splitlines()[-1]
        assert "ImproperlyConfigured" in last_line and expected in last_line
    assert len(run_tests(ctx, MANAGE, code=-9, SHOP_IS_KILLED="1")[1]) == 1
