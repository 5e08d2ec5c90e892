"""The schema and the writes of moves.py."""
import collections

SHOPS = 60
KEYS = {"shops": "id", "stock": "shop", "item": "shop", "log": "shop", "orders": "shop", "orders_old": "shop",
        "ticket": "id", "note": "topic"}
REFERENCE_TABLES = ("kinds", "link")

SCHEMA = """
CREATE TABLE kinds(sku TEXT PRIMARY KEY, n INT);
CREATE TABLE link(a, b DEFAULT 0);
CREATE INDEX link_a ON link(a);
CREATE TABLE shops(id INTEGER PRIMARY KEY, n INT);
CREATE TABLE stock(sku TEXT REFERENCES kinds ON UPDATE CASCADE ON DELETE CASCADE, shop INT, n INT,
  PRIMARY KEY (sku, shop));
CREATE TABLE item(shop INT REFERENCES shops ON DELETE CASCADE, name INT, n INT,
  sku TEXT REFERENCES kinds ON UPDATE CASCADE ON DELETE SET NULL, PRIMARY KEY (name DESC, shop), UNIQUE (shop, n))
  WITHOUT ROWID;
CREATE TABLE log(shop INT, what TEXT, n INT, PRIMARY KEY (what, shop));
CREATE TABLE orders(id INTEGER PRIMARY KEY, shop INT, n INT);
CREATE TABLE orders_old(id INTEGER PRIMARY KEY, shop INT, n INT);
CREATE TABLE ticket(id TEXT PRIMARY KEY DEFAULT (lower(hex(randomblob(16)))), n INT);
CREATE TABLE note(topic TEXT NOT NULL DEFAULT 'general', n INT, PRIMARY KEY (topic, n));
CREATE TRIGGER sold_out AFTER DELETE ON stock BEGIN
  INSERT INTO log VALUES (old.shop, 'gone', 1) ON CONFLICT DO UPDATE SET n = n + 1; END;
CREATE TRIGGER counted AFTER INSERT ON item BEGIN UPDATE shops SET n = n + 1 WHERE id = new.shop; END;
WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 900)
  INSERT INTO orders SELECT i, i %% %(shops)d, 0 FROM s;
INSERT INTO orders_old SELECT * FROM orders WHERE id > 800;
DELETE FROM orders WHERE id > 800;
INSERT INTO shops SELECT DISTINCT shop, 0 FROM orders;
INSERT INTO kinds SELECT char(97 + id * 3), 0 FROM shops WHERE id < 8;
INSERT INTO stock SELECT sku, id, 0 FROM kinds, shops;
INSERT INTO item SELECT shop, unicode(sku) %% 8, unicode(sku), sku FROM stock WHERE sku < 'k';
""" % {"shops": SHOPS}
PARTITIONING = "".join(["ALTER TABLE %s COPY TO ALL PARTITIONS;" % table for table in REFERENCE_TABLES] +
                       ["ALTER TABLE %s PARTITION BY (%s);" % pair for pair in KEYS.items()])

# generates: the table and its column that the group fills in the row whose n is {serial}.
Write = collections.namedtuple("Write", "kind statements generates", defaults=[None])

WRITES = [
    Write("one key", ["UPDATE stock SET n = n + 1 WHERE shop = {shop}"]),
    Write("one key", ["INSERT INTO stock VALUES ('{sku}', {shop}, 1) ON CONFLICT DO UPDATE SET n = n + 2"]),
    Write("one key", ["UPDATE OR REPLACE item SET n = {small} WHERE shop = {shop} AND name = {tiny}"]),
    Write("one key", ["UPDATE item SET name = {small} WHERE shop = {shop} AND name = {tiny}"]),
    Write("one key", ["DELETE FROM orders WHERE shop = {shop} AND id % 16 = {small}"]),
    Write("one key", ["INSERT OR IGNORE INTO shops VALUES ({shop}, 0)"]),
    Write("several keys", ["UPDATE shops SET n = n - 1 WHERE id = {shop}",
                           "UPDATE shops SET n = n + 1 WHERE id = {other}"]),
    Write("several keys", ["REPLACE INTO stock VALUES ('{sku}', {shop}, 5), ('{sku}', {other}, 6)"]),
    Write("all keys", ["UPDATE orders SET n = n + 1 WHERE id % 97 = {shop}"]),
    Write("all keys", ["DELETE FROM log WHERE n > {tiny} AND shop % 16 = {small}"]),
    Write("all keys", ["DELETE FROM ticket WHERE n % 4 = {tiny}", "DELETE FROM note WHERE n % 4 = {tiny}"]),
    Write("all keys", ["INSERT OR IGNORE INTO stock SELECT '{sku}', id, n FROM shops WHERE id % 4 = {tiny}"]),
    Write("trigger", ["DELETE FROM stock WHERE shop = {shop} AND sku = '{sku}'"]),
    Write("trigger", ["INSERT INTO item VALUES ({shop}, {tiny}, {small}, '{sku}')"]),
    Write("trigger", ["REPLACE INTO item VALUES ({shop}, {tiny}, {small}, NULL)"]),
    Write("cascade", ["DELETE FROM shops WHERE id = {shop}", "INSERT INTO shops VALUES ({shop}, 0)"]),
    Write("reference table", ["UPDATE kinds SET n = n + 1 WHERE sku = '{sku}'"]),
    Write("reference table", ["INSERT INTO link SELECT {tiny}, n FROM kinds ORDER BY sku LIMIT 2"]),
    Write("reference table", ["UPDATE link SET b = NULL WHERE a = {small}", "DELETE FROM link WHERE a = {tiny}"]),
    Write("generated id", ["INSERT INTO orders(shop, n) VALUES ({shop}, {serial})"], ("orders", "id")),
    Write("key from a default", ["INSERT INTO ticket(n) VALUES ({serial})"], ("ticket", "id")),
    Write("key from a default", ["INSERT INTO note(n) VALUES ({serial})"]),
    Write("key from a default", ["REPLACE INTO note VALUES (NULL, {serial})"]),
]

# These restart a move, so it would never end if they came at every step. An import does so only if an id modulo 128 is
# the number of another partition, so the divisors are odd.
RESTARTING_WRITES = [
    Write("import of ids", ["INSERT INTO orders_old SELECT * FROM orders WHERE id % 3 = {tiny} % 3",
                            "DELETE FROM orders WHERE id % 3 = {tiny} % 3"]),
    Write("import of ids", ["INSERT INTO orders SELECT * FROM orders_old WHERE id % 3 <> {tiny} % 3",
                            "DELETE FROM orders_old WHERE id % 3 <> {tiny} % 3"]),
    Write("import of ids", ["INSERT INTO orders_old SELECT id, (shop + 1) % 60, n FROM orders "
                            "WHERE id % 5 = {tiny} % 5", "DELETE FROM orders WHERE id % 5 = {tiny} % 5"]),
    Write("cascade from a reference table", ["UPDATE kinds SET sku = '{new_sku}' WHERE sku = '{sku}'"]),
    Write("cascade from a reference table", ["DELETE FROM kinds WHERE sku = '{sku}'",
                                             "INSERT INTO kinds VALUES ('{new_sku}', 0)"]),
]


def draw_write(pick, writes, skus, serial):
    write = pick.choice(writes)
    values = {"shop": pick.randrange(SHOPS), "other": pick.randrange(SHOPS), "small": pick.randrange(16),
              "tiny": pick.randrange(8), "sku": pick.choice(skus), "serial": serial,
              "new_sku": "%s%d" % (pick.choice("agmsz"), serial)}
    return write._replace(statements=[sql.format(**values) for sql in write.statements])
