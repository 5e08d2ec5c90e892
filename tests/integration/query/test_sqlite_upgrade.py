"""Data that the last release has written with Debian's SQLite, and that this release's SQLite would misread."""
import pathlib

from support.backups import restore
from support.group import Group
from support.harness import scenario
from support.other_sqlite import restart
from support.planner_statistics import are_off, covered_tables
from support.releases import install, last_release, start_build

# 0.1 + 0.7 was printed as 0.8, and is now 0.79999999999999993.
OLD_TOKEN, NEW_TOKEN = "8", "79999999999999993"
DEFAULTS = """
CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t(id) VALUES (1), (2), (3), (4);
ALTER TABLE t ADD COLUMN f TEXT DEFAULT FALSE; ALTER TABLE t ADD COLUMN r REAL DEFAULT 9007199254740993;
ALTER TABLE t ADD COLUMN plain TEXT DEFAULT 'a';
CREATE INDEX t_f ON t(f); CREATE INDEX t_r ON t(r); CREATE INDEX t_plain ON t(plain); UPDATE t SET n = 1 WHERE id = 4;
"""
ROWS = "VALUES (1, 'bear', 0.1 + 0.7), (2, 'cub', 0.1 + 0.7), (3, 'den', 0.1 + 0.7), (4, 'fur', 0.1 + 0.7)"
OWN = {"own3": "fts3(name, kg)", "own4": "fts4(name, kg)", "own5": "fts5(name, kg)"}
EXTERNAL = {"external4": "fts4(name, kg, content=item)", "external5": "fts5(name, kg, content=item, content_rowid=id)"}
FULL_TEXT = "".join([
    "CREATE TABLE item(id INTEGER PRIMARY KEY, name, kg REAL); INSERT INTO item %s, (5, 'hidden', 0.1 + 0.7);" % ROWS,
    *("CREATE VIRTUAL TABLE %s USING %s; INSERT INTO %s(rowid, name, kg) %s;" % (name, module, name, ROWS)
      for name, module in (OWN | EXTERNAL).items())])


def search(c, table, text, **options):
    return [row for row, in c.query("SELECT rowid FROM %s WHERE %s MATCH ?" % (table, table), [text], **options).rows]


def delete_row(c, row):
    c.ok("".join("DELETE FROM %s WHERE rowid = %d;" % (table, row) for table in OWN | EXTERNAL) +
         "DELETE FROM item WHERE id = %d" % row)


def check_full_text(c, rows, tables=OWN | EXTERNAL, **options):
    for table in tables:
        assert [search(c, table, text, **options) for text in (NEW_TOKEN, OLD_TOKEN, "hidden")] == [rows, [], []], table


def check_defaults(c, rows, **options):
    for index, condition in ("t_f", "f = '0'"), ("t_r", "r = 9007199254740992.0"):
        sql = "SELECT id FROM t INDEXED BY %s WHERE %s ORDER BY +id" % (index, condition)
        assert c.query(sql, **options).rows == [[row] for row in rows], index


def check_integrity(c):
    """For FTS4, SQLite reports a row of the content that is not indexed."""
    c.ok("DELETE FROM item WHERE name = 'hidden'")
    c.check_integrity()


def rebuilt(c):
    lines = "".join(log.read_text() for log in pathlib.Path(c.data_dir, "log").glob("node*.log")).splitlines()
    return sorted(line.split('"')[1] for line in lines if " rebuilding " in line)


def restored_backup(old):
    path, c = pathlib.Path(old.ctx.directory, "backup.db"), old.ctx.cluster(replicas=0)
    path.write_bytes(old.client().request("GET", "/db/backup").body)
    assert restore(c, str(path)).returncode == 0
    return c.start()


def written_by_last_release(ctx, sql):
    c = restart(ctx.cluster(replicas=0), {}, last_release(ctx))
    c.ok(sql)
    return c


@scenario(start=False, timeout_s=900, long=True, tsan=True)
def the_first_statements_after_the_upgrade_are_right(ctx):
    c = restart(written_by_last_release(ctx, DEFAULTS + FULL_TEXT), {})
    check_full_text(c, [1, 2, 3, 4])
    check_defaults(c, [1, 2, 3, 4])
    delete_row(c, 1)
    c.ok("DELETE FROM t WHERE id = 1; UPDATE t SET n = 2 WHERE id = 2")
    check_full_text(restart(c, {}), [2, 3, 4])
    check_defaults(c, [2, 3, 4])
    check_integrity(c)
    assert rebuilt(c) == sorted([*OWN, *EXTERNAL, "t_f", "t_r"])


