"""Random rounds of interleaved transactions on the schema of a small shop. Pure.

The tables have few rows, and a round takes its statements from one topic, so that its clients often meet. No statement
shows a key that a trigger has generated, because plain SQLite would generate another one.
"""
import collections
import re

SCHEMA = """
CREATE TABLE users(id INTEGER PRIMARY KEY, email TEXT NOT NULL COLLATE NOCASE UNIQUE, name TEXT,
  credit INTEGER NOT NULL DEFAULT 2 CHECK (credit >= 0), order_count INTEGER NOT NULL DEFAULT 0,
  referrer INTEGER REFERENCES users ON DELETE SET NULL);
CREATE TABLE products(sku TEXT PRIMARY KEY, price REAL NOT NULL DEFAULT 1, stock INTEGER NOT NULL DEFAULT 2,
  worth AS (price * stock), reserved INTEGER NOT NULL DEFAULT 0, available INTEGER AS (stock - reserved) STORED,
  label TEXT COLLATE RTRIM, CHECK (reserved <= stock));
CREATE UNIQUE INDEX products_label ON products(lower(label));
CREATE TABLE orders(id INTEGER PRIMARY KEY AUTOINCREMENT, user_id INTEGER NOT NULL REFERENCES users ON DELETE CASCADE,
  state TEXT NOT NULL DEFAULT 'new', total NUMERIC NOT NULL DEFAULT 0);
CREATE UNIQUE INDEX one_new_order ON orders(user_id) WHERE state = 'new';
CREATE TABLE lines(quantity INTEGER NOT NULL DEFAULT 1, order_id INTEGER REFERENCES orders ON DELETE CASCADE,
  sku TEXT REFERENCES products ON UPDATE CASCADE, PRIMARY KEY(order_id, sku)) WITHOUT ROWID;
CREATE TABLE audit(id INTEGER PRIMARY KEY, user_id INTEGER, credit INTEGER);
CREATE TABLE jobs(id INTEGER PRIMARY KEY, state TEXT NOT NULL DEFAULT 'new', priority INTEGER, worker);
CREATE INDEX jobs_state ON jobs(state, priority);
CREATE TABLE settings(name TEXT COLLATE NOCASE PRIMARY KEY ON CONFLICT REPLACE, value) WITHOUT ROWID;
CREATE TABLE posts(id INTEGER PRIMARY KEY, body TEXT, likes INTEGER NOT NULL DEFAULT 0);
CREATE TABLE codes(id INTEGER PRIMARY KEY, text TEXT, untyped, number INTEGER, tag TEXT);
CREATE INDEX codes_untyped ON codes(untyped);
CREATE VIEW matches AS SELECT a.id, b.tag FROM codes a JOIN codes b ON b.text = a.number;
CREATE TABLE visits(n); INSERT INTO visits VALUES (0);
CREATE VIRTUAL TABLE search USING fts5(body, content=posts, content_rowid=id);
CREATE VIEW spending AS SELECT u.id, email, sum(total) AS spent FROM users u LEFT JOIN orders ON user_id = u.id
  GROUP BY u.id;
CREATE VIEW offers AS SELECT sku AS code, price FROM products WHERE available > 0;
CREATE TRIGGER offer_changed INSTEAD OF UPDATE ON offers BEGIN
  UPDATE products SET price = new.price WHERE sku = old.code; END;
CREATE TRIGGER credit_changed AFTER UPDATE OF credit ON users BEGIN
  INSERT INTO audit(user_id, credit) VALUES (new.id, new.credit); END;
CREATE TRIGGER order_added AFTER INSERT ON orders BEGIN
  UPDATE users SET order_count = order_count + 1 WHERE id = new.user_id; END;
CREATE TRIGGER order_removed AFTER DELETE ON orders BEGIN
  UPDATE users SET order_count = order_count - 1 WHERE id = old.user_id; END;
CREATE TRIGGER order_closed BEFORE UPDATE OF total ON orders WHEN old.state = 'done' BEGIN
  SELECT RAISE(ABORT, 'the order is closed'); END;
CREATE TRIGGER line_checked BEFORE INSERT ON lines BEGIN
  SELECT RAISE(ABORT, 'sold out') FROM products WHERE sku = new.sku AND stock < new.quantity; END;
CREATE TRIGGER post_frozen BEFORE UPDATE OF body ON posts WHEN old.likes > 1 BEGIN SELECT RAISE(IGNORE); END;
CREATE TRIGGER post_added AFTER INSERT ON posts BEGIN INSERT INTO search(rowid, body) VALUES (new.id, new.body); END;
CREATE TRIGGER post_removed AFTER DELETE ON posts BEGIN
  INSERT INTO search(search, rowid, body) VALUES ('delete', old.id, old.body); END;
CREATE TRIGGER post_changed AFTER UPDATE OF body ON posts BEGIN
  INSERT INTO search(search, rowid, body) VALUES ('delete', old.id, old.body);
  INSERT INTO search(rowid, body) VALUES (new.id, new.body); END;
"""
# Every round begins with these rows.
RESET = """
DELETE FROM users; DELETE FROM products; DELETE FROM audit; DELETE FROM jobs; DELETE FROM settings; DELETE FROM posts;
INSERT INTO users(id, email, name, referrer)
  VALUES (1, 'ann@x', 'red', NULL), (2, 'Bob@x', NULL, 1), (9, 'z@x', 'blue', 2);
INSERT INTO products(sku, stock, reserved, label) VALUES ('a', 2, 0, 'red '), ('7', 1, 1, 'blue');
INSERT INTO orders VALUES (1, 1, 'new', 1), (2, 2, 'open', 2), (9, 1, 'done', 3);
INSERT INTO lines VALUES (1, 1, 'a'), (2, 9, 'a');
INSERT INTO jobs VALUES (1, 'open', 1, 1), (2, 'new', 2, NULL), (8, 'new', 2, '2'), (9, 'new', 3, NULL);
INSERT INTO settings VALUES ('red', 1), ('Blue', '2');
INSERT INTO posts VALUES (1, 'red blue', 1), (2, 'blue', 2), (9, 'green', 0);
DELETE FROM codes;
INSERT INTO codes VALUES (1, '02', '1', 1, 'red'), (2, '1.0', 2, 2, 'Blue'), (9, '3', '02', 1, 'RED');
"""
# The stored rows of this table lack the added column. Only its own rounds pay for the schema change.
RESET_PLANS = """
DROP TABLE IF EXISTS plans; CREATE TABLE plans(id INTEGER PRIMARY KEY, name TEXT);
INSERT INTO plans VALUES (1, 'red'), (2, 'blue'), (9, NULL); ALTER TABLE plans ADD COLUMN seats INTEGER DEFAULT 2;
"""
CONTENTS = ["SELECT * FROM " + table for table in "users products orders lines jobs settings posts codes".split()] + [
    "SELECT user_id, credit FROM audit", "SELECT rowid FROM search('red OR blue')"]
