"""At the URL that the manual gives it, a client keeps the protection that it has on a SQLite file."""
import concurrent.futures
import os
import pathlib
import re
import shutil
import subprocess

from support import tokens
from support.documents import RECIPE_OF_CLIENT, blocks, chapter, pasted_paths, read_document, recommended_path
from support.driver import grizzlydb, raises, url_of
from support.harness import scenario
from support.local_proxy import LocalProxy
from support.lock_replays import ADD, LOCK, TABLES, begin, open_transactions
from support.npm import client_environment, provide_clients

READ_COMMITTED, PARALLEL = "/read-committed/", "/parallel/"
ROUNDS = 25
IDIOMS = {"knex_for_update": "knex", "prisma_serializable": "prisma", "drizzle_exclusive": "drizzle",
          "kysely_serializable": "kysely", "kysely_for_update": "kysely", "create_missing_table": "proxy"}


@scenario(start=False, quick=True)
def no_recipe_adds_a_path(ctx):
    clients = "grizzlydb", *RECIPE_OF_CLIENT
    assert {recommended_path(ctx.source_dir, client) for client in clients} == {"/"}
    top = pathlib.Path(ctx.source_dir)
    for page in top / "docs/develop/clients.md", top / "docs/develop/python.md", *top.glob("examples/*/README.md"):
        assert set(pasted_paths(page.read_text(encoding="utf-8"))) == {"/"}, page


def run_in_application(c, script, **variables):
    done = subprocess.run(["bash", "-ec", script], cwd=os.path.join(c.ctx.directory, "clients"), capture_output=True,
                          env={**client_environment(c), **variables}, text=True, check=False)
    assert done.returncode == 0, done.stderr[-3000:]
    return done.stdout


@scenario(timeout_s=120, replicas=0, settings={"query": {"turn_ms": 60000}}, long=["prisma_serializable"],
          cases={idiom: (idiom, client) for idiom, client in IDIOMS.items()})
def no_update_is_lost_with(c, idiom, client):
    """Four clients add 1 in each round. After a plain BEGIN, some fail until the master expects their write."""
    provide_clients(c.ctx)
    shutil.copy(os.path.join(c.ctx.source_dir, "packaging", "sqlite-preload.cjs"), c.ctx.directory)
    c.ok("CREATE TABLE acct(id INTEGER PRIMARY KEY, n); INSERT INTO acct VALUES (1, 0)")
    with LocalProxy(c) as proxy:
        failures = run_in_application(c, "node --require ../sqlite-preload.cjs read_then_write.mjs " + idiom,
                                      GRIZZLY_URL=proxy.url + recommended_path(c.ctx.source_dir, client),
                                      ROUNDS=str(ROUNDS)).count("busy")
    assert c.query("SELECT n FROM acct").value == 4 * ROUNDS - failures
    assert failures <= (10 if client in ("knex", "prisma") else 0)


@scenario(timeout_s=120, replicas=0)
def knexs_recipe_keeps_values_and_has_writable_rows(c):
    provide_clients(c.ctx)
    recipe = {language: body for language, _, body in blocks(chapter(read_document(c, "docs/develop/clients.md"),
                                                                     "Knex and MikroORM"))}
    c.ok("CREATE TABLE t(s TEXT, b BLOB)")
    pathlib.Path(c.ctx.directory, "clients/app.mjs").write_text(recipe["js"] + """
        await db("t").insert({ s: 42, b: Buffer.from("honey") });
        const row = await db("t").first();
        console.log(row.s, Buffer.isBuffer(row.b), Reflect.set(row, "s", "changed"));
        await db.destroy();""")
    script = re.sub(r"^npm .*\n", "", recipe["sh"], flags=re.M).replace("http://127.0.0.1:8080", url_of(c))
    assert run_in_application(c, script, GRIZZLY_SOURCE=c.ctx.source_dir) == "42 true true\n"


# Prisma writes this to make a column required. Its tool for that is a download, which the tests do without.
PRISMA_MIGRATION = """-- RedefineTables
PRAGMA defer_foreign_keys=ON;
PRAGMA foreign_keys=OFF;
CREATE TABLE "new_acct" ("id" INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, "n" INTEGER NOT NULL);
INSERT INTO "new_acct" ("id", "n") SELECT "id", "n" FROM "acct";
DROP TABLE "acct";
ALTER TABLE "new_acct" RENAME TO "acct";
PRAGMA foreign_keys=ON;
PRAGMA defer_foreign_keys=OFF;
"""


