"""Draws SQL that allocates and frees pages in every kind of b-tree.

Clients with the same prefix share tables and pages, but each uses only the rows that it owns. A client's results
therefore do not depend on the others. Generated keys do, so no statement returns them.
"""

SCHEMA = """
CREATE TABLE {p}item(id INTEGER PRIMARY KEY, owner, n CHECK (n >= 0), pad);
CREATE INDEX {p}item_n ON {p}item(owner, n);
CREATE TABLE {p}part(item REFERENCES {p}item ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED, owner, pad);
CREATE INDEX {p}part_item ON {p}part(item, pad);
CREATE TABLE {p}pair(pad, id, owner, n, PRIMARY KEY (pad, id), UNIQUE (id)) WITHOUT ROWID;
CREATE TABLE {p}event(id INTEGER PRIMARY KEY AUTOINCREMENT, owner, n, pad);
CREATE VIRTUAL TABLE {p}text USING fts5(owner UNINDEXED, body);
CREATE TRIGGER {p}deleted AFTER DELETE ON {p}pair WHEN old.n % 3 = 0
BEGIN INSERT INTO {p}event(owner, n, pad) VALUES (old.owner, old.n, old.pad); END"""

CONTENTS = (
    "SELECT * FROM {p}item WHERE {own}",
    "SELECT * FROM {p}part WHERE {own}",
    "SELECT * FROM {p}pair WHERE {own}",
    "SELECT n, pad FROM {p}event WHERE {own}",
    "SELECT rowid, body FROM {p}text('word') WHERE {own}",
    "SELECT * FROM {spare}",
    "SELECT name, sql FROM sqlite_schema WHERE name LIKE '{spare}%'",
    "SELECT id FROM {p}event WHERE id > ifnull((SELECT seq FROM sqlite_sequence WHERE name = '{p}event'), 0)",
    "SELECT name FROM sqlite_sequence GROUP BY 1 HAVING count(*) > 1 OR name NOT IN (SELECT name FROM sqlite_schema)",
)
READS = (
    "SELECT count(*), sum(length(pad)) FROM {p}item WHERE {own}",
    "SELECT n FROM {p}item WHERE id = {first}",
    "SELECT id, n FROM {p}pair WHERE {some}",
    "SELECT count(*) FROM {spare}",
)
WRITES = (
    "{ids} INSERT OR IGNORE INTO {p}item SELECT id, {owner}, id % 7, {pad} FROM ids",
    "{ids} INSERT INTO {p}item SELECT id, {owner}, 1, {pad} FROM ids WHERE 1 ON CONFLICT DO UPDATE SET n = n + 1",
    "UPDATE {p}item SET n = n + 1, pad = {pad} WHERE {some} RETURNING id, n",
    "DELETE FROM {p}item WHERE {some}",
    "INSERT INTO {p}part SELECT id, owner, {pad} FROM {p}item WHERE {some}",
    "DELETE FROM {p}part WHERE {own} AND item < {first}",
    "{ids} REPLACE INTO {p}pair SELECT {pad}, id, {owner}, id % 11 FROM ids",
    "UPDATE {p}pair SET pad = {pad} WHERE {some}",
    "DELETE FROM {p}pair WHERE {some}",
    "{ids} INSERT INTO {p}event(owner, n, pad) SELECT {owner}, id, {pad} FROM ids",
    "DELETE FROM {p}event WHERE {own} AND n % 5 <> {salt} % 5",
    "{ids} REPLACE INTO {p}text(rowid, owner, body) SELECT id, {owner}, 'word ' || {pad} FROM ids",
    "DELETE FROM {p}text WHERE {own} AND rowid > {first}",
    "{ids} REPLACE INTO {spare}(id, pad) SELECT id, {pad} FROM ids",
    "DELETE FROM {spare}",
)
FAILING_WRITES = (  # Most of them fail after they have changed pages.
    "UPDATE {p}item SET n = n - 2, pad = {pad} WHERE {own}",
    "{ids} INSERT INTO {p}item SELECT id, {owner}, 1, {pad} FROM ids",
    "{ids} INSERT INTO {p}part SELECT id, {owner}, {pad} FROM ids",
)
SCHEMA_CHANGES = (
    ["DROP TABLE {spare}", "CREATE TABLE {spare} AS SELECT id, pad FROM {p}item WHERE {some}"],
    ["DROP TABLE {spare}", "CREATE TABLE {spare}(id PRIMARY KEY, pad DEFAULT '{long_text}') WITHOUT ROWID"],
    ["CREATE TABLE {spare}_new(id INTEGER PRIMARY KEY AUTOINCREMENT, pad, UNIQUE (pad, id))",
     "INSERT INTO {spare}_new SELECT id, max(pad) FROM {spare} GROUP BY id",
     "DROP TABLE {spare}", "ALTER TABLE {spare}_new RENAME TO {spare}"],
    ["ALTER TABLE {spare} ADD COLUMN c{salt} DEFAULT {salt}"],
    ["CREATE INDEX IF NOT EXISTS {spare}_index ON {p}item(pad)"],
    ["DROP INDEX IF EXISTS {spare}_index"],
)
OWNERS_MAX = 8


class RandomWrites:
    def __init__(self, rng, prefix, owner):
        assert owner < OWNERS_MAX
        self.rng, self.owner = rng, owner
        self.names = {"p": prefix, "owner": owner, "own": "owner = %d" % owner, "spare": "spare%d" % owner}
        self.shared_schema = SCHEMA.format(**self.names)
        self.own_schema = "CREATE TABLE {spare}(id, pad)".format(**self.names)
        self.contents = [sql.format(**self.names) for sql in CONTENTS]

    def fill_in(self, template):
        rng = self.rng
        first, salt = rng.randrange(100) * OWNERS_MAX + self.owner, rng.randrange(100000)
        count, repeats = rng.choice([(1, 1), (80, 8), (40, 60), (10, 500), (3, 2500)])
        last = first + count * OWNERS_MAX
        return template.format(
            **self.names, first=first, salt=salt, long_text="x" * rng.randrange(6000),
            ids="WITH ids(id) AS (SELECT %d UNION ALL SELECT id + %d FROM ids LIMIT %d)" % (first, OWNERS_MAX, count),
            some="owner = %d AND id BETWEEN %d AND %d" % (self.owner, first, last),
            pad="replace(hex(zeroblob(1 + id * %d %% 9973 %% %d)), '00', id || 'x%d ')" % (salt, repeats, salt))

    def draw_templates(self, has_savepoints):
        rng, number = self.rng, self.rng.random()
        if number < 0.05:
            return rng.choice(SCHEMA_CHANGES)
        if number < 0.1:
            return [rng.choice(FAILING_WRITES)]
        if number < 0.25 and has_savepoints:
            return ["SAVEPOINT s", *self.draw_templates(True), *["ROLLBACK TO s"] * rng.randrange(2), "RELEASE s"]
        return [rng.choice(READS)] * (rng.random() < 0.2) + [rng.choice(WRITES)]

    def draw(self, has_savepoints):
        """Returns the statements of one transaction."""
        return [self.fill_in(template) for _ in range(self.rng.choice([1, 1, 2, 4]))
                for template in self.draw_templates(has_savepoints)]

    def draw_single(self):
        return self.fill_in(self.rng.choice(WRITES + FAILING_WRITES))
