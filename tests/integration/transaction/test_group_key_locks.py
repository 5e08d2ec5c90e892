"""In a group, default transactions hold key locks as they would hold the write lock of a file."""
import concurrent.futures
import contextlib
import itertools
import random

from support.claims import parallel
from support.group import Group
from support.group_claims import in_background, waiting
from support.harness import scenario
from support.hrana import HranaError, execute, fails, open_stream
from support.lock_replays import kill_master

BEGIN = "BEGIN IMMEDIATE"
READ = "SELECT n FROM item WHERE id = %d"
ADD = "UPDATE item SET n = n + 1 WHERE id = %d"
SCHEMA = """
    CREATE TABLE item(id INTEGER PRIMARY KEY, n); ALTER TABLE item PARTITION BY (id);
    CREATE TABLE line(id INTEGER PRIMARY KEY, item INT); ALTER TABLE line PARTITION BY (item);
    CREATE TABLE ordinary(id INTEGER PRIMARY KEY, item INT);
    CREATE TABLE copied(id INTEGER PRIMARY KEY, item INT); ALTER TABLE copied COPY TO ALL PARTITIONS"""


def start(ctx, turn_ms=600000, **more):
    """Returns the group, and two keys of each partition. By default, only the search can end a deadlock."""
    g = Group(ctx, settings={"query": {"turn_ms": turn_ms, **more}})
    g.ok(SCHEMA)
    keys = g.keys_of(1, "item", "id", 2) + g.keys_of(2, "item", "id", 2)
    g.ok("INSERT INTO item VALUES " + ", ".join("(%d, 0)" % key for key in keys))
    return g, keys


def patient(c):
    s = open_stream(c)
    s.headers["Grizzly-Timeout-Ms"] = "100000"
    return s


def wait_until_blocked(g, count=1):
    def blocked():
        return [row for row in g.ok("SHOW QUERIES", format="objects")["rows"] if row["blocked_by"]]
    g[1].wait(lambda: len(blocked()) >= count, 30, "statements to wait for keys")


def total(g):
    return g.query("SELECT sum(n) FROM item").value


@scenario(start=False, timeout_s=120)
def a_transaction_keeps_its_locks_unless_it_is_the_victim_of_a_deadlock(ctx):
    g, (a, b, far, _) = start(ctx)
    first, second, third = patient(g[1]), patient(g[2]), patient(g[1])
    pool = concurrent.futures.ThreadPoolExecutor()
    first.run(BEGIN, READ % a)
    second.run(BEGIN, ADD % b)
    third.run("BEGIN", READ % a, READ % b, "COMMIT")
    waiters = [pool.submit(third.run, ADD % a), pool.submit(first.run, READ % b, ADD % a, "COMMIT")]
    wait_until_blocked(g, 2)
    second.run("COMMIT")
    assert [future.result() for future in waiters] == [third, first]
    assert total(g) == 3

    for other in (b, far):  # The older transaction gives way, because it has read nothing.
        second.run(BEGIN, ADD % a)
        first.run(BEGIN, READ % other)
        victim = pool.submit(second.run, ADD % other, "COMMIT")
        first.run(ADD % a, "COMMIT")
        victim.result()
    assert total(g) == 9

    second.run(BEGIN, READ % far)  # A request gives way too.
    victim = pool.submit(third.run, "UPDATE item SET n = n + 1")
    wait_until_blocked(g)
    second.run(ADD % a, "COMMIT")
    victim.result()
    assert total(g) == 14

    first.run(BEGIN, READ % far)  # No serial order has the results of both.
    second.run(BEGIN, READ % a)
    winner = waiting(g, first.run, ADD % a, "COMMIT")
    with fails("SQLITE_BUSY"):
        second.run(ADD % far, "COMMIT")
    winner.result()
    assert total(g) == 15


@scenario(start=False, timeout_s=180)
def sixteen_clients_need_no_retry_loop(ctx):
    g, keys = start(ctx)

    def shop(client, table):
        s, made = patient(g[1 + client % 2]).run(BEGIN), []
        if table == "copied":
            made.append([s.value("INSERT INTO copied(item) VALUES (0) RETURNING id"), 0])
        for key in sorted(random.Random(client).sample(keys, 2), key=keys.index, reverse=True):  # partition 2 first
            s.rows("UPDATE item SET n = ? WHERE id = ?", s.value(READ % key) + 1, key)
        made.append([s.value("INSERT INTO %s(item) VALUES (?) RETURNING id" % table, key), key])
        s.run("COMMIT")
        return made

    def transfer(client):
        patient(g[1 + client % 2]).run(BEGIN, *(ADD % k for k in random.Random(client).sample(keys, 3)), "COMMIT")

    pool = concurrent.futures.ThreadPoolExecutor(16)
    for table in ("line", "ordinary", "copied"):
        made = sorted(sum(pool.map(shop, range(16), [table] * 16), []))
        assert g.query("SELECT * FROM %s ORDER BY id" % table, at=2).rows == made
    list(pool.map(transfer, range(16)))
    assert total(g) == 16 * (3 * 2 + 3)


