"""The Python driver hides a failover, applies nothing twice, and never goes on with a result that has changed."""
from support import certs
from support.driver import connect, connect_parallel, grizzlydb, raises, rows, url_of
from support.fakes import Relay
from support.harness import scenario
from support.hosts import Hosts

TABLES = """CREATE TABLE t(id INTEGER PRIMARY KEY, n UNIQUE, at DEFAULT (julianday('now')), r DEFAULT (random()));
    CREATE TABLE counter(id INTEGER PRIMARY KEY, n); INSERT INTO counter VALUES (1, 0), (2, 0);"""
ADD = "UPDATE counter SET n = n + 1 WHERE id = 1 RETURNING n"
READ = "SELECT n FROM counter WHERE id = 1"
SERIES = "SELECT value, n, zeroblob(40) FROM generate_series(1, 200000), counter WHERE id = 1"


def kill_master(c):
    c.wait_all_up()
    c.kill(c.master())


def switch_over(c):
    c.wait_all_up()
    assert c.command("switchover").returncode == 0


class Interfering(grizzlydb.Transport):
    """Loses the next response that it is told to, and calls then() before the driver learns of that."""

    then = None

    def post(self, *arguments):
        super().post(*arguments)
        then, self.then = self.then, None
        if then is not None:
            self.read_all()
            then()
            raise self.broken("lost on purpose")


def interfering(c, path="", **options):
    transport = Interfering(url_of(c) + path, c.token, timeout=30 * c.ctx.slow)
    return transport, grizzlydb.connect(transport=transport, **options)


@scenario(start=False, cases={"kill": (kill_master, None), "forwarded": (kill_master, "node3"),
                              "switchover": (switch_over, None)}, tsan=["kill"])
def a_transaction_goes_on_with_the_next_master(ctx, fault, node):
    c = certs.serve(ctx, replicas=2)
    c.ok(TABLES)
    db = connect(c, (url_of(c, node) + "," if node else "") + url_of(c) + "/parallel/")
    db.execute("PRAGMA recursive_triggers = ON")
    inserted = rows(db, "INSERT INTO t(n) VALUES (1), (2) RETURNING *")
    with raises(grizzlydb.IntegrityError):
        db.execute("INSERT INTO t(n) VALUES (1)")
    for sql in "SAVEPOINT a", ADD, "ROLLBACK TO a", "SELECT random(), julianday('now')":
        db.execute(sql)
    fault(c)
    with connect_parallel(c) as other:
        other.execute("INSERT INTO t(n) VALUES (3)")
    assert rows(db, ADD) == [(1,)]
    fault(c)
    db.commit()
    assert rows(db, "SELECT * FROM t WHERE n < 3") == inserted
    assert rows(db, READ) == rows(db, "PRAGMA recursive_triggers") == [(1,)]


@scenario(cases={"statement": (lambda db: db.execute(ADD),), "commit": (lambda db: db.commit(),)})
def a_changed_result_loses_the_transaction(c, next_call):
    c.ok(TABLES)
    db = connect(c)
    db.execute("INSERT INTO t(n) VALUES (1)")
    db.execute(READ)
    kill_master(c)
    connect(c, isolation_level=None).execute("UPDATE counter SET n = 10")
    with raises(grizzlydb.TransactionLost, "another result"):
        next_call(db)
    if db.in_transaction:
        with raises(grizzlydb.TransactionLost):
            db.execute("INSERT INTO t(n) VALUES (2)")
        with raises(grizzlydb.TransactionLost):
            db.commit()
    with db:
        assert rows(db, ADD) == [(11,)]
    assert rows(db, "SELECT * FROM t") == []


class Counting(grizzlydb.Transport):
    """Lists the hosts that have got its requests."""

    def post(self, *arguments):
        try:
            super().post(*arguments)
        finally:
            self.asked.append(self._address.host)


@scenario(start=False, cases={"replay": (False,), "rollback": (True,)})
def a_host_that_is_cut_off_gets_no_second_request(ctx, rolls_back):
    hosts = Hosts(ctx, settings={"commit_timeout_ms": 1500 * ctx.slow}).start()
    c = hosts.master()
    c.ok(TABLES)
    transport = Counting(",".join(map(url_of, [c, *hosts.others(c)])), c.token, timeout=30 * ctx.slow)
    transport.asked = []
    db = grizzlydb.connect(transport=transport)
    db.execute(ADD)
    hosts.isolate(c)
    hosts.master(hosts.others(c))
    transport.asked = []
    if rolls_back:
        db.rollback()
    assert rows(db, ADD) == [(1 if rolls_back else 2,)]
    db.commit()
    assert transport.asked.count(c.address) == 1, transport.asked