VALUES = {"id": [1, 1, 2, 2, 3], "n": [0, 1, 1, 2, 2, 3], "maybe": [None, 1, 2], "sku": ["a", "a", "7", "7", "b"],
          "email": ["ann@x", "ANN@x", "bob@x", "cy@x", "Cy@x"], "word": ["red", "red", "RED", "blue", "green"],
          "state": ["new", "new", "open", "done"], "code": [1, 2, "1", "01", "002", "1.0", " 2", "1e0", "10", "x"]}
# <> marks the two places where the replay in SQLite puts the key that the cluster has generated.
USERS = """
SELECT * FROM users WHERE id = {id}
SELECT id, credit FROM users WHERE email = {email}
SELECT "u"."name" FROM main."USERS" AS "u" WHERE {id} = "u".rowid LIMIT 1
SELECT id FROM users WHERE name = {word} COLLATE NOCASE
SELECT name FROM users WHERE id IN ({id}, {id})
SELECT credit FROM users WHERE id = {id} OR email = {email}
SELECT id FROM users WHERE referrer IS {maybe}
SELECT id FROM users WHERE name = {word} AND credit = {n}
SELECT id FROM users WHERE email LIKE {email}
SELECT email FROM users WHERE email > {email} ORDER BY email LIMIT 1
SELECT count(*) FROM users
SELECT EXISTS (SELECT 1 FROM users WHERE id = {id})
SELECT b.name FROM users a JOIN users b ON b.id = a.referrer WHERE a.id = {id}
WITH RECURSIVE up(i) AS (SELECT {id} UNION SELECT referrer FROM users, up WHERE id = i) SELECT i FROM up
SELECT credit FROM audit WHERE user_id = {id}
INSERT INTO users(<>email, name) VALUES (<>{email}, {word})
INSERT OR IGNORE INTO users(<>email, referrer) VALUES (<>{email}, {id})
INSERT INTO users(<>email) VALUES (<>{email}) ON CONFLICT(email) DO UPDATE SET credit = credit + 1 RETURNING id, credit
INSERT INTO users(id, email) VALUES ({id}, {email}) ON CONFLICT DO NOTHING
REPLACE INTO users(id, email) VALUES ({id}, {email})
UPDATE users SET credit = credit - {n} WHERE id = {id}
UPDATE users SET credit = {n} WHERE email = {email} RETURNING name
UPDATE users SET name = {word} WHERE id = {id}
UPDATE users SET email = {email} WHERE id = {id}
UPDATE users SET email = name WHERE id = {id}
UPDATE OR REPLACE users SET email = {email} WHERE id = {id}
UPDATE users SET referrer = {id} WHERE id = {id}
DELETE FROM users WHERE email = {email}
"""
PRODUCTS = """
SELECT * FROM products WHERE sku = {sku}
SELECT worth FROM products WHERE sku = {sku}
SELECT sku FROM products WHERE available = {n}
SELECT stock FROM products WHERE price = {n}
SELECT price FROM products WHERE label = {word}
SELECT price FROM products WHERE sku = CAST({sku} AS INTEGER)
SELECT sum(stock) FROM products WHERE price BETWEEN {n} AND {n}
SELECT price FROM offers WHERE code = {sku}
SELECT order_id FROM lines WHERE sku = {sku}
SELECT sum(price * quantity) FROM lines JOIN products USING (sku) WHERE order_id = {id}
INSERT INTO products(sku, label) VALUES ({sku}, {word})
INSERT INTO products(sku, stock) VALUES ({sku}, {n}) ON CONFLICT DO UPDATE SET stock = excluded.stock WHERE price < 2
INSERT INTO lines VALUES ({n}, {id}, {sku})
UPDATE products SET stock = stock - 1 WHERE sku = {sku}
UPDATE products SET stock = stock - 1 WHERE sku = {sku} AND stock >= {n}
UPDATE OR IGNORE products SET reserved = reserved + {n} WHERE sku = {sku}
UPDATE products SET price = price + 1 WHERE sku = {sku} RETURNING worth
UPDATE products SET label = {word} WHERE sku = {sku}
UPDATE products SET sku = {sku} WHERE sku = {sku}
UPDATE offers SET price = {n} WHERE code = {sku}
DELETE FROM products WHERE sku = {sku}
DELETE FROM lines WHERE sku = {sku}
"""
ORDERS = """
SELECT total FROM orders WHERE id = {id}
SELECT id FROM orders WHERE user_id = {id} AND state = {state}
SELECT id, total FROM orders WHERE user_id = {id} ORDER BY id DESC LIMIT 1
SELECT state, count(*) FROM orders GROUP BY state
SELECT spent FROM spending WHERE id = {id}
SELECT order_count FROM users WHERE id = {id}
SELECT id FROM users u WHERE NOT EXISTS (SELECT 1 FROM orders WHERE user_id = u.id AND state = {state})
SELECT o.id, quantity FROM orders o LEFT JOIN lines ON order_id = o.id AND sku = {sku} WHERE user_id = {id}
SELECT quantity FROM lines WHERE (order_id, sku) = ({id}, {sku})
SELECT order_id FROM lines WHERE quantity = {n}
INSERT INTO orders(<>user_id) VALUES (<>{id})
INSERT INTO orders(<>user_id, state, total) VALUES (<>{id}, {state}, {n}) RETURNING *
INSERT INTO lines(order_id, sku) VALUES ({id}, {sku}), ({id}, {sku})
INSERT INTO lines VALUES (1, {id}, {sku}) ON CONFLICT(order_id, sku) DO UPDATE SET quantity = quantity + 1
INSERT OR IGNORE INTO lines SELECT quantity, {id}, sku FROM lines WHERE order_id = {id}
INSERT INTO users(id, email) VALUES ({id}, {email})
UPDATE orders SET state = {state} WHERE id = {id}
UPDATE orders SET user_id = {id} WHERE id = {id}
UPDATE orders SET total = total + {n} WHERE id = {id}
UPDATE orders SET total = (SELECT sum(quantity) FROM lines WHERE order_id = orders.id) WHERE id = {id}
UPDATE lines SET quantity = total FROM orders WHERE id = order_id AND state = {state}
DELETE FROM lines WHERE order_id = {id} RETURNING quantity
DELETE FROM orders WHERE id = {id}
DELETE FROM users WHERE id = {id}
"""
JOBS = """
SELECT id FROM jobs WHERE state = {state} ORDER BY id LIMIT 1
SELECT * FROM jobs WHERE state = 'new' ORDER BY priority, id LIMIT {n}
SELECT id, priority FROM jobs WHERE state = {state} ORDER BY priority DESC, id LIMIT 1
SELECT worker FROM jobs ORDER BY id LIMIT 1 OFFSET {n}
SELECT id FROM jobs WHERE worker IS NULL AND priority <= {n} ORDER BY id LIMIT 1
SELECT id, count(*) OVER () FROM jobs ORDER BY id LIMIT 1
SELECT DISTINCT priority FROM jobs ORDER BY priority NULLS LAST LIMIT 2
SELECT id FROM jobs WHERE state = {state} AND priority = {n}
SELECT state FROM jobs WHERE worker = {id}
SELECT priority FROM jobs WHERE id = {id}
SELECT max(id) FROM jobs
SELECT id FROM jobs WHERE priority = {n} UNION SELECT id FROM jobs WHERE state = {state}
INSERT INTO jobs(<>priority) VALUES (<>{maybe})
INSERT INTO jobs(<>state, priority) VALUES (<>{state}, {n} + 1) RETURNING id
INSERT OR REPLACE INTO jobs(id, priority) VALUES ({id}, {n})
UPDATE jobs SET state = {state} WHERE id = {id}
UPDATE jobs SET priority = priority - 1 WHERE id = {id}
UPDATE jobs SET (priority, worker) = (worker, {maybe}) WHERE state = {state}
UPDATE jobs SET worker = {id} WHERE id = {id}
UPDATE jobs SET rowid = {id} WHERE id = {id}
UPDATE jobs SET state = 'open' WHERE id = (SELECT id FROM jobs WHERE state = 'new' ORDER BY id LIMIT 1) RETURNING id
DELETE FROM jobs WHERE id IN (SELECT id FROM jobs ORDER BY priority, id LIMIT 1) RETURNING *
DELETE FROM jobs WHERE state = {state}
DELETE FROM jobs WHERE id = {id}
"""
SETTINGS = """
SELECT value FROM settings WHERE name = {word}
SELECT name FROM settings WHERE value = {n}
SELECT value FROM settings WHERE name IN (SELECT value FROM json_each(json_array({word}, {word})))
SELECT json(value) IS NULL FROM settings WHERE name = {word}
SELECT count(*) FROM settings
INSERT INTO settings VALUES ({word}, {n})
INSERT OR FAIL INTO settings VALUES ({word}, {n}), ({word}, {n})
INSERT INTO settings VALUES ({word}, 1) ON CONFLICT(name) DO UPDATE SET value = value + 1
UPDATE settings SET value = value + 1 WHERE name = {word}
UPDATE settings SET value = {word} WHERE name = {word}
UPDATE settings SET value = json(value) WHERE name = {word}
UPDATE settings SET value = (SELECT value FROM settings WHERE name = {word}) WHERE name = {word}
UPDATE settings SET name = {word} WHERE name = {word}
DELETE FROM settings WHERE name = lower({word})
DELETE FROM settings
"""
POSTS = """
SELECT rowid FROM search WHERE search MATCH {word}
SELECT likes FROM search({word}) JOIN posts ON id = search.rowid
SELECT body FROM search WHERE rowid = {id}
SELECT * FROM posts WHERE id = {id}
INSERT INTO posts(<>body) VALUES (<>{word})
UPDATE posts SET body = {word} WHERE id = {id}
UPDATE posts SET likes = likes + 1 WHERE id = {id}
UPDATE posts SET likes = 0 WHERE id IN (SELECT rowid FROM search({word}))
DELETE FROM posts WHERE id = {id}
"""
PLANS = """
SELECT name FROM plans WHERE seats = {n}
SELECT count(*) FROM plans WHERE seats = 2
SELECT seats FROM plans WHERE name = {word}
INSERT INTO plans(<>name) VALUES (<>{word})
UPDATE plans SET name = {word} WHERE id = {id}
UPDATE plans SET seats = seats + 1 WHERE id = {id}
DELETE FROM plans WHERE id = {id}
"""
# These comparisons have another affinity or collation than their column.
CODES = """
SELECT b.id FROM codes a CROSS JOIN codes b ON b.text = a.number WHERE a.id = {id}
SELECT b.tag FROM codes a JOIN codes b ON a.id = b.untyped WHERE a.id = {id}
SELECT b.id FROM codes a LEFT JOIN codes b ON b.text > a.untyped WHERE a.id = {id}
SELECT c.tag FROM codes a JOIN codes b ON b.text = a.id JOIN codes c ON c.id = b.number WHERE a.id = {id}
SELECT tag FROM matches WHERE id = {id}
SELECT id FROM codes WHERE text = CAST({n} AS INTEGER)
SELECT id FROM codes WHERE untyped <= CAST({n} AS REAL) ORDER BY id LIMIT 1
SELECT id FROM codes WHERE text BETWEEN CAST({n} AS INT) AND CAST(10 AS INT)
SELECT id FROM codes WHERE text = number AND number = {n}
SELECT id FROM codes WHERE text IN (SELECT number FROM codes WHERE id = {id})
SELECT id FROM codes WHERE untyped IN (SELECT number FROM codes WHERE id = {id}) ORDER BY id LIMIT 1
SELECT (SELECT tag FROM codes WHERE id = b.number) FROM codes b WHERE text IN (SELECT id FROM codes WHERE id = {id})
SELECT id FROM codes WHERE (text, untyped) = (SELECT id, number FROM codes WHERE id = {id})
SELECT id FROM codes WHERE text = {code} OR untyped = {code}
SELECT id FROM codes WHERE text = 0.1 + 0.2
SELECT id FROM codes WHERE tag = {word} COLLATE NOCASE OR tag = {word} COLLATE NOCASE
SELECT id FROM codes WHERE tag COLLATE NOCASE = {word} OR tag COLLATE NOCASE = {word}
SELECT id FROM codes WHERE tag IN (SELECT {word} COLLATE NOCASE)
SELECT id FROM codes WHERE (tag, number) = ({word} COLLATE NOCASE, {n})
SELECT id FROM codes, settings WHERE value = {n} AND name = tag
SELECT DISTINCT tag FROM codes LIMIT 1
INSERT INTO codes(<>text, untyped, number, tag) VALUES (<>{code}, {code}, {n}, {word})
UPDATE codes SET text = {code} WHERE id = {id}
UPDATE codes SET text = 0.1 + 0.2 WHERE id = {id}
UPDATE codes SET untyped = {code} WHERE id = {id}
UPDATE codes SET tag = {word} WHERE id = {id}
UPDATE codes SET number = {n} WHERE text = (SELECT id FROM codes WHERE id = {id})
DELETE FROM codes WHERE id = {id}
"""
TOPICS = {USERS: 5, PRODUCTS: 5, ORDERS: 5, JOBS: 5, CODES: 5, SETTINGS: 2, POSTS: 2, PLANS: 1,
          USERS + PRODUCTS + ORDERS: 2}