@scenario(start=False, cases={"an_id": ("INSERT INTO line(item) VALUES (%d)",),
                              "a_time": ("UPDATE item SET n = julianday('now') WHERE id = %d",)})
def the_victim_of_a_deadlock_does_not_commit_late_with(ctx, write):
    g, (a, _, far, _) = start(ctx)
    winner = patient(g[1]).run(BEGIN, READ % far)
    victim = patient(g[2]).run(BEGIN, write % a)
    won = waiting(g, winner.run, write % a, "COMMIT")
    with fails("SQLITE_BUSY"):
        victim.run(ADD % far)
    won.result()


@scenario(start=False, cases={"an_id": ("INSERT INTO line(item) VALUES (%d)",),
                              "a_time": ("INSERT INTO log VALUES (%d, datetime() || random())",)})
def one_that_has_waited_for_a_parallel_transaction_does_not_commit_late_with(ctx, write):
    g, (a, b, far, _) = start(ctx)
    g.ok("CREATE TABLE log(item INT, at, PRIMARY KEY (item, at)); ALTER TABLE log PARTITION BY (item)")
    for key, is_overtaken in itertools.product((b, far), (False, True)):
        blocker, first = parallel(g[1]).run(BEGIN, ADD % key), patient(g[1]).run(BEGIN, write % a)
        committed = waiting(g, first.run, ADD % key, "COMMIT")
        if is_overtaken:
            patient(g[2]).run(BEGIN, write % a, "COMMIT")
        blocker.run("COMMIT")
        with fails("SQLITE_BUSY") if is_overtaken else contextlib.nullcontext():
            committed.result()


@scenario(start=False)
def an_expired_holder_does_not_commit_a_lower_rowid(ctx):
    g, _ = start(ctx, turn_ms=100)
    insert = "INSERT INTO ordinary(item) VALUES (0) RETURNING id"
    reserver, expired = parallel(g[1]).run("BEGIN", insert), patient(g[2]).run(BEGIN)
    assert expired.value(insert) < patient(g[1]).value(insert)
    reserver.run("ROLLBACK")
    with fails("SQLITE_BUSY"):
        expired.run("COMMIT")


@scenario(start=False, cases={
    "a_trigger": ("id INTEGER PRIMARY KEY, k INT, n",
                  "CREATE TRIGGER t AFTER INSERT ON price BEGIN UPDATE item SET n = new.n WHERE id = new.k; END"),
    "a_conflict_clause": ("k INT PRIMARY KEY ON CONFLICT REPLACE, n", "INSERT INTO price SELECT id, 0 FROM item")})
def a_parallel_history_stays_in_order_if_its_row_is_overwritten_by(ctx, columns, more):
    g, (a, _, far, _) = start(ctx, turn_ms=100)
    g.ok("CREATE TABLE price(%s); ALTER TABLE price PARTITION BY (k); %s" % (columns, more))
    for key in a, far:
        idle, other = (parallel(g[1]).run("BEGIN", "INSERT INTO price(k, n) VALUES (%d, %d)" % (key, n),
                                          "INSERT INTO line(item) VALUES (%d)" % key) for n in (1, 2))
        other.run("COMMIT")
        with fails("SQLITE_BUSY", "a row that this one has written"):
            idle.run("COMMIT")


@scenario(start=False)
def a_write_waits_for_a_prepared_commit_that_is_tried_again(ctx):
    g, (a, _, far, _) = start(ctx)
    lines = "SELECT count(*) FROM line WHERE item = %d"
    holder, later = patient(g[2]).run(BEGIN, lines % far), parallel(g[1]).run(BEGIN, lines % a)
    first = parallel(g[1]).run(BEGIN, "UPDATE item SET n = julianday('now') WHERE id = %d" % a, ADD % far)
    commits = [waiting(g, first.run, "COMMIT"),
               waiting(g, later.run, "UPDATE item SET n = -1 WHERE id = %d" % a, "COMMIT")]
    holder.run(lines % a, "COMMIT")  # The first commit is the victim of this deadlock.
    for commit in commits:
        commit.result()
    assert g.query(READ % a).value == -1


