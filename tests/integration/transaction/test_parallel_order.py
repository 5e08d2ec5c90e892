"""Parallel transactions show no order of keys or times that their commits contradict, and readers delay few others."""
import concurrent.futures
import itertools

from support.claims import PATIENT, at_once, attempt, begin, claim_metric, parallel, waiting
from support.group import Group
from support.harness import scenario
from support.hrana import execute, fails, open_stream, transaction
from support.lock_replays import kill_master
from support.write_lock import behind_lock

SHARED = {"replicas": 0, "settings": {"query": PATIENT}}
HASTY = {"replicas": 0, "settings": {"query": {"turn_ms": 200}}}
ORDER = "INSERT INTO {orders}(who) VALUES ('%s')"
LAST_KEYS = ["SELECT max(id) FROM {orders}", "SELECT max(rowid) FROM {orders}",
             "SELECT id FROM {orders} ORDER BY id DESC LIMIT 1",
             "SELECT seq FROM sqlite_sequence WHERE name = '{orders}'"]
COPIES = ["INSERT INTO {line} SELECT (%s), 'ann'" % sql for sql in LAST_KEYS] + ["INSERT INTO {note} VALUES ('ann')"]


class Shop:
    """Its tables have new names, so the master has learned nothing about their statements."""

    def __init__(self, c):
        number = c.query("SELECT count(*) FROM sqlite_schema").value
        self.c, self.names = c, {name: name + str(number) for name in ("orders", "line", "note", "item", "history")}
        c.ok(self.sql("""
            CREATE TABLE {orders}(id INTEGER PRIMARY KEY AUTOINCREMENT, who); CREATE TABLE {line}(of_order, who);
            CREATE TABLE {note}(who); CREATE TABLE {history}(id INTEGER PRIMARY KEY, price);
            CREATE TABLE {item}(id INTEGER PRIMARY KEY, price, stock); CREATE INDEX {item}_price ON {item}(price);
            CREATE TRIGGER {note}_copies AFTER INSERT ON {note} BEGIN
                INSERT INTO {line} SELECT max(id), new.who FROM {orders};
            END;
            INSERT INTO {item} VALUES (1, 0, 0), (2, 0, 0)"""))

    def sql(self, text):
        return text.format(**self.names)

    def run(self, s, *texts):
        return s.run(*map(self.sql, texts))

    def begin(self, *texts):
        return self.run(parallel(self.c), "BEGIN", *texts)

    def rows(self, text):
        return self.c.query(self.sql(text)).rows

    def owners_of_lines(self):
        return self.rows("SELECT o.who FROM {line} JOIN {orders} o ON id = of_order")


def reprice(price, item=1):
    return ("UPDATE {item} SET price = %s WHERE id = %d" % (price, item),
            "INSERT INTO {history}(price) VALUES (%s)" % price)


@scenario(shared=True, quick=True)
def two_writes_of_one_row_wait_for_each_other(c):
    for first_write in ("UPDATE {item} SET price = price WHERE id = 1", "UPDATE {item} SET stock = 1 WHERE id = 1",
                        "DELETE FROM {item} WHERE id = 1"):
        shop = Shop(c)
        first, second = shop.begin(first_write), shop.begin()
        at_once(c, shop.run, second, *reprice(9, item=2))
        writes = [waiting(c, c.ok, shop.sql(reprice(7)[0])),
                  waiting(c, shop.run, second, "UPDATE {item} SET stock = stock WHERE id = 1", "COMMIT"),
                  waiting(c, parallel(c).ask, transaction(*map(shop.sql, reprice(8))))]
        at_once(c, shop.run, first, reprice(0)[1], "COMMIT")
        for write in writes:
            write.result()


