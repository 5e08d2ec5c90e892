"""An index that does not match its table is rebuilt, and no statement uses it until then."""
import pathlib
import re

from support.backups import file_in, restored
from support.harness import scenario
from support.long_writes import INDEX_STEPS
from support.statements import refused

ONLY_WHEN_ASKED = {"store": {"scrub_interval_ms": 0}}
# `restore` cannot check a file with an unknown collation, so the nodes must find its wrong index.
UNCHECKED = ("CREATE TABLE other(v)", "CREATE INDEX odd ON other(v)", "PRAGMA writable_schema = ON",
             "UPDATE sqlite_schema SET sql = 'CREATE INDEX odd ON other(v COLLATE missing)' WHERE name = 'odd'")
BY_INDEX = "SELECT id FROM t INDEXED BY names WHERE %s"


def restore_with(ctx, definition, *statements, **more):
    """The index `names` has the entries for t(name), but this definition."""
    maker = ctx.cluster(replicas=0)
    path = file_in(maker, "wrong.db", "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, code UNIQUE)",
                   "INSERT INTO t VALUES (1, 'a', 1), (2, 'B', 2), (3, 'c', 3), (4, 'D', 4), (5, 'c', 5)",
                   "CREATE INDEX names ON t(name)", *statements, "PRAGMA writable_schema = ON",
                   "UPDATE sqlite_schema SET sql = '%s' WHERE name = 'names'" % definition)
    return restored(maker, path, **more)[0]


def reported(c, code="index_wrong"):
    status = c.status()
    return [p for p in status["problems"] + status["notices"] if p["code"] == code]


def scrub(c, exit_code):
    done = c.command("scrub")
    assert done.returncode == exit_code, done
    return done.stdout


@scenario(start=False)
def no_query_uses_the_wrong_index_of_a_restored_file(ctx):
    c = restore_with(ctx, "CREATE INDEX names ON t(id, name)", settings=ONLY_WHEN_ASKED)
    for node in c.replicas() + [c.master()]:
        assert c.query(BY_INDEX % "id = 3", node=node, consistency="stale").rows == [[3]]
    assert c.query("SELECT * FROM _grizzly_libraries WHERE name = 'names'").rows == []
    c.check_integrity()


@scenario(start=False, tsan=True)
def scrub_finds_a_wrong_index_and_the_master_rebuilds_it(ctx):
    c = restore_with(ctx, "CREATE INDEX names ON t(code)", *UNCHECKED, settings=ONLY_WHEN_ASKED)
    c.ok("DROP TABLE other")
    assert c.query(BY_INDEX % "code = 3").rows == []
    c.command("scrub")
    c.wait_converged()
    for node in c.replicas() + [c.master()]:
        assert c.query(BY_INDEX % "code = 3", node=node).rows == [[3]]
    c.wait(lambda: not reported(c), 20, "the problem to end")
    assert scrub(c, 0).count("intact") == 3


@scenario(start=False, cases={"restore": ((),), "a_new_master": (UNCHECKED,)})
def an_index_that_cannot_be_rebuilt_is_refused_after_the_check_of(ctx, statements):
    c = restore_with(ctx, "CREATE UNIQUE INDEX names ON t(name)", *statements)
    if statements:
        c.wait(lambda: not c.query(BY_INDEX % "name = 'c'").ok, 20, "the refusal")
    refused(c, BY_INDEX % "name = 'c'", 'index "names" is stale')
    output = scrub(c, 1)
    assert 'index "names" does not match' in output and "intact" not in output and "autoindex" not in output
    (problem,) = c.wait(lambda: reported(c), 10, "the problem")
    assert '"names"' in problem["message"] and not any(node.get("unfit") for node in c.status()["nodes"])
    c.kill_all()
    c.start()
    c.wait(lambda: all(node.get("wrong_indexes") for node in c.status()["nodes"]), 10, "every node to remember")
    for node in c.replicas() + [c.master()]:
        assert "is stale" in c.query(BY_INDEX % "name = 'c'", node=node, consistency="stale").message
    refused(c, "INSERT INTO t(name) VALUES ('a')", "is stale")
    refused(c, "REINDEX names", "UNIQUE")
    assert c.query("SELECT count(*) FROM t NOT INDEXED").value == 5
    c.ok("DROP INDEX names; DELETE FROM t WHERE id = 5; CREATE UNIQUE INDEX names ON t(name)")
    assert c.query(BY_INDEX % "name = 'c'").rows == [[3]]
    c.wait(lambda: not reported(c), 20, "the problem to end")