@scenario(start=False, timeout_s=900, long=True)
def the_last_release_may_become_master_again(ctx):
    """Each of its deletes leaves a token behind, the last one even in a table without any REAL."""
    c = start_build(ctx, last_release(ctx))
    c.ok(DEFAULTS + FULL_TEXT + "CREATE TABLE big(n UNIQUE); INSERT INTO big SELECT * FROM generate_series(1, 3000)")
    old, (new, other) = c.master(), c.replicas()
    install(c, ctx.build_dir)
    assert c.command("restart", new).returncode == 0

    def move_to(node):
        c.wait_all_up()
        assert c.command("switchover", "--to", node).returncode == 0

    assert c.ok("SELECT rowid FROM own5('bear')", node=new, consistency="stale")["node"] == new
    for rows, deleted in ([1, 2, 3, 4], [1]), ([2, 3, 4], [2, 3, 4]):
        move_to(new)
        check_full_text(c, rows)
        check_defaults(c, [1, 2, 3, 4])
        move_to(old)
        for row in deleted:
            delete_row(c, row)
        c.ok("DELETE FROM item WHERE id = 5; UPDATE t SET n = 5 WHERE id = ?", [deleted[0]])
    move_to(new)
    check_full_text(c, [])
    c.wait(lambda: are_off(c, "a member runs an older release"), 40, "the master's decision")
    assert covered_tables(c) == set()

    for node in old, other:
        assert c.command("restart", node).returncode == 0
    c.wait(lambda: "big" in covered_tables(c), 40, "the statistics")
    c.wait_converged()
    for node in old, new, other:
        check_full_text(c, [], node=node, consistency="stale")
        check_defaults(c, [1, 2, 3, 4], node=node, consistency="stale")
    c.check_integrity()


@scenario(start=False, timeout_s=900, long=True)
def backups_and_dumps_of_the_last_release_are_migrated(ctx):
    old = written_by_last_release(ctx, DEFAULTS + FULL_TEXT)
    backup, dump = (old.client().request("GET", path).body for path in ("/db/backup", "/dump"))
    c = restored_backup(old)
    check_full_text(c, [1, 2, 3, 4])
    check_defaults(c, [1, 2, 3, 4])
    for loaded, body in (c, backup), (ctx.cluster(replicas=0).start(), dump):
        assert "error" not in loaded.client().request("POST", "/db/load", body).json
        check_full_text(loaded, [1, 2, 3, 4])
        check_integrity(loaded)


@scenario(start=False, timeout_s=900, long=True)
def stored_columns_keep_their_indexes_right_with_either_master(ctx):
    """Each UPDATE computes g again, with another result than the other release had."""
    def check(*texts):
        assert c.query("SELECT g FROM s INDEXED BY s_g ORDER BY g").rows == [[text] for text in texts]
        c.check_integrity()

    c = written_by_last_release(ctx, """CREATE TABLE s(id INTEGER PRIMARY KEY, x REAL, n, g TEXT AS (x * 3) STORED);
                                        CREATE INDEX s_g ON s(g); INSERT INTO s(x) VALUES (1.1), (1.1)""")
    restart(c, {}).ok("UPDATE s SET n = 1 WHERE id = 1")
    check("3.3", "3.3000000000000003")
    restart(c, {}, last_release(ctx)).ok("UPDATE s SET n = 2")
    restart(c, {})
    check("3.3", "3.3")


@scenario(start=False, timeout_s=900, long=True)
def trigrams_after_a_nul_are_found(ctx):
    c = written_by_last_release(ctx, "CREATE VIRTUAL TABLE f USING fts5(x, tokenize='trigram');"
                                     "INSERT INTO f VALUES ('bear' || char(0) || 'cub')")
    assert search(restart(c, {}), "f", "cub") == [1]
    c.check_integrity()