@scenario(start=False)
def a_plain_begin_writes_after_a_read_that_cannot_be_repeated_unless_its_keys_have_changed(ctx):
    g, (a, b, far, _) = start(ctx)
    for c in g[1], g[2]:
        for read in ("SELECT random()", "SELECT n, random() FROM item WHERE id = %d" % far,
                     "SELECT hex(randomblob(8)) FROM item", "SELECT count(*), random() FROM copied",
                     "SELECT count(*), julianday('now') FROM ordinary"):
            s, then = patient(c).run("BEGIN", read), g.query("SELECT julianday('now')").value
            c.wait(lambda: g.query("SELECT julianday('now')").value > then, 10, "the clock to advance")
            s.run(ADD % a, "COMMIT")
    assert total(g) == 10

    unchanged, changed = (patient(g[1]).run("BEGIN", "SELECT n + random() FROM item WHERE id = %d" % key)
                          for key in (b, far))
    g.ok(ADD % far)
    unchanged.run(ADD % a, "COMMIT")
    with fails("SQLITE_BUSY"):
        changed.run(ADD % a)


@scenario(start=False)
def times_ascend_with_the_commits_of_a_row(ctx):
    g, (a, _, far, _) = start(ctx)
    g.ok("CREATE TABLE log(id INTEGER PRIMARY KEY, at DEFAULT (julianday('now')))")
    now, log = "SELECT julianday('now')", "INSERT INTO log DEFAULT VALUES"
    for sqls in (BEGIN, log, "COMMIT"), ("INSERT INTO log(id) SELECT NULL FROM item WHERE id = %d" % far,):
        holder = patient(g[1]).run(BEGIN, log)
        waiter = waiting(g, patient(g[2]).run, *sqls)
        then = g.query(now).value
        g[1].wait(lambda: g.query(now).value > then, 10, "the clock to advance")
        holder.run(log, "COMMIT")
        waiter.result()
    assert g.query("SELECT id FROM log ORDER BY at, id").rows == [[n] for n in range(1, 7)]


@scenario(start=False)
def keys_have_no_gaps_after_a_rollback_or_a_failover(ctx):
    g, _ = start(ctx)
    for table in "ordinary", "copied":
        insert = "INSERT INTO %s(item) VALUES (0) RETURNING id" % table
        first, second = patient(g[1]).run(BEGIN, insert), patient(g[2]).run(BEGIN)
        key = waiting(g, second.value, insert)
        first.run("ROLLBACK")
        assert key.result() == 1
        second.run("COMMIT")
        kill_master(g[1])
        assert [patient(g[2]).value(insert), patient(g[1]).run(BEGIN, insert, "COMMIT").value(insert)] == [2, 4]


@scenario(start=False)
def a_single_parallel_insert_leaves_the_keys_of_open_transactions_free_after_a_failover(ctx):
    g, _ = start(ctx)
    g.ok("CREATE TABLE other(id INTEGER PRIMARY KEY, item INT)")
    inserts = ["INSERT INTO %s(item) VALUES (0)" % table for table in ("ordinary", "other")]
    holder = parallel(g[2]).run("BEGIN", *inserts)
    kill_master(g[1])
    parallel(g[1]).run(inserts[0])
    parallel(g[2]).run(inserts[1])
    holder.run("COMMIT")


@scenario(start=False, cases={"statements": (False,), "a_lease": (True,)})
def a_waiter_fails_behind_a_holder_that_has(ctx, has_lease):
    g, (a, _, far, _) = start(ctx, turn_ms=300 * ctx.slow)
    holder, waiter = patient(g[1]), open_stream(g[2])
    waiter.headers["Grizzly-Timeout-Ms"] = str(1200 * ctx.slow)
    for sqls in (BEGIN, ADD % far), (ADD % far,):
        if has_lease:
            holder.fields = {"lease_ms": 60000}
        holder.run(BEGIN, READ % far + (" FOR UPDATE" if has_lease else ""), "INSERT INTO line(item) VALUES (%d)" % far)
        failure = in_background(waiter.run, *sqls)
        while not has_lease and not failure.done():
            holder.run(READ % a)
        with fails("SQLITE_BUSY", "database is locked"):
            failure.result()
        waiter.pipeline(execute("ROLLBACK"))
        holder.run("COMMIT")


@scenario(start=False, cases={"is_idle": (False,), "is_too_old": (True,)})
def a_holder_loses_its_locks_if_it(ctx, is_busy):
    g, (a, _, far, _) = start(ctx, turn_ms=100, timeout_ms=5000, timeout_max_ms=5000)
    holder = open_stream(g[1]).run(BEGIN, READ % far)

    def write():
        while not g.query(ADD % far).ok:
            pass

    written = in_background(write)
    while is_busy and not written.done():
        holder.run("SELECT 1")
    written.result()
    with fails("SQLITE_BUSY"):
        holder.run(ADD % far, "COMMIT")


