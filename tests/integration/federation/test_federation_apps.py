"""ORMs and drivers use the table "crm:8080@customer" of another cluster. Their programs are in tests/clients."""
import json
import os
import subprocess

from support.federation import address
from support.harness import scenario
from support.local_proxy import LocalProxy
from support.lock_replays import kill_master
from support.npm import client_environment, provide_clients
from support.python_tools import need_python, run_python, visit_site

CUSTOMERS = """
    CREATE TABLE customer(id integer PRIMARY KEY, name text UNIQUE, discount integer, joined datetime, is_active bool,
                          profile text);
    INSERT INTO customer VALUES (1, 'Bo', 1, '2020-05-01 12:00:00', 1, '{"likes": "honey"}'),
        (2, 'Ursa', 2, '2021-07-01 12:00:00', 0, '{"likes": "ants"}'), (3, 'Kuma', 3, NULL, 1, '{}')"""
LEVELS = {"serializable": ({},), "read_committed": ({"isolation_level": "READ COMMITTED"},)}


def start(ctx, replicas=0):
    """The shop knows the ports of the remote nodes, so that an address dies with its node, as with a host."""
    crm = ctx.cluster(replicas=replicas).start()
    crm.ok(CUSTOMERS)
    entry = {"token_file": os.path.join(crm.data_dir, "token"),
             "addresses": [address(crm, node) for node in (crm.master(), *crm.replicas())]}
    settings = {"remote": {"nodes": {"crm:8080": entry}}, "query": {"turn_ms": 60000}}
    return ctx.cluster(replicas=replicas, settings=settings).start(), crm


def program(ctx, name):
    need_python(ctx)
    return os.path.join(ctx.source_dir, "tests/clients", name)


@scenario(start=False, cases=LEVELS)
def django_has_a_model_of_a_remote_table(ctx, options):
    queries = program(ctx, "django/federated_queries.py")
    shop, _ = start(ctx)
    run_python(shop, "-B", queries, json.dumps(options))


@scenario(start=False, timeout_s=120, cases=LEVELS)
def no_django_page_fails_in_a_failover_of_either_cluster(ctx, options):
    site = program(ctx, "django/federated_site.py")
    shop, crm = start(ctx, replicas=2)

    def kill_both_masters():
        crm.wait_all_up()
        shop.wait_all_up()
        crm.kill(crm.master())
        kill_master(shop)

    visits = visit_site(shop, site, options, [lambda: kill_master(crm), lambda: kill_master(shop), kill_both_masters])
    assert shop.query("SELECT id, total + customer_id FROM sales_order ORDER BY id").rows == [[n, 100] for n in visits]


@scenario(start=False)
def sqlalchemy_has_a_model_of_a_remote_table(ctx):
    checks = program(ctx, "sqlalchemy/federation.py")
    shop, _ = start(ctx)
    run_python(shop, "-B", checks)


@scenario(start=False, timeout_s=120)
def drizzle_and_libsql_join_in_a_transaction(ctx):
    provide_clients(ctx)
    shop, _ = start(ctx)
    shop.ok("CREATE TABLE sale(buyer INTEGER, total INTEGER)")
    direct = client_environment(shop)
    with LocalProxy(shop) as proxy:
        for environment in direct, direct | {"GRIZZLY_URL": proxy.url}:
            done = subprocess.run(["node", "clients/federation.mjs"], cwd=ctx.directory, env=environment,
                                  capture_output=True, text=True, check=False)
            assert done.returncode == 0, done.stdout[-6000:] + done.stderr[-3000:]
