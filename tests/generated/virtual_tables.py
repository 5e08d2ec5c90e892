"""Reads and writes of a full-text table and an R*Tree, alone and together with the other tables."""
from generated.schema import LOCAL, Table
from generated.statement import Statement

TEXTS, RANGES = "t7", "t8"
WORDS = ("a", "ab", "b", "B", "c", "1")
SEARCHES = ("a", "a*", "a OR c", "b NOT a", '"a b"', "ab c")


def sentence(rng):
    return " ".join(rng.choices(WORDS, k=rng.randint(1, 3)))


def add_tables(application):
    rng = application.rng
    application.add(Table(TEXTS, LOCAL, {"id": "", "s": ""}, module=rng.choice(("fts5", "fts5", "fts4")),
                          rows=tuple({"id": i, "s": sentence(rng)} for i in range(8))))
    application.add(Table(RANGES, LOCAL, {"id": "", "p": "", "q": ""}, module=rng.choice(("rtree", "rtree_i32")),
                          rows=tuple({"id": i, "p": i, "q": i + rng.randrange(4)} for i in range(8))))


# {table} is virtual, and {search} uses its index. {rows} has the clauses of a subquery, with the integer {term}.
READS = ("SELECT * FROM {table} WHERE {search}", "SELECT count(*) FROM {table}",
         "SELECT id FROM {table} WHERE {search} AND + id IN (SELECT {term} {rows})",
         "SELECT id, c0 FROM {table} LEFT JOIN (SELECT {term} AS c0 {rows}) ON c0 = id WHERE {search}")
WRITES = ("REPLACE INTO {table} VALUES ({id}, {values})", "INSERT INTO {table} VALUES ({id}, {values})",
          "INSERT OR IGNORE INTO {table} SELECT DISTINCT ifnull({term}, 0), {values} {rows} ORDER BY 1 LIMIT 3",
          "UPDATE {table} SET {assignment} WHERE {search}", "UPDATE {table} SET {assignment} WHERE id = {id}",
          "DELETE FROM {table} WHERE {search} AND id % 2 = «0»",
          "DELETE FROM {table} WHERE + id IN (SELECT {term} {rows}) AND id % 3 = «1»")


def parts_of(rng, table):
    if table == TEXTS:
        text = "«%r»" % sentence(rng)
        return {"search": "s MATCH «%r»" % rng.choice(SEARCHES), "values": text, "assignment": "s = " + text}
    low = rng.randrange(8)
    return {"search": "p <= «%d» AND q >= «%d»" % (low + 1, low), "assignment": "q = q + 1",
            "values": "«%d», «%d»" % (low, low + rng.randrange(4))}


def script(queries):
    rng, statements = queries.rng, []
    table = rng.choice((TEXTS, RANGES))
    for form in [*rng.choices(WRITES, k=rng.randrange(3)), rng.choice(READS)]:
        rows, sources = queries.rows(1)
        sql = form.format(table=table, rows=rows, term=queries.term_of(sources, "int").sql,
                          id="«%d»" % rng.randrange(20), **parts_of(rng, table))
        statements.append(Statement(sql, written_table=table if form in WRITES else None))
    return statements
