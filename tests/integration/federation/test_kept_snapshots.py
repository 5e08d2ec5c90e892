"""The snapshots that a node keeps for the header Grizzly-Snapshot: their owners, their limits and their end."""
from support import tokens
from support.harness import scenario
from support.remote_bank import JOIN, Bank, kept_snapshots

TOKEN_MAX = 256
LONG_READ = "WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 200000) SELECT max(n) FROM r, t"


def read(c, token, sign, number=1, sql="SELECT n FROM t", timeout_ms=60000, **more):
    headers = {"Grizzly-Snapshot": "%s%016x" % (sign, number)}
    return tokens.ask(c, token, sql, headers=headers, timeout_ms=timeout_ms, **more)


def create_table(c):
    c.ok("CREATE TABLE t(n); INSERT INTO t VALUES (1)")


@scenario(replicas=0, settings={"roles": {"app": {"select": ["t"]}}})
def a_snapshot_belongs_to_its_token(c):
    create_table(c)
    c.ok("CREATE TABLE secret(n)")
    owner = tokens.add(c, "owner", "app")
    assert read(c, owner, "+").value == 1
    read(c, c.token, "+", sql="UPDATE t SET n = 2").must()
    assert [read(c, c.token, sign).value for sign in "=+-"] == [2, 2, 2]
    assert read(c, owner, "=").value == read(c, owner, "=", sql=LONG_READ).value == 1
    assert c.query(LONG_READ).value == 2
    tokens.assert_denied(read(c, owner, "=", sql="SELECT * FROM secret"))
    read(c, owner, "?").must_fail(400, "BAD_REQUEST")
    tokens.revoke(c, "owner")
    read(c, owner, "=").must_fail(401, "UNAUTHORIZED")


@scenario(replicas=0)
def one_token_cannot_take_all_snapshots(c):
    bank = Bank(c)
    create_table(c)
    for number in range(1, TOKEN_MAX + 2):
        read(c, c.token, "+", number).must()
    assert kept_snapshots(c) == TOKEN_MAX and tokens.metric(c, None, "kept_snapshot_refusals_total") == 1
    assert "snapshot" in bank.query(JOIN).must_fail(502, "REMOTE_ERROR")["message"]
    assert bank.query("SELECT count(*) > 0 FROM (SELECT 1) CROSS JOIN R@account, mine").value == 1
    read(c, tokens.add(c, "other", "read"), "+").must()
    assert kept_snapshots(c) == TOKEN_MAX + 1
    read(c, c.token, "-").must()
    bank.check_sum(JOIN)


@scenario(replicas=0, settings={"log": {"keep_bytes": 2 << 20, "max_bytes": 8 << 20},
                                "store": {"segment_size_bytes": 1 << 20}})
def a_snapshot_ends_at_its_deadline_or_when_the_log_is_full(c):
    create_table(c)
    read(c, c.token, "+", 1).must()
    read(c, c.token, "+", 2, timeout_ms=300 * c.ctx.slow).must()
    c.wait(lambda: kept_snapshots(c) == 1, 10, "the deadline")
    c.ok("UPDATE t SET n = 2; CREATE TABLE filler(b)")
    assert [read(c, c.token, "=", number).value for number in (1, 2)] == [1, 2]
    for _ in range(12):
        c.ok("INSERT INTO filler VALUES (randomblob(1000000))")
    c.wait(lambda: kept_snapshots(c) == 0, 10, "the log's limit to end the snapshot")
    assert read(c, c.token, "=").value == 2


@scenario()
def snapshots_hold_up_neither_a_load_nor_a_failover(c):
    create_table(c)
    image = tokens.get(c, c.token, "/db/backup").body
    c.ok("UPDATE t SET n = 2")
    c.wait_converged()
    replicas = c.replicas()
    for node in c.master(), *replicas:
        read(c, c.token, "+", node=node, consistency="stale").must()
    assert c.client().request("POST", "/db/load", image, {"Content-Type": "application/octet-stream"}).http == 200
    assert read(c, c.token, "=").value == 2
    c.kill(c.master())
    assert c.query("UPDATE t SET n = n + 10 RETURNING n").value == 11
    assert [read(c, c.token, "=", node=node, consistency="stale").value for node in replicas] == [2, 2]
    c.stop()