@scenario(shared=True)
def a_write_waits_although_its_snapshot_has_another_version_of_the_row(c):
    shop = Shop(c)
    late = shop.begin("INSERT INTO {line} VALUES (0, 'ann')")
    c.ok(shop.sql(reprice(5)[0]))
    first = shop.begin(reprice(6)[0])
    written = waiting(c, shop.run, late, *reprice(7))
    shop.run(first, reprice(6)[1], "COMMIT")
    written.result().run("COMMIT")
    assert shop.rows("SELECT price FROM {history} ORDER BY id") == [[6], [7]]
    assert shop.rows("SELECT price FROM {item} WHERE id = 1") == [[7]]


@scenario(shared=True)
def a_deadlock_of_writes_fails_a_transaction_only_if_a_history_would_show_it(c):
    for has_history in False, True:
        shop, count = Shop(c), 1 + has_history
        first, second = shop.begin(*reprice(1)[:count]), shop.begin(*reprice(2, item=2)[:count])
        ends = [waiting(c, shop.run, first, *reprice(1, item=2)[:count], "COMMIT"),
                attempt(c, shop.run, second, *reprice(2)[:count], "COMMIT")]
        assert [end.exception().code for end in ends if end.exception()] == ["SQLITE_BUSY"] * has_history
        assert len(shop.rows("SELECT price FROM {item} UNION SELECT price FROM {history}")) == 1


@scenario(**HASTY)
def an_idle_writer_whose_row_was_overwritten_cannot_commit_its_history(c):
    stamp = ["UPDATE {item} SET price = julianday() WHERE id = 1"]
    for writes, open_other in itertools.product((reprice(1), stamp), (parallel, open_stream)):
        shop = Shop(c)
        idle = shop.begin(*writes)
        shop.run(open_other(c), "BEGIN", *reprice(2), "COMMIT")
        with fails("SQLITE_BUSY", "a row that this one has written"):
            idle.run("COMMIT")
        assert shop.rows("SELECT price FROM {item} WHERE id = 1") == shop.rows("SELECT price FROM {history}") == [[2]]


@scenario(**HASTY)
def a_writer_whose_row_is_overwritten_while_it_awaits_the_write_lock_fails(c):
    shop = Shop(c)
    first, second = shop.begin(*reprice(1)), shop.begin(*reprice(2))
    holder = open_stream(c).run("PRAGMA grizzly_turn_ms = 300000", "BEGIN IMMEDIATE")
    ddl = behind_lock(c, first.run, "CREATE TABLE late(n)", "COMMIT")
    commit = behind_lock(c, second.run, "COMMIT")
    holder.run("ROLLBACK")
    commit.result()
    with fails("SQLITE_BUSY", "a row that this one has written"):
        ddl.result()
    assert shop.rows("SELECT price FROM {item} WHERE id = 1") == shop.rows("SELECT price FROM {history}") == [[2]]


@scenario(**HASTY)
def a_holder_of_the_write_lock_fails_a_writer_that_queues_behind_it(c):
    for writes, other, error in ((reprice(1), reprice(2), "a row that this one has written"),
                                 ((ORDER % "ann", COPIES[0]), [ORDER % "bob"], "a higher one")):
        shop = Shop(c)
        first = shop.begin(*writes)
        holder = open_stream(c).run("PRAGMA grizzly_turn_ms = 300000", "BEGIN IMMEDIATE")
        ddl = behind_lock(c, first.run, "CREATE TABLE late(n)", "COMMIT")
        shop.run(holder, *other, "COMMIT")
        with fails("SQLITE_BUSY", error):
            ddl.result()


def begin_beside_holder(shop, held, *texts):
    """Returns a holder of the write lock that has run `held`, and a parallel transaction that has passed it since."""
    holder = shop.run(open_stream(shop.c), "PRAGMA grizzly_turn_ms = 1000", "BEGIN IMMEDIATE", held)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        begun = pool.submit(shop.begin, *texts)
        shop.c.wait(lambda: holder.run("SELECT 1") and begun.done(), 30, "the transaction to pass the holder")
    return holder.run("PRAGMA grizzly_turn_ms = 300000"), begun.result()


