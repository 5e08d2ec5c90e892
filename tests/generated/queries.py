"""Templates of random SELECTs, of the kinds that ORMs write. spelling.py describes their notation.

SQL defines each result, whatever the plan, except for the order of unsorted rows and for which of several equal values
is shown. Statement.normalized() removes these two differences.
"""
import collections
import contextlib

from generated.statement import Statement
from generated.values import VALUES, Column, computed, constant

DIRECTIONS = ("", "", "", " DESC", " DESC", " NULLS LAST", " DESC NULLS FIRST", " DESC NULLS LAST")
JOINS = ("JOIN",) * 8 + ("LEFT JOIN",) * 11 + ("CROSS JOIN", "LEFT OUTER JOIN")
COMPOUNDS = (" UNION ALL ", " UNION ALL ", " UNION ", " EXCEPT ", " INTERSECT ")
ALL_COLUMNS = 1000

# The SQL of columns, keys and conditions has "@" in the place of the table's alias and its dot.
Index = collections.namedtuple("Index", "keys condition")
# Only tables have keys, which are those of schema.Table.
# rowid: "id" if that column is the rowid, "hidden" if there is another. has_json_column: the generated column h.
Relation = collections.namedtuple("Relation", "name columns indexes key outer_key rowid has_json_column",
                                  defaults=((), None, None, False))


class Source:
    """A relation in a FROM clause. The clauses prefer one of its indexes, so that the planner has a use for it."""

    def __init__(self, rng, relation, alias):
        def named(column):
            return Column(column.sql.replace("@", self.alias + "."), *column[1:])

        index = rng.choice(relation.indexes) if relation.indexes else None
        self.relation, self.alias = relation, alias or relation.name
        self.sql = "%s AS %s" % (relation.name, alias) if alias else relation.name
        self.columns = [named(column) for column in relation.columns]
        self.primary_key = [named(column) for name in relation.key for column in relation.columns
                            if column.sql == "@" + name]
        outer_key = [named(column) for column in relation.columns if column.sql[1:] == relation.outer_key]
        self.partition_key = (outer_key or self.primary_key or self.columns)[0]
        self.keys = [named(key) for key in index.keys] if index else [self.partition_key]
        self.condition = index.condition.replace("@", self.alias + ".") if index and index.condition else None


def listed(columns):
    return ", ".join(column.sql for column in columns)


