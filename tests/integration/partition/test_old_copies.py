"""A move leaves no old copy of a row behind, and REBALANCE PARTITIONS CHECK and REPAIR handle what 0.7.0 has left."""
import threading
import uuid

from support.fakes import typed_number
from support.group import Group
from support.harness import scenario
from support.held_moves import HeldGroup, own_file
from support.proxy import Proxy
from support.released_data import enter, group_in
from support.releases import last_release, start_build

STEP_KIND_RUN, ROLE_ADMIN, IS_TRUSTED = 6, 3, 2

ORDERS = """
CREATE TABLE orders(id INTEGER PRIMARY KEY, customer INT); CREATE TABLE archive(id INTEGER PRIMARY KEY, customer INT);
INSERT INTO orders SELECT value, value FROM generate_series(1, 200);
ALTER TABLE orders PARTITION BY (customer); ALTER TABLE archive PARTITION BY (customer)"""
ARCHIVING = "INSERT INTO archive SELECT * FROM orders WHERE id <= 100; DELETE FROM orders WHERE id <= 100"

STOCK = """
CREATE TABLE kinds(sku TEXT PRIMARY KEY);
CREATE TABLE stock(sku TEXT REFERENCES kinds ON UPDATE CASCADE, shop INT, PRIMARY KEY (sku, shop)) WITHOUT ROWID;
INSERT INTO kinds VALUES ('m'), ('z');
INSERT INTO stock SELECT 'm', value FROM generate_series(1, 30000);
INSERT INTO stock SELECT 'z', value FROM generate_series(1, 100);
ALTER TABLE kinds COPY TO ALL PARTITIONS; ALTER TABLE stock PARTITION BY (shop)"""

LINKS = """
CREATE TABLE link(a, b DEFAULT 0); CREATE INDEX link_a ON link(a DESC); CREATE INDEX link_b ON link(b);
CREATE TABLE other(a); CREATE TABLE named(name TEXT PRIMARY KEY, a);
INSERT INTO link SELECT value, 1 FROM generate_series(1, 200);
ALTER TABLE link ADD c DEFAULT 7;
ALTER TABLE link COPY TO ALL PARTITIONS; ALTER TABLE other COPY TO ALL PARTITIONS;
ALTER TABLE named COPY TO ALL PARTITIONS; INSERT INTO named VALUES (NULL, 1), (NULL, 2), ('x', 1), ('y', 2)"""
FIRST_LINK = "SELECT rowid FROM link WHERE b = 1 AND a BETWEEN 1 AND 5 LIMIT 1"
OWN_NUMBER = "(SELECT self FROM _grizzly_group)"
CHECK, REPAIR = "REBALANCE PARTITIONS CHECK", "REBALANCE PARTITIONS REPAIR"


def start(ctx, schema):
    first = start_build(ctx, ctx.build_dir, replicas=0)
    first.ok(schema)
    return HeldGroup(ctx, first, start_build(ctx, ctx.build_dir, first, replicas=0))


def stored(g, sql):
    """The rows in each partition's own file."""
    rows = []
    for number in g.clusters:
        with own_file(g[number]) as db:
            rows.append(db.execute(sql).fetchall())
    return rows


@scenario(start=False)
def an_import_during_a_move_brings_no_rows_back(ctx):
    g, has_imported = start(ctx, ORDERS), False
    for hold in g.holds("REBALANCE PARTITIONS"):
        if hold.stage == "rows" and not has_imported and stored(g, "SELECT * FROM orders")[1]:
            has_imported = g.ok(ARCHIVING)
    assert has_imported
    assert sorted(sum(stored(g, "SELECT id FROM orders"), [])) == [(i,) for i in range(101, 201)]


@scenario(start=False)
def an_import_takes_no_old_copy_for_a_duplicate(ctx):
    g, answers = start(ctx, ORDERS), []
    for hold in g.holds("REBALANCE PARTITIONS"):
        if hold.stage == "old copies" and not answers:
            (moved,), (kept,) = g.keys_of(2, "orders", "customer"), g.keys_of(1, "orders", "customer")
            g.ok("DELETE FROM orders WHERE customer = ?", [moved])
            imports = ["PRAGMA ignore_check_constraints = ON; INSERT OR IGNORE INTO orders VALUES (%d, %d)",
                       "INSERT INTO orders SELECT %d, customer FROM orders WHERE id = %d"]
            answers = [g.query(sql % (moved, kept)) for sql in imports]
    assert len(answers) == 2 and all("try again after the move" in str(answer) for answer in answers), answers
    assert g.ok(imports[1] % (moved, kept))["rows_affected"] == 1