PARALLEL, CONCURRENT, QUERY = "/parallel/v3", "/concurrent/v3", "/query"
PLAIN, READ_COMMITTED = "/v3", "/read-committed/v3"
ENDINGS = "COMMIT", "ROLLBACK"

Client = collections.namedtuple("Client", "name url is_transaction")
Round = collections.namedtuple("Round", "reset steps contents")


class Step(collections.namedtuple("Step", "client text args", defaults=[()])):
    """One request. args is a sequence, or a dictionary of named parameters."""

    def sql(self, key=None):
        return self.text.replace("<>", "") if key is None else self.text.replace("<>", "id, ", 1).replace(
            "<>", "%d, " % key)

    @property
    def generates_key(self):
        return "<>" in self.text

    @property
    def is_boundary(self):
        return self.text.startswith("BEGIN") or self.text in ENDINGS

    @property
    def writes(self):
        return self.text.startswith(("INSERT", "REPLACE", "UPDATE", "DELETE"))


def draw_value(dice, kind):
    """Some numbers have another type than their column."""
    value = dice.choice(VALUES[kind])
    if str(value).isdecimal() and dice.random() < 0.25:
        return dice.choice([int(value), str(value), float(value), "0%s" % value])
    return value


def is_serial_at_read_committed(template):
    """There, an UPDATE or DELETE misses rows that match later, so it must name one row. The test must also see from
    a write's count whether it has changed anything."""
    if template.startswith(("UPDATE", "DELETE")):
        return "DELETE FROM lines" not in template and re.search(r"WHERE (id|sku|email|name) = \{\w+\}[^)]*$", template)
    return " OR FAIL " not in template


