"""What ORMs and their migration tools expect of partitioned tables: pages, rebuilds, saved rows and generated keys."""
import os

from support.documents import blocks, chapter, read_document
from support.group import Group
from support.harness import scenario
from support.hrana import fails, open_stream
from support.transfer import grizzly

USERS = "(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT, land REFERENCES lands)"
POSTS = "(id INTEGER PRIMARY KEY, user INTEGER REFERENCES users ON DELETE CASCADE, day INTEGER CHECK (day >= 0))"
LANDS = "(code TEXT PRIMARY KEY)"
TABLES = {"users": USERS, "posts": POSTS, "lands": LANDS}
KEYS = [["lands", None], ["posts", "user"], ["users", "id"]]


def start(ctx, partitions=2, **more):
    g = Group(ctx, partitions, **more)
    g.ok("".join("CREATE TABLE %s%s;" % table for table in TABLES.items()) + """
        ALTER TABLE users PARTITION BY (id); ALTER TABLE posts PARTITION BY (user);
        ALTER TABLE lands COPY TO ALL PARTITIONS; INSERT INTO lands VALUES ('fi');
        INSERT INTO users SELECT value, 'u' || value, 'fi' FROM generate_series(1, 20);
        INSERT INTO posts(user, day) SELECT value % 20 + 1, value % 3 FROM generate_series(1, 60)""")
    return g


def keys(g):
    return g.query("SELECT name, key FROM _grizzly_tables", at=2).rows


def content(g):
    return [g.query("SELECT * FROM %s ORDER BY 1" % table, at=2).rows for table in TABLES]


def rebuild(table, copy, columns=None, select="*"):
    return ["CREATE TABLE %s%s" % (copy, columns or TABLES[table]),
            "INSERT INTO %s SELECT %s FROM %s" % (copy, select, table),
            "DROP TABLE " + table, "ALTER TABLE %s RENAME TO %s" % (copy, table)]


def await_problem(c, code, is_listed=True):
    c.wait(lambda: (code in [p["code"] for p in c.status()["problems"]]) == is_listed, 30, code)


@scenario(start=False)
def pages_show_each_row_once_at_any_endpoints(ctx):
    g = start(ctx, 3)
    g.ok("CREATE TABLE days(day); INSERT INTO days VALUES (2), (0), (1)")
    for sql in ("SELECT id FROM posts", "SELECT id FROM posts ORDER BY day DESC", "SELECT DISTINCT id / 200 FROM posts",
                "SELECT id FROM posts JOIN days USING (day)", "SELECT id FROM posts UNION ALL SELECT -id FROM users",
                "SELECT p.id FROM users u JOIN posts p ON p.day + 1 = u.id ORDER BY land",
                "SELECT user FROM posts GROUP BY 1 ORDER BY count(*)"):
        rows = sorted(g.query(sql).rows)
        pages = [g.query(sql + " LIMIT 7 OFFSET ?", [n], at=n % 3 + 1).rows for n in range(0, len(rows), 7)]
        assert sorted(sum(pages, [])) == rows, sql


@scenario(start=False, timeout_s=120)
def a_rebuild_keeps_the_partitioning(ctx):
    g = start(ctx)
    before = content(g)
    for table in TABLES:
        g.ok(";".join(rebuild(table, "anything")), at=2)
        open_stream(g[1]).run("PRAGMA foreign_keys=OFF", *rebuild(table, table + "2"))
        stream = open_stream(g[2])
        for sql in ("BEGIN", *rebuild(table, "temp_" + table), "COMMIT"):
            stream.run(sql)
        assert (keys(g), content(g)) == (KEYS, before), table
    g.ok(";".join(rebuild("posts", "new_posts", select="id, (SELECT id FROM users WHERE id = user), day")))
    for sql in ("ALTER TABLE posts RENAME TO old", "CREATE TABLE posts" + POSTS, "INSERT INTO posts SELECT * FROM old",
                "DROP TABLE old"):
        g.ok(sql)
    for scratch, where in (("archive", ""), ("tmp", ""), ("posts3", ""), ("posts_new", " WHERE day = 0")):
        create, fill, _, _ = rebuild("posts", scratch, "(id INTEGER PRIMARY KEY, user, day)")
        g.ok(create + ";" + fill + where)
    g.ok("CREATE TABLE _tmp(id INTEGER PRIMARY KEY, user, day); INSERT INTO _tmp(id) VALUES (0);"
         "INSERT INTO _tmp SELECT * FROM posts")
    assert (keys(g), content(g)) == (KEYS, before)
    g.ok(";".join(rebuild("posts", "p", POSTS.replace("user ", "author "))))
    assert ["posts", "author"] in keys(g) and content(g) == before
    g.ok(";".join(rebuild("posts", "p", select="NULL, author, day")))
    assert keys(g) == KEYS and g.query("SELECT count(DISTINCT id) FROM posts").value == 60


