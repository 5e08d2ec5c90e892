"""Runs a program of tests/clients/parallel, and checks what it has stored. shop.mjs there describes the workload."""
import os
import subprocess

from support.npm import client_environment, provide_clients

SALES = 4  # of each buyer
BUYERS = {"drizzle": 4, "knex": 4, "prisma": 4, "mikro": 2, "libsql": 4, "serverless": 4}  # by the program's name
SINGLE_STOCK, BATCH_STOCKS = 70001, (70002, 70003)
PATIENT = {"query": {"turn_ms": 300000}}  # A busy machine must not end a wait.


def check_shop(c, program, url, buyers):
    provide_clients(c.ctx)
    done = subprocess.run(["node", "parallel/%s.mjs" % program], cwd=os.path.join(c.ctx.directory, "clients"),
                          env=dict(client_environment(c), GRIZZLY_URL=url, BUYERS=str(buyers), SALES=str(SALES)),
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-6000:]

    assert c.query("SELECT [notnull] FROM pragma_table_info('product') WHERE name = 'stock'").value == 1
    assert c.query("SELECT count(*) FROM line WHERE sale_id IS NULL").value == 1, "the rebuild keeps child rows"
    left = 1000 - buyers * SALES // 2
    stocks = [stock for stock, in c.query("SELECT stock FROM product ORDER BY stock").rows]
    assert stocks == [left, left, SINGLE_STOCK, *BATCH_STOCKS]
    assert c.query("SELECT count(*) FROM sale GROUP BY buyer").rows == [[SALES]] * buyers
    lines = c.query("SELECT product_id, seen FROM sale LEFT JOIN line ON sale_id = sale.id ORDER BY 1, 2").rows
    assert lines == [[product, seen] for product in (1, 2) for seen in range(left + 1, 1001)]