class Queries:
    def __init__(self, rng, tables, views, keeps_to_list=False):
        """keeps_to_list: most statements are plain. Otherwise few large ones would be, and get no pushdown or split."""
        self.rng, self.tables, self.views, self.keeps_to_list = rng, tables, views, keeps_to_list
        if keeps_to_list:
            self.tables = [table._replace(indexes=[index for index in table.indexes
                                                   if all(key.is_listed for key in index.keys)]) for table in tables]
        self.aliases, self.ctes = 0, []

    def chance(self, probability):
        return self.rng.random() < probability

    def leaves_list(self, probability):
        return not self.keeps_to_list and self.chance(probability)

    @contextlib.contextmanager
    def limited_to(self, is_usable):
        """Hides the other tables and views."""
        tables, views = self.tables, self.views
        self.tables, self.views = list(filter(is_usable, tables)), list(filter(is_usable, views))
        yield
        self.tables, self.views = tables, views

    def preferred_table(self):
        return self.rng.choice(self.tables)

    # ---- expressions

    def constant(self, column):
        kind = self.rng.choice(("any", "odd")) if self.chance(0.06) else column.kind
        return constant(None if self.chance(0.02) else self.rng.choice(VALUES[kind]))

    def term(self, sources):
        source = self.rng.choice(sources)
        if self.chance(0.5):
            return self.rng.choice(source.keys)
        column = self.rng.choice(source.columns)
        if self.keeps_to_list and not column.is_listed and self.chance(0.9):
            return self.term(sources)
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
        if term.kind in ("text", "odd") and self.chance(0.3):
            return term.sql + " NOT" * self.chance(0.15) + self.rng.choice((
                *(" LIKE «%r»" % pattern for pattern in ("a%", "A%", "%b", "ab", "b_%", "1%")),
                " LIKE «'!%%'» ESCAPE '!'", " GLOB «'a*'»", " GLOB «'[A-Z]*'»"))
        form = self.rng.choice(("< {0}", "<= {0}", "> {0}", ">= {0}", "<> {0}", "IS NOT NULL", "IS NOT NULL",
                                "IS NOT {0}", "BETWEEN {0} AND {1}", "NOT BETWEEN {0} AND {1}", "NOT IN ({0}, {1})",
                                "IS DISTINCT FROM {0}", "NOTNULL"))
        return "%s %s" % (self.collated(term), form.format(self.constant(term), self.constant(term)))

    def collated(self, term):
        if term.kind in ("text", "odd") and self.leaves_list(0.1):
            return "%s COLLATE %s" % (term.sql, self.rng.choice(("NOCASE", "RTRIM", "BINARY")))
        return term.sql

    def key_search(self, source):
        """A condition from which a group may compute the partitions."""
        form = self.rng.choice(("{0} = {1}", "{0} = {1}", "{1} = {0}", "{0} IN ({1}, {2}, {3})", "{0} IS {1}",
                                "{0} = - {1}", "({0} = {1} OR {0} = {2})", "{0} = coalesce({1}, {2})", "{0} = {1} + 1",
                                "{0} = CASE WHEN {1} THEN {2} ELSE {3} END"))
        return form.format(self.collated(source.partition_key), *(self.constant(source.partition_key) for _ in "123"))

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
        if draw < 0.1:
            return self.key_search(self.rng.choice(sources))
        if draw < 0.35:
            return self.index_search(self.rng.choice(sources))
        if draw < 0.39 and not self.keeps_to_list:
            return self.row_comparison(self.rng.choice(sources))
        if draw < 0.42:
            return "%s %s %s" % (self.term(sources).sql, self.rng.choice(("=", "<", "<>", "IS NOT")),
                                 self.term(sources).sql)
        if draw < 0.65 or depth > 1:
            return self.comparison(self.term(sources))
        if draw < 0.87:
            form = self.rng.choice(("(%s OR %s)", "(%s OR %s)", "(%s OR %s)", "%s AND %s", "%s AND %s",
                                    "NOT (%s AND %s)", "CASE WHEN %s THEN %s ELSE 1 END"))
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
        if self.leaves_list(0.1):
            return "(%s, %s) %sIN (SELECT %s, %s %s)" % (term.sql, self.term_of(sources, "int").sql, negation, selected,
                                                         self.term_of(inner, "int").sql, rows)
        if self.chance(0.25):
            return "%s %sIN (SELECT %s %s)" % (self.rng.choice(sources).partition_key.sql, negation,
                                               inner[0].partition_key.sql, rows)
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
        if term.kind in ("int", "real") and self.chance(0.15):
            return Column("%s(%s)" % (self.rng.choice(("total",) + ("avg",) * (not is_binary)), term.sql), "real")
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
            order += ", " + listed(sources[0].primary_key)  # With the key, no rows sort equally.
        call = function.format(self.term_of(sources, "int").sql)
        return Column("%s OVER (%sORDER BY %s%s)" % (call, partition, order, frame), "int")

    # ---- FROM and WHERE

    def aliased(self, relation):
        self.aliases += 1
        return Source(self.rng, relation, "a%d" % self.aliases)

    def derived(self):
        """A subquery or a CTE."""
        sql, columns = self.subquery(1)
        if self.chance(0.1):
            sql = "WITH w0 AS (%s) SELECT * FROM w0" % sql
        if self.chance(0.6):
            return Relation("(%s)" % sql, columns, [])
        name = "w%d" % (len(self.ctes) + 1)
        head = self.rng.choice((" AS", " AS", " AS MATERIALIZED", " AS NOT MATERIALIZED",
                                "(%s) AS" % listed(columns).replace("@", "")))
        self.ctes.append("%s%s (%s)" % (name, head, sql))
        return Relation(name, columns, [])

    def series(self):
        """A relation of integers that is no plain SELECT."""
        name, table = "w%d" % (len(self.ctes) + 1), self.rng.choice(self.tables).name
        if not self.leaves_list(0.6):
            return self.rng.choice((Relation("json_each(«'[1,2,2,null]'»)", [Column("@value", "int")], []),
                                    Relation("(VALUES («1»), («3»), («3»))", [Column("@column1", "int")], [])))
        self.ctes.append("{0}(c0) AS (SELECT «1» UNION SELECT p FROM {1} JOIN {0} ON id = c0)".format(name, table))
        return Relation(name, [Column("@c0", "int")], [])

    def source(self, depth):
        if depth == 0 and self.chance(0.025):
            return self.aliased(self.series())
        if depth == 0 and self.chance(0.14):
            return self.aliased(self.derived())
        if self.views and self.chance(0.08):
            return self.aliased(self.rng.choice(self.views))
        source = self.aliased(self.rng.choice(self.tables))
        source.sql += " NOT INDEXED" * self.chance(0.02)
        return source

    def link(self, source, others):
        key = self.rng.choice((source.columns[0], source.keys[0], source.keys[0], self.term([source])))
        other = self.term_of(others, None if self.chance(0.05) else key.kind)
        if key.kind == "int" and self.chance(0.4):
            other = self.rng.choice(others).columns[0]
        if self.chance(0.25):
            key, other = source.partition_key, self.rng.choice(others).partition_key
        conditions = [(" IS " if self.chance(0.04) else " = ").join(self.rng.sample((key.sql, other.sql), 2))]
        if len(source.keys) > 1 and self.chance(0.3):
            second = source.keys[1]
            conditions.append(self.comparison(second) if self.chance(0.7) else
                              "%s = %s" % (second.sql, self.term_of(others, second.kind).sql))
        if source.condition and self.chance(0.6):
            conditions.append(source.condition)
        if self.chance(0.12):
            conditions.append(self.comparison(self.term(others)))
        if self.chance(0.2):
            conditions.append(self.condition([source, source, *others], 1 + self.chance(0.8)))
        return " AND ".join(conditions)

    def correlation(self, source, outer):
        return self.link(source, outer)

    def join_kind(self):
        return self.rng.choice(("RIGHT JOIN", "FULL JOIN") if self.leaves_list(0.09) else JOINS)

    def join(self, source, others):
        kind = self.join_kind()
        if len(others) == 1 and source.primary_key and others[0].primary_key and self.chance(0.1):
            if self.chance(0.15):
                return " NATURAL %s %s" % (kind, source.sql)
            return " %s %s USING (%s)" % (kind, source.sql, self.rng.choice((*source.relation.key, "p, q", "x")))
        return " %s %s ON %s" % (kind, source.sql, self.link(source, others))

    def rows(self, depth, outer=None, first=None, required=()):
        """Returns FROM and WHERE, and their sources.

        outer: the sources to which a correlated subquery refers. first: the first source. required: conditions."""
        sources = [first or self.source(depth)]
        sql = "FROM " + sources[0].sql
        conditions = [*required, self.correlation(sources[0], outer)] if outer else [*required]
        for _ in range(self.rng.choice((0, 0, 0, 1) if depth else (0, 0, 0, 1, 1, 1, 2, 2, 3))):
            joined = [self.source(depth)]
            if self.chance(0.08):
                sql += ", " + joined[0].sql
                conditions.append(self.link(joined[0], sources))
            elif self.chance(0.04):
                joined.append(self.source(1))
                sql += " %s (%s %s %s ON %s) ON %s" % (
                    self.join_kind(), joined[0].sql, self.join_kind(), joined[1].sql,
                    self.link(joined[1], joined[:1]), self.link(joined[0], sources))
            else:
                sql += self.join(joined[0], sources)
            sources += joined
        if self.chance(0.4 if depth else 0.7):
            conditions.append(self.condition(sources, depth))
        return sql + " WHERE " * bool(conditions) + " AND ".join(conditions), sources

    def copied_rows(self, first):
        """Returns the clauses of an INSERT's SELECT, and an integer. Rows with the same key come in a defined order."""
        rows, sources = self.rows(0, first=first, required=[first.alias + ".id IS NOT NULL"])
        if self.chance(0.5):
            return "%s ORDER BY %s" % (rows, listed(first.primary_key)), first.alias + ".q"
        value = self.term_of(sources, "int")
        return "%s ORDER BY %s" % (rows, listed([*first.primary_key, value])), value.sql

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
            rows += " GROUP BY " + ", ".join(str(i + 1) if self.chance(0.2) else columns[i].sql
                                             for i in self.rng.sample(range(len(columns)), len(columns)))
            if self.chance(0.3):
                rows += " HAVING " + self.comparison(self.aggregate(sources, is_binary=True))
        if form in ("group", "total"):
            columns += [self.aggregate(sources, is_binary) for _ in range(self.rng.choice((1, 1, 2)))]
        elif form == "extra":
            columns.append(self.window(sources) if self.leaves_list(0.5) else self.scalar(sources, depth + 1))
        elif depth == 0 and all(source.relation in self.tables for source in sources) and self.chance(0.05):
            columns.append(Column("json_array(%s)" % self.term_of(sources, is_binary=True).sql, "json"))
        elif depth == 0 and self.chance(0.02):
            columns.append(Column("json_object('k', (SELECT json_array(count(*)) %s))" % self.rows(1)[0], "json"))
        elif depth == 0 and form == "plain" and self.chance(0.08):
            return "SELECT %s.* %s" % (sources[0].alias, rows), sources[0].columns
        names = ", ".join("%s AS %s%d" % (column.sql, "c" if depth else "o", i) for i, column in enumerate(columns))
        return "SELECT %s%s %s" % ("DISTINCT " * (form == "distinct"), names, rows), columns

    def select_by_index(self):
        """One index may be enough to find, sort and deduplicate these rows."""
        source = Source(self.rng, self.rng.choice(self.tables), None)
        fixed = self.rng.randrange(len(source.keys))
        columns = source.keys[fixed:]
        conditions = ["%s = %s" % (key.sql, self.constant(key)) for key in source.keys[:fixed]]
        if self.chance(0.7):
            conditions.append(self.rng.choice((self.equality, self.comparison))(columns[0]))
        conditions += [source.condition] * bool(source.condition)
        form = self.rng.choice(("{1}", "DISTINCT {1}", "DISTINCT {0}", "max({0})", "min({0})"))
        sql = "SELECT %s FROM %s" % (form.format(columns[0].sql, listed(columns)), source.sql)
        sql += " WHERE " * bool(conditions) + " AND ".join(conditions)
        return sql.replace(source.alias + ".", "") if self.chance(0.7) else sql, columns if "1" in form else columns[:1]

    def select_related(self):
        """A model with its parent and its children, as for eager loading."""
        model, parent, child = (Source(self.rng, self.rng.choice(self.tables), alias) for alias in ("a1", "a2", "a3"))
        other = self.term_of([model], child.keys[0].kind)
        sql = "FROM %s%s LEFT JOIN %s ON %s = %s" % (
            model.sql, " LEFT JOIN %s ON a2.id = a1.p" % parent.sql * self.chance(0.6), child.sql, child.keys[0].sql,
            other.sql)
        if self.chance(0.5):
            sql += " AND " + self.comparison(self.rng.choice(child.columns))
        columns = child.keys[1:] or child.columns[:1]
        if self.chance(0.4):
            sql += " WHERE a1.id = " + self.constant(model.columns[0])
        else:
            columns = model.columns[:1] + columns
        return "SELECT %s%s %s" % ("DISTINCT " * self.chance(0.3), listed(columns), sql), columns

    def compound(self):
        """Both parts have the same affinities, because SQLite may use those of either."""
        names = self.rng.sample(("id", "p", "q", "n"), self.rng.randint(1, 2))
        parts = []
        for _ in range(2):
            source = self.aliased(self.rng.choice(self.tables))
            parts.append("SELECT %s%s FROM %s%s" % (
                "DISTINCT " * self.chance(0.2),
                ", ".join("%s.%s AS c%d" % (source.alias, name, i) for i, name in enumerate(names)),
                source.sql, " WHERE " + self.condition([source], 2) if self.chance(0.5) else ""))
        operator = self.rng.choice(COMPOUNDS)
        return operator.join(parts), [Column(name, "int") for name in names]

    def mixed_compound(self):
        """Only a whole statement has a defined result if its parts have different affinities or collations."""
        parts = []
        for _ in range(self.rng.choice((2, 2, 3))):
            source = self.aliased(self.rng.choice(self.tables))
            parts += [self.rng.choice(COMPOUNDS), "SELECT %s AS o0 %s" % (self.rng.choice(source.columns).sql,
                                                                          self.rows(1, first=source)[0])]
        return Statement("".join(parts[1:]), is_collated=True)

    def page(self):
        """The order has the keys of all tables, so it is defined, although the result lacks its terms."""
        rows, sources = self.rows(0)
        selected = listed(self.terms(sources, is_binary=False)) if self.chance(0.8) else "*"
        if not all(source.primary_key for source in sources):
            return Statement(self.with_ctes("SELECT %s %s" % (selected, rows)))
        terms = [self.collated(self.term(sources)) for _ in range(self.rng.randrange(3))]
        terms += [column.sql for source in sources for column in source.primary_key]
        return Statement("SELECT %s %s%s%s" % (selected, rows, self.order(terms), self.limit() * self.chance(0.7)),
                         sorted_columns=ALL_COLUMNS)

    def order(self, terms):
        same = self.rng.choice(DIRECTIONS) if self.chance(0.5) else None
        return " ORDER BY " + ", ".join("%s%s" % (term, self.rng.choice(DIRECTIONS) if same is None else same)
                                        for term in terms)

    def limit(self):
        form = self.rng.choice((" LIMIT «%d»",) * 4 + (" LIMIT «%d» OFFSET «2»", " LIMIT «1», «%d»"))
        return form % self.rng.choice((0, 1, 1, 2, 2, 5, 5, 21))

    def subquery(self, depth):
        sql, columns = self.compound() if self.leaves_list(0.2) else self.select(depth)
        if self.chance(0.25) and not any(column.is_collated for column in columns):
            sql += self.order(range(1, len(columns) + 1))
            sql += self.rng.choice(("", " LIMIT 6", " LIMIT «6»", " LIMIT «-1» OFFSET «2»"))
        return sql, [column._replace(sql="@c%d" % i) for i, column in enumerate(columns)]

    # ---- statements

    def with_ctes(self, sql):
        ctes, self.ctes = self.ctes, []
        return "WITH %s %s" % (", ".join(ctes), sql) if ctes else sql

    def read(self):
        if self.chance(0.04):
            return Statement(self.with_ctes("SELECT count(*) FROM " + self.derived().name))
        if self.chance(0.17):
            return self.mixed_compound() if self.leaves_list(0.15) else self.page()
        sql, columns = self.rng.choices(
            (lambda: self.select(0), self.select_by_index, self.select_related, self.compound), (70, 15, 12, 3))[0]()
        count = self.rng.choice((0, 1, len(columns), len(columns)))
        is_limited = count > 0 and self.chance(0.3)
        if count:
            sql += self.order(self.rng.choice((i + 1, "o%d" % i, columns[i].sql)) if " AS o0" in sql else i + 1
                              for i in range(count))
        if is_limited:
            sql += self.limit()
        return Statement(self.with_ctes(sql), sorted_columns=count, is_limited=is_limited,
                         is_collated=any(column.is_collated for column in columns))