def draw_step(dice, client, templates):
    if client.url == READ_COMMITTED:
        templates = list(filter(is_serial_at_read_committed, templates))
    style, args = dice.choice(("literal", "positional", "mixed", "named")), {}

    def fill(match):
        value, name = draw_value(dice, match[1]), "%s%d" % (match[1], len(args))
        if style == "literal" or (style == "mixed" and dice.random() < 0.5):
            return "NULL" if value is None else repr(value)
        args[name] = value
        return {"positional": "?", "mixed": "?%d" % len(args), "named": ":" + name}[style]

    text = re.sub(r"\{(\w+)\}", fill, dice.choice(templates))
    return Step(client, text, args if style == "named" else list(args.values()))


def draw_transaction(dice, client, templates):
    steps = [draw_step(dice, client, templates) for _ in range(dice.choice((1, 2, 2, 3, 4)))]
    if dice.random() < 0.15:
        first, last = sorted(dice.sample(range(len(steps) + 1), 2))
        steps.insert(last, Step(client, dice.choice(("ROLLBACK TO s", "ROLLBACK TO s", "RELEASE s"))))
        steps.insert(first, Step(client, "SAVEPOINT s"))
    return [Step(client, dice.choice(("BEGIN", "BEGIN DEFERRED", "BEGIN IMMEDIATE"))), *steps,
            Step(client, "COMMIT" if dice.random() < 0.93 else "ROLLBACK")]


