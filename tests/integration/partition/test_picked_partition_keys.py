"""SKIP LOCKED at a router restricts its statement to the partition keys of the rows that it has picked."""
from support.claims import PATIENT, parallel
from support.group import Group
from support.harness import Context, scenario

NEXT = "SELECT %s FROM job ORDER BY n LIMIT %d FOR UPDATE SKIP LOCKED"


@scenario(start=False)
def skip_locked_returns_a_row_whatever_its_partition_key(ctx: Context) -> None:
    c = Group(ctx, settings={"query": PATIENT})[2]
    c.ok("CREATE TABLE job(id INTEGER PRIMARY KEY, tenant, n INT); ALTER TABLE job PARTITION BY (tenant)")
    for n, tenant in enumerate([None, 1, None, 2, 7.276634624838602e-305, 0.5, None]):
        parallel(c).rows("INSERT INTO job(tenant, n) VALUES (?, ?)", tenant, n)
    workers = [parallel(c).run("BEGIN") for _ in range(4)]
    assert [s.rows(NEXT % ("n", count)) for s, count in zip(workers, (1, 3, 2))] == [
        [(0,)], [(1,), (2,), (3,)], [(4,), (5,)]]
    assert workers[3].rows("DELETE FROM job WHERE id = (%s) RETURNING n" % (NEXT % ("id", 1))) == [(6,)]
    for s in workers:
        s.run("COMMIT")
    assert c.query("SELECT count(*) FROM job").value == 6