@scenario(replicas=0)
def a_cancelled_or_interrupted_transaction_is_not_replayed(c):
    c.ok(TABLES)
    transport, db = interfering(c)
    for next_call in (lambda: db.execute(ADD)), db.commit:
        db.execute(ADD)
        query_id, = [row["id"] for row in c.query("SHOW QUERIES", format="objects").rows if row["sql"] == ADD]
        c.ok("CANCEL QUERY '%s'" % query_id)
        with raises(grizzlydb.TransactionLost, "cancelled"):
            next_call()
        db.rollback()

    def interrupt():
        raise TimeoutError  # as from a signal handler

    db.execute(ADD)
    transport.then = interrupt
    with raises(TimeoutError):
        db.execute(ADD)
    with raises(grizzlydb.TransactionLost, "interrupted"):
        db.commit()
    assert rows(db, READ) == [(0,)]


@scenario()
def a_lost_temporary_table_and_a_large_transaction_are_reported(c):
    c.ok(TABLES)
    temporary, large = connect(c, isolation_level=None), connect(c)
    temporary.execute("CREATE TEMP TABLE counter(id, n)")
    large.executemany("INSERT INTO t(n) VALUES (length(?) + ?)", (("x" * (1 << 20), n) for n in range(17)))
    kill_master(c)
    for sqls in [ADD], [READ], ["BEGIN", ADD], [ADD]:
        with raises(grizzlydb.OperationalError, "temporary") as caught:
            for sql in sqls:
                temporary.execute(sql)
        assert caught[0].error_reason == "temporaries_lost"
        temporary.rollback()
    with raises(grizzlydb.TransactionLost):
        large.commit()
    assert rows(large, READ) == rows(large, "SELECT count(*) FROM t") == [(0,)]


@scenario(replicas=0, cases={"alone": (False,), "in_a_transaction": (True,)})
def a_read_that_breaks_off_goes_on_with_the_same_rows(c, is_in_transaction):
    c.ok(TABLES)
    relay = Relay(c.port)
    relay.then = "shutdown"
    db = connect(c, "http://" + relay.address, isolation_level=None)

    def break_once():
        relay.limit = None
        if changes_rows:
            c.ok(ADD)

    relay.at_limit = break_once
    for changes_rows in False, True:
        if is_in_transaction:
            db.execute("BEGIN READONLY")
        db._transport.close()
        relay.limit = 3 << 20
        cursor = db.execute(SERIES)
        if changes_rows:
            with raises(grizzlydb.TransactionLost if is_in_transaction else grizzlydb.OperationalError, "other rows"):
                cursor.fetchall()
        else:
            assert cursor.fetchall() == [(value, 0, bytes(40)) for value in range(1, 200001)]
        assert relay.limit is None
        db.rollback()


@scenario(replicas=0)
def a_silent_host_is_not_awaited_again_for_the_rollback(c):
    c.ok(TABLES)
    relay = Relay(c.port)
    relay.then = "shutdown"
    transport = grizzlydb.Transport("http://" + relay.address, c.token)
    db = grizzlydb.connect(transport=transport)
    db.execute(ADD)
    relay.limit, transport.timeout = 0, 0  # The retries end with the first failure.
    with raises(grizzlydb.OutcomeUnknown):
        db.commit()
    assert relay.total == 1 and not db.in_transaction


@scenario(long=True)
def foreign_keys_of_an_implicit_transaction_outlive_the_master(c):
    c.ok("CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE child(id REFERENCES parent ON DELETE CASCADE);"
         "INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1)")
    db = connect(c)
    for sql, children in ("PRAGMA foreign_keys = OFF", 1), ("SELECT 1", 1), ("PRAGMA foreign_keys = ON", 0):
        db.execute("BEGIN")
        db._session.mark_implicit("")
        assert rows(db, "SELECT * FROM child") == [(1,)]
        db.execute(sql)
        c.wait_all_up()
        c.kill(c.master())
        db.execute("REPLACE INTO parent VALUES (1)")
        db.commit()
        assert c.query("SELECT count(*) FROM child").value == children