@scenario(cases={"first_claims": (False,), "later_claims": (True,)}, **HASTY)
def a_write_waits_for_a_holder_of_the_write_lock_whose_rows_are_unknown(c, has_claims):
    shop = Shop(c)
    if has_claims:
        shop.begin(*reprice(0), "ROLLBACK")
    holder, late = begin_beside_holder(shop, reprice(2)[0], "SELECT stock FROM {item} WHERE id = 2")
    written = attempt(c, shop.run, late, *reprice(1))
    shop.run(holder, reprice(2)[1], "COMMIT")
    written.result().run("COMMIT")
    assert shop.rows("SELECT price FROM {history} ORDER BY id") == [[2], [1]]
    assert shop.rows("SELECT price FROM {item} WHERE id = 1") == [[1]]


@scenario(**HASTY)
def a_transaction_copies_no_higher_key_of_a_holder_that_it_has_passed(c):
    shop = Shop(c)
    holder, ann = begin_beside_holder(shop, "SELECT 1", ORDER % "ann")
    copied = attempt(c, shop.run, ann, COPIES[0])
    shop.run(holder, ORDER % "bob", "COMMIT")
    with fails("SQLITE_BUSY", "a higher one"):
        copied.result().run("COMMIT")


@scenario(shared=True, quick=True)
def a_transaction_sees_no_higher_key_than_its_own(c):
    for move in [], ["SELECT stock FROM {item} WHERE id = 1"], ["CREATE TABLE {line}_copy(n)"]:
        for use in LAST_KEYS + COPIES:
            shop = Shop(c)
            ann = shop.begin(ORDER % "ann")
            shop.begin(ORDER % "bob", "UPDATE {item} SET stock = 1 WHERE id = 1", "COMMIT")
            shop.run(ann, *move)
            with fails("SQLITE_BUSY", "a higher one"):
                shop.run(ann, use)
            ann.run("ROLLBACK")


@scenario(shared=True)
def a_transaction_sees_no_higher_rowid_beside_another_key(c):
    c.ok("CREATE TABLE memo(uuid TEXT PRIMARY KEY); CREATE VIEW last_memo AS SELECT max(_rowid_) FROM memo")
    for number, use in enumerate(["SELECT uuid FROM memo ORDER BY rowid DESC LIMIT 1", "SELECT * FROM last_memo"]):
        ann = parallel(c).run("BEGIN", "INSERT INTO memo VALUES ('ann')")
        c.ok("INSERT INTO memo VALUES (%d)" % number)
        with fails("SQLITE_BUSY", "a higher one"):
            ann.run(use)
        ann.run("ROLLBACK")


@scenario(shared=True)
def inserts_that_cannot_reserve_their_rowids_wait_for_each_other(c):
    c.ok("""CREATE TABLE twin(name TEXT PRIMARY KEY, is_first);
            CREATE TRIGGER twins AFTER INSERT ON twin WHEN new.is_first BEGIN
                INSERT INTO twin VALUES (new.name || '2', 0);
            END""")
    ann = parallel(c).run("BEGIN", "INSERT INTO twin VALUES ('ann', 1)")
    bob = waiting(c, parallel(c).run, "BEGIN", "INSERT INTO twin VALUES ('bob', 1)", "COMMIT")
    ann.run("COMMIT")
    bob.result()
    assert c.query("SELECT name FROM twin ORDER BY rowid").rows == [["ann"], ["ann2"], ["bob"], ["bob2"]]


@scenario(shared=True)
def the_commit_of_a_higher_key_waits_for_a_reader_of_the_largest(c):
    for copy in COPIES:
        shop = Shop(c)
        ann, bob = shop.begin(ORDER % "ann"), shop.begin(ORDER % "bob")
        at_once(c, shop.run, ann, copy)
        committed = waiting(c, bob.run, "COMMIT")
        ann.run("COMMIT")
        committed.result()
        assert shop.owners_of_lines() == [["ann"]]