@scenario(timeout_s=120, replicas=0)
def prismas_recipe_migrates_and_keeps_child_rows(c):
    provide_clients(c.ctx)
    page = chapter(read_document(c, "docs/develop/clients.md"), "Prisma").replace("http://127.0.0.1:8080", url_of(c))
    _, program, migrate = (body for _, _, body in blocks(page))
    c.ok("""CREATE TABLE acct(id INTEGER PRIMARY KEY, n); CREATE TABLE entry(acct REFERENCES acct ON DELETE CASCADE);
            INSERT INTO acct VALUES (1, 7); INSERT INTO entry VALUES (1)""")
    migration = pathlib.Path(c.ctx.directory, "clients", migrate.split()[-1])
    migration.parent.mkdir(parents=True)
    migration.write_text(PRISMA_MIGRATION)
    pathlib.Path(c.ctx.directory, "clients/app.mjs").write_text("""
        import { generateClient } from "./prisma_generate.mjs";
        const PrismaClient = await generateClient("model acct {\\n id Int @id\\n n Int\\n}");
        %s console.log((await prisma.acct.findFirst()).n);""" % program)
    assert run_in_application(c, migrate + "node app.mjs", MIGRATE_TOKEN=tokens.add(c, "migrator", "migrate")) == "7\n"
    assert c.query("SELECT acct, \"notnull\" FROM entry, pragma_table_info('acct') WHERE name = 'n'").rows == [[1, 1]]


# ---- programs at different URLs

READ, SET = "SELECT n FROM job WHERE id = 1", "UPDATE job SET n = -1 WHERE id = 1"
ADD_OTHER = "UPDATE job SET n = n + 1 WHERE id = 2"


def waits_for(c, holder, path, *sqls):
    """Whether a transaction at the path waits for an open one, which is then rolled back."""
    holder_ids = open_transactions(c)  # none after a plain read at READ COMMITTED

    def is_blocked():
        """The state "waiting" is not enough, because every write has it in the writer's queue."""
        return any(row["blocked_by"] in holder_ids for row in c.query("SHOW QUERIES", format="objects").rows)

    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        other = thread.submit(lambda: begin(c, *sqls, path=path).commit())
        c.wait(lambda: other.done() or is_blocked(), 20, "the transaction to wait or end")
        has_waited = not other.done()
        holder.rollback()
        other.result()
    return has_waited


@scenario(replicas=0, settings={"query": {"turn_ms": 60000}})
def programs_at_different_urls_wait_as_documented(c):
    c.ok(TABLES)
    for held_at, held, other_at, other, waits in [
            (PARALLEL, READ, READ_COMMITTED, ADD, True), (PARALLEL, READ, "/", ADD, True),
            (PARALLEL, ADD, READ_COMMITTED, SET, True), (PARALLEL, ADD, "/", SET, True),
            (PARALLEL, ADD, READ_COMMITTED, READ, False), (PARALLEL, ADD, READ_COMMITTED, ADD_OTHER, False),
            (PARALLEL, READ, "/", ADD_OTHER, True),
            (READ_COMMITTED, READ, PARALLEL, ADD, False), (READ_COMMITTED, READ, "/", ADD, False),
            (READ_COMMITTED, ADD, PARALLEL, ADD, True), (READ_COMMITTED, ADD, "/", ADD, True),
            (READ_COMMITTED, LOCK % 1, PARALLEL, ADD, True), (READ_COMMITTED, ADD, PARALLEL, READ, True),
            (READ_COMMITTED, ADD, PARALLEL, ADD_OTHER, False), (READ_COMMITTED, ADD, "/", ADD_OTHER, True),
            ("/", ADD, PARALLEL, ADD_OTHER, True), ("/", ADD, READ_COMMITTED, ADD_OTHER, True),
            ("/", ADD, PARALLEL, READ, True), ("/", ADD, READ_COMMITTED, READ, False)]:
        assert waits_for(c, begin(c, held, path=held_at), other_at, other) == waits, (held_at, held, other_at, other)


@scenario(replicas=0, settings={"query": {"turn_ms": 100}})
def only_read_committed_overwrites_the_update_of_another_url(c):
    c.ok(TABLES)
    for path, first in (PARALLEL, READ), ("/", ADD):
        holder = begin(c, first, path=path)
        begin(c, ADD, path=READ_COMMITTED).commit()
        with raises(grizzlydb.TransactionLost), holder:
            holder.execute(SET)
    holder = begin(c, READ, path=READ_COMMITTED)
    begin(c, READ, ADD, path=PARALLEL).commit()
    with holder:
        holder.execute(SET)
    assert c.query(READ).value == -1