@scenario(start=False, timeout_s=120)
def a_table_that_becomes_ordinary_is_a_problem(ctx):
    g = start(ctx)
    before = content(g)
    columns = "(id INTEGER PRIMARY KEY, user INTEGER, day%s)"
    g.ok(";".join(rebuild("posts", "new_posts", columns % ", UNIQUE (id, day)")))
    await_problem(g[1], "table_unpartitioned")
    create, *rest = rebuild("posts", "p")
    g.ok(";".join([create, "ALTER TABLE p PARTITION BY (user)", *rest]))
    await_problem(g[1], "table_unpartitioned", False)
    assert g.query("ALTER TABLE posts PARTITION BY NONE").code == "FORBIDDEN"
    g.ok(";".join(rebuild("posts", "new_posts", columns % "") + ["CREATE UNIQUE INDEX u ON posts(day, id)"]))
    await_problem(g[2], "table_unpartitioned")
    g.ok("ALTER TABLE posts PARTITION BY NONE")
    await_problem(g[2], "table_unpartitioned", False)
    g.ok("PRAGMA foreign_keys=OFF; CREATE TABLE saved AS SELECT * FROM users; DROP TABLE users;"
         "CREATE TABLE users%s; INSERT INTO users SELECT * FROM saved" % USERS.replace("TEXT", "TEXT UNIQUE"))
    await_problem(g[1], "table_unpartitioned")
    assert content(g) == before


@scenario(start=False)
def a_whole_row_is_saved_if_its_key_and_id_stay(ctx):
    g = start(ctx)
    (user, neighbour), (stranger,) = g.keys_of(2, "users", "id", 2), g.keys_of(1, "users", "id")
    post = g.query("SELECT id FROM posts WHERE user = ?", [user]).rows[0][0]
    saves = ("UPDATE posts SET id = %%d, user = %%d, day = %%d WHERE id = %d" % post,
             "REPLACE INTO posts VALUES (%d, %d, %d)",
             "INSERT INTO posts VALUES (%d, %d, %d) ON CONFLICT (id) "
             "DO UPDATE SET id = excluded.id, user = excluded.user + 0, day = excluded.day")
    for day, save in enumerate(saves, 10):
        assert g.ok(save % (post, user, 9))["rows_affected"] == 1
        stream = open_stream(g[1])
        stream.run("BEGIN", save % (post, user, day))
        with fails("SQLITE_AUTH"):
            stream.run(save % (post, neighbour, 0))
        stream.run("COMMIT")
        for changed in ((post, neighbour, 0), (post, stranger, 0), (5, user, 0)):
            assert g.query(save % changed).code == "FORBIDDEN", save % changed
        assert g.query("SELECT user, day FROM posts WHERE id IN (5, ?)", [post]).rows == [[user, day]]
    g.ok("CREATE TABLE odd(v AS (1), id INTEGER PRIMARY KEY, k INT); ALTER TABLE odd PARTITION BY (k)")
    assert g.query("INSERT INTO odd(k) VALUES (1); UPDATE odd SET k = 2").code == "FORBIDDEN"
    g.ok("""CREATE TABLE tags(user INT, tag, n, PRIMARY KEY (user, tag)); ALTER TABLE tags PARTITION BY (user);
        CREATE TRIGGER t AFTER INSERT ON tags BEGIN UPDATE tags SET n = 1 WHERE rowid = new.rowid; END;
        INSERT INTO tags SELECT id, 'a', 0 FROM users""")
    assert g.query("SELECT sum(n) FROM tags").value == 20
    assert g.query("CREATE TRIGGER u AFTER INSERT ON tags BEGIN "
                   "DELETE FROM tags WHERE rowid = new.rowid AND 1 OR n; END").code == "FORBIDDEN"