@scenario(**HASTY)
def a_replay_copies_no_higher_key_that_has_passed_an_idle_transaction(c):
    for open_bob in parallel, open_stream:
        for before, after in (COPIES[:1], []), ([], COPIES[:1]), (COPIES[-1:], []):
            shop = Shop(c)
            ann = shop.begin(ORDER % "ann", *before)
            shop.run(open_bob(c), "BEGIN", ORDER % "bob", "COMMIT")
            with fails("SQLITE_BUSY", "a higher one"):
                shop.run(ann, *after, "COMMIT")
            assert shop.owners_of_lines() == []


@scenario(shared=True)
def checkouts_that_read_only_their_own_rows_neither_wait_nor_fail(c):
    shop, before = Shop(c), claim_metric(c, "waits_total")
    streams = {who: shop.begin(ORDER % who) for who in ("ann", "bob", "cy")}
    for who, s in reversed(streams.items()):
        shop.run(s, "INSERT INTO {line} SELECT id, who FROM {orders} WHERE id = last_insert_rowid()",
                 "UPDATE {item} SET stock = stock + 1 WHERE id = 1", "SELECT stock FROM {item} WHERE id = 1",
                 "SELECT max(id) FROM {orders} WHERE who = '%s'" % who, "COMMIT")
    assert shop.owners_of_lines() == [["cy"], ["bob"], ["ann"]] and claim_metric(c, "waits_total") == before


@scenario(shared=True)
def a_key_that_another_transaction_has_undone_is_free(c):
    shop = Shop(c)
    ann = shop.begin(ORDER % "ann")
    shop.begin(ORDER % "bob", "SAVEPOINT s", ORDER % "undone", "ROLLBACK TO s", "COMMIT")
    shop.run(ann, ORDER % "ann", "SELECT * FROM {orders} WHERE id = last_insert_rowid()", "COMMIT")


@scenario(**HASTY)
def a_large_insert_fails_no_transaction_that_goes_on_inserting(c):
    shop = Shop(c)
    ann = shop.begin("INSERT INTO {history}(price) VALUES (-1)", "INSERT INTO {line} VALUES (0, 'ann')")
    c.ok(shop.sql("INSERT INTO {history} SELECT value, 0 FROM generate_series(2, 25000)"))
    shop.run(ann, "INSERT INTO {history}(price) VALUES (-1)", "COMMIT")
    assert shop.rows("SELECT id FROM {history} WHERE price < 0") == [[1], [25001]]


@scenario(shared=True, timeout_s=180)
def read_committed_sees_what_a_large_commit_has_written_in_its_replay(c):
    shop, price = Shop(c), "SELECT price FROM {item} WHERE id = 1"
    large = shop.begin("INSERT INTO {line} VALUES (0, 'ann')")
    c.ok(shop.sql("UPDATE {item} SET price = 5; INSERT INTO {orders}(who) VALUES ('bob')"))
    shop.run(large, reprice(0)[0], "SELECT who FROM {orders}",
             "INSERT INTO {line} SELECT value, 0 FROM generate_series(1, 200000)")
    other = begin(c, shop.sql("INSERT INTO {history}(price) VALUES (1)"))
    large.run("COMMIT")
    assert other.value(shop.sql(price) + " FOR UPDATE") == 0
    other.run("COMMIT")


@scenario(shared=True, quick=True)
def two_readers_with_the_same_new_select_do_not_wait(c):
    shop = Shop(c)
    readers = [at_once(c, shop.begin, "SELECT price FROM {item} WHERE id = 1") for _ in range(2)]
    for s in readers:
        s.run("COMMIT")


@scenario(shared=True)
def a_new_select_that_locks_a_missing_row_is_expected_to_insert_it(c):
    shop, lock = Shop(c), "SELECT id FROM {orders} WHERE who = 'ann' FOR UPDATE"
    first, second = shop.begin(lock), shop.begin()
    found = waiting(c, second.rows, shop.sql(lock))
    shop.run(first, ORDER % "ann", "COMMIT")
    assert found.result() == [(1,)]
    second.run("COMMIT")


