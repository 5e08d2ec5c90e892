"""Random statements, DDL and transactions under kill -9: a plain SQLite that applies the feed ends with the same rows.

GRIZZLY_FEED_SEED chooses another seed, and GRIZZLY_FEED_ROUNDS a longer run.
"""
import http.client
import os
import random
from concurrent.futures import ThreadPoolExecutor

from support.feed_copy import Follower
from support.harness import scenario
from support.hrana import CLOSE, HranaError, open_stream

SEED = int(os.environ.get("GRIZZLY_FEED_SEED", 1))
ROUNDS = int(os.environ.get("GRIZZLY_FEED_ROUNDS", 3))
# Each table has the writable columns k, a and b.
SHAPES = (
    "(k INTEGER PRIMARY KEY, a REAL, b TEXT)",
    "(k, a, b)",
    "(k INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE, b NUMERIC DEFAULT 7 CHECK (b IS NOT 3))",
    "(a REAL, k INT, b, PRIMARY KEY (b, k)) WITHOUT ROWID",
    "(k TEXT COLLATE NOCASE PRIMARY KEY, v AS (typeof(a)), a REAL, b) WITHOUT ROWID",
    "(v AS (k || 'x'), k INTEGER PRIMARY KEY, a REAL, s AS (length(b)) STORED, b BLOB)",
    "(k INTEGER PRIMARY KEY, a REFERENCES parent ON DELETE CASCADE ON UPDATE SET NULL, b, rowid DEFAULT 'mine')",
    "(k INT PRIMARY KEY, a ANY, b TEXT) STRICT",
)
VALUES = ("NULL", "2.0", "-0.5", "1e999", "9007199254740993", "-9223372036854775808", "''", "'a'", "'A'", "x''",
          "x'00ff'", "'é\"\n'", "printf('%.5000c', 'x')", "random()")


def value(dice):
    return dice.choice(VALUES) if dice.random() < 0.4 else str(dice.randrange(12))


def change(dice):
    table, other = ("t%d" % dice.randrange(6) if dice.random() < 0.9 else "parent" for _ in range(2))
    conflict = dice.choice(("", "", "OR REPLACE", "OR REPLACE", "OR IGNORE", "OR IGNORE", "OR FAIL", "OR ROLLBACK"))
    rows = ", ".join("(%d, %s, %s)" % (dice.randrange(12), value(dice), value(dice)) for _ in range(dice.randint(1, 4)))
    where = dice.choice(("k = %d", "k > %d", "k %% 3 = %d %% 3")) % dice.randrange(12)
    return dice.choices((
        "INSERT %s INTO %s(k, a, b) VALUES %s" % (conflict, table, rows),
        "INSERT INTO %s(k, a, b) VALUES %s ON CONFLICT DO UPDATE SET a = excluded.b" % (table, rows),
        "INSERT %s INTO %s(k, a, b) SELECT k, b, a FROM %s LIMIT 20" % (conflict, table, other),
        "UPDATE %s %s SET %s = %s WHERE %s" % (conflict, table, dice.choice("ab"), value(dice), where),
        "UPDATE %s %s SET k = k + 1 WHERE %s RETURNING k" % (conflict, table, where),
        "DELETE FROM %s WHERE %s" % (table, where),
        "DELETE FROM %s" % table,
    ), (10, 3, 2, 6, 3, 3, 0.3))[0]