def draw_topic(dice):
    """Returns a round without steps, the topic's templates, and those of them that write."""
    topic, = dice.choices(list(TOPICS), list(TOPICS.values()))
    templates = [line for line in topic.splitlines() if line]
    empty = Round(RESET_PLANS, [], ["SELECT * FROM plans"]) if topic == PLANS else Round(RESET, [], CONTENTS)
    return empty, templates, [template for template in templates if Step(None, template).writes]


def draw_round(dice, urls=None):
    empty, templates, writes = draw_topic(dice)
    urls = urls or [PARALLEL, PARALLEL] + dice.choice(([], [], [PARALLEL], [PARALLEL], [CONCURRENT]))
    scripts = [draw_transaction(dice, Client(name, url, True), templates) for name, url in zip("ABC", urls)]
    for name in "XY"[:dice.choice((0, 1, 1, 2))]:
        scripts.append([draw_step(dice, Client(name, dice.choice((QUERY, PLAIN, PARALLEL)), False), writes)])
    turns = [script for script in scripts for _ in script]
    dice.shuffle(turns)
    steps = [script.pop(0) for script in turns]
    if dice.random() < 0.6:  # Late commits make the transactions overlap.
        endings = [step for step in steps if step.text in ENDINGS or not step.client.is_transaction]
        steps = [step for step in steps if step not in endings] + dice.sample(endings, len(endings))
    return empty._replace(steps=steps)