@scenario(start=False)
def a_deleted_row_whose_id_has_another_key_does_not_stop_a_move(ctx):
    """The import does not restart the move, because no partition generates that id."""
    g, stages = start(ctx, ORDERS), []
    g.rebalance()
    moved, (kept,) = g.keys_of(2, "orders", "customer", 3)[-1], g.keys_of(1, "orders", "customer")
    g.leaving = 2
    for hold in g.holds("REMOVE PARTITION 2"):
        if hold.stage == "greeting" and stages[-1:] == ["sweep"]:
            g.ok("UPDATE orders SET customer = customer WHERE customer = ?", [moved])
            g.ok("DELETE FROM orders WHERE customer = ?", [moved])
            g.ok("INSERT INTO orders SELECT ?, customer FROM orders WHERE id = ?", [moved, kept])
        stages += [hold.stage] * (not hold.is_reply)
        assert stages.count("sweep") <= 1 and stages.count("rows") <= 5, stages
    assert g.query("SELECT * FROM orders ORDER BY id").rows == [[i, kept if i == moved else i] for i in range(1, 201)]


@scenario(start=False)
def a_move_of_0_7_0_brings_no_rows_back(ctx):
    """0.7.0 has run ORDERS and REBALANCE PARTITIONS, and ARCHIVING once partition 2 had rows. That restarted the move,
    which sent all rows again, stored its progress, and was killed before the handover. Partition 2 still has 45 of
    the deleted orders."""
    g = group_in(ctx, enter(ctx, "0.7.0-unfinished-move") / "group")
    g.wait_balanced()
    g[1].wait(lambda: stored(g, "SELECT max(moving) FROM _grizzly_partitions") == [[(0,)]] * 2, 30, "the move's end")
    assert sorted(sum(stored(g, "SELECT id FROM orders"), [])) == [(i,) for i in range(101, 201)]
    assert sorted(sum(stored(g, "SELECT id FROM archive"), [])) == [(i,) for i in range(1, 101)]


@scenario(start=False, long=True)
def a_cascade_puts_no_copy_behind_a_sweep(ctx):
    """The target's sweep is that of a source, but its steps can be held."""
    g, done = start(ctx, STOCK), []
    for hold in g.holds("REBALANCE PARTITIONS"):
        if hold.stage == "rows" and not done and stored(g, "SELECT 1 FROM stock WHERE sku = 'z'")[1]:
            done.append(g.ok("UPDATE kinds SET sku = 'y' WHERE sku = 'z'"))  # restarts the move
        elif hold.stage == "further sweep" and len(done) == 1:
            done.append(g.ok("UPDATE kinds SET sku = 'a' WHERE sku = 'y'; DELETE FROM stock WHERE sku = 'a'"))
    assert len(done) == 2
    assert stored(g, "SELECT DISTINCT sku FROM stock") == [[("m",)]] * 2


def refuses(g, sql, at=1):
    answer = g.query(sql, at=at)
    assert answer.code == "FORBIDDEN" and "different rows in different partitions" in answer.message, (sql, answer)


@scenario(start=False)
def the_copies_of_a_reference_table_stay_equal(ctx):
    g = Group(ctx, 1)
    g.ok(LINKS)
    g.ok("ANALYZE")
    for c in g.start_empty(2):
        g.add(c)
    assert len({g.query(FIRST_LINK, at=at).value for at in g.clusters}) == 1
    g.ok("DELETE FROM link WHERE rowid IN (%s)" % FIRST_LINK)
    # The router compares two prepared partitions, and the decider compares itself with them.
    for odd in g.clusters:
        pick = "(1 + (%s = %d))" % (OWN_NUMBER, odd)
        for sql in ("DELETE FROM link WHERE a = 10 + {}", "UPDATE link SET a = 0 WHERE a = 10 + {}",
                    "DELETE FROM named WHERE name IS NULL AND a = {}",
                    "UPDATE named SET name = 'z', a = 0 WHERE name NOT NULL AND a = {}",
                    "UPDATE link SET rowid = 1000 + {} WHERE a = 10",
                    "INSERT INTO other SELECT a FROM link ORDER BY a * (3 - 2 * {})"):
            refuses(g, sql.format(pick))
    g.ok("UPDATE link SET b = NULL WHERE a < 50; DELETE FROM link WHERE a % 2; INSERT INTO other SELECT a FROM link")
    assert "are equal" in g.ok(CHECK, at=2)["message"]


