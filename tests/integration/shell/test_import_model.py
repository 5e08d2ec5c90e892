"""Random sequences of imports and other writes, compared with a model of docs/data/import.md."""
import copy
import os
import random
import re

from support.harness import scenario
from support.transfer import fresh_name, grizzly, save

STEPS, IDS = 16, 40
TABLE = "CREATE TABLE {t}(id INTEGER {key}, mail TEXT {unique}, name TEXT CHECK (name <> 'bad'));"
# They stay empty, but make a batch of about 20 rows.
INDEXES = "".join("CREATE INDEX {t}_%d ON {t}(id) WHERE id < 0;" % i for i in range(60))
OTHERS = "CREATE TABLE {t}_sale(id {cascade}); CREATE TABLE {t}_memo(id {set_null}); CREATE TABLE {t}_word(id, name);"
ADD, REMOVE = "INSERT INTO {t}_word VALUES (new.id, new.name);", "DELETE FROM {t}_word WHERE id = old.id;"
TRIGGERS = "".join("CREATE TRIGGER {t}_%s AFTER %s ON {t} BEGIN %s END;" % (event, event, body)
                   for event, body in (("INSERT", ADD), ("DELETE", REMOVE), ("UPDATE", REMOVE + ADD)))


class Conflict(Exception):
    pass


class Tables:
    """A table, its two children, and the table that its triggers keep."""

    def __init__(self, shape):
        self.shape, self.rows, self.sale, self.memo, self.word = shape, [], [], [], []

    def content(self):
        return {name: sorted(getattr(self, name), key=repr) for name in ("rows", "sale", "memo", "word")}

    def add(self, row):
        self.rows.append(row)
        self.word += [[row[0], row[2]]] * self.shape["triggers"]

    def delete(self, row, keeps_children=False):
        self.rows.remove(row)
        if not keeps_children:
            self.sale = [child for child in self.sale if child != row[:1]]
            self.memo = [[None] if child == row[:1] else child for child in self.memo]
        self.word = [word for word in self.word if word[0] != row[0]]

    def insert(self, row, on_conflict=None):
        hits = [old for old in self.rows
                if self.shape["key"] and old[0] == row[0] or self.shape["unique"] and old[1] == row[1]]
        if row[2] == "bad" or hits and not on_conflict:
            raise Conflict
        if hits and on_conflict == "skip":
            return
        is_update = len(hits) == 1 and (hits[0][0] == row[0] or hits[0][:1] not in self.sale + self.memo)
        if hits and not is_update and (self.shape["children"] or self.shape["triggers"]):
            raise Conflict
        for old in hits:
            self.delete(old, keeps_children=is_update)
        self.add(row)


class File:
    def __init__(self, kind, rows):
        self.name, self.kind, self.rows = fresh_name() + "." + kind, kind, rows
        self.done, self.fate, self.is_finished = 0, None, False

    def text(self, table):
        if self.kind == "sql":
            return "".join("INSERT INTO %s VALUES (%d, '%s', '%s');\n" % (table, *row) for row in self.rows)
        if self.kind == "jsonl":
            return "".join('{"id":%d,"mail":"%s","name":"%s"}\n' % tuple(row) for row in self.rows)
        return "id,mail,name\n" + "".join("%d,%s,%s\n" % tuple(row) for row in self.rows)


