"""A wholesaler's tables, which resemble TPC-H, in three databases. Money is in cents, so that all sums are exact."""
import datetime
import random

ACCOUNTS = 1500
TABLES = {  # the database, the columns and the indexed columns
    "nation": ("crm", "id INTEGER PRIMARY KEY, name TEXT, region TEXT", ()),
    "customer": ("crm", "id INTEGER PRIMARY KEY, name TEXT, email TEXT UNIQUE, nation_id INTEGER, segment TEXT, "
                 "balance BIGINT, address TEXT", ("nation_id",)),
    "mine": ("crm", "id INTEGER PRIMARY KEY", ()),
    "orders": ("sales", "id INTEGER PRIMARY KEY, customer_id INTEGER, status TEXT, total BIGINT, date TEXT, "
               "priority INTEGER, comment TEXT", ("customer_id", "date")),
    "lineitem": ("sales", "order_id INTEGER NOT NULL, line INTEGER NOT NULL, part_id INTEGER, supplier_id INTEGER, "
                 "quantity INTEGER, price BIGINT, discount INTEGER, flag TEXT, shipdate TEXT, mode TEXT, "
                 "PRIMARY KEY (order_id, line)", ("part_id", "supplier_id")),
    "account": ("sales", "id INTEGER PRIMARY KEY, n INTEGER", ()),
    "part": ("parts", "id INTEGER PRIMARY KEY, name TEXT, brand TEXT, type TEXT, size INTEGER, price BIGINT", ()),
    "supplier": ("parts", "id INTEGER PRIMARY KEY, name TEXT, nation_id INTEGER, balance BIGINT", ("nation_id",)),
    "stock": ("parts", "part_id INTEGER NOT NULL, supplier_id INTEGER NOT NULL, quantity INTEGER, cost BIGINT, "
              "PRIMARY KEY (part_id, supplier_id)", ("supplier_id",)),
}
DATABASES = ("crm", "sales", "parts")
SUPPLIERS = 300
REGIONS = ("africa", "america", "asia", "europe", "oceania")
SEGMENTS = ("building", "cars", "furniture", "household", "machinery")
WORDS = ("green blue red ivory amber olive navy plum coral khaki steel brass copper tin nickel urgent careful regular "
         "fragile heavy").split()


def day(number):
    return str(datetime.date(2020, 1, 1) + datetime.timedelta(number))


def supplier_of(part, choice):
    return (part + choice * SUPPLIERS // 4) % SUPPLIERS + 1


def generate(orders):
    """Returns the rows of each table. An order has four lines on average."""
    rng = random.Random(1)
    customers, parts = orders // 10, orders * 2 // 15

    def words(count):
        return " ".join(rng.choices(WORDS, k=count))

    rows = {
        "nation": [(i, "nation %d" % i, REGIONS[i % 5]) for i in range(25)],
        "customer": [(i, "customer %06d" % i, "c%d@example.org" % i, rng.randrange(25), rng.choice(SEGMENTS),
                      rng.randrange(10 ** 6), words(4)) for i in range(1, customers + 1)],
        "part": [(i, words(3), "brand %d" % rng.randrange(25), words(2), rng.randint(1, 50), rng.randint(900, 2000))
                 for i in range(1, parts + 1)],
        "supplier": [(i, "supplier %04d" % i, rng.randrange(25), rng.randrange(10 ** 6))
                     for i in range(1, SUPPLIERS + 1)],
        "stock": [(i, supplier_of(i, choice), rng.randrange(10000), rng.randint(100, 900))
                  for i in range(1, parts + 1) for choice in range(4)],
        "mine": [(i,) for i in range(1, ACCOUNTS + 1)],
        "account": [(i, 100) for i in range(1, 20001)],
        "orders": [],
        "lineitem": [],
    }
    for order in range(1, orders + 1):
        date, total = rng.randrange(2400), 0
        for line in range(1, rng.randint(1, 7) + 1):
            part, quantity = rng.randint(1, parts), rng.randint(1, 50)
            price = quantity * rows["part"][part - 1][-1]
            total += price
            rows["lineitem"].append((order, line, part, supplier_of(part, rng.randrange(4)), quantity, price,
                                     rng.randint(0, 10), rng.choice("annr"), day(date + rng.randint(1, 120)),
                                     rng.choice(("air", "mail", "rail", "ship", "truck"))))
        rows["orders"].append((order, rng.randint(1, customers), rng.choice(("open", "paid", "done", "done")), total,
                               day(date), rng.randint(1, 5), words(6)))
    return rows


def load_script(rows):
    """Yields each statement that creates or fills a table, with the name of its database."""
    for table, (database, columns, indexed) in TABLES.items():
        yield database, "CREATE TABLE %s(%s)" % (table, columns)
        for at in range(0, len(rows[table]), 2000):
            values = ",".join("(%s)" % ",".join(map(repr, row)) for row in rows[table][at:at + 2000])
            yield database, "INSERT INTO %s VALUES %s" % (table, values)
        for column in indexed:
            yield database, "CREATE INDEX {0}_{1} ON {0}({1})".format(table, column)