@scenario(start=False, timeout_s=900, long=True)
def a_table_is_rebuilt_although_a_search_does_not_show_its_former_texts(ctx):
    """A text has the new spelling of a REAL, a row has another language, and a value has two NULs."""
    rows = "VALUES (1, '0.30000000000000004', 0.1 + 0.2), (2, 'cub', 0.1 + 0.7)"
    c = written_by_last_release(ctx, """
        CREATE VIRTUAL TABLE own USING fts5(a, b); INSERT INTO own VALUES ('0.79999999999999993', 0.1 + 0.7);
        CREATE TABLE item(id INTEGER PRIMARY KEY, a, b); INSERT INTO item %s;
        CREATE VIRTUAL TABLE external USING fts5(a, b, content=item); INSERT INTO external(external) VALUES ('rebuild');
        CREATE VIRTUAL TABLE german USING fts4(a, languageid=l); INSERT INTO german(a, l) VALUES (0.1 + 0.7, 49);
        CREATE VIRTUAL TABLE parts USING fts5(a, tokenize=trigram);
        INSERT INTO parts VALUES ('bear' || char(0, 0) || 'cub')""" % rows)
    restart(c, {})
    assert [search(c, table, OLD_TOKEN) for table in ("own", "external")] == [[], []]
    assert search(c, "parts", "cub") == [1]
    c.check_integrity()


@scenario(start=False, timeout_s=900, long=True)
def generated_values_of_another_type_in_a_strict_table_can_be_read_and_corrected(ctx):
    old = written_by_last_release(ctx, """
        CREATE TABLE t(id INTEGER PRIMARY KEY, doc TEXT, n INTEGER AS (doc ->> 0)) STRICT; CREATE INDEX t_n ON t(n);
        INSERT INTO t(doc) VALUES ('[1]'), ('[1.5]'), ('["x"]')""")
    for c in restored_backup(old), restart(old, {}):
        assert c.query("SELECT n FROM t INDEXED BY t_n ORDER BY n").rows == [[1], [1.5], ["x"]]
        c.query("INSERT INTO t(doc) VALUES ('[2.5]')").must_fail(409, "CONSTRAINT")
        c.ok("UPDATE t SET doc = '[2]' WHERE n = 1.5; DELETE FROM t WHERE id = 3")
        c.check_integrity()


@scenario(start=False, timeout_s=900, long=True)
def rows_that_now_violate_a_check_are_kept_and_move(ctx):
    """A blob was LIKE nothing. The REAL that became a key stays the text that it was."""
    old = written_by_last_release(ctx, """
        CREATE TABLE k(key TEXT PRIMARY KEY, b CHECK (b NOT LIKE 'a'), n) WITHOUT ROWID;
        INSERT INTO k SELECT value * 1.1, x'61', 0 FROM generate_series(1, 50)""")
    c = restored_backup(old)
    assert c.query("PRAGMA integrity_check(1)").value == "CHECK constraint failed in k"
    g = Group(ctx, 1, first=c)
    g.ok("ALTER TABLE k PARTITION BY (key)")
    g.ok("VACUUM")
    g.add(*g.start_empty())
    g.rebalance()
    assert g.ok("UPDATE k SET n = 1 WHERE key = '3.3'")["rows_affected"] == 1
    assert g.query("SELECT count(*) FROM k").value == 50


@scenario(start=False, timeout_s=900, long=True)
def tables_without_such_numbers_stay_as_they_are(ctx):
    """The application has indexed other words than the content has. A rebuild would lose them."""
    c = written_by_last_release(ctx, """
        CREATE TABLE page(body, short REAL, score); INSERT INTO page VALUES ('<b>', 9.99, 0.1 + 0.7);
        CREATE INDEX unrelated ON page(lower(body));
        CREATE VIRTUAL TABLE e5 USING fts5(body, short, score, content=page);
        CREATE VIRTUAL TABLE e4 USING fts4(body, short, score, notindexed=score, content=page);
        CREATE VIRTUAL TABLE bare USING fts5(body, content=''); CREATE VIRTUAL TABLE own USING fts5(body);
        CREATE TRIGGER feeds AFTER INSERT ON page WHEN new.score > 0 BEGIN INSERT INTO bare VALUES (new.body); END;
        CREATE VIRTUAL TABLE orphan USING fts5(body, content=dropped);""" + "".join(
        "INSERT INTO %s(rowid, body) VALUES (1, 'bold');" % table for table in ("e4", "e5", "bare", "own", "orphan")))
    restart(c, {}).ok("INSERT INTO page VALUES ('a', 1, 1)")
    for _ in "upgraded", "loaded":
        assert [search(c, table, "bold") for table in ("e4", "e5", "bare", "own", "orphan")] == [[1]] * 5
        assert "error" not in c.client().request("POST", "/db/load", c.client().request("GET", "/db/backup").body).json
    assert rebuilt(c) == ["unrelated"]
    assert c.query("SELECT count(*) FROM _grizzly_libraries WHERE error IS NOT NULL").value == 0


