"""`grizzly import` of SQL files: files that are cut off, ids of other systems, transactions and foreign keys."""
from support.group import Group
from support.harness import scenario
from support.proxy import OWN_ERRORS, Proxy
from support.transfer import columns_of, fresh_name, grizzly, rows_of, save

SHARED = {"replicas": 0}
REFUSED = ["nothing was written"]
PADDING = "/*%s*/" % ("x" * 20000)  # 450 statements with it are too large for one transaction


def run(c, script, table, *options, **expected):
    return grizzly(c, "import", save(c, script.format(table), table + ".sql"), *options, **expected)


def count(c, table):
    return c.ok("SELECT count(*) FROM " + table)["rows"][0][0]


@scenario(shared=True)
def a_script_that_is_cut_off_writes_nothing(c):
    t = fresh_name()
    c.ok("CREATE TABLE {0}(n); INSERT INTO {0} VALUES (1)".format(t))
    for end in ("DELETE FROM {0}", "DELETE FROM {0}\n", "UPDATE {0} SET n = 5\r\n", "DROP TABLE {0}",
                "WITH x AS (SELECT 1) DELETE FROM {0} WHERE n > 0\n", "INSERT INTO {0} VALUES (3), (4) ",
                "INSERT INTO {0} SELECT n FROM {0}\n", "INSERT INTO {0} VALUES (1) ON CONFLICT DO UPDATE SET n = 5\n"):
        run(c, "INSERT INTO {0} VALUES (2);\n" + end, t, code=1, says=["line 2", "cut off", *REFUSED])
    for whole in "INSERT INTO {0} VALUES (2)\n", "BEGIN; INSERT INTO {0} VALUES (3); COMMIT", "SELECT 1; -- end":
        run(c, whole, t, "--restart")
    assert rows_of(c, t) == [[1], [2], [3]]


@scenario(shared=True)
def ids_that_only_another_system_would_number_are_refused(c):
    t, insert = fresh_name(), "INSERT INTO {0}(n) VALUES ('a');"
    for column in ("id serial PRIMARY KEY", '"id" BIGSERIAL', "id int(11) AUTO_INCREMENT PRIMARY KEY",
                   "[id] int IDENTITY(1, 1) PRIMARY KEY"):
        create = "CREATE TABLE IF NOT EXISTS {0}(n DECIMAL(5, 2), %s);" % column
        for script in (create, "PRAGMA foreign_keys=OFF;" + create.replace("{0}", "main.{0}"),
                       "BEGIN TRANSACTION;%sINSERT INTO {0} VALUES (1, NULL);END;" % create,
                       "CREATE TABLE {0}(n); ALTER TABLE {0} ADD COLUMN %s;" % column):
            run(c, script + insert, t, code=1, says=["id", "INTEGER PRIMARY KEY", "--accept serial", *REFUSED])
    run(c, "CREATE TABLE {0}(serial TEXT DEFAULT 'AUTO_INCREMENT', identity, n REFERENCES serial);", t, "--strict")
    run(c, "DROP TABLE {0}; CREATE TABLE {0}(id serial PRIMARY KEY); INSERT INTO {0} VALUES (7);", t, "--restart",
        "--accept", "serial")
    dump = grizzly(c, "dump", t).stdout
    c.ok("DROP TABLE " + t)
    grizzly(c, "import", "-", "--strict", stdin=dump)
    assert rows_of(c, t) == [[7]]


@scenario(start=False, cases={"cluster": (False,), "group": (True,)})
def a_transaction_of_a_large_script_runs_as_one_in_a(ctx, is_group):
    c, t = Group(ctx)[1] if is_group else ctx.cluster(replicas=0).start(), "price"
    c.ok("CREATE TABLE price(n CHECK (n > 0)); INSERT INTO price VALUES (7)")
    insert = "INSERT INTO {0} VALUES (1);\n"
    reload = "BEGIN;\nDELETE FROM {0};\n" + insert * 5100 + "INSERT INTO {0} VALUES (%d);\nCOMMIT;\n"
    run(c, reload % 0, t, code=1, says=["line 5103: CHECK", *REFUSED])
    assert rows_of(c, t) == [[7]]
    run(c, reload % 1, t)
    assert count(c, t) == 5101
    proxy = Proxy((c.address, c.port))
    lost = proxy.intercept(b"DELETE", lambda _: OWN_ERRORS["502"])
    # Its results do not fit an idempotency record.
    grizzly(c, "--url", proxy.url, "import", save(c, (reload.replace(insert, insert * 6) % 1).format(t)))
    assert lost and count(c, t) == 30601


@scenario(shared=True)
def a_huge_transaction_may_only_fill_new_tables(c):
    t, rows = fresh_name(), ("INSERT INTO {0} %s VALUES (1);\n" % PADDING) * 450
    script = "BEGIN;\nDROP TABLE IF EXISTS {0};\nCREATE TABLE IF NOT EXISTS {0}(n CHECK (n > 0));\n" + rows
    run(c, script + "INSERT INTO {0} VALUES (0);\nCOMMIT;", t, code=1, says=["CHECK", "are committed"])
    run(c, script + "COMMIT;", t, says=["already imported"])
    for again in script + "COMMIT;", "BEGIN;" + rows + "COMMIT;":
        run(c, again, t, "--restart", code=1, says=["line 1: this transaction", "grizzly -f", *REFUSED])
    assert count(c, t) == 450


@scenario(shared=True)
def batches_end_between_transactions(c):
    c.ok("CREATE TABLE %s(n CHECK (n > 0))" % (t := fresh_name()))
    seven = "BEGIN;" + ("INSERT INTO {0} %s VALUES (1);" % PADDING) * 7 + "COMMIT;\n"
    run(c, seven * 31 + seven.replace("(1);COMMIT", "(0);COMMIT"), t, code=1, says=["line 32: CHECK"])
    assert count(c, t) > 0 and count(c, t) % 7 == 0
    run(c, seven * 32, t)
    assert count(c, t) == 7 * 32


@scenario(shared=True)
def a_large_script_leaves_no_orphans(c):
    create = "CREATE TABLE {0}(up REFERENCES {0}_up); CREATE TABLE {0}_up(id INTEGER PRIMARY KEY);\n"
    parent, orphans = "INSERT INTO {0}_up VALUES (1);", "without their parents"
    large, huge = (create + ("INSERT INTO {0} %s VALUES (1);\n" % pad) * n for pad, n in (("", 5100), (PADDING, 450)))
    run(c, large, t := fresh_name(), code=1, says=[orphans, "--no-foreign-keys", *REFUSED])
    assert not columns_of(c, t)
    run(c, large + parent, t)
    for script, options in ("PRAGMA foreign_keys = 0;" + large, []), (large, ["--no-foreign-keys"]):
        run(c, script, t := fresh_name(), *options)
        assert count(c, t) == 5100
    t = fresh_name()
    for _ in range(2):
        run(c, huge, t, code=1, says=[orphans, "the earlier batches stay", "of 452 statements are committed"])
    run(c, huge + parent, t)
    assert count(c, t) == 450
