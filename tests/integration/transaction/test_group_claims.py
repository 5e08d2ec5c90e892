"""A group's transactions at /parallel/ wait only for the rows that others use."""
import concurrent.futures
import random

from support.claims import attempt, claim_metric, parallel, teach
from support.feed import events
from support.group_claims import ADD, READ, TOTAL, in_background, only_waiter, start, wait_until_released, waiting
from support.harness import scenario
from support.hrana import execute, fails, open_stream, rows_of


@scenario(start=False)
def transactions_on_other_rows_do_not_wait(ctx):
    g, (near, _, far, _) = start(ctx)
    streams = [parallel(g[1 + i % 2]).run("BEGIN") for i in range(4)]
    for table in ("ordinary", "line", "copied"):
        ids = [s.value("INSERT INTO %s(item) VALUES (?) RETURNING id" % table, far) for s in streams]
        assert len(set(ids)) == len(streams)
    g.ok("INSERT INTO ordinary(item) VALUES (0); INSERT INTO copied(item) VALUES (0);" + ADD % far, at=2)
    for s in reversed(streams):
        s.run(ADD % near, ADD % far, "COMMIT")
    assert g.query(TOTAL).value == 9
    assert g.query("SELECT count(*) FROM ordinary JOIN copied USING (id)", at=2).value == 5
    wait_until_released(g)


@scenario(start=False)
def readers_and_writers_of_a_row_wait_at_any_endpoint(ctx):
    g, (near, other, far, _) = start(ctx)
    for holder_at, waiter_at in ((1, 1), (1, 2), (2, 1)):
        holder, waiter = parallel(g[holder_at]), parallel(g[waiter_at])
        before = holder.run("BEGIN").value(READ % far)
        holder.run(ADD % far)
        waiter.run("BEGIN", ADD % other)
        read = waiting(g, waiter.pipeline, execute(ADD % near), execute(ADD % far), execute(READ % far))
        idle, = [row["id"] for row in g.ok("SHOW QUERIES", format="objects")["rows"] if "idle" in row["state"]]
        assert only_waiter(g)["blocked_by"] == idle
        holder.run("COMMIT")
        assert rows_of(read.result()[2]["response"]["result"]) == [(before + 2,)]
        waiter.run("COMMIT")

    for key in (near, far):  # While a request waits in one partition, it has no key lock in the other.
        total = g.query(TOTAL).value
        holder.run("BEGIN", READ % key)
        write = waiting(g, g.ok, ADD % near + ";" + ADD % far)
        assert g.query(TOTAL).value == total
        holder.run(ADD % near, ADD % far, "COMMIT")
        write.result()
        assert g.query(TOTAL).value == total + 4

    before = holder.run("BEGIN", ADD % far).value(READ % far)  # Nor has a transaction at the URL /.
    plain = open_stream(g[1]).run("BEGIN IMMEDIATE")
    read = waiting(g, plain.value, READ % far)
    holder.run("COMMIT")
    assert read.result() == before
    plain.run("COMMIT")
    wait_until_released(g)


@scenario(start=False)
def a_read_without_a_key_claims_only_its_rows(ctx):
    g, (near, _, far, _) = start(ctx)
    teach(g[1], TOTAL)
    reader, writer = parallel(g[1]), parallel(g[2])
    for last, total in (("SELECT 1", 1), ("INSERT INTO ordinary(item) SELECT sum(n) FROM item", 3)):
        writer.run("BEGIN", ADD % far)
        read = waiting(g, reader.run("BEGIN").value, TOTAL)
        writer.run("COMMIT")
        assert read.result() == total
        writer.run("BEGIN", "UPDATE item SET note = random()", "INSERT INTO line(item) VALUES (1)", "COMMIT")
        write = waiting(g, g.ok, ADD % near)
        reader.run(last, "COMMIT")
        write.result()
    assert g.query("SELECT item FROM ordinary").rows == [[3]]

    with fails("SQLITE_CONSTRAINT"):
        reader.run("BEGIN", "UPDATE item SET n = NULL")
    g.ok("INSERT INTO line(item) VALUES (1)")
    reader.run(ADD % far, "COMMIT")
    reader.run("BEGIN", "SELECT id, random() FROM item WHERE random() % 2", ADD % far, "COMMIT")
    assert g.query(TOTAL).value == 6
    wait_until_released(g)


@scenario(start=False, tsan=True)
def a_deadlock_over_partitions_ends_as_on_one_cluster(ctx):
    g, (near, _, far, _) = start(ctx)
    first, second = parallel(g[1]), parallel(g[2])
    first.run("BEGIN", READ % near)  # Each read is a guess that a write follows, and may be passed.
    second.run("BEGIN", READ % far)
    read = waiting(g, first.run, READ % far, "COMMIT")
    second.run(READ % near, "COMMIT")
    read.result()
    assert sum(claim_metric(c, "deadlocks_total") for c in (g[1], g[2])) >= 1

    first.run("BEGIN", READ % near)  # No serial order has the results of both.
    second.run("BEGIN", READ % far)
    both = [in_background(s.run, ADD % key, "COMMIT") for s, key in ((first, far), (second, near))]
    assert [future.exception().code for future in both if future.exception()] == ["SQLITE_BUSY"]
    assert g.query(TOTAL).value == 1
    wait_until_released(g)


