"""Random statements of the kinds that ORMs write, for the differential test of the query planner.

SQL defines each result, whatever the plan, except for the order of unsorted rows and for which of several equal texts
is shown. Statement.normalized() removes these two differences.
"""
import ast
import collections
import dataclasses
import re

from support.planner_schemas import VALUES, Column, Relation, computed

CONSTANT = re.compile("«(.*?)»")  # becomes a literal or a parameter
DIRECTIONS = ("", "", "", " DESC", " DESC", " NULLS LAST", " DESC NULLS FIRST", " DESC NULLS LAST")
JOINS = ("JOIN",) * 9 + ("LEFT JOIN",) * 12 + ("RIGHT JOIN", "FULL JOIN")


@dataclasses.dataclass
class Statement:
    sql: str
    params: list
    sorted_columns: int = 0  # ORDER BY has so many of the first columns
    is_limited: bool = False
    is_collated: bool = False
    written_table: str = None  # The result of a write is all the rows of this table.

    def steps(self):
        """Pairs of SQL and parameters. The last one gives the result."""
        own = [(self.sql, self.params)]
        return own + [("SELECT * FROM " + self.written_table, [])] if self.written_table else own

    def normalized(self, rows):
        if self.is_collated:
            rows = [[value.lower().rstrip() if isinstance(value, str) else value for value in row] for row in rows]
        keys = [tuple(row[:self.sorted_columns]) for row in rows]
        return keys, None if self.is_limited else collections.Counter(map(tuple, rows))


class Source:
    """A relation in a FROM clause. The clauses prefer one of its indexes, so that the planner has a use for it."""

    def __init__(self, rng, relation, alias):
        def named(column):
            return Column(column.sql.replace("@", alias + "."), column.kind, column.is_collated)

        index = rng.choice(relation.indexes) if relation.indexes else None
        self.relation = relation
        self.sql = "%s AS %s" % (relation.name, alias)
        self.columns = [named(column) for column in relation.columns]
        self.keys = [named(key) for key in index.keys] if index else self.columns[:1]
        self.condition = index.condition.replace("@", alias + ".") if index and index.condition else None


def listed(columns):
    return ", ".join(column.sql for column in columns)