class Round:
    def __init__(self, c, seed):
        self.c, self.rng, self.table, self.log = c, random.Random(seed), fresh_name(), []
        key = self.rng.random() < 0.75
        self.shape = {"key": key, "unique": key and self.rng.random() < 0.4,
                      "children": key and self.rng.random() < 0.7, "triggers": self.rng.random() < 0.4}
        self.model, self.made = Tables(self.shape), 0
        self.files = [File(kind, self.draw_rows(self.rng.choice(sizes)))
                      for kind, sizes in (("csv", (2, 30)), ("csv", (3, 45)), ("jsonl", (2, 25)), ("sql", (1, 3)))]

    def draw_rows(self, count):
        first, self.made = self.made, self.made + count
        ids = self.rng.sample(range(1, IDS + count), count) if self.rng.random() < 0.6 else range(100 + first, 999)
        return [[i, "m%d" % (i if self.rng.random() < 0.9 else self.rng.randrange(IDS)), "name%d" % n]
                for i, n in zip(ids, range(first, self.made))]

    def schema(self):
        # Without RESTRICT, a later row of the same statement could bring a changed id back.
        refers = "REFERENCES %s ON UPDATE RESTRICT ON DELETE " % self.table
        return (TABLE + INDEXES + OTHERS + TRIGGERS * self.shape["triggers"]).format(
            t=self.table, key="PRIMARY KEY" * self.shape["key"], unique="UNIQUE" * self.shape["unique"],
            cascade=(refers + "CASCADE") * self.shape["children"],
            set_null=(refers + "SET NULL") * self.shape["children"])

    def sql(self, text):
        self.log.append(text[:150])
        self.c.ok(text)

    def drop_all(self):
        self.sql("".join("DROP TABLE %s%s;" % (self.table, end) for end in ("_sale", "_memo", "", "_word")))
        self.model = Tables(self.shape)

    def drop(self):
        """The tables come back by a statement, or by a file that may insert a row."""
        self.drop_all()
        if self.rng.random() < 0.5:
            return self.sql(self.schema())
        first = File("sql", self.draw_rows(self.rng.randrange(2)))
        self.log.append("import the schema with %s" % first.rows)
        grizzly(self.c, "import", save(self.c, self.schema() + first.text(self.table), first.name))
        for row in first.rows:
            self.model.insert(row)
        for file in self.files:
            file.fate = "dropped"

    def delete(self):
        limit = self.rng.choice((10, 9999, 9999))
        self.sql("DELETE FROM %s WHERE id < %d" % (self.table, limit))
        for row in [row for row in self.model.rows if row[0] < limit]:
            self.model.delete(row)

    def insert(self):
        self.made += 1
        row = [1000 + self.made, "own%d" % self.made, "own"]
        self.sql("INSERT INTO %s VALUES (%d, '%s', '%s')" % (self.table, *row))
        self.model.insert(row)

    def add_children(self):
        for name in ("sale", "memo") * self.shape["children"]:
            odd = self.rng.randrange(2)
            self.sql("INSERT INTO {0}_{1} SELECT id FROM {0} WHERE id % 2 = {2}".format(self.table, name, odd))
            getattr(self.model, name).extend(row[:1] for row in self.model.rows if row[0] % 2 == odd)

    def append(self):
        file = self.rng.choice(self.files)
        file.rows += self.draw_rows(self.rng.randint(1, 4))

    def run_import(self, file, *options):
        words = [save(self.c, file.text(self.table), file.name), *[self.table] * (file.kind != "sql"), *options]
        done = grizzly(self.c, "import", *words, code=None)
        self.log.append("import %s (%d rows) %s: %s" % (file.name, len(file.rows), " ".join(options), done.stderr))
        return done

    def load(self):
        """An import, which a bad row may interrupt. That row is mended afterwards."""
        file, restarts = self.rng.choice(self.files), self.rng.random() < 0.15
        on_conflict = self.rng.choice((None, "skip", "replace", "replace")) if file.kind != "sql" else None
        options = ["--on-conflict", on_conflict] * bool(on_conflict)
        runs_again = restarts or bool(on_conflict) and file.is_finished and self.shape["key"]
        fate = file.done and not runs_again and (file.fate or ("emptied" if not self.model.rows else None))
        if fate == "emptied" and self.shape["triggers"]:  # they may have put its rows elsewhere
            done = self.run_import(file, *options)
            assert done.returncode == 1 and "--restart" in done.stderr, "a file whose rows have gone is not refused"
            self.compare()
            restarts = True
        start = 0 if fate or runs_again else file.done
        if start == len(file.rows):
            done = self.run_import(file, *options)
            is_there = file.kind != "sql" and all(row in self.model.rows for row in file.rows)
            assert (done.returncode == 0) == is_there and "--restart" in done.stderr, "a repeated import is misjudged"
            return self.compare()
        bad = self.rng.randrange(start, len(file.rows)) if self.rng.random() < 0.3 else None
        good = list(file.rows)
        if bad is not None:
            file.rows[bad] = file.rows[bad][:2] + ["bad"]
        done = self.run_import(file, *options, *["--restart"] * restarts)
        if not self.model.rows:
            for other in self.files:
                other.fate = other.fate if other is file else other.fate or "emptied"
        self.follow(file, start, on_conflict, done)
        file.rows = good

    def follow(self, file, start, on_conflict, done):
        """An import that stops may have committed any number of the rows before the one that is rejected."""
        trial, end = copy.deepcopy(self.model), start
        try:
            for row in file.rows[start:]:
                trial.insert(row, on_conflict)
                end += 1
        except Conflict:
            committed = re.search(r"(\d+) of \d+ rows are committed", done.stderr)
            assert done.returncode == 1 and (not committed or start < int(committed[1]) <= end), \
                "an import passes over a row that it must reject"
            end = int(committed[1]) if committed else start
        else:
            assert done.returncode == 0, "an import fails"
        for row in file.rows[start:end]:
            self.model.insert(row, on_conflict)
        if end > start:
            file.done, file.fate, file.is_finished = end, None, end == len(file.rows)
        self.compare()

    def compare(self):
        for name, expected in self.model.content().items():
            table = self.table + ("" if name == "rows" else "_" + name)
            got = sorted(self.c.ok("SELECT * FROM " + table)["rows"], key=repr)
            assert got == expected, "%s: %d rows, not %d; it lacks %.200s, and has %.200s" % (
                "the table differs" if name == "rows" else "the dependent table %s differs" % name, len(got),
                len(expected), [row for row in expected if row not in got], [row for row in got if row not in expected])

    def run(self):
        self.sql(self.schema())
        steps = {self.load: 12, self.add_children: 3, self.drop: 1.5, self.delete: 1.5, self.insert: 1, self.append: 1}
        for step in self.rng.choices(list(steps), list(steps.values()), k=STEPS):
            step()
        self.compare()


FIRST, COUNT = int(os.environ.get("GRIZZLY_IMPORT_SEED", 1)), int(os.environ.get("GRIZZLY_IMPORT_COUNT", 8))


@scenario(replicas=0, timeout_s=60 + 3 * COUNT)
def sequences_of_imports_agree_with_a_model(c):
    findings = []
    for seed in range(FIRST, FIRST + COUNT):
        one = Round(c, seed)
        try:
            one.run()
        except AssertionError as finding:
            findings.append(("seed %d: %s" % (seed, finding), "\n".join([str(one.shape), *one.log])))
        one.drop_all()
    assert not findings, "\n".join([line for line, _ in findings] + ["The steps of the first:", findings[0][1]])
