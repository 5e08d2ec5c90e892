"""A Django site gets its second partition while it serves, as in docs/shard/partitioning.md."""
import os

from support.group import Group
from support.harness import Context, scenario
from support.python_tools import need_python, visit_site

KEYS = """BEGIN; ALTER TABLE shop_customer PARTITION BY (id); ALTER TABLE shop_order PARTITION BY (customer_id);
          COMMIT"""
LATER_TABLE = "CREATE TABLE visits(customer PRIMARY KEY); ALTER TABLE visits PARTITION BY (customer)"


@scenario(start=False, timeout_s=120, cases={
    "parallel": ({"path": "/parallel/"}, True),
    "row_locks": ({"isolation_level": "READ COMMITTED"}, True),
    "ordinary_tables": ({"isolation_level": "SERIALIZABLE"}, False)})
def no_request_fails(ctx: Context, options: dict[str, str], declares_keys: bool) -> None:
    need_python(ctx)
    g = Group(ctx, partitions=1, settings={"query": {"turn_ms": 5000 * ctx.slow}})
    second, = g.start_empty()
    changes = [lambda: g.ok(KEYS)] if declares_keys else []
    changes += [lambda: g.add(second), g.rebalance, lambda: g.ok(LATER_TABLE)]
    orders = visit_site(g[1], os.path.join(ctx.source_dir, "tests/clients/django/growing_site.py"), options, changes)
    assert [number for number, in g.ok("SELECT number FROM shop_order ORDER BY 1")["rows"]] == orders
    for total in "SELECT sum(orders) FROM shop_customer", "SELECT sum(sold) FROM shop_product":
        assert g.ok(total)["rows"] == [[len(orders)]]
