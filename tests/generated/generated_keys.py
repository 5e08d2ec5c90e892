"""Scripts whose INSERT leaves the key to the database.

Keys may have gaps, so no result shows one. The scripts check that they ascend, and that last_insert_rowid() has one.
"""
from generated.schema import PARTITIONED, Table
from generated.statement import Statement

TABLE = "t6"


def add_table(application, place):
    columns = {"id": "INTEGER", "p": "INTEGER", "q": "INTEGER", "n": "INTEGER"}
    application.add(Table(TABLE, place, columns, generated_key=application.rng.choice(("", " AUTOINCREMENT"))))


def new_rows(queries, prefix):
    """There is at least one, so that last_insert_rowid() is defined."""
    if queries.chance(0.5):
        return "VALUES " + ", ".join("(%s, «%d»)" % (prefix, queries.rng.randrange(9))
                                     for _ in range(queries.rng.choice((1, 1, 3))))
    rows, sources = queries.rows(1)
    return "SELECT %s, c0 FROM (SELECT %s + 0 AS c0 %s UNION SELECT 1)%s LIMIT 4" % (
        prefix, queries.term_of(sources, "int").sql, rows, queries.order(["c0"]))


def script(queries, place, is_alone):
    """p marks the script's rows. is_alone: no other client generates keys meanwhile."""
    rng = queries.rng
    mark = "«%d»" % rng.randrange(10 ** 9)
    names, prefix = rng.choice((("p, n", mark), ("id, p, n", "«None», " + mark)))
    writes = ["%s INTO %s(%s) %s%s" % (rng.choice(("INSERT", "INSERT", "INSERT OR IGNORE", "REPLACE")), TABLE, names,
                                       new_rows(queries, prefix), " RETURNING n, id > 0" * queries.chance(0.3)),
              "UPDATE %s SET q = «1» WHERE id = last_insert_rowid()" % TABLE]
    if queries.chance(0.5):
        writes.insert(0, "DELETE FROM %s%s" % (TABLE, " WHERE p % 2 = «0»" * queries.chance(0.7)))
    statements = [Statement(sql, written_table=TABLE) for sql in writes]
    if place == PARTITIONED or not is_alone:
        return statements
    newest = "SELECT p, n FROM {0} WHERE id >= (SELECT min(id) FROM {0} WHERE p = {1}) ORDER BY id".format(TABLE, mark)
    return [*statements, Statement(newest, sorted_columns=2)]
