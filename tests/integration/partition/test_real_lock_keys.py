"""A router names the rows that it locks by literals, and SQLite misreads the last bit of some numbers."""
from support.claims import PATIENT, parallel
from support.group import Group
from support.harness import Context, scenario


@scenario(start=False)
def skip_locked_returns_a_row_whose_real_key_sqlite_misreads(ctx: Context) -> None:
    c = Group(ctx, settings={"query": PATIENT})[2]
    c.ok("CREATE TABLE due(tenant INT, at REAL, PRIMARY KEY(tenant, at)); ALTER TABLE due PARTITION BY (tenant)")
    rows = [(tenant, at) for tenant in (1, 2) for at in (7.276634624838602e-305, 0.5, 3.0, 1700051671.444224)]
    s, poll = parallel(c), "SELECT * FROM due ORDER BY tenant, at FOR UPDATE SKIP LOCKED"
    for row in rows:
        s.rows("INSERT INTO due VALUES (?, ?)", *row)
    assert s.run("BEGIN").rows(poll) == rows
    assert parallel(c).run("BEGIN").rows(poll) == []