@scenario(start=False)
def busy_timeout_ends_a_wait(ctx):
    g, (a, _, far, _) = start(ctx)
    holder, waiter = patient(g[1]).run(BEGIN, ADD % a, ADD % far), patient(g[1])
    assert waiter.value("PRAGMA busy_timeout = 30") == 30
    for key in a, far:
        with fails("SQLITE_BUSY"):
            waiter.run(BEGIN, ADD % key)
        waiter.run("ROLLBACK")
    holder.run("COMMIT")
    assert total(g) == 2


@scenario(start=False)
def a_transaction_that_has_got_no_key_commits_beside_a_holder_of_all(ctx):
    g, (a, _, far, _) = start(ctx, timeout_ms=5000)
    holder, waiter = patient(g[1]).run("BEGIN EXCLUSIVE", ADD % a), open_stream(g[2]).run("PRAGMA busy_timeout = 10")
    for begin in BEGIN, "BEGIN":
        with fails("SQLITE_BUSY", "database is locked"):
            waiter.run(begin, "SAVEPOINT s").run(ADD % far)
        waiter.run("ROLLBACK TO s", "COMMIT")
    holder.run("COMMIT")
    assert total(g) == 1


@scenario(start=False, cases={"busy_timeout": (False,), "time_limit": (True,)})
def only_the_statement_of_a_waiter_fails_at_its(ctx, has_time_limit):
    g, (a, b, far, other) = start(ctx)
    for key, free in (a, b), (a, other), (far, a), (far, other):
        holder, waiter = patient(g[2]).run(BEGIN, ADD % key), patient(g[1])
        before = total(g)

        def fail_to_run(sql):
            if has_time_limit:
                waiter.headers["Grizzly-Timeout-Ms"] = str(400 * ctx.slow)
            else:
                waiter.run("PRAGMA busy_timeout = 10")
            with fails("SQLITE_BUSY", "database is locked"):
                waiter.run(sql)
            waiter.headers["Grizzly-Timeout-Ms"] = "100000"

        waiter.run(BEGIN, ADD % free)
        fail_to_run(ADD % key)
        fail_to_run("UPDATE item SET n = 0")
        waiter.run(ADD % free, "COMMIT")

        seen = waiter.run("BEGIN").value(READ % key)  # It goes on with its snapshot, and may write later.
        fail_to_run(ADD % key)
        assert waiter.value(READ % key) == seen
        holder.run("ROLLBACK")
        waiter.run("PRAGMA busy_timeout = 100000", ADD % key, "COMMIT")
        assert total(g) == before + 3


@scenario(start=False)
def an_advisory_lock_takes_the_key_lock(ctx):
    g, (_, _, far, _) = start(ctx)
    lock = {"type": "execute", "stmt": {"sql": READ % far, "lock": "advisory"}}
    holder = patient(g[1]).run("BEGIN")
    holder.ask(lock)
    write = waiting(g, g.ok, ADD % far)
    holder.run(ADD % far, "COMMIT")
    write.result()


@scenario(start=False)
def a_plain_begin_learns_to_lock_what_it_will_write(ctx):
    g, (a, _, far, _) = start(ctx)

    def add(s, *keys):
        values = [s.value(READ % key) for key in keys]
        s.run("UPDATE item SET n = %d WHERE id = %d" % (values[-1] + 1, keys[-1]), "COMMIT")

    def teach(*keys):
        s = patient(g[1]).run("BEGIN", *(READ % key for key in keys))
        g.ok(ADD % keys[-1])
        with fails("SQLITE_BUSY"):
            s.run(ADD % keys[-1])

    teach(a, far)
    holder = patient(g[2]).run(BEGIN, ADD % far)  # The guess gives up, and reads its snapshot.
    assert patient(g[1]).run("BEGIN", READ % a).value(READ % far) == 1
    holder.run("COMMIT")

    def count(_):
        failures = 0
        for _ in range(10):
            try:
                add(patient(g[1]).run("BEGIN"), a, far)
            except HranaError as error:
                assert error.code == "SQLITE_BUSY"
                failures += 1
        return failures

    failures = sum(concurrent.futures.ThreadPoolExecutor(4).map(count, range(4)))
    assert failures < 10 and total(g) == 2 + 40 - failures  # Without the guess, about 30 fail.

    reader = patient(g[1]).run("BEGIN", READ % a)  # A reader gives way, and keeps its snapshot.
    before = reader.value(READ % far)
    g.ok(ADD % far)
    assert reader.value(READ % far) == before
    reader.run("COMMIT")