def ddl(dice):
    table, name = "t%d" % dice.randrange(6), "%d" % dice.randrange(4)
    return dice.choice((
        "DROP TABLE %s; CREATE TABLE %s%s" % (table, table, dice.choice(SHAPES)),
        "DROP TABLE %s; CREATE TABLE %s AS SELECT k, a, b FROM parent" % (table, table),
        "ALTER TABLE %s ADD COLUMN c%s %s DEFAULT %s" % (table, name, dice.choice(("", "REAL", "TEXT")), name),
        "ALTER TABLE %s DROP COLUMN c%s" % (table, name),
        "ALTER TABLE %s RENAME COLUMN c%s TO c%d" % (table, name, dice.randrange(4)),
        "ALTER TABLE %s RENAME TO moved; INSERT OR IGNORE INTO moved(k, a, b) VALUES (1, 2, 3); "
        "ALTER TABLE moved RENAME TO %s" % (table, table),
        "CREATE %s INDEX IF NOT EXISTS i%s ON %s(b)" % (dice.choice(("", "UNIQUE")), name, table),
        "DROP INDEX IF EXISTS i%s" % name,
        "CREATE TRIGGER g%s %s UPDATE ON %s BEGIN INSERT INTO log VALUES (old.k, new.b); END" % (
            name, dice.choice(("BEFORE", "AFTER")), table),
        "DROP TRIGGER g%s" % name,
    ))


def statements(dice):
    """Parts of one transaction. Each is SQL that may hold several statements."""
    parts = [ddl(dice) if dice.random() < 0.06 else change(dice) for _ in range(dice.choice((1, 1, 2, 4)))]
    if dice.random() < 0.25:
        parts.insert(dice.randrange(len(parts)), "SAVEPOINT s")
        parts += dice.choice((["ROLLBACK TO s", change(dice)], [])) + ["RELEASE s"]
    return parts


def interactive(c, dice):
    """Goes on after a failed statement, so that the rows that OR FAIL has kept are committed."""
    stream = open_stream(c)
    try:
        stream.run("BEGIN " + dice.choice(("IMMEDIATE", "DEFERRED", "CONCURRENT")))
        for sql in statements(dice):
            stream.pipeline({"type": "sequence", "sql": sql})
        stream.pipeline({"type": "sequence", "sql": dice.choice(("COMMIT", "COMMIT", "ROLLBACK"))}, CLOSE)
    finally:
        stream.client.close()


def write(c, seed):
    dice = random.Random(seed)
    for i in range(120):
        try:
            if dice.random() < 0.25:
                interactive(c, dice)
                continue
            sql, more = "; ".join(statements(dice)), {"request_id": "%s %d" % (seed, i)} if i % 3 == 0 else {}
            for _ in range(1 + len(more)):
                answer = c.query(sql, **more)
                assert answer.code != "INTERNAL", (sql, answer)
        except HranaError as e:
            assert e.code != "INTERNAL", e
        except (OSError, http.client.HTTPException):
            pass  # the master was killed, and the comparison shows whether the feed agrees with the outcome


@scenario(timeout_s=60 + 20 * ROUNDS, quick=True, long=True)
def a_copy_that_applies_the_feed_stays_equal(c):
    dice = random.Random(SEED)
    nodes = [c.master(), *c.replicas()]

    def connect(dice):
        return c.client(dice.choice(nodes))

    c.ok("START FEED")
    followers = [Follower(SEED, connect, after="oldest")]
    c.ok("CREATE TABLE parent(k INTEGER PRIMARY KEY, a, b); CREATE TABLE log(k, b); " + "; ".join(
        "CREATE TABLE t%d%s" % pair for pair in enumerate(dice.sample(SHAPES, 6))))
    rounds = max(1, ROUNDS // c.ctx.slow)
    for number in range(rounds):
        with ThreadPoolExecutor(3) as pool:
            before = followers[0].copy.events
            writers = [pool.submit(write, c, "%d %d %d" % (SEED, number, i)) for i in range(3)]
            c.wait(lambda: followers[0].copy.events > before + 100 or all(w.done() for w in writers), 30, "events")
            if number < 3:
                followers.append(Follower(SEED + number, connect, snapshot=1))
            c.kill(c.master())
            for writer in writers:
                writer.result()
        c.wait_all_up()
    c.wait_writable()
    for follower in followers:
        follower.finish(c.client())
    assert followers[0].copy.events > 300 * rounds and followers[0].copy.request_ids, followers[0].copy.events