def draw_mixed_round(dice):
    return draw_round(dice, [READ_COMMITTED, dice.choice((PARALLEL, PLAIN, CONCURRENT)),
                             dice.choice((READ_COMMITTED, READ_COMMITTED, PARALLEL))])


def draw_focused_round(dice, urls=(PARALLEL, PARALLEL)):
    """Several writers try to overtake one statement, whose transaction has no other claim that could protect it.
    That transaction also counts a visit, because a COMMIT without a write compares no results."""
    empty, templates, writes = draw_topic(dice)
    a, b = (Client(name, url, True) for name, url in zip("AB", urls))
    pair = dice.sample([draw_step(dice, a, templates), draw_step(dice, b, writes)], 2)
    singles = [draw_step(dice, Client(name, QUERY, False), writes) for name in "XYZ"]
    return empty._replace(steps=[Step(a, "BEGIN"), Step(b, "BEGIN"), *pair, Step(b, "COMMIT"), *singles,
                                 Step(a, "UPDATE visits SET n = n + 1"), Step(a, "COMMIT")])


def draw_focused_mixed_round(dice):
    return draw_focused_round(dice, dice.sample((READ_COMMITTED, PARALLEL), 2))


def smaller_rounds(whole):
    """Yields the round without one client, and then without one statement."""
    for client in sorted({step.client for step in whole.steps}):
        yield whole._replace(steps=[step for step in whole.steps if step.client != client])
    for i, step in enumerate(whole.steps):
        if step.client.is_transaction and not step.is_boundary:
            yield whole._replace(steps=whole.steps[:i] + whole.steps[i + 1:])
