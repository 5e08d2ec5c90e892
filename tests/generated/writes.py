"""Random INSERT, UPDATE and DELETE statements whose results do not depend on the order of rows."""
from generated.queries import Source
from generated.statement import Statement
from generated.values import VALUES, constant

VERBS = ("INSERT", "INSERT", "INSERT OR IGNORE", "INSERT OR REPLACE", "REPLACE")
UPSERTS = ("DO NOTHING", "DO UPDATE SET n = n + 1", "DO UPDATE SET t = excluded.t WHERE q > «1»")


def stored_columns(table):
    """By their names."""
    return {column.sql[1:]: column for column in table.columns if column.sql != "@g"}


def finished(queries, sql, table):
    if queries.chance(0.3):
        sql += " RETURNING " + queries.rng.choice(("*", "id, n", "n + «1» AS o0, t"))
    return Statement(queries.with_ctes(sql), written_table=table.name)


def new_value(queries, name, column):
    if name == "id":
        return queries.rng.choice(("«%d»", "«%d»", "«%d»", "«'%d'»", "«%d.0»", "1 + «%d»")) % queries.rng.randrange(45)
    return constant(None if queries.chance(0.05) else queries.rng.choice(VALUES[column.kind]))


def new_rows(queries, table, count):
    return "VALUES " + ", ".join("(%s)" % ", ".join(new_value(queries, *item) for item in stored_columns(table).items())
                                 for _ in range(count))


def selected_rows(queries, table, origin):
    """Copies of the origin's rows, with a new n."""
    first = queries.aliased(origin)
    values = {name: "%s.%s" % (first.alias, name) for name in stored_columns(table)}
    values["id"] += queries.rng.choice(("", "", " % 20 + 20"))
    values["n"] = "coalesce(%s, 0) + 1" % values["n"]
    rows, values["q"] = queries.copied_rows(first)
    return "SELECT %s %s" % (", ".join(values.values()), rows)


def insert(queries, table):
    if table.outer_key:
        return update(queries, table)
    verb = queries.rng.choice(VERBS)
    names = "(%s)" % ", ".join(stored_columns(table)) if queries.chance(0.5) else ""
    if queries.chance(0.5):
        rows = selected_rows(queries, table, queries.rng.choice((table, *queries.tables)))
    else:
        rows = new_rows(queries, table, queries.rng.choice((1, 1, 2, 5)))
    upsert = " ON CONFLICT " + queries.rng.choice(UPSERTS) if verb == "INSERT" and queries.chance(0.6) else ""
    return finished(queries, "%s INTO %s%s %s%s" % (verb, table.name, names, rows, upsert), table)


def insert_or_stop(queries, table):
    rows = selected_rows(queries, table, queries.rng.choice(queries.tables))
    action = queries.rng.choice(("FAIL", "ROLLBACK"))
    return finished(queries, "INSERT OR %s INTO %s %s" % (action, table.name, rows), table)


def overwrite(queries, table):
    """It stores what it computes from the same rows, so concurrent ones show a lost update."""
    if table.outer_key:
        return update(queries, table)
    form = queries.rng.choice(("REPLACE INTO %s %s", "INSERT INTO %s %s ON CONFLICT DO UPDATE SET n = excluded.n"))
    return finished(queries, form % (table.name, selected_rows(queries, table, table)), table)


def target_and_condition(queries, table):
    target = Source(queries.rng, table, "b1" if queries.chance(0.5) else None)
    return target, queries.subquery_condition([target], 0) if queries.chance(0.4) else queries.condition([target], 0)


def update(queries, table):
    rng = queries.rng
    target, where = target_and_condition(queries, table)
    assignments = ["n = @n + 1", "q = «2»", "n = @n - 1, q = «1»", "t = «'b'»", "(q, n) = (@n, @q)"]
    assignments += [text for text in ("p = @p + 1", "s = upper(@s)") if text[0] not in (*table.key, table.outer_key)]
    assignment = rng.choice(assignments).replace("@", target.alias + ".")
    others = [other for other in queries.tables if other is not table]
    if others and queries.chance(0.15):  # SQLite would show such a subquery the rows that are already changed.
        with queries.limited_to(others.__contains__):
            assignment = ("n = (SELECT count(*) %s)" % queries.rows(1, [target])[0] if queries.chance(0.5) else
                          "x = " + queries.scalar([target], 1).sql)
    elif queries.chance(0.2):
        other = queries.source(1)
        if other.relation.key == ("id",) and queries.chance(0.5):
            assignment = "x = %s.x" % other.alias
            where += " AND %s.id = %s" % (other.alias, queries.term_of([target], "int").sql)
        else:
            where += " AND " + queries.link(other, [target])
        assignment += " FROM " + other.sql
    return finished(queries, "UPDATE %s SET %s WHERE %s" % (target.sql, assignment, where), table)


def update_or_rollback(queries, table, required_column, other):
    """It violates NOT NULL if the subquery finds no row, which also holds while remote rows are not fetched yet."""
    source = queries.aliased(other)
    value = "(SELECT b1.%s FROM %s WHERE %s.id %s b1.id %% «2» + «1»)" % (
        required_column, source.sql, source.alias, queries.rng.choice("==>"))
    return finished(queries, "UPDATE OR ROLLBACK %s AS b1 SET q = «3», %s = %s" % (table.name, required_column, value),
                    table)


def delete(queries, table):
    target, where = target_and_condition(queries, table)
    if queries.chance(0.8):  # Otherwise the tables would soon be empty.
        where += " AND %s.id %% 3 = «%d»" % (target.alias, queries.rng.randrange(3))
    return finished(queries, "DELETE FROM %s WHERE %s" % (target.sql, where), table)


def write(queries, table):
    return queries.rng.choice((insert, insert, overwrite, update, update, update, delete, delete))(queries, table)