@scenario(start=False)
def the_feed_starts_beside_an_open_transaction(ctx):
    g, (near, _, far, _) = start(ctx)
    s = parallel(g[2]).run("BEGIN", ADD % near, ADD % far)
    g.ok("START FEED ON ALL PARTITIONS")
    s.run("COMMIT")
    g[1].wait(lambda: [e["op"] for e in events(g[1].client(), after="oldest")].count("update") == 2, 20, "both events")


@scenario(start=False)
def ddl_and_exclusive_transactions_wait_for_open_ones(ctx):
    g, (near, _, far, _) = start(ctx)
    s = parallel(g[2])
    for action, *sqls in ((g.ok, "ALTER TABLE item ADD more"),
                          (parallel(g[1]).run, "BEGIN", "CREATE TABLE new(n)", "COMMIT"),
                          (parallel(g[2]).run, "BEGIN EXCLUSIVE", "UPDATE item SET n = n * 2", "COMMIT")):
        s.run("BEGIN", READ % far)
        exclusive = waiting(g, action, *sqls)
        s.run(ADD % near, "COMMIT")
        exclusive.result()
    assert g.query(TOTAL).value == 6
    wait_until_released(g)


@scenario(start=False)
def ddl_that_waits_in_one_partition_lets_the_other_work(ctx):
    g, (near, _, far, _) = start(ctx)
    for held, free in ((far, near), (near, far)):
        holder = parallel(g[1]).run("BEGIN", ADD % held)
        ddl = waiting(g, g.ok, "CREATE TABLE t%d(n)" % held)
        bystander = parallel(g[1]).run("BEGIN", ADD % free)
        holder.run("COMMIT")
        bystander.run(READ % held, "COMMIT")
        ddl.result()
    assert g.query(TOTAL).value == 4


@scenario(start=False, timeout_s=180, long=True, tsan=True)
def sixteen_clients_need_no_retry_loop_even_during_a_move(ctx):
    g, keys = start(ctx)
    third, = g.start_empty()

    def shop(client):
        s, rng, count = parallel(g[1 + client % 2]), random.Random(client), 0
        while count < 3 or not move.done():
            s.run("BEGIN")
            for key in sorted(rng.sample(keys, 2)):
                s.rows("UPDATE item SET n = ? WHERE id = ?", s.value(READ % key) + 1, key)
            s.run("INSERT INTO %s(item) VALUES (%d)" % (rng.choice(("line", "ordinary", "copied")), key), "COMMIT")
            count += 1
        return count

    # A move waits 10 s for the open transactions. Under ThreadSanitizer, a queue of 16 can take longer.
    clients = 6 if ctx.sanitizer == "tsan" else 16
    move = in_background(lambda: (g.add(third), g.rebalance(120)))
    count = sum(concurrent.futures.ThreadPoolExecutor(clients).map(shop, range(clients)))
    move.result()
    assert g.query(TOTAL).value == 2 * count
    assert sum(g.query("SELECT count(*) FROM " + table).value for table in ("line", "ordinary", "copied")) == count
    wait_until_released(g)


@scenario(start=False)
def a_transaction_that_keeps_meeting_new_data_claims_whole_tables(ctx):
    g, _ = start(ctx)
    read = "SELECT count(*) FROM ordinary WHERE id = %d"
    s = parallel(g[1]).run("BEGIN")
    s.pipeline(*[execute(read % 0)] * 900)
    for row in range(1, 41):
        written = attempt(g[1], g.ok, "INSERT INTO ordinary(id) VALUES (%d)" % row)
        if not written.done():
            break
        assert s.value(read % row) == 1
    s.run("COMMIT")
    written.result()
    assert 5 < row < 40


@scenario(start=False)
def a_transaction_keeps_claims_after_a_failed_commit(ctx):
    g, (_, _, far, _) = start(ctx)
    g.ok("CREATE TABLE child(parent REFERENCES ordinary DEFERRABLE INITIALLY DEFERRED)")
    holder = parallel(g[1]).run("BEGIN")
    with fails("SQLITE_CONSTRAINT"):
        holder.run(READ % far, ADD % far, "INSERT INTO child VALUES (1)", "COMMIT")
    read = waiting(g, parallel(g[2]).run("BEGIN").value, READ % far)
    holder.run("DELETE FROM child", "COMMIT")
    assert read.result() == 1


@scenario(start=False)
def a_transaction_sees_no_higher_id_of_its_partition_key(ctx):
    g, (near, other, far, _) = start(ctx)
    add, last = "INSERT INTO line(item) VALUES (%d)", "SELECT max(id) FROM line WHERE item = %d"
    for key in near, far:
        ann = parallel(g[1]).run("BEGIN", add % key)
        parallel(g[2]).run("BEGIN", add % key, "COMMIT")
        with fails("SQLITE_BUSY", "a higher one"):
            ann.run(last % key)
        ann.run("ROLLBACK")
    own = ann.run("BEGIN").value(add % near + " RETURNING id")
    parallel(g[2]).run("BEGIN", add % other, "COMMIT")
    assert ann.value(last % near) == own
    ann.run("COMMIT")
