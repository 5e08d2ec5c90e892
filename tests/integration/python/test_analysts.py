"""The tools of analysts, as docs/develop/clients.md describes them."""
import contextlib
import os
import sqlite3
import subprocess
import sys

from support import tokens
from support.documents import blocks, chapter, read_document
from support.harness import scenario
from support.npm import need
from support.python_tools import need_python, python_environment, run_python

SALES = """CREATE TABLE sale(id INTEGER PRIMARY KEY, at DATETIME NOT NULL, price REAL, note TEXT, paid BOOLEAN);
    CREATE INDEX sale_at ON sale(at); CREATE VIEW dear AS SELECT * FROM sale WHERE price > 2;
    INSERT INTO sale VALUES (1, '2023-12-31 23:59:59', 1, 'a', 1), (2, '2024-01-01 00:00:00', 2.5, 'bär', 0),
        (3, '2024-01-31 13:47:29', NULL, NULL, NULL), (4, '2024-05-05 06:07:08', 4, 'b', 1)"""

# It loads the entry point as Superset does, from a stand-in that has only what the engine spec imports.
LOAD_ENGINE_SPEC = """
import importlib.metadata, sys, types

dialects = {"sqlite": "SQLite's parser"}
base = type("SqliteEngineSpec", (), {"engine": "sqlite"})
sys.modules["superset.db_engine_specs.sqlite"] = types.SimpleNamespace(SqliteEngineSpec=base)
sys.modules["superset.sql.parse"] = types.SimpleNamespace(SQLGLOT_DIALECTS=dialects)
spec = importlib.metadata.entry_points(group="superset.db_engine_specs")["grizzly"].load()
print(issubclass(spec, base), spec.engine, dialects[spec.engine])
"""


def example(c, language):
    text = chapter(read_document(c, "docs/develop/clients.md"), "Tools for analysts")
    (body,) = (body for kind, _, body in blocks(text) if kind == language)
    return body.replace("127.0.0.1:8080", "127.0.0.1:%d" % c.port)


def download_copy(c):
    need(c.ctx, "curl")
    environment = python_environment(c, GRIZZLY_TOKEN=tokens.add(c, "copy", "backup"))
    subprocess.run(["sh", "-ec", example(c, "sh")], cwd=c.ctx.directory, env=environment, check=True)
    return os.path.join(c.ctx.directory, "copy.db")


@scenario(timeout_s=120, replicas=0)
def the_documented_examples_read_the_data(c):
    c.ok("CREATE TABLE jar(n INTEGER); INSERT INTO jar VALUES (9007199254740993)")
    with contextlib.closing(sqlite3.connect(download_copy(c))) as copy:
        assert copy.execute("SELECT n FROM jar").fetchall() == [(9007199254740993,)]
    done = run_python(c, "-c", example(c, "python"), environment="analysts", GRIZZLY_TOKEN=tokens.add(c, "a", "read"))
    assert (done.stdout.count("9007199254740993"), done.stderr) == (2, "")


@scenario(replicas=0, no_asan="tests the package's metadata")
def superset_finds_an_engine_spec_with_sqlites_parser(c):
    command = sys.executable, "-B", "-c", LOAD_ENGINE_SPEC
    assert subprocess.check_output(command, env=python_environment(c), text=True) == "True grizzly SQLite's parser\n"


@scenario(timeout_s=300, replicas=0, long=True)
def superset_shows_what_it_shows_for_a_file(c):
    need_python(c.ctx, "superset")
    c.ok(SALES)
    program = os.path.join(c.ctx.source_dir, "tests/clients/python/with_superset.py")
    done = run_python(c, program, download_copy(c), environment="superset", timeout_s=300,
                      READ_TOKEN=tokens.add(c, "superset", "read"))
    assert done.stdout.endswith("ok\n"), done.stdout