@scenario(start=False)
def a_write_that_misses_an_entry_starts_a_check_and_a_rebuild(ctx):
    c = restore_with(ctx, "CREATE INDEX names ON t(name DESC)", *UNCHECKED, replicas=0, settings=ONLY_WHEN_ASKED)
    refused(c, "DELETE FROM t WHERE id > 0", "an index does not match its table")
    c.wait(lambda: c.query("DELETE FROM t WHERE id > 0").ok, 20, "the rebuild")
    c.wait(lambda: not reported(c), 20, "the problem to end")


@scenario(start=False)
def reindex_ends_a_failed_rebuild_in_a_table_with_other_faults(ctx):
    """SQLite's check of one table ends after 100 findings, so only a node's own check can confirm the index."""
    c = restore_with(ctx, "CREATE INDEX names ON t(code)", "ALTER TABLE t ADD n CHECK (n > 0)",
                     "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500) "
                     "INSERT INTO t(code) SELECT randomblob(500) FROM n",
                     replicas=0, settings={"store": {"transaction_bytes_max": 65536, "scrub_interval_ms": 0}})
    refused(c, BY_INDEX % "code = 3", "is stale")
    c.stop()
    settings = pathlib.Path(c.data_dir, "cluster.json")
    settings.write_text(re.sub(r'("transaction_bytes_max": *)65536', r"\g<1>1048576", settings.read_text()))
    c.start()
    c.ok("PRAGMA ignore_check_constraints = ON; UPDATE t NOT INDEXED SET n = 0; REINDEX names")
    scrub(c, 0)
    assert c.query(BY_INDEX % "code = 3").rows == [[3]]


@scenario(start=False, variables=INDEX_STEPS)
def a_large_index_that_cannot_be_rebuilt_can_be_dropped(ctx):
    c = restore_with(ctx, "CREATE UNIQUE INDEX names ON t(name)", "CREATE TABLE ballast AS SELECT zeroblob(17e6)",
                     replicas=0)
    c.wait(lambda: reported(c), 20, "the problem")
    c.ok("DROP INDEX names")
    c.ok("INSERT INTO t(name) VALUES ('a')")
    c.wait(lambda: not c.query("SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_building'").rows, 20, "the removal")
    c.wait(lambda: not reported(c), 20, "the problem to end")


@scenario(start=False)
def an_index_that_cannot_be_checked_is_not_called_intact(ctx):
    c = restore_with(ctx, "CREATE INDEX names ON t(name COLLATE missing)", replicas=0)
    output = scrub(c, 1)
    assert 'index "names" was not checked' in output and "intact" not in output
    c.wait(lambda: reported(c, "index_unchecked"), 10, "the notice")
    assert not reported(c)


@scenario(start=False, cases={"le": ("UTF-16le",), "be": ("UTF-16be",)})
def a_key_may_begin_like_a_byte_order_mark(ctx, encoding):
    """A table that is named like a number is always checked in slices."""
    maker = ctx.cluster(replicas=0)
    path = file_in(maker, "marks.db", "PRAGMA encoding = '%s'" % encoding, "CREATE TABLE [1st](name UNIQUE)",
                   "INSERT INTO [1st] VALUES (''), ('b'), (char(0xFEFF, 97)), (char(0xFEFF, 98)), (char(0xFEFF))")
    assert scrub(restored(maker, path, replicas=0)[0], 0) == "node1: intact; 0 repaired\n"


@scenario(replicas=0)
def right_indexes_of_every_kind_are_intact(c):
    c.ok("START FEED")
    c.ok("CREATE TABLE t(k TEXT PRIMARY KEY, at, v F32_BLOB(2), g AS (md5(k)) UNIQUE, n CHECK (n > 0));"
         "CREATE INDEX dates ON t(unixepoch(at, 'subsec')) WHERE k REGEXP '1';"
         "CREATE INDEX vectors ON t(libsql_vector_idx(v)); CREATE VIEW keys AS SELECT k FROM t INDEXED BY vectors;"
         "CREATE VIRTUAL TABLE words USING fts4(w); INSERT INTO words VALUES ('a bear');"
         "PRAGMA ignore_check_constraints = ON;"
         "INSERT INTO t SELECT value, '2026-05-01', vector('[1,2]'), 0 FROM generate_series(1, 1100); ANALYZE",
         request_id="with an idempotency record")
    assert scrub(c, 0) == "node1: intact; 0 repaired\n"