@scenario(shared=True, quick=True)
def nobody_waits_for_a_read_that_has_always_been_the_last(c):
    shop, page = Shop(c), ("SELECT price FROM {item} WHERE id = 1", "SELECT count(*) FROM {orders}")
    for _ in range(8):
        shop.begin(*page, "COMMIT")
    reader = shop.begin(*page)
    at_once(c, shop.begin, ORDER % "bob", reprice(1)[0], "UPDATE {item} SET stock = 1", "COMMIT")
    assert reader.rows(shop.sql("SELECT price, stock FROM {item}")) == [(0, 0), (0, 0)]
    with fails("SQLITE_BUSY"):
        shop.run(reader, "INSERT INTO {line} VALUES (0, 'ann')")
    reader = shop.run(reader, "ROLLBACK", "BEGIN", *page)
    written = waiting(c, c.ok, shop.sql(ORDER % "cy"))
    reader.run("COMMIT")
    written.result()


@scenario(replicas=0, settings={"query": {"turn_ms": 3000}})
def an_idle_reader_is_passed_early_and_keeps_its_snapshot_unless_it_usually_writes(c):
    count = "SELECT count(*) FROM {orders}"
    for open_writer in parallel, open_stream:
        shop = Shop(c)
        reader = shop.begin(count)
        shop.run(open_writer(c), "BEGIN", ORDER % "bob", reprice(1)[0], "COMMIT")
        assert reader.rows(shop.sql("SELECT (%s), price FROM {item} WHERE id = 1" % count)) == [(0, 0)]
        reader.run("COMMIT")
        assert claim_metric(c, "timeouts_total") == 0
    shop = Shop(c)
    shop.begin(count, reprice(1)[0], "COMMIT")
    shop.begin(count)
    c.ok(shop.sql(ORDER % "bob"))
    assert claim_metric(c, "timeouts_total") == 1


@scenario(replicas=0, settings={"query": {"turn_ms": 3000}})
def a_reader_of_a_pragma_is_passed_early_and_keeps_its_snapshot(c):
    shop = Shop(c)
    reader = shop.begin("PRAGMA table_info({item})")
    c.ok(shop.sql("ALTER TABLE {item} ADD COLUMN weight"))
    assert reader.rows(shop.sql("SELECT * FROM {item} WHERE id = 1")) == [(1, 0, 0)]
    reader.run("COMMIT")
    assert claim_metric(c, "timeouts_total") == 0


@scenario(replicas=0, settings={"query": {"turn_ms": 500, "timeout_ms": 2000, "timeout_max_ms": 2000}})
def an_endless_holder_of_the_write_lock_expires_although_only_lockers_wait(c):
    shop = Shop(c)
    holder, lock = open_stream(c).run("BEGIN IMMEDIATE"), execute(shop.sql("SELECT price FROM {item} FOR UPDATE"))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        locked = pool.submit(c.wait, lambda: begin(c).pipeline(lock)[0]["type"] == "ok", 30, "the lock")
        with fails("STREAM_EXPIRED"):
            c.wait(lambda: not holder.run("SELECT 1"), 30, "the holder to expire")
        locked.result()


def start_shop(ctx, kind, settings=PATIENT):
    """Returns a shop, and the cluster of its ordinary tables. In a group, the client uses another partition."""
    g = Group(ctx, partitions=1 if kind == "cluster" else 2, settings={"query": settings})
    shop = Shop(g[1 if kind == "cluster" else 2])
    if kind == "partitioned":
        for sql in ("DELETE FROM {item}", "ALTER TABLE {item} PARTITION BY (id)",
                    "ALTER TABLE {history} PARTITION BY (price)", "INSERT INTO {item} VALUES (1, 0, 0), (2, 0, 0)"):
            g.ok(shop.sql(sql))
    return shop, g


