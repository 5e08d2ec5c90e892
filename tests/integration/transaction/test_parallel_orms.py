"""ORMs migrate and run overlapping transactions at /parallel/. tests/clients/parallel/shop.mjs has the workload."""
import os
import subprocess

from support.harness import scenario
from support.npm import client_environment, provide_clients

SALES = 4  # of each buyer
BUYERS = {"drizzle": 4, "knex": 4, "prisma": 4, "mikro": 2}


# A busy machine must not end a wait.
@scenario(replicas=0, timeout_s=180, settings={"query": {"turn_ms": 300000}}, cases={orm: (orm,) for orm in BUYERS},
          long=["knex", "prisma", "mikro"])
def no_transaction_fails_with(c, orm):
    provide_clients(c.ctx)
    buyers = BUYERS[orm]
    done = subprocess.run(["node", "parallel/%s.mjs" % orm], cwd=os.path.join(c.ctx.directory, "clients"),
                          env=dict(client_environment(c), BUYERS=str(buyers), SALES=str(SALES)),
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-6000:]

    assert c.query("SELECT [notnull] FROM pragma_table_info('product') WHERE name = 'stock'").value == 1
    assert c.query("SELECT count(*) FROM line WHERE sale_id IS NULL").value == 1, "the rebuild keeps child rows"
    left = 1000 - buyers * SALES // 2
    assert c.query("SELECT stock FROM product").rows == [[left], [left]]
    assert c.query("SELECT count(*) FROM sale GROUP BY buyer").rows == [[SALES]] * buyers
    lines = c.query("SELECT product_id, seen FROM sale LEFT JOIN line ON sale_id = sale.id ORDER BY 1, 2").rows
    assert lines == [[product, seen] for product in (1, 2) for seen in range(left + 1, 1001)]