@scenario(start=False, timeout_s=900, long=True)
def a_partition_of_the_last_release_gets_the_statistics_and_decides_writes(ctx):
    g = Group(ctx, 1)
    g.ok(LINKS + "; ANALYZE")
    g.add(start_build(ctx, last_release(ctx), g[1], replicas=0))
    g.rebalance()
    assert g.query(FIRST_LINK, at=1).value == g.query(FIRST_LINK, at=2).value
    g.ok("START FEED ON ALL PARTITIONS")
    for i in range(20):  # The request_id chooses the decider.
        g.ok("DELETE FROM link WHERE a = ?", [i + 1], at=1 + i % 2, request_id=str(i))
    g.wait_unlocked()
    assert stored(g, "SELECT count(*) FROM link") == [[(180,)]] * 2


def damage(c, sql):
    """Runs SQL in one partition and without its checks, as the step `run` of step.c."""
    text = sql.encode() + b"\0"
    head = b"GzStep\0\1" + bytes([1, 0, 0, STEP_KIND_RUN]) + bytes.fromhex(c.config["cluster"]) + bytes(13)
    head += bytes([ROLE_ADMIN, 0, 0, 0]) + typed_number(30000) + bytes(5)
    body = head + typed_number(len(text)) + text + bytes([0, 0, IS_TRUSTED]) + bytes(21)
    answer = c.client().request("POST", "/partition", body, {"Content-Type": "application/vnd.grizzly.step+v1"})
    assert answer.http == 200 and answer.body[24] == 0, answer


@scenario(start=False)
def misplaced_rows_and_different_copies_are_found_and_repaired(ctx):
    g = Group(ctx, 1)
    assert "are equal" in g.ok(CHECK)["message"]
    g.ok("""CREATE TABLE kinds(sku TEXT PRIMARY KEY, code UNIQUE, price, half AS (price / 2));
        CREATE TABLE pairs(a TEXT COLLATE NOCASE, b, data, PRIMARY KEY (a DESC, b)) WITHOUT ROWID;
        CREATE TABLE stock(sku REFERENCES kinds ON DELETE CASCADE, shop INT, PRIMARY KEY (sku, shop)) WITHOUT ROWID;
        CREATE TABLE odd(rowid, _rowid_, oid INT PRIMARY KEY); ALTER TABLE odd PARTITION BY (oid);
        INSERT INTO kinds SELECT 'k' || value, value, value / 7.0 FROM generate_series(1, 5000);
        INSERT INTO pairs SELECT char(97 + value % 3 - value % 2 * 32), value, randomblob(300)
          FROM generate_series(1, 5000);
        INSERT INTO stock SELECT 'k' || (1 + value % 2), value FROM generate_series(1, 14000);
        ALTER TABLE kinds COPY TO ALL PARTITIONS; ALTER TABLE pairs COPY TO ALL PARTITIONS;
        ALTER TABLE stock PARTITION BY (shop)""")
    for c in g.start_empty(2):
        g.add(c)
    g.rebalance()
    g.ok("START FEED", at=3)
    assert "are equal" in g.ok(CHECK, at=2)["message"]
    contents = ["SELECT rowid, * FROM kinds", "SELECT * FROM pairs", "SELECT * FROM stock"]
    before, keys = [stored(g, sql) for sql in contents], g.keys_of(2, "stock", "shop", 2)
    damage(g[1], "INSERT INTO stock VALUES ('k1', %d), ('k9', %d)" % tuple(keys))
    damage(g[2], "UPDATE pairs SET a = upper(a) WHERE b = 4998")
    damage(g[3], "UPDATE kinds SET code = 0 WHERE code = 1; UPDATE kinds SET code = 1, rowid = 9999 WHERE code = 4500")
    assert g.query(CHECK, at=3).must_fail(409, "CONSTRAINT")["message"].startswith(
        '"kinds" differs from partition 1 in partition 3, "pairs" differs from partition 1 in partition 2, '
        '"stock" has 2 misplaced rows in partition 1;')
    assert g.query("SELECT * FROM stock WHERE NOT grizzly_owns(shop) ORDER BY 1", at=2).rows == [
        ["k1", keys[0]], ["k9", keys[1]]]
    damage(g[1], "DELETE FROM _grizzly_intake WHERE rowid = 1")  # 0.7.0 has recorded no sweep.
    assert '"stock" has 2 misplaced rows' in g.query("REMOVE PARTITION 3").must_fail(409, "CONSTRAINT")["message"]
    assert "repaired" in g.ok(REPAIR, at=3)["message"]
    g.wait_balanced()
    assert [stored(g, sql) for sql in contents] == before
    assert "are equal" in g.ok(CHECK)["message"]


