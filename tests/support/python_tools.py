"""Runs Python programs that use the checkout's package grizzlydb, with Django, SQLAlchemy and Alembic.

scripts/run-tests.sh fetches these frameworks from conda-forge. This command does the same by hand:

    micromamba create -p build-tools/conda/python -c conda-forge --file tests/clients/python-packages.txt

To run the scenarios with other versions, set GRIZZLY_TESTS_PYTHON to the interpreter of any environment that has them:

    GRIZZLY_TESTS_PYTHON=$HOME/venv/bin/python tests/integration/run.py --filter sqlalchemy/

The environment "analysts" has SQLAlchemy 1.4, pandas and polars, and works in the same way. So does "superset", but
nothing fetches it, because it is large.
"""
import json
import os
import pathlib
import subprocess
import tomllib

from support.npm import client_environment


def find_python(source_dir, environment="python"):
    """The interpreter that has the packages of tests/clients/ENVIRONMENT-packages.txt, or None."""
    fetched = pathlib.Path(source_dir, "build-tools/conda", environment, "bin/python")
    return os.environ.get("GRIZZLY_TESTS_" + environment.upper()) or (str(fetched) if fetched.exists() else None)


def need_python(ctx, environment="python"):
    """Like find_python(), but it skips the scenario if there is none."""
    python = find_python(ctx.source_dir, environment)
    if python is None:
        ctx.skip("needs the packages of tests/clients/%s-packages.txt; see tests/support/python_tools.py" % environment)
    return python


def package_path(source_dir, directory):
    """A PYTHONPATH with the checkout's package. SQLAlchemy finds dialects by their entry points, so this function
    writes those of pyproject.toml below the directory, as an installation would."""
    package = pathlib.Path(source_dir, "clients/python").resolve()
    project = tomllib.loads((package / "pyproject.toml").read_text())["project"]
    metadata = pathlib.Path(directory, "python-metadata", "%(name)s-%(version)s.dist-info" % project)
    if not metadata.exists():
        lines = []
        for group, entries in project["entry-points"].items():
            lines += ["[%s]" % group, *("%s = %s" % entry for entry in entries.items())]
        metadata.mkdir(parents=True)
        (metadata / "METADATA").write_text("Metadata-Version: 2.1\nName: %(name)s\nVersion: %(version)s\n" % project)
        (metadata / "entry_points.txt").write_text("\n".join(lines) + "\n")
    return os.pathsep.join([str(package), str(metadata.parent)])


def python_environment(c, **variables):
    """For a program that imports grizzlydb. GRIZZLY_URL and GRIZZLY_TOKEN lead it to the cluster c."""
    path = package_path(c.ctx.source_dir, c.ctx.directory)
    return {**client_environment(c), "PYTHONPATH": path, "PYTHONNOUSERSITE": "1", **variables}


def run_python(c, *words, cwd=None, check=True, timeout_s=120, environment="python", **variables):
    """Runs the interpreter with these arguments and environment variables, by default in the scenario's directory.
    It returns the CompletedProcess, whose output is text."""
    done = subprocess.run([need_python(c.ctx, environment), *map(str, words)], env=python_environment(c, **variables),
                          cwd=cwd or c.ctx.directory, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=timeout_s * c.ctx.slow, check=False)
    assert not check or done.returncode == 0, done.stdout[-3000:] + done.stderr[-6000:]
    return done


def visit_site(c, program, options, changes):
    """Calls each change while a program with tests/clients/django/visitors.py serves pages, none of which may fail.
    It returns the numbers of the visits."""
    with subprocess.Popen([need_python(c.ctx), "-B", program, json.dumps(options)], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True, env=python_environment(c), cwd=c.ctx.directory) as site:
        try:
            for change in changes:
                print(file=site.stdin, flush=True)
                assert site.stdout.readline() == "served\n"
                change()
            report = json.loads(site.communicate("\n", timeout=60 * c.ctx.slow)[0].splitlines()[-1])
        finally:
            site.kill()
    assert not report["errors"], "\n".join(report["errors"])
    return report["visits"]