def run_with_values(shop, texts, values=None):
    """Begins a transaction as a driver does, or replays it. Returns its stream and its replay values."""
    s, found = open_stream(shop.c, prefix="/parallel/v3"), []
    s.fields.update(is_replay=values is not None)
    s.run("BEGIN")
    for text, value in zip(texts, values or [None] * len(texts)):
        request = execute(shop.sql(text))
        request["stmt"]["replay"] = value or True
        found.append(s.ask(request)["result"].get("replay"))
    return s, found


@scenario(start=False, cases={kind: (kind,) for kind in ("cluster", "ordinary", "partitioned")})
def a_replay_keeps_its_keys_only_if_nobody_has_overwritten_its_rows(ctx, kind):
    shop, g = start_shop(ctx, kind)
    lost, kept = reprice(1), reprice(2, item=2)
    values = {texts: run_with_values(shop, texts)[1] for texts in (lost, kept)}
    for c in g.clusters.values():
        kill_master(c)
    shop.begin(*reprice(3), "COMMIT")
    with fails("SQLITE_BUSY", "a row that this one has written"):
        run_with_values(shop, lost, values[lost])[0].run("COMMIT")
    run_with_values(shop, kept, values[kept])[0].run("COMMIT")
    assert shop.rows("SELECT price FROM {item} ORDER BY 1") == shop.rows("SELECT price FROM {history} ORDER BY 1")
    assert shop.rows("SELECT price FROM {item} ORDER BY id") == [[3], [2]]


@scenario(start=False)
def a_commit_on_the_next_master_of_a_partition_shows_no_later_commit(ctx):
    shop, g = start_shop(ctx, "ordinary")
    shops = [Shop(shop.c), Shop(shop.c)]
    copiers = [other.begin(ORDER % "ann", copy) for other, copy in zip(shops, (COPIES[0], COPIES[-1]))]
    overwritten, kept = shop.begin(*reprice(1)), shop.begin(ORDER % "ann", *reprice(2, item=2))
    kill_master(g[1])
    for other in shop, *shops:
        other.begin(ORDER % "bob", *reprice(3), "COMMIT")
    for copier in copiers:
        with fails("SQLITE_BUSY", "has changed: INSERT INTO"):
            copier.run("COMMIT")
    with fails("SQLITE_BUSY", "a row that this one has written"):
        overwritten.run("COMMIT")
    kept.run("COMMIT")


@scenario(start=False)
def a_statement_that_comes_with_its_commit_copies_no_higher_key_in_a_group(ctx):
    shop, _ = start_shop(ctx, "ordinary")
    ann = shop.begin(ORDER % "ann", "INSERT INTO {line} VALUES (0, 'ann')")
    shop.begin(ORDER % "bob", "COMMIT")
    batch = transaction(begin=shop.sql("UPDATE {line} SET of_order = (%s)" % LAST_KEYS[0]))
    assert "a higher one" in str(ann.pipeline(batch))
    assert shop.owners_of_lines() == []


@scenario(start=False)
def a_transaction_that_has_lost_its_key_locks_copies_no_higher_key(ctx):
    shop, g = start_shop(ctx, "ordinary")
    bob = shop.begin(ORDER % "bob")
    ann = shop.begin("CREATE TEMP TRIGGER logged AFTER INSERT ON {line} BEGIN SELECT 1; END", ORDER % "ann", COPIES[0],
                     "DROP TRIGGER logged")
    shop.run(bob, ORDER % "bob", "SELECT * FROM {line}")
    committed = waiting(g[1], ann.run, "COMMIT")
    bob.run("COMMIT")
    with fails("SQLITE_BUSY", "has changed: INSERT INTO line"):
        committed.result()
    assert shop.owners_of_lines() == []