@scenario(start=False, timeout_s=120)
def ids_ascend_within_a_key_after_a_move(ctx):
    g = start(ctx)
    g.ok("INSERT INTO posts(user) SELECT ? FROM generate_series(1, 3000)", g.keys_of(2, "users", "id"))
    g.ok("REMOVE PARTITION 2")
    g[1].wait(lambda: len(g.show()) == 1, 60, "partition 2 to leave")
    g.ok("INSERT INTO posts(user, day) SELECT id, 99 FROM users")
    assert {day for day, _ in g.query("SELECT day, max(id) FROM posts GROUP BY user").rows} == {99}


@scenario(start=False, timeout_s=120, cases={"spread": (True,), "stay_with_the_setting": (False,)})
def generated_keys(ctx, spreads):
    g = start(ctx, settings=None if spreads else {"query": {"spread_keys": False}})
    insert = "INSERT INTO users(name) VALUES ('a')"

    def partitions(sql, count=16):
        for _ in range(count):
            g.ok(sql)
        return {row[0] for row in g.query("DELETE FROM users WHERE name = 'a' RETURNING id % 128").rows}

    for sql in (insert, insert + ", ('a')"):
        g[1].wait(lambda: partitions(sql) == ({1, 2} if spreads else {1}), 30, "keys from the expected partitions")
    if spreads:
        key, = g.keys_of(2, "users", "id")
        assert partitions("UPDATE users SET name = 'b' WHERE id = %d; %s" % (key, insert), 8) == {2}
        g[2].stop()
        for _ in range(8):
            g.ok(insert + ", ('a')")
            g.ok(insert)
        await_problem(g[1], "partition_away")
        g[2].config["store"]["low_space_bytes"] = 1 << 40
        g[2].write_config()
        g[2].start()
        await_problem(g[1], "partition_away", False)
        stream = open_stream(g[1])

        def stays():
            generated = stream.run("BEGIN").value(insert + " RETURNING id")
            stream.run("ROLLBACK")
            return generated % 128 == 1
        g[1].wait(lambda: all(stays() for _ in range(20)), 30, "new keys to avoid the full disk")


@scenario(start=False)
def a_table_loads_its_csv_export(ctx):
    g = start(ctx)
    path = os.path.join(ctx.directory, "posts.csv")
    before = content(g)
    grizzly(g[1], "export", "posts", "-o", path)
    g.ok("DELETE FROM posts")
    for options in (["--dry-run"], [], ["--restart", "--on-conflict", "replace"]):
        grizzly(g[2], "import", path, *options)
    assert content(g) == before
    one, two = (g.keys_of(p, "users", "id")[0] for p in (1, 2))
    for rows, error in (("7,%d,0\n7,%d,0", "two rows"), ("7,%d,0\n8,%d,-1", "CHECK"), ("7,%d,0\n999999,%d,0", "")):
        with open(path, "w") as f:
            f.write("id,user,day\n" + rows % (one, two))
        assert error in grizzly(g[1], "import", path, "--restart", code=1 if error else 0).stderr
    assert g.query("INSERT INTO posts(user) VALUES (?) RETURNING id", [one]).value > 999999
    stream = open_stream(g[1]).run("BEGIN CONCURRENT")
    uncommitted = stream.value("INSERT INTO posts(user) VALUES (%d) RETURNING id" % one)
    g.ok("INSERT INTO posts SELECT ?, id, 0 FROM users WHERE id = ?", [uncommitted, two])
    with fails("SQLITE_BUSY"):
        stream.run("COMMIT")


@scenario(start=False, timeout_s=120)
def the_manual_partitions_an_existing_database(ctx):
    g = Group(ctx, 1)
    page = chapter(read_document(g[1], "docs/shard/partitioning.md"), "Partitioning an existing database")
    schema, *steps, order, report = [body for kind, _, body in blocks(page) if kind == "sql"]
    g.ok(schema + """INSERT INTO products VALUES (1, 5);
        INSERT INTO customers SELECT value, 'c' || value FROM generate_series(1, 20);
        INSERT INTO orders SELECT id, id FROM customers; INSERT INTO items SELECT id, id, 1 FROM orders""")
    for step in steps:
        grizzly(g[1], stdin=step.encode())
    g.add(*g.start_empty())
    g.rebalance()
    g.ok(order, at=2)
    assert [row[0] for row in g.query(report).rows] == ["one"]
    assert g.query("SELECT count(*) FROM items JOIN orders o ON o.id = order_id").value == 21
