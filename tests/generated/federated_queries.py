"""The grammar for statements with remote tables. It prefers the forms of which a part can run on a remote cluster."""
import contextlib
import re

from generated.queries import ALL_COLUMNS, COMPOUNDS, Queries, Relation, listed
from generated.statement import Statement
from generated.values import Column, computed

OPERATORS = ("=", "=", "=", "<", "<=", ">", ">=", "<>", "IS", "IS NOT")
# {0} and {1} are terms of one table, and {2} and {3} are constants. Some are true for the NULLs of an outer join.
FILTERS = ("{0} >= {2} AND {0} < {3}", "substr({0}, «1», «1») = {2}", "coalesce({0}, {2}) = {2}", "{2} IN ({0}, {1})",
           "({0} IS NULL OR {1} > {3})", "({2} IS NULL OR {0} = {2})", "{2} BETWEEN {0} AND {1}", "NOT {0} IS {2}",
           "{0} LIKE {2} || '%'", "CASE {0} WHEN {2} THEN {1} AND 1 ELSE 1 END", "({0} > {2}) IS NOT TRUE", "{0}",
           "iif({0} > {2}, {1}, {3})", "({0} <> {2} AND {1} IS NOT {3})", "{0} BETWEEN {2} AND {3} = «0»",
           "typeof({0}) = typeof({2})")
# {0} is a key of the remote table, and {1} and {2} are terms of the other table.
LOOKUPS = {"int": ("{0} BETWEEN {1} AND {1} + «2»", "{0} > {1} - «2» AND {0} <= {1}", "{0} = {1} + «1»",
                   "{0} IN ({1}, {2})", "({0} = {1} OR {0} = {2})"),
           "text": ("{0} BETWEEN {1} AND {1} || 'b'", "{0} >= {1} AND {0} < lower({2})", "{0} = lower({1})",
                    "{0} IN ({1}, {2})")}
# {0} is a join, {1} is the id of its remote table, and {2} is a number of the other table.
REPORTS = ("SELECT count(*), sum({1}) FROM {0}", "SELECT count(*), sum({1}) FROM {0}", "SELECT max({1}) FROM {0}",
           "SELECT {2}, count({1}) AS o0 FROM {0} GROUP BY 1 HAVING o0 > «1»", "SELECT DISTINCT {2} FROM {0}",
           "SELECT {1}, {2} FROM {0} ORDER BY 1, 2")