@scenario(start=False, cases={kind: (kind,) for kind in ("cluster", "ordinary", "partitioned")})
def an_idle_writer_cannot_commit_its_history_after_a_load(ctx, kind):
    shop, g = start_shop(ctx, kind, HASTY["settings"]["query"])
    idle, without_history = shop.begin(*reprice(1)), shop.begin(reprice(3, item=2)[0])
    answer = g[1].client().request("POST", "/db/load", shop.sql("; ".join(reprice(2))))
    assert answer.http == 200 and "error" not in answer.text, answer.text
    with fails("SQLITE_BUSY", "a row that this one has written"):
        idle.run("COMMIT")
    without_history.run("COMMIT")
    assert shop.rows("SELECT price FROM {item} WHERE id = 1") == shop.rows("SELECT price FROM {history}") == [[2]]


@scenario(start=False)
def an_overwritten_writer_cannot_commit_the_ids_of_a_partitioned_history(ctx):
    shop, g = start_shop(ctx, "partitioned", HASTY["settings"]["query"])
    for number in 1, 2:
        price, = g.keys_of(number, shop.names["history"], "price")
        idle = shop.begin(*reprice(price))
        shop.begin(*reprice(-number), "COMMIT")
        with fails("SQLITE_BUSY", "a row that this one has written"):
            idle.run("COMMIT")
    idle = shop.begin(*reversed(reprice(7)))
    shop.begin(*reprice(8), "COMMIT")
    idle.run("COMMIT")


@scenario(start=False, cases={kind: (kind,) for kind in ("cluster", "partitioned")})
def a_replay_fails_if_the_previous_master_has_let_a_write_pass_it(ctx, kind):
    shop, g = start_shop(ctx, kind, HASTY["settings"]["query"])
    values = run_with_values(shop, reprice(1))[1]
    shop.begin(*reprice(2), "COMMIT")
    for c in g.clusters.values():
        kill_master(c)
    with fails("SQLITE_BUSY", "a row that this one has written"):
        run_with_values(shop, reprice(1), values)[0].run("COMMIT")


@scenario(replicas=0, settings={"query": {"turn_ms": 10, "auto_analyze": False}})
def a_replay_outlasts_a_failover_that_takes_longer_than_a_turn(c):
    shop, stamp = Shop(c), ["UPDATE {item} SET price = julianday() WHERE id = 1"]
    values = run_with_values(shop, stamp)[1]
    kill_master(c)
    run_with_values(shop, stamp, values)[0].run("COMMIT")


@scenario(start=False, cases={kind: (kind,) for kind in ("cluster", "ordinary")})
def a_replay_fails_if_a_commit_on_the_previous_master_has_passed_it_in_a_deadlock(ctx, kind):
    shop, g = start_shop(ctx, kind)
    shop.c.ok(shop.sql("INSERT INTO {item} VALUES (3, 0, 0)"))
    texts = {item: reprice(item, item) for item in (1, 2, 3)}
    runs = {item: run_with_values(shop, texts[item]) for item in texts}
    passed = waiting(g[1], shop.run, runs[1][0], reprice(1, item=2)[0])
    shop.run(runs[2][0], *reprice(0, item=1), "COMMIT")  # It leaves the row as the other has found it.
    assert passed.exception().code == "SQLITE_BUSY"
    for c in g.clusters.values():
        kill_master(c)
    with fails("SQLITE_BUSY", "a row that this one has written"):
        run_with_values(shop, texts[1], runs[1][1])[0].run("COMMIT")
    run_with_values(shop, texts[3], runs[3][1])[0].run("COMMIT")


@scenario(start=False)
def a_writer_that_has_lost_its_key_locks_cannot_commit_its_history(ctx):
    shop, g = start_shop(ctx, "ordinary")
    bob = shop.begin(*reprice(2))
    ann = shop.begin("CREATE TEMP TABLE cart(n)", "SAVEPOINT s", *reprice(1), "DROP TABLE cart")
    shop.run(bob, *reprice(3))
    committed = waiting(g[1], ann.run, "COMMIT")
    bob.run("COMMIT")
    with fails("SQLITE_BUSY", "a row that this one has written"):
        committed.result()
