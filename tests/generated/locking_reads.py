"""Random SELECTs with FOR UPDATE that return the keys of locked rows. Ties and random() may decide which rows."""
import re

from generated.application import RANDOM_VIEW
from generated.queries import DIRECTIONS
from generated.statement import Statement


def page(queries, source):
    order = queries.rng.choice((None, "random()", source.columns[0].sql, *[queries.term([source]).sql] * 4))
    sql = " ORDER BY " + order + queries.rng.choice(DIRECTIONS) if order else ""
    return sql + " LIMIT «%d»" % queries.rng.choice((1, 1, 2, 3)) * queries.chance(0.8)


def locking_select(queries, table, columns, modes, may_nest):
    rng = queries.rng
    source = queries.aliased(table)
    form = rng.choice(("all", "all", "rows", "rows", "random view") + ("nested",) * may_nest)
    rows, sources = "FROM " + source.sql, [source]
    if form == "rows":
        rows, sources = queries.rows(1, first=source)
        if re.search("USING|NATURAL", rows):  # The key of an unmatched row would be the other table's.
            rows = re.sub("RIGHT|FULL", "LEFT", rows)
    elif form != "all":
        inner = "SELECT c0 FROM " + RANDOM_VIEW if form == "random view" else locking_select(
            queries, rng.choice(queries.tables), [rng.choice(("id", "p"))], modes, False)
        rows += " WHERE %s.id %s (%s)" % (source.alias, rng.choice(("=", "IN")), inner)
    return "SELECT %s %s%s ‹FOR %sUPDATE%s%s›" % (
        ", ".join("%s.%s" % (source.alias, column) for column in columns), rows, page(queries, source),
        "NO KEY " * queries.chance(0.1), " OF " + source.alias if queries.chance(0.2 * len(sources) ** 2) else "",
        rng.choice(modes))


def draw(queries, table, may_wait):
    modes = (" NOWAIT", " SKIP LOCKED") + (("", "") if may_wait else (" SKIP LOCKED",))
    form = queries.rng.choice((None, None, "WITH w0 AS ({1}) SELECT {0} FROM w0", "SELECT {0} FROM ({1})"))
    columns = ["*"] if form else [*table.key, *queries.rng.choice(([], ["n"], ["*"]))]
    sql = locking_select(queries, table, columns, modes, True)
    if form:
        sql = form.format(", ".join(table.key), sql) + queries.rng.choice(("", "", " ORDER BY 1 DESC", " ORDER BY p"))
    return Statement(sql, locked_table=table.name, is_limited=" LIMIT " in sql,
                     is_arbitrary=RANDOM_VIEW in sql or sql.count("‹") > 1)
