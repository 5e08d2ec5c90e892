"""pip installs the package grizzlydb in each documented way, without a network, and it works outside the checkout."""
import pathlib
import shutil
import subprocess
import tomllib

from support.documents import read_document
from support.harness import scenario
from support.npm import need
from support.python_tools import run_python

OFFLINE = ("--isolated", "--no-index", "--no-build-isolation", "--no-cache-dir", "--disable-pip-version-check")
PROGRAM = """
import asyncio, sqlalchemy, sqlalchemy.ext.asyncio, grizzlydb

async def ask():
    async with sqlalchemy.ext.asyncio.create_async_engine("grizzly+async://").connect() as connection:
        return await connection.scalar(sqlalchemy.select(3))

with sqlalchemy.create_engine("grizzly://").connect() as connection:
    print(grizzlydb.connect().execute("SELECT 1").fetchone()[0], connection.scalar(sqlalchemy.select(2)),
          asyncio.run(ask()), grizzlydb.__file__)
"""


def pip(c, command, *words):
    run_python(c, "-m", "pip", command, *OFFLINE, *words, PYTHONPATH="", TMPDIR=c.ctx.directory)


def folder(c, repository):
    return repository / "clients/python"


def wheel(c, repository):
    pip(c, "wheel", "--wheel-dir", "wheels", folder(c, repository))
    (built,) = pathlib.Path(c.ctx.directory, "wheels").glob("grizzlydb-*-py3-none-any.whl")
    return built


def git_url(c, repository):
    need(c.ctx, "git")
    environment = {"PATH": c.environment()["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}
    for words in ("init", "add .", "-c user.name=test -c user.email=test@example.org commit -m package"):
        subprocess.run(["git", *words.split()], cwd=repository, env=environment, capture_output=True, check=True)
    return "git+%s#subdirectory=clients/python" % repository.as_uri()


def files_in(package):
    return {path.relative_to(package) for path in package.rglob("*") if "__pycache__" not in path.parts}


@scenario(timeout_s=120, replicas=0, no_asan="tests the package's metadata",
          cases={"a_folder": (folder,), "a_wheel": (wheel,), "a_git_url": (git_url,)})
def it_installs_from(c, requirement):
    repository, target = pathlib.Path(c.ctx.directory, "repository"), pathlib.Path(c.ctx.directory, "installed")
    sources = shutil.copytree(pathlib.Path(c.ctx.source_dir, "clients/python"), folder(c, repository),
                              ignore=shutil.ignore_patterns("build", "*.egg-info", ".*", "__pycache__"))
    pip(c, "install", "--target", target, requirement(c, repository))
    assert files_in(target / "grizzlydb") == files_in(sources / "grizzlydb")
    shutil.rmtree(repository)
    assert run_python(c, "-c", PROGRAM, PYTHONPATH=str(target)).stdout == "1 2 3 %s/grizzlydb/__init__.py\n" % target


@scenario(start=False, no_asan="runs none of our programs")
def it_has_the_version_and_the_licence_of_the_product(ctx):
    c = ctx.cluster()  # never started
    project = tomllib.loads(read_document(c, "clients/python/pyproject.toml"))["project"]
    assert "[%s]" % project["version"] in read_document(c, "configure.ac")
    assert read_document(c, "clients/python/LICENSE") == read_document(c, "LICENSE")
