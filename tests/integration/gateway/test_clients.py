"""The real clients of libSQL, rqlite and MCP: the programs in tests/clients, and those of docs/develop/clients.md.

npm installs the clients once, at the versions of tests/clients/package-lock.json. Without
Node.js or the network their scenarios are skipped.
"""
import os
import shutil
import subprocess
import sys

from support import tokens
from support.documents import blocks, chapter, read_document
from support.group import Group
from support.harness import scenario
from support.npm import client_environment, need, provide_clients

# A busy machine must not make a client's transaction expire.
SHARED = {"settings": {"mcp": True, "query": {"turn_ms": 60000}}}
PROGRAMS = ("libsql_client", "libsql_driver", "serverless", "drizzle", "kysely", "rqlite", "mcp", "large_values")
# By the heading of docs/develop/clients.md: the example's file and the program that runs it.
EXAMPLES = {"JavaScript": ("example.mjs", "node"), "Python": ("example.py", sys.executable),
            "PHP": ("example.php", "php"), "curl": ("example.sh", "sh")}


def run(c, directory, *command, path=""):
    """What the program printed."""
    environment = client_environment(c)
    environment["GRIZZLY_URL"] += path
    done = subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-20000:] + done.stderr[-3000:]
    return done.stdout


def run_program(c, name):
    provide_clients(c.ctx)
    run(c, os.path.join(c.ctx.directory, "clients"), "node", name + ".mjs")


@scenario(shared=True, timeout_s=120, cases={name: (name,) for name in PROGRAMS},
          long=["libsql_client", "kysely", "large_values"])
def program_with(c, name):
    run_program(c, name)


@scenario(timeout_s=120, settings=SHARED["settings"], long=True)
def master_is_killed_under_the_clients(c):
    run_program(c, "failover")
    c.wait_converged()


@scenario(timeout_s=120, replicas=0)
def generated_keys_of_orms_do_not_conflict(c):
    run_program(c, "concurrent")


@scenario(timeout_s=120, replicas=0, settings={"roles": {"app": {"select": ["*"], "insert": ["*"]}}})
def drizzle_needs_no_further_right_if_it_has_nothing_to_migrate(c):
    provide_clients(c.ctx)
    run(c, os.path.join(c.ctx.directory, "clients"), "node", "drizzle_start.mjs",
        *(tokens.add(c, role, role) for role in ("write", "app")))
    assert c.query("SELECT title FROM book").rows == [["Honey"]]


def check_preload(c, path):
    provide_clients(c.ctx)
    preload = shutil.copy(os.path.join(c.ctx.source_dir, "packaging", "sqlite-preload.cjs"), c.ctx.directory)
    run(c, c.ctx.directory, "node", "--require", preload, "clients/preloaded.mjs", path=path)
    for table in ("sqlite3", "[better-sqlite3]"):
        assert c.query("SELECT name FROM " + table).rows == [["Bo"], ["Ursa"]]


@scenario(timeout_s=120, replicas=0, settings={"query": {"result_rows_max": 5}})
def the_preload_replaces_a_sqlite_file(c):
    check_preload(c, "")


@scenario(timeout_s=120, replicas=0, settings={"query": {"result_rows_max": 5}}, long=True)
def the_preload_works_at_parallel(c):
    check_preload(c, "/parallel/")


@scenario(timeout_s=180, replicas=0, settings=SHARED["settings"], long=True)
def drizzle_kit_pushes_and_migrates(c):
    c.ok("CREATE TABLE gone(a); DROP TABLE gone", request_id="only")  # an id that partition 2 of a group stores
    c.ok("ADD REPLICA 127.0.0.1:%d" % c.node_port("node2"))
    assert c.query("SELECT count(*) FROM _grizzly_members, _grizzly_receipts").value == 2
    run_program(c, "drizzle_kit")
    c.check_integrity()


@scenario(start=False, timeout_s=300, cases={"drizzle": ("drizzle_partitions",), "prisma": ("prisma",)}, long=True)
def partitioned_tables_with(ctx, name):
    provide_clients(ctx)
    run_program(Group(ctx, settings=SHARED["settings"])[2], name)


@scenario(shared=True, timeout_s=120, cases={language.lower(): (language,) for language in EXAMPLES})
def documented_example_in(c, language):
    name, program = EXAMPLES[language]
    need(c.ctx, program)
    if program == "node":
        provide_clients(c.ctx)
    page = read_document(c, "docs/develop/clients.md").replace("127.0.0.1:8080", "127.0.0.1:%d" % c.port)
    c.ok("DROP TABLE IF EXISTS jar; " + next(body for kind, _, body in blocks(page) if kind == "sql"))
    with open(os.path.join(c.ctx.directory, name), "w") as f:
        f.write(blocks(chapter(page, language))[-1][2])
    assert "9007199254740993" in run(c, c.ctx.directory, program, name)
    assert c.query("SELECT n FROM jar").rows == [[9007199254740993]]