@scenario(start=False, timeout_s=900, long=True, cases={
    "content": ("content=''", ""), "a_list_of_its_rows": ("content=item, columnsize=0", ""),
    "some_of_its_content": ("content=item", "DELETE FROM item WHERE name = 'cub'")})
def a_problem_names_a_full_text_table_without(ctx, options, change):
    create = "CREATE VIRTUAL TABLE f USING fts5(kg, %s);" % options
    c = written_by_last_release(ctx, "CREATE TABLE item(id, name, kg REAL);" + create + """
        CREATE TRIGGER feeds AFTER INSERT ON item BEGIN INSERT INTO f(rowid, kg) VALUES (new.rowid, new.kg); END;
        INSERT INTO item %s; %s""" % (ROWS, change))

    def is_named():
        return any('full-text table "f" is stale' in problem["message"] for problem in c.status()["problems"])

    restart(c, {}).wait(is_named, 30, "the problem")
    c.ok("INSERT INTO item VALUES (5, 'paw', 0.5)")
    assert search(c, "f", "5") == [5]
    c.ok("ALTER TABLE f RENAME TO g")
    assert c.query("SELECT name FROM _grizzly_libraries WHERE error IS NOT NULL").rows == [["g"]]
    c.ok("ALTER TABLE g RENAME TO f")
    c.ok("DROP TABLE f;" + create + "INSERT INTO f(rowid, kg) SELECT rowid, kg FROM item")
    c.wait(lambda: not is_named(), 30, "the end of the problem")
    assert search(restart(c, {}), "f", NEW_TOKEN)[0] == 1
    assert c.query("SELECT count(*) FROM _grizzly_libraries WHERE error IS NOT NULL").value == 0


@scenario(start=False, timeout_s=900, long=True)
def a_real_inside_a_view_or_a_virtual_column_is_found(ctx):
    c = written_by_last_release(ctx, """
        CREATE TABLE item(id INTEGER PRIMARY KEY, name, kg, label AS (name || ' ' || kg)); INSERT INTO item %s;
        CREATE VIEW labels AS SELECT id, kg || ' kg' AS label FROM item;
        CREATE VIRTUAL TABLE of_column USING fts5(label, content=item, content_rowid=id, detail=none);
        CREATE VIRTUAL TABLE of_view USING fts5(label, cont=labels, content_rowid=id);
        INSERT INTO of_column(of_column) VALUES ('rebuild'); INSERT INTO of_view(of_view) VALUES ('rebuild')""" % ROWS)
    check_full_text(restart(c, {}), [1, 2, 3, 4], ["of_column", "of_view"])


@scenario(start=False, timeout_s=900, long=True)
def a_rebuild_that_was_too_large_is_done_by_hand(ctx):
    def errors():
        return c.query("SELECT count(*) FROM _grizzly_libraries WHERE error IS NOT NULL").value

    c = written_by_last_release(ctx, "CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES (0.1 + 0.7);"
                                     "INSERT INTO f SELECT hex(randomblob(20)) FROM generate_series(1, 10000)")
    restart(c, {"GRIZZLY_SET_STORE_TRANSACTION_BYTES_MAX": "131072"}).ok("CREATE TABLE waits(a)")
    assert errors() == 1
    restart(c, {}).ok("INSERT INTO f(f) VALUES ('rebuild'); REINDEX f")
    assert errors() == 0 and search(c, "f", NEW_TOKEN) == [1]


@scenario(replicas=0)
def a_full_text_table_may_take_the_name_of_an_index(c):
    c.ok("CREATE TABLE t(b); CREATE INDEX f ON t(lower(b))")
    c.ok("DROP INDEX f; CREATE VIRTUAL TABLE f USING fts5(b); INSERT INTO f VALUES ('bear')")
    assert search(c, "f", "bear") == [1]


@scenario(start=False, timeout_s=900, long=True)
def a_backup_with_a_value_that_now_has_another_affinity_is_restored(ctx):
    old = written_by_last_release(ctx, "CREATE TABLE t(a NUMERIC); INSERT INTO t VALUES ('1' || char(0) || 'x')")
    assert restored_backup(old).query("SELECT hex(a) FROM t").value == "310078"
