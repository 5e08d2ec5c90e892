"""The path /read-committed/ at a replica, in a group, and beside nodes that lack it."""
from support import group_claims
from support.group_claims import ADD, READ
from support.harness import scenario
from support.hrana import execute, open_stream
from support.lock_replays import LOCK, TABLES, begin, commit_fails, kill_master, lock_briefly

PREFIX = "/read-committed/v3"


def replay_value(stream, sql):
    request = execute(sql)
    request["stmt"]["replay"] = True
    return stream.ask(request)["result"].get("replay")


@scenario(replicas=1)
def a_replica_forwards_the_path(c):
    c.ok(TABLES)
    for node in c.master(), c.replicas()[0]:
        s = open_stream(c, node, PREFIX).run("BEGIN")
        assert replay_value(s, "UPDATE job SET n = n + 1 WHERE id = 1").startswith("lock:")
        assert replay_value(s, "SELECT n FROM job") is False
        assert c.query(LOCK % 1 + " NOWAIT").code == "CONFLICT"
        assert s.cursor("COMMIT")[-1]["type"] == "step_end"
    assert c.query(LOCK % 1).value == 2


@scenario(start=False)
def a_group_serves_the_path_as_parallel(ctx):
    g, (near, _, far, _) = group_claims.start(ctx)
    for key in near, far:
        s = open_stream(g[1], prefix=PREFIX).run("BEGIN")
        assert replay_value(s, READ % key) is not False
        write = group_claims.waiting(g, g.ok, ADD % key)
        assert s.run(ADD % key).value(READ % key) == 1
        s.run("COMMIT")
        write.result()
        assert replay_value(s.run("BEGIN"), READ % key + " FOR UPDATE").startswith("lock:")
        assert g.query(READ % key + " FOR UPDATE NOWAIT").code == "CONFLICT"
        s.run("COMMIT")
    for sql in "SELECT 1", "SELECT * FROM ordinary", "SELECT * FROM copied", group_claims.TOTAL:
        assert replay_value(s.run("BEGIN"), sql) is not False
        s.run("COMMIT")
    assert g.query(group_claims.TOTAL).value == 4


@scenario(start=False)
def a_group_replays_locks_at_the_path(ctx):
    g, _ = group_claims.start(ctx)
    g.ok(TABLES)
    kept = begin(g[2], LOCK % 1, "UPDATE job SET n = 1 WHERE id = 1", path="/read-committed/")
    lost = begin(g[2], LOCK % 2, path="/read-committed/")
    kill_master(g[1])
    lock_briefly(g[1], 2)
    commit_fails(lost)
    kept.commit()
    assert g.query("SELECT sum(n) FROM job").value == 1