class Generator:
    def __init__(self, rng, tables):
        self.rng, self.tables, self.views, self.aliases = rng, tables, [], 0

    def chance(self, probability):
        return self.rng.random() < probability

    # ---- expressions

    def constant(self, column):
        kind = "any" if self.chance(0.03) else column.kind
        return "«%r»" % (None if self.chance(0.02) else self.rng.choice(VALUES[kind]))

    def term(self, sources):
        source = self.rng.choice(sources)
        if self.chance(0.5):
            return self.rng.choice(source.keys)
        column = self.rng.choice(source.columns)
        return computed(self.rng, column) if self.chance(0.1) else column

    def term_of(self, sources, kind=None, is_binary=False):
        """is_binary: equal values must be identical, because another expression sees the one that SQLite chooses."""
        for _ in range(12):
            term = self.term(sources)
            if kind in (None, term.kind) and not (is_binary and term.is_collated):
                return term
        return Column("length(%s)" % sources[0].columns[0].sql, "int")

    def equality(self, term):
        if self.chance(0.4):
            return "%s IN (%s)" % (term.sql, ", ".join(self.constant(term) for _ in range(self.rng.randint(1, 5))))
        if self.chance(0.15):
            return term.sql + " IS NULL"
        return "%s %s %s" % (term.sql, "IS" if self.chance(0.1) else "=", self.constant(term))

    def comparison(self, term):
        if self.chance(0.4):
            return self.equality(term)
        if term.kind == "text" and self.chance(0.3):
            return "%s LIKE «%r»" % (term.sql, self.rng.choice(("a%", "A%", "%b", "ab", "b_%", "1%")))
        form = self.rng.choice(("< {0}", "<= {0}", "> {0}", ">= {0}", "<> {0}", "IS NOT NULL", "IS NOT {0}",
                                "BETWEEN {0} AND {1}", "NOT IN ({0}, {1})"))
        return term.sql + " " + form.format(self.constant(term), self.constant(term))

    def index_search(self, source):
        keys = source.keys[self.chance(0.2):self.rng.randint(1, 3)] or source.keys[-1:]
        conditions = [self.equality(key) for key in keys[:-1]] + [self.comparison(keys[-1])]
        return " AND ".join(conditions + [source.condition] * bool(source.condition))

    def row_comparison(self, source):
        """As for keyset pagination and composite keys."""
        terms = (source.keys[self.chance(0.2):] + [source.columns[0], self.term([source])])[:2]
        rows = ["(%s)" % ", ".join(map(self.constant, terms)) for _ in range(3)]
        if self.chance(0.4):
            return "(%s) IN (VALUES %s)" % (listed(terms), ", ".join(rows))
        return "(%s) %s %s" % (listed(terms), self.rng.choice(("<", ">", ">=", "<=", "=")), rows[0])

    def condition(self, sources, depth):
        draw = self.rng.random()
        if draw < 0.35:
            return self.index_search(self.rng.choice(sources))
        if draw < 0.39:
            return self.row_comparison(self.rng.choice(sources))
        if draw < 0.65 or depth > 1:
            return self.comparison(self.term(sources))
        if draw < 0.87:
            form = self.rng.choice(("(%s OR %s)", "(%s OR %s)", "(%s OR %s)", "%s AND %s", "%s AND %s",
                                    "NOT (%s AND %s)"))
            return form % (self.condition(sources, depth + 1), self.condition(sources, depth + 1))
        return self.subquery_condition(sources, depth + 1)

    def subquery_condition(self, sources, depth):
        negation = "NOT " * self.chance(0.3)
        if self.chance(0.35):
            return "%sEXISTS (SELECT 1 %s)" % (negation, self.rows(depth, sources)[0])
        if self.chance(0.25):
            return "%s %s %s" % (self.term_of(sources, "int").sql, self.rng.choice("<=>"),
                                 self.scalar(sources, depth).sql)
        term = self.term(sources)
        rows, inner = self.rows(depth)
        selected = self.term_of(inner, term.kind, is_binary=True).sql
        page = " ORDER BY 1%s LIMIT 3" % self.rng.choice(DIRECTIONS) if self.chance(0.2) else ""
        return "%s %sIN (SELECT %s%s %s%s)" % (term.sql, negation, "DISTINCT " * self.chance(0.2), selected, rows, page)

    def scalar(self, sources, depth):
        rows, inner = self.rows(depth, sources if self.chance(0.8) else None)
        if self.chance(0.6):
            selected, order = self.aggregate(inner, is_binary=True), ""
        else:
            selected, order = self.term_of(inner, is_binary=True), " ORDER BY 1%s LIMIT 1" % self.rng.choice(DIRECTIONS)
        return Column("(SELECT %s %s%s)" % (selected.sql, rows, order), selected.kind)

    def aggregate(self, sources, is_binary):
        term = self.term_of(sources, is_binary=is_binary)
        if self.chance(0.45):
            return term._replace(sql="%s(%s)" % (self.rng.choice(("min", "max")), term.sql))
        if self.chance(0.1):
            return Column("count(*) FILTER (WHERE %s)" % self.comparison(term), "int")
        forms = ("count(*)", "count({})", "count(DISTINCT {})") + ("sum({})", "sum(DISTINCT {})") * (term.kind == "int")
        return Column(self.rng.choice(forms).format(term.sql), "int")

    def window(self, sources):
        """These functions give the same value to rows that sort equally."""
        function = self.rng.choice(("rank()", "dense_rank()", "count(*)", "sum({})", "max({})"))
        partition = "PARTITION BY %s " % self.term(sources).sql if self.chance(0.7) else ""
        order = self.term(sources).sql + self.rng.choice(DIRECTIONS)
        frame = self.rng.choice(("", "", " GROUPS BETWEEN 1 PRECEDING AND 1 FOLLOWING"))
        if len(sources) == 1 and sources[0].relation in self.tables and self.chance(0.5):
            function = self.rng.choice(("row_number()", "lag({})", "first_value({})"))
            order += ", " + sources[0].columns[0].sql  # With the key, no rows sort equally.
        call = function.format(self.term_of(sources, "int").sql)
        return Column("%s OVER (%sORDER BY %s%s)" % (call, partition, order, frame), "int")

    # ---- FROM and WHERE

    def source(self, depth):
        if depth == 0 and self.chance(0.07):
            sql, columns = self.subquery(depth + 1)
            relation = Relation("(%s)" % sql, columns, [])
        else:
            relation = self.rng.choice(self.views if self.views and self.chance(0.08) else self.tables)
        self.aliases += 1
        return Source(self.rng, relation, "a%d" % self.aliases)

    def link(self, source, others):
        key = self.rng.choice((source.columns[0], source.keys[0], source.keys[0], self.term([source])))
        other = self.term_of(others, None if self.chance(0.05) else key.kind)
        if key.kind == "int" and self.chance(0.4):
            other = self.rng.choice(others).columns[0]
        conditions = [(" IS " if self.chance(0.04) else " = ").join(self.rng.sample((key.sql, other.sql), 2))]
        if len(source.keys) > 1 and self.chance(0.3):
            second = source.keys[1]
            conditions.append(self.comparison(second) if self.chance(0.7) else
                              "%s = %s" % (second.sql, self.term_of(others, second.kind).sql))
        if source.condition and self.chance(0.6):
            conditions.append(source.condition)
        if self.chance(0.2):
            conditions.append(self.condition([source, source, *others], 1 + self.chance(0.8)))
        return " AND ".join(conditions)

    def rows(self, depth, outer=None):
        """Returns FROM and WHERE, and their sources. outer: those to which a correlated subquery refers."""
        sources = [self.source(depth)]
        sql = "FROM " + sources[0].sql
        for _ in range(self.rng.choice((0, 0, 0, 1) if depth else (0, 0, 0, 1, 1, 1, 2, 2, 3))):
            source = self.source(depth)
            sql += " %s %s ON %s" % (self.rng.choice(JOINS), source.sql, self.link(source, sources))
            sources.append(source)
        conditions = [self.link(sources[0], outer)] if outer else []
        if self.chance(0.4 if depth else 0.7):
            conditions.append(self.condition(sources, depth))
        return sql + " WHERE " * bool(conditions) + " AND ".join(conditions), sources

    # ---- SELECT

    def terms(self, sources, is_binary):
        terms = self.rng.choice(sources).keys[self.chance(0.2):self.rng.randint(1, 3)] if self.chance(0.5) else []
        if len(sources) > 1 and self.chance(0.2):  # the order in which a join by indexes finds its rows
            terms = [source.columns[0] for source in sources[:-1]] + sources[-1].keys[self.chance(0.5):]
        terms = [term for term in terms if not (is_binary and term.is_collated)]
        count = self.rng.choice((0, 0, 1) if terms else (1, 2, 3))
        return terms + [self.term_of(sources, is_binary=is_binary) for _ in range(count)]

    def select(self, depth):
        """Returns a SELECT without ORDER BY, and its columns."""
        rows, sources = self.rows(depth)
        form = self.rng.choice(("plain", "plain", "plain", "distinct", "distinct", "group", "total", "extra"))
        is_binary = depth > 0 and form != "plain"
        columns = [] if form == "total" else self.terms(sources, is_binary)
        if form == "group":
            rows += " GROUP BY " + listed(self.rng.sample(columns, len(columns)))
            if self.chance(0.3):
                rows += " HAVING " + self.comparison(self.aggregate(sources, is_binary=True))
        if form in ("group", "total"):
            columns += [self.aggregate(sources, is_binary) for _ in range(self.rng.choice((1, 1, 2)))]
        elif form == "extra":
            columns.append(self.window(sources) if self.chance(0.5) else self.scalar(sources, depth + 1))
        elif depth == 0 and all(source.relation in self.tables for source in sources) and self.chance(0.05):
            columns.append(Column("json_array(%s)" % self.term_of(sources, is_binary=True).sql, "json"))
        names = ", ".join("%s AS c%d" % (column.sql, i) for i, column in enumerate(columns))
        return "SELECT %s%s %s" % ("DISTINCT " * (form == "distinct"), names, rows), columns

    def select_by_index(self):
        """One index may be enough to find, sort and deduplicate these rows."""
        source = Source(self.rng, self.rng.choice(self.tables), "a")
        fixed = self.rng.randrange(len(source.keys))
        columns = source.keys[fixed:]
        conditions = ["%s = %s" % (key.sql, self.constant(key)) for key in source.keys[:fixed]]
        if self.chance(0.7):
            conditions.append(self.rng.choice((self.equality, self.comparison))(columns[0]))
        conditions += [source.condition] * bool(source.condition)
        form = self.rng.choice(("{1}", "DISTINCT {1}", "DISTINCT {0}", "max({0})", "min({0})"))
        sql = "SELECT %s FROM %s" % (form.format(columns[0].sql, listed(columns)), source.sql)
        return sql + " WHERE " * bool(conditions) + " AND ".join(conditions), columns if "1" in form else columns[:1]

    def select_related(self):
        """A model with its parent and its children, as for eager loading."""
        model, parent, child = (Source(self.rng, self.rng.choice(self.tables), alias) for alias in "mpc")
        other = self.term_of([model], child.keys[0].kind)
        sql = "FROM %s%s LEFT JOIN %s ON %s = %s" % (
            model.sql, " LEFT JOIN %s ON p.id = m.p" % parent.sql * self.chance(0.6), child.sql, child.keys[0].sql,
            other.sql)
        if self.chance(0.5):
            sql += " AND " + self.comparison(self.rng.choice(child.columns))
        columns = child.keys[1:] or child.columns[:1]
        if self.chance(0.4):
            sql += " WHERE m.id = " + self.constant(model.columns[0])
        else:
            columns = model.columns[:1] + columns
        return "SELECT %s%s %s" % ("DISTINCT " * self.chance(0.3), listed(columns), sql), columns

    def compound(self):
        """Both parts have the same affinities, because SQLite may use those of either."""
        names = self.rng.sample(("id", "p", "q", "n"), self.rng.randint(1, 2))
        parts = []
        for _ in range(2):
            source = Source(self.rng, self.rng.choice(self.tables), "b")
            parts.append("SELECT %s%s FROM %s%s" % (
                "DISTINCT " * self.chance(0.2), ", ".join("b.%s AS c%d" % (name, i) for i, name in enumerate(names)),
                source.sql, " WHERE " + self.condition([source], 2) if self.chance(0.5) else ""))
        operator = self.rng.choice((" UNION ALL ", " UNION ALL ", " UNION ", " EXCEPT ", " INTERSECT "))
        return operator.join(parts), [Column(name, "int") for name in names]

    def order(self, count):
        same = self.rng.choice(DIRECTIONS) if self.chance(0.5) else None
        return " ORDER BY " + ", ".join("%d%s" % (i + 1, self.rng.choice(DIRECTIONS) if same is None else same)
                                        for i in range(count))

    def subquery(self, depth):
        sql, columns = self.compound() if self.chance(0.2) else self.select(depth)
        if self.chance(0.25) and not any(column.is_collated for column in columns):
            sql += self.order(len(columns)) + " LIMIT 6" * self.chance(0.8)
        return sql, [column._replace(sql="@c%d" % i) for i, column in enumerate(columns)]

    def view(self, name):
        """Returns the SQL that creates a view, which later statements use."""
        sql, columns = self.subquery(1)
        self.views.append(Relation(name, columns, []))
        return "CREATE VIEW %s AS %s" % (name, with_literals(sql))

    # ---- statements

    def read(self):
        if self.chance(0.04):
            form = self.rng.choice(("SELECT count(*) FROM (%s)", "WITH w AS (%s) SELECT count(*) FROM w"))
            return self.finished(form % self.subquery(1)[0])
        sql, columns = self.rng.choices(
            (lambda: self.select(0), self.select_by_index, self.select_related, self.compound), (70, 15, 12, 3))[0]()
        count = self.rng.choice((0, 1, len(columns), len(columns)))
        is_limited = count > 0 and self.chance(0.3)
        if count:
            sql += self.order(count)
        if is_limited:
            sql += " LIMIT «%d»%s" % (self.rng.choice((1, 2, 5, 21)), " OFFSET 2" * self.chance(0.3))
        return self.finished(sql, sorted_columns=count, is_limited=is_limited,
                             is_collated=any(column.is_collated for column in columns))

    def write(self):
        table = self.rng.choice(self.tables)
        target = Source(self.rng, table, "w")
        where = self.subquery_condition([target], 0) if self.chance(0.4) else self.condition([target], 0)
        if self.chance(0.45):
            return self.finished("DELETE FROM %s WHERE %s" % (target.sql, where), written_table=table.name)
        assignment = self.rng.choice(("p = w.p + 1", "q = «2»", "n = w.n - 1, p = «1»", "s = upper(w.s)", "t = «'b'»"))
        if self.chance(0.15):
            other = self.source(1)
            assignment += " FROM " + other.sql
            where += " AND " + self.link(other, [target])
        return self.finished("UPDATE %s SET %s WHERE %s" % (target.sql, assignment, where), written_table=table.name)

    def finished(self, sql, **more):
        if self.chance(0.5):
            return Statement(with_literals(sql), [], **more)
        return Statement(CONSTANT.sub("?", sql), [ast.literal_eval(text) for text in CONSTANT.findall(sql)], **more)

    def statement(self):
        self.aliases = 0
        return self.write() if self.chance(0.12) else self.read()


def with_literals(sql):
    return CONSTANT.sub(lambda found: "NULL" if found[1] == "None" else found[1], sql)