@scenario(start=False)
def copies_that_0_7_0_has_let_diverge_stay_writable_and_are_repaired(ctx):
    """0.7.0 has run LINKS, added a partition, and accepted these writes:

    INSERT INTO other SELECT a FROM link ORDER BY a * (3 - 2 * OWN_NUMBER);
    DELETE FROM other WHERE a = 1; DELETE FROM link WHERE a = 10 + OWN_NUMBER
    """
    g = group_in(ctx, enter(ctx, "0.7.0-diverged-copies") / "group")
    for number in 2, 1:
        for at in g.clusters:
            for sql in ("UPDATE other SET a = -a WHERE a = {0}", "DELETE FROM other WHERE a = 100 + {0}",
                        "INSERT INTO other VALUES (0), (-1)", "UPDATE link SET b = b + 1 WHERE a = 3"):
                assert g.ok(sql.format(at + 2 * number), at=at, request_id=uuid.uuid4().hex)["rows_affected"] > 0
        message = g.query(CHECK, at=number).must_fail(409, "CONSTRAINT")["message"]
        assert message.startswith('"link" differs from partition 1 in partition 2, "other" differs'), message
    first = [stored(g, "SELECT rowid, * FROM " + table)[0] for table in ("link", "other")]
    g.ok(REPAIR)
    assert [stored(g, "SELECT rowid, * FROM " + table) for table in ("link", "other")] == [[rows] * 2 for rows in first]


@scenario(start=False)
def a_repair_that_has_lost_its_locks_undoes_no_write(ctx):
    g, has_written = Group(ctx, 2, settings={"query": {"turn_ms": 300}}), threading.Event()
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, n); ALTER TABLE t COPY TO ALL PARTITIONS; INSERT INTO t VALUES (1, 0)")
    damage(g[2], "UPDATE t SET n = 'wrong'")

    def handle(request):
        if b"REPLACE INTO main" in request.body and not has_written.is_set():
            has_written.set()
            g.ok("UPDATE t SET n = 'new'")
        return request.forward()

    g.ok("ALTER PARTITION 2 ADDRESS " + Proxy((g[2].address, g[2].port), handle).address)
    g.ok(REPAIR)
    assert stored(g, "SELECT n FROM t") == [[("new",)]] * 2


@scenario(start=False)
def a_repair_gives_the_copies_one_counter(ctx):
    g = Group(ctx, 2)
    g.ok("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT); ALTER TABLE t COPY TO ALL PARTITIONS")
    for new_id, sql in (1, "INSERT INTO t VALUES (50)"), (2, "INSERT INTO t VALUES (60); DELETE FROM t WHERE id = 60"):
        damage(g[2], sql)
        g.query(CHECK).must_fail(409, "CONSTRAINT")
        g.ok(REPAIR)
        assert g.query("INSERT INTO t VALUES (NULL) RETURNING id").rows == [[new_id]]


@scenario(start=False, long=True)
def a_check_reads_each_row_once_and_in_small_pages(ctx):
    """The pages must also cover every range of a key with mixed directions, types and collations."""
    g = start(ctx, """CREATE TABLE doc(b); INSERT INTO doc SELECT zeroblob(100000) FROM generate_series(1, 40);
        CREATE TABLE m(a, b TEXT COLLATE NOCASE, c, v, PRIMARY KEY (a, b DESC, c)) WITHOUT ROWID;
        INSERT INTO m SELECT iif(value % 2, 5, '1' || char(13, 10)), char(97 + value % 3 - value % 5 % 2 * 32), value,
          zeroblob(2000) FROM generate_series(1, 2000);
        CREATE TABLE p(k INT, at, PRIMARY KEY (k, at DESC)) WITHOUT ROWID; ALTER TABLE p PARTITION BY (k);
        ALTER TABLE doc COPY TO ALL PARTITIONS; ALTER TABLE m COPY TO ALL PARTITIONS""")
    g.rebalance()
    before, sizes = stored(g, "SELECT * FROM m"), g.relays[g[2]].response_sizes
    sizes.clear()
    assert "are equal" in g.ok(CHECK)["message"]
    assert max(sizes) < 700000 and 8000000 < sum(sizes) < 8200000, sizes
    g[1].wait(lambda: "the master's log" in str(g.query(CHECK, timeout_ms=2)), 30, "a check that outlasts its request")
    assert "are equal" in g.ok(CHECK)["message"]
    damage(g[2], "DELETE FROM m WHERE c % 7 = 0; UPDATE m SET b = b || 'x', c = -c WHERE c % 11 = 0;"
                 "INSERT INTO m VALUES (0, 'a', 1, 1), (6, 'a', 1, 1), (x'00', 'a', 1, 1)")
    damage(g[2], "INSERT INTO p SELECT iif(value %% 3, %d, %d), value FROM generate_series(1, 15000)" % tuple(
        g.keys_of(1, "p", "k", 2)))
    assert '"p" has 15000 misplaced rows' in g.ok(REPAIR)["message"]
    assert stored(g, "SELECT * FROM m") == before