class FederatedQueries(Queries):
    def __init__(self, rng, tables, views, sites, keeps_to_list=False):
        """sites: the site of each remote table and view."""
        super().__init__(rng, tables, views, keeps_to_list)
        self.sites = sites

    def remote_table(self):
        return self.rng.choice([table for table in self.tables if table.name in self.sites] or self.tables)

    def preferred_table(self):
        return self.remote_table()

    @contextlib.contextmanager
    def at_one_site(self):
        site = self.sites.get(self.remote_table().name)
        with self.limited_to(lambda relation: self.sites.get(relation.name) == site):
            yield

    # ---- filters

    def filter(self, source):
        term = self.term([source])
        if self.chance(0.3):
            return self.comparison(computed(self.rng, term))
        return self.rng.choice(FILTERS).format(self.collated(term), self.term([source]).sql, self.constant(term),
                                               self.constant(term))

    def condition(self, sources, depth):
        remote = [source for source in sources if source.relation.name in self.sites]
        if remote and self.chance(0.3):
            rest = " AND " + self.condition(sources, depth + 1) if self.chance(0.3) else ""
            return self.filter(self.rng.choice(remote)) + rest
        if depth == 0 and self.chance(0.15):
            return self.subquery_condition(sources, 1)
        return super().condition(sources, depth)

    # ---- subqueries

    def rows(self, depth, outer=None, first=None, required=()):
        with self.at_one_site() if depth and self.chance(0.7) else contextlib.nullcontext():
            return super().rows(depth, outer, first, required)

    def source(self, depth):
        return self.aliased(self.derived()) if depth == 0 and self.chance(0.08) else super().source(depth)

    def correlation(self, source, outer):
        """The affinities and collations of both sides decide its result."""
        if self.chance(0.4):
            return self.link(source, outer)
        inner = self.rng.choice(source.columns)
        other = self.term_of(outer, inner.kind) if self.chance(0.5) else self.rng.choice(self.rng.choice(outer).columns)
        left, right = self.rng.sample((self.collated(inner), self.collated(other)), 2)
        if self.chance(0.1):
            return "%s IN (%s, %s)" % (left, right, self.constant(inner))
        return "%s %s %s" % (left, self.rng.choice(OPERATORS), right)

    def scalar(self, sources, depth):
        if self.chance(0.7):
            return super().scalar(sources, depth)
        rows, inner = self.rows(depth, sources)
        if self.chance(0.4) or not all(source.primary_key for source in inner):
            # Outer values that are equal, but not identical, must not share a result.
            return Column("(SELECT count(*) || quote(%s) %s)" % (self.term_of(sources, "text").sql, rows), "text")
        selected = self.term(inner)
        order = [self.term(inner).sql] + [column.sql for source in inner for column in source.primary_key]
        return selected._replace(sql="(SELECT %s %s%s LIMIT «1»)" % (selected.sql, rows, self.order(order)))

    def compound(self):
        if self.chance(0.5):
            return super().compound()
        parts = []
        for _ in range(self.rng.choice((2, 2, 3))):
            rows, sources = self.rows(1)
            key = self.term_of(sources, "int").sql
            form = self.rng.choice(("«1» AS c0, count(*) AS c1 {1}", "{0} + 0 AS c0, count(*) AS c1 {1} GROUP BY 1",
                                    "DISTINCT {0} + 0 AS c0, «2» AS c1 {1}", "max({0}) AS c0, sum({0}) AS c1 {1}"))
            parts += [self.rng.choice(COMPOUNDS), "SELECT " + form.format(key, rows)]
        return "".join(parts[1:]), [Column("c0", "int"), Column("c1", "int")]

    # ---- statements

    def annotated(self):
        """Rows with the values of correlated subqueries."""
        rows, sources = self.rows(0)
        columns = [sources[0].columns[0]]
        for _ in range(self.rng.choice((1, 1, 2))):
            columns.append(self.scalar(sources, 1) if self.chance(0.7) else
                           Column(self.subquery_condition(sources, 1), "int"))
        names = ", ".join("%s AS o%d" % (column.sql, i) for i, column in enumerate(columns))
        return Statement(self.with_ctes("SELECT %s %s" % (names, rows)),
                         is_collated=any(column.is_collated for column in columns))

    def unqualified(self):
        """Only the schemas tell which table has a column. An unknown name in double quotes would be a string."""
        table = self.rng.choice(self.tables)
        columns = self.rng.sample(table.columns, 3)
        names = ", ".join("%s AS c%d" % (column.sql[1:], i) for i, column in enumerate(columns))
        other = self.aliased(Relation("(SELECT %s FROM %s)" % (names, table.name),
                                      [column._replace(sql="@c%d" % i) for i, column in enumerate(columns)], []))
        remote = self.aliased(self.remote_table())
        form = self.rng.choice(("SELECT c0, (SELECT count(*) FROM {1} WHERE {2}) AS o0 FROM {0}",
                                "SELECT c0 FROM {0} WHERE EXISTS (SELECT 1 FROM {1} WHERE {2} AND {3})",
                                "SELECT c0 AS o0 FROM {0} WHERE (SELECT count(*) FROM {1} WHERE p < o0) > «1»",
                                "SELECT (SELECT count(c0) FROM {1} WHERE {3}) AS o0 FROM {0}",
                                "SELECT c0, id FROM {0} {4} {1} ON {2} WHERE {3}",
                                "SELECT c0 AS o0, id FROM {1} {4} {0} ON {2} WHERE {3} AND p < o0 OR q = «1»"))
        sql = form.format(other.sql, remote.sql, self.correlation(remote, [other]), self.filter(remote),
                          self.join_kind())
        return Statement(re.sub(r"\b(%s|%s)\." % (other.alias, remote.alias), "", sql))

    def paged_rows(self, first):
        """Returns the clauses from FROM to LIMIT, and their sources. Each join finds at most one row."""
        sql, sources = "FROM " + first.sql, [first]
        for _ in range(self.rng.choice((1, 1, 2))):
            source = self.aliased(self.rng.choice(self.tables))
            conditions = ["%s = %s" % (key.sql, self.term_of(sources, key.kind).sql) for key in source.primary_key]
            conditions += [self.condition([source, first], 2)] * self.chance(0.2)
            sql += " %s %s ON %s" % (self.rng.choice(("JOIN", "LEFT JOIN")), source.sql, " AND ".join(conditions))
            sources.append(source)
        if self.chance(0.5):
            sql += " WHERE " + self.condition(sources if self.chance(0.2) else [first], 1)
        terms = [self.collated(self.term([first])) for _ in range(self.rng.randrange(3))]
        return sql + self.order(terms + [key.sql for key in first.primary_key]) + self.limit(), sources

    def copied_rows(self, first):
        if self.chance(0.8):
            return super().copied_rows(first)
        rows, sources = self.paged_rows(first)
        return rows, self.term_of(sources, "int").sql

    def remote_page(self):
        first = self.aliased(self.remote_table())
        if self.chance(0.7):
            rows, sources = self.paged_rows(first)
            selected = listed(self.terms(sources, is_binary=False)) if self.chance(0.8) else "*"
            return Statement("SELECT %s %s" % (selected, rows), sorted_columns=ALL_COLUMNS)
        rows, sources = self.rows(0, first=first)
        terms = self.terms([first], is_binary=True)
        sql = "SELECT %s, %s %s%s%s" % (listed(terms), self.term(sources).sql, rows,
                                        self.order(term.sql for term in terms), self.limit())
        return Statement(self.with_ctes(sql), sorted_columns=len(terms), is_limited=True)

    def lookup(self):
        """A join by a period or a computed key, as in a report."""
        outer, remote = self.source(0), self.aliased(self.remote_table())
        key = self.term_of([remote], self.rng.choice(("int", "int", "text")))
        terms = [self.term_of([outer], key.kind if self.chance(0.8) else None).sql for _ in range(2)]
        join = "%s %s %s ON %s" % (outer.sql, self.rng.choice(("JOIN", "JOIN", "LEFT JOIN")), remote.sql,
                                   self.rng.choice(LOOKUPS[key.kind]).format(key.sql, *terms))
        number = "CAST(%s AS INTEGER)" % self.term_of([outer], "int").sql
        return Statement(self.with_ctes(self.rng.choice(REPORTS).format(join, remote.alias + ".id", number)))

    def totals(self):
        return Statement(self.compound()[0])

    def read(self):
        kinds = {super().read: 60, self.annotated: 15, self.remote_page: 14, self.unqualified: 7, self.totals: 4,
                 self.lookup: 8}
        return self.rng.choices(list(kinds), kinds.values())[0]()
