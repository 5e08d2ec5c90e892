"""Statements that rely on the ORDER BY of a subquery, a CTE or a view.

SQL promises no such order, but SQLite keeps it, and before 3.44 an aggregate could be sorted in no other way. The
sorted source is always the outer loop, and each of its rows has at most one partner, so that no join order matters.
"""
from generated.queries import Relation, Source
from generated.statement import Statement
from generated.values import Column

VIEWS = "v5", "v6"
AGGREGATES = ("group_concat({0})", "group_concat({0})", "group_concat({1} || ':' || {0}, «' '»)",
              "json_group_array({0})", "json_group_object('k' || {0}, {1})")
COLUMNS = [Column("@c%d" % i, "int") for i in range(3)]  # a key for joins, the id, and a value


def select(queries, table):
    """A SELECT of COLUMNS in a complete order."""
    sources = [queries.aliased(table)]
    rows = "FROM " + sources[0].sql
    if queries.chance(0.3):
        sources.append(queries.aliased(queries.rng.choice(queries.tables)))
        rows += " %s %s ON %s" % (queries.rng.choice(("JOIN", "LEFT JOIN")), sources[1].sql,
                                  queries.link(sources[1], sources[:1]))
    if queries.chance(0.3):
        rows += " WHERE " + queries.condition(sources, 2)
    key, row_id = queries.term_of(sources[:1], "int").sql, sources[0].columns[0].sql
    if queries.chance(0.15):
        terms = key, "max(%s)" % row_id, "count(*)"
        rows += " GROUP BY 1, %s %% 3%s" % (row_id, queries.order((3, 2, 1)))
    else:
        terms = key, row_id, queries.rng.choice(("%s", "abs(%s)", "%s * 2")) % queries.term_of(sources, "int").sql
        rows += queries.order([queries.term(sources).sql, *(c.sql for source in sources for c in source.primary_key)])
    return "SELECT %s AS c0, %s AS c1, %s AS c2 %s%s" % (*terms, rows, " LIMIT «9»" * queries.chance(0.25))


def sorted_source(queries):
    views = [view for view in queries.views if view.name in VIEWS]
    if views and queries.chance(0.3):
        return queries.aliased(queries.rng.choice(views))
    name = "(%s)" % select(queries, queries.preferred_table())
    if queries.chance(0.15):
        name = "(SELECT 0 AS c0, 0 AS c1, count(*) AS c2 FROM %s UNION ALL SELECT c0, c1, abs(c2) FROM %s)" % (
            queries.rng.choice(queries.tables).name, name)
    if queries.chance(0.4):
        queries.ctes.append("w1 AS %s%s" % ("MATERIALIZED " * queries.chance(0.2), name))
        name = "w1"
    return queries.aliased(Relation(name, COLUMNS, []))


def aggregate(queries, source):
    return queries.rng.choice(AGGREGATES).format(source.alias + ".c1", source.alias + ".c2")


def correlated(queries, outer):
    """The first or all of the sorted rows that belong to an outer row."""
    source = sorted_source(queries)
    rows = "FROM %s WHERE %s.c0 %s %s" % (source.sql, source.alias, queries.rng.choice("===<"),
                                          queries.term_of([outer], "int").sql)
    if queries.chance(0.5):
        return "(SELECT %s %s)" % (aggregate(queries, source), rows)
    return "(SELECT %s.c1 %s%s)" % (source.alias, rows, " LIMIT 1" * queries.chance(0.7))


def read(queries):
    other = queries.aliased(queries.rng.choice(queries.tables))
    if queries.chance(0.4):
        sql = "SELECT %s.id, %s AS o0 FROM %s" % (other.alias, correlated(queries, other), other.sql)
    else:
        source = sorted_source(queries)
        is_numbered = queries.chance(0.15)
        columns = ("row_number() OVER () AS o0, %s.c1" % source.alias if is_numbered else
                   "%s AS o0, count(%s.n) AS o1" % (aggregate(queries, source), other.alias))
        sql = "SELECT %s FROM %s %s JOIN %s ON %s" % (
            columns, source.sql, queries.rng.choice(("LEFT", "LEFT", "CROSS")), other.sql,
            " AND ".join("%s = %s.c0" % (key.sql, source.alias) for key in other.primary_key))
        if queries.chance(0.3):
            sql += " WHERE " + queries.comparison(source.columns[0])
        if not is_numbered and queries.chance(0.6):
            sql += " GROUP BY %s.c0" % source.alias
    return Statement(queries.with_ctes(sql), relies_on_plan=True)


def update(queries, table):
    """The subquery reads other tables, because SQLite would show it the rows that are already changed."""
    target = Source(queries.rng, table, "b1")
    with queries.limited_to(lambda relation: relation.key and relation is not table):
        sql = "UPDATE %s SET t = coalesce(%s, 'a')" % (target.sql, correlated(queries, target))
    return Statement(queries.with_ctes(sql), written_table=table.name, relies_on_plan=True)
