"""One template for each form of SQL that the recursive grammar lacks, on and off the list of common/sql/plain/plain.h.

{a} and {b} are tables with aliases, and {link} joins them. {a.n} is a column, and Fields has the other attributes.
{int}, {text} and {odd} are constants. A field keeps its value within a statement, unless it ends with another digit.
The reference's random() is constant, so a form that needs different values calls randomblob().
"""
import re

from generated.queries import ALL_COLUMNS, Source, listed
from generated.schema import COPY
from generated.statement import Statement
from generated.values import VALUES, Column

JOINED = " FROM {a} JOIN {b} ON {link}"
LEFT_JOINED = " FROM {a} LEFT JOIN {b} ON {link}"
# Markers at the end of a template. Without one, the order is free, and all values must be identical.
SORTED, ANY_ROWS, ANY_OF_EQUALS = " -- sorted", " -- any rows", " -- any of equal values"
IF_THE_PLAN_KEEPS_IT = " -- SQLite's sorter and automatic indexes lose JSON's subtype"
MARKERS = {SORTED: {"sorted_columns": ALL_COLUMNS}, ANY_ROWS: {"is_limited": True},
           ANY_OF_EQUALS: {"is_collated": True}, IF_THE_PLAN_KEEPS_IT: {"relies_on_plan": True}}

LISTED_READS = (
    # VALUES and IN
    "VALUES ((SELECT count(*) FROM {a}), {int}), ((SELECT max({b.int}) FROM {b}), {text})",
    "SELECT {a.id}, {b.id}" + JOINED + " WHERE {a.int} IN (VALUES ({int}), ({int2})) OR {b.int} IN ()",
    "WITH w1 AS (SELECT {b.int} AS c0 FROM {b} WHERE {b.where}) SELECT {a.id} FROM {a} WHERE {a.int} {not} IN w1",
    "WITH w1(c0, c1) AS (VALUES ({int}, {text}), ({int2}, {odd})) SELECT c1, {a.id}, {b.id}" + LEFT_JOINED +
    " JOIN w1 ON c0 = {a.int}",
    "WITH w1 AS (SELECT {a.int} AS c0, count(*) AS c1 FROM {a} GROUP BY 1), w2 AS (SELECT max(c1) AS c2 FROM w1) "
    "SELECT c0, {b.id} FROM w1 JOIN w2 ON c1 = c2 LEFT JOIN {b} ON {b.int} = c0",
    # an outermost UNION ALL
    "SELECT {a.term} AS o0 FROM {a} WHERE {a.where} UNION ALL SELECT {b.term} FROM {b} UNION ALL VALUES ({odd})",
    "SELECT count(*), {a.int}" + JOINED + " GROUP BY 2 UNION ALL SELECT DISTINCT {b.int}, {int} FROM {b}",
    # operators and functions
    "SELECT {a.id}, {b.id}" + LEFT_JOINED + " WHERE {a.term} ISNULL OR {b.int} IS NOT DISTINCT FROM {a.int}",
    "SELECT {a.id}, {b.id} FROM {a} INNER JOIN {b} ON {a.int} == {b.int} WHERE {b.term} NOT NULL AND {a.q} != {int}",
    "SELECT {a.id}, {b.id}" + JOINED + " WHERE {b.text} {not} REGEXP «'^a'» AND likely({a.int} <= {b.int})",
    "SELECT {a.id}, CASE {b.int} WHEN {a.int} THEN {a.term} WHEN {int} THEN {b.term} END AS o0" + LEFT_JOINED,
    "SELECT {a.id}, {b.id}" + JOINED + " WHERE CAST({a.term} AS {type}) {operator} CAST({b.term} AS {type2})",
    "SELECT {a.id}, {b.id} FROM {a} JOIN {b} ON {a.odd} {operator} {b.term} WHERE {a.int} = {int}",
    "SELECT {a.id}, json_object('k', json({b.j}), 'o', {b.j} -> 'o', 'n', {a.n}) AS o0" + LEFT_JOINED,
    # aggregates
    "SELECT {a.int}, group_concat({b.int}, «'-'» ORDER BY {b.int} DESC) AS o0" + JOINED + " GROUP BY 1",
    "SELECT json_group_array({b.term} ORDER BY {a.key}, {b.key}) AS o0" + JOINED,
    "SELECT length(group_concat({b.binary})) AS o0, median({a.int}) AS o1" + LEFT_JOINED,
    "SELECT {a.int} AS o0, avg({b.r}) FILTER (WHERE {b.where}) AS o1" + LEFT_JOINED + " GROUP BY o0 HAVING o1 NOTNULL",
    "SELECT max({a.id}) AS o0, {a.id} * 2 AS o1" + JOINED,
    "SELECT {a.key}, {a.term}, count({b.id}) AS o0" + LEFT_JOINED + " GROUP BY {a.key}",
    "WITH w1 AS (SELECT count(*), max({a.int}), count(*) FROM {a}) SELECT w1.*, {b.id} FROM w1, {b} WHERE {b.where}",
    # aliases without AS, also with the name of another column
    "SELECT c0, c1, {b.id} FROM (SELECT ({a.int}) c0, count(*) c1 FROM {a} GROUP BY c0) JOIN {b} ON {b.int} = c0",
    "SELECT {a.id}, (SELECT count(*) id FROM {b} WHERE {b.int} = {a.int} HAVING count(*) > 1) o0 FROM {a}",
    # NOCASE and RTRIM
    "SELECT {a.id}, {b.id} FROM {a} JOIN {b} ON {a.text} = {b.text} WHERE {b.text2} = {text}",
    "SELECT {a.text}, count(*) AS o0" + JOINED + " GROUP BY 1" + ANY_OF_EQUALS,
    "SELECT {a.text}, {b.id}" + JOINED + " ORDER BY {a.text} DESC, {a.key}, {b.key} LIMIT «5»" + SORTED,
    # a row value with constant bounds
    "SELECT {a.term}, {b.id}" + LEFT_JOINED + " WHERE ({a.term}, {a.id}) > ({odd}, {int}) "
    "ORDER BY {a.term}, {a.key}, {b.key} LIMIT «5»" + SORTED,
    "SELECT {a.id}, {b.id}" + JOINED + " WHERE ({b.binary}, {a.int}) <= ({text}, {int}) AND {a.where}",
    "SELECT {a.id}, {b.id}" + LEFT_JOINED + " WHERE {not} ({b.int}, {b.term}) {operator} ({int}, {odd})",
    # sorted sources
    "SELECT c0, {b.id} FROM (SELECT {a.int} AS c0 FROM {a} ORDER BY {a.term}, {a.key} LIMIT «4» OFFSET «1») "
    "LEFT JOIN {b} ON {b.int} = c0",
    "SELECT c0, {b.id} FROM {b} JOIN (SELECT {a.int} AS c0 FROM {a} ORDER BY {a.key} LIMIT «5») ON {b.int} = c0 "
    "ORDER BY 1, 2" + SORTED,
    "SELECT count(*), (SELECT count(*) FROM {b}) AS o0 FROM (SELECT {a.id} FROM {a} ORDER BY {a.term} LIMIT «7»)",
    "SELECT {a.id}, (SELECT json_group_array(c0) FROM (SELECT {b.id} AS c0 FROM {b} WHERE {b.int} = {a.int} "
    "ORDER BY {b.key} LIMIT «3»)) AS o0 FROM {a}",
    # random values that are returned or sort
    "SELECT {a.id}, typeof(random()) AS o0, length(randomblob({b.id} + 1)) AS o1" + JOINED,
    "SELECT {a.id}, {b.id}" + LEFT_JOINED + " ORDER BY random()",
    "SELECT {a.id}" + JOINED + " ORDER BY random() LIMIT «3»" + ANY_ROWS,
    # columns without a type
    "SELECT {a.id}, {b.id} FROM {a} {join} {b} ON {a.u} {operator} {b.term} WHERE {b.where}",
    "SELECT {a.u}, {b.x}, count(*) AS o0" + JOINED + " GROUP BY 1, 2" + ANY_OF_EQUALS,
    "SELECT {a.id} FROM {a} WHERE {a.term} {not} IN (SELECT {b.u} FROM {b}) OR {a.u} = {odd}",
    # JSON's subtype
    "SELECT {a.id}, json_array({a.json}, {b.json}) AS o0" + LEFT_JOINED + IF_THE_PLAN_KEEPS_IT,
    "SELECT {a.id}, json_array((SELECT {b.json} FROM {b} WHERE {b.id} = {a.p})) AS o0 FROM {a}" + IF_THE_PLAN_KEEPS_IT,
    "SELECT {a.id}, json_array(w1.value) AS o0 FROM {a}, json_each({a.j}) AS w1 WHERE {a.int} IN "
    "(SELECT {b.int} FROM {b})",
    "SELECT json_extract({a.j}, '$.o') AS o0, {b.id}" + JOINED + " WHERE json_array(o0) = '[[1]]'",
    # rowids
    "SELECT {a.rowid} = {a.rowid2} AS o0, {b.id}" + JOINED + " WHERE {b.rowid} NOTNULL",
    "SELECT {a.id}, {b.id} FROM {a} {join} {b} ON {b.id_as_rowid} {operator} {a.term} WHERE {a.id_as_rowid} < «9»",
)
UNLISTED_READS = (
    # collations
    "SELECT {a.binary}, {b.id}" + LEFT_JOINED + " ORDER BY {a.text} COLLATE {collation}, {a.key}, {b.key} LIMIT «5»"
    + SORTED,
    "SELECT {a.binary} AS o0, {a.id} FROM {a} ORDER BY o0 COLLATE {collation} DESC, {a.key} LIMIT «5»" + SORTED,
    "SELECT {a.id}, {b.id} FROM {a} {join} {b} ON {a.text} COLLATE {collation} {operator} {b.text} WHERE {a.where}",
    "SELECT {a.id}, {b.id} FROM {a} {join} {b} ON {a.text} = {b.text} OR {b.text2} > {a.text2} AND {b.where}",
    "SELECT {a.id} FROM {a} WHERE {a.text} {not} IN (SELECT {b.text} FROM {b} WHERE {b.where})",
    "SELECT {a.id}, {b.id}" + JOINED + " WHERE {a.text} BETWEEN {b.text} AND {text} COLLATE {collation}",
    "SELECT count(DISTINCT {a.text} COLLATE {collation}) AS o0, min({b.text}) AS o1" + JOINED + ANY_OF_EQUALS,
    "SELECT max({a.id}, {b.text}, {text}) AS o0, nullif({a.text}, {b.text}) AS o1" + JOINED + ANY_OF_EQUALS,
    "SELECT c0, {b.id} FROM (SELECT {a.text} COLLATE {collation} AS c0 FROM {a}) {join} {b} ON c0 = {b.text}",
    # row values
    "SELECT {a.id}, {b.id} FROM {a} {join} {b} ON ({a.term}, {a.int}) {operator} ({b.term}, {b.int}) WHERE {a.where}",
    "SELECT {a.id}, {b.id}" + JOINED + " WHERE ({a.int}, {b.text}) BETWEEN ({int}, {text}) AND ({int2}, {text2})",
    "SELECT {a.id} FROM {a} WHERE ({a.text}, {a.int}) {not} IN (SELECT {b.text}, {b.int} FROM {b})",
    # windows
    "SELECT {a.id}, sum({b.int}) OVER w1 AS o0, lead({a.term}, «2») OVER w1 AS o1" + JOINED +
    " WINDOW w1 AS (ORDER BY {a.key}, {b.key} ROWS BETWEEN 2 PRECEDING AND CURRENT ROW)",
    "SELECT c0, c1 FROM (SELECT {a.id} AS c0, row_number() OVER (PARTITION BY {a.term} ORDER BY {a.key}) AS c1 "
    "FROM {a}) JOIN {b} ON {b.int} = c0 WHERE c1 <= «2» AND c0 > {int}",
    "SELECT {a.int}, sum(count(*)) OVER (ORDER BY {a.int} RANGE 1 PRECEDING) AS o0" + JOINED + " GROUP BY 1",
    "SELECT {a.id}, count(*) FILTER (WHERE {b.where}) OVER () AS o0" + LEFT_JOINED +
    " ORDER BY {a.key}, {b.key} LIMIT «4»" + SORTED,
    # compounds
    "SELECT {a.int} FROM {a} WHERE {a.where} {compound} SELECT {b.int} FROM {b} ORDER BY 1 DESC LIMIT «4»" + SORTED,
    "SELECT {a.id} AS o0 FROM {a} {compound} SELECT {b.text} FROM {b} {compound2} VALUES ({text})" + ANY_OF_EQUALS,
    "SELECT {a.id} FROM {a} WHERE {a.p} {not} IN (SELECT {b.q} FROM {b} {compound} SELECT {a.n})",
    "SELECT {a.id_as_rowid} AS o0 FROM {a} UNION SELECT {b.text} FROM {b}" + ANY_OF_EQUALS,
    # RIGHT and FULL JOIN
    "SELECT {a.id}, {b.id} FROM {a} {outer} JOIN {b} ON {link} AND {a.where} WHERE {b.where} OR {b.id} IS NULL",
    "SELECT {a.id}, {b.id} FROM {a} {outer} JOIN {b} ON {link} AND {b.where} WHERE {a.term} IS NULL",
    "SELECT q, count({a.id}) AS o0, count({b.id}) AS o1 FROM {a} {outer} JOIN {b} USING (q) WHERE q IS NOT {int} "
    "GROUP BY q",
    # recursive CTEs
    "WITH RECURSIVE w1(c0, c1) AS (SELECT {a.id}, 0 FROM {a} WHERE {a.where} UNION ALL SELECT {b.p}, c1 + 1 FROM w1 "
    "JOIN {b} ON {b.id} = c0 WHERE c1 < «3») SELECT c0, max(c1), count(*) FROM w1 GROUP BY c0",
    "WITH RECURSIVE w1(c0) AS (SELECT 0 UNION ALL SELECT c0 + 1 FROM w1 LIMIT «6») SELECT c0, count({b.id}) AS o0 "
    "FROM w1 LEFT JOIN {a} ON {a.int} = c0 LEFT JOIN {b} ON {link} GROUP BY 1",
    # sorted sources
    "SELECT group_concat(c0) AS o0 FROM (SELECT {a.id} AS c0" + JOINED + " ORDER BY {a.term}, {a.key}) "
    "WHERE c0 > {int}",
    "SELECT DISTINCT c0 FROM {b} JOIN (SELECT {a.int} AS c0 FROM {a} ORDER BY {a.key} LIMIT «5») ON {b.int} = c0",
    # JSON's subtype
    "SELECT json_array({a.json}) AS o0, count(*) OVER () AS o1 FROM {a} WHERE {a.id} IN (SELECT {b.int} FROM {b})" +
    IF_THE_PLAN_KEEPS_IT,
    "SELECT json_array({a.json}) AS o0, {b.id} FROM {a} JOIN {b} ON ({a.id}, 1) = ({b.p}, 1)" + IF_THE_PLAN_KEEPS_IT,
    # columns without a name
    "SELECT * FROM (SELECT {a.int} + 1, {b.text} || {text}, ({a.term})" + JOINED + ")",
    "SELECT * FROM (SELECT {a.text} COLLATE {collation}, {a.id} FROM {a}) AS w1 JOIN {b} USING (id)",
    # random values and counters
    "SELECT {a.id}, {b.id}" + JOINED + " WHERE random() IS NOT NULL AND {b.where}",
    "SELECT count(DISTINCT c0), count(*) FROM (SELECT randomblob(16) AS c0" + JOINED + ")",
    "WITH w1 AS MATERIALIZED (SELECT randomblob(16) AS c0, {a.int} AS c1 FROM {a}) SELECT w1.c1, {b.id} "
    "FROM w1 JOIN w1 AS w2 USING (c0) LEFT JOIN {b} ON {b.int} = w2.c1",
    "SELECT count(*), (SELECT count(*) FROM {b}) AS o0 FROM {a} WHERE ({a.key}) IN "
    "(SELECT {a.key} FROM {a} ORDER BY randomblob(8) LIMIT «3»)",
    "SELECT count(*) FROM (SELECT 1" + JOINED + " GROUP BY randomblob(16))",
    "WITH w1 AS MATERIALIZED (SELECT {a.int} + random() % 1 AS c0 FROM {a}) SELECT c0, {b.id} FROM w1 "
    "JOIN {b} ON {b.int} = c0",
    "SELECT {a.id}, {b.id} FROM {a} JOIN {b} ON {b.id} = random() % 1 + {a.int}",
    "SELECT {a.id}, typeof(changes()) AS o0" + JOINED,
)
# {a} is the target, and {b} is another table. No key of a partition is assigned.
LISTED_WRITES = (
    "UPDATE {a} SET t = typeof(random()), n = length(randomblob(«3»)) WHERE {a.int} IN (SELECT {b.int} FROM {b})",
    "UPDATE {a} SET n = CASE WHEN {a.id} = {int} THEN «1» WHEN {a.id} = {int2} THEN «2» ELSE {a.n} END "
    "WHERE {a.id} IN ({int}, {int2}, «9»)",
    "UPDATE {a} SET n = ({a.text} COLLATE {collation} = {text}) WHERE ({a.term}, {a.id}) > ({int}, {int2}) "
    "AND EXISTS (SELECT 1 FROM {b} WHERE {link})",
    "UPDATE {a} SET n = c1 FROM (SELECT {b.int} AS c0, count(*) AS c1 FROM {b} GROUP BY 1) WHERE c0 = {a.int}",
    "UPDATE {a} SET n = {a.n} + 1 WHERE {a.int} IN (SELECT {b.int} FROM {b}) ORDER BY {a.term}, {a.key} LIMIT «2»",
    "DELETE FROM {a} WHERE {a.where} ORDER BY {a.term} DESC, {a.key} LIMIT «1» OFFSET «1»",
    "WITH w1 AS (SELECT {b.int} AS c0 FROM {b} ORDER BY 1 DESC LIMIT «2») DELETE FROM {a} WHERE {a.id} IN w1",
    "UPDATE {a} SET q = «1» WHERE {a.int} IN (SELECT {b.int} FROM {b}) RETURNING json_array({a.bare_json}) AS o0",
)
UNLISTED_WRITES = (
    "UPDATE {a} SET n = c1 FROM (SELECT DISTINCT {b.int} AS c0, rank() OVER (ORDER BY {b.int}) AS c1 FROM {b}) "
    "WHERE c0 = {a.int}",
    "UPDATE {a} SET (n, q) = (SELECT count(*), «1» FROM {b} WHERE {b.text} {operator} {a.s} COLLATE {collation})",
    "UPDATE {a} SET n = {a.n} + 1 WHERE ({a.int}, {a.text}) IN (SELECT {b.int}, {b.text} FROM {b})",
    "UPDATE {a} SET n = {a.n} + 1 WHERE {a.u} IN (SELECT {b.u} FROM {b}) AND random() NOTNULL",
    "UPDATE {a} SET t = «'c'» WHERE {a.id_as_rowid} IN (SELECT {b.p} FROM {b} {compound} SELECT {int})",
    "WITH RECURSIVE w1(c0) AS (SELECT {int} UNION SELECT {b.p} FROM {b} JOIN w1 ON {b.id} = c0) DELETE FROM {a} "
    "WHERE {a.id} IN w1 AND {a.id} % 2 = «0»",
)
CHOICES = {"not": ("", "", "NOT"), "operator": ("=", "=", "<", ">=", "IS", "<>"), "outer": ("RIGHT", "FULL"),
           "join": ("JOIN", "JOIN", "LEFT JOIN", "CROSS JOIN"), "collation": ("NOCASE", "RTRIM", "BINARY"),
           "compound": ("UNION", "UNION ALL", "EXCEPT", "INTERSECT"),
           "type": ("TEXT", "INTEGER", "REAL", "NUMERIC", "BLOB")}
ROWID_NAMES = "rowid", "_rowid_", "oid"


class Fields:
    """The attributes of {a} or {b}."""

    def __init__(self, queries, source):
        self.queries, self.source = queries, source

    def __str__(self):
        return self.source.sql

    def __getattr__(self, field):
        setattr(self, field, self.draw(field.rstrip("2")))
        return getattr(self, field)

    def draw(self, field):
        queries, source = self.queries, self.source
        relation, prefix = source.relation, source.alias + "."
        if field in ("int", "text", "odd"):
            return queries.term_of([source], field).sql
        if field == "binary":
            return queries.term_of([source], "text", is_binary=True).sql
        if field == "term":
            return queries.term([source]).sql
        if field == "key":
            return listed(source.primary_key)
        if field == "where":
            return "(%s)" % queries.condition([source], 2)
        if field in ("json", "bare_json"):
            return ("@h" if relation.has_json_column else "(@j -> 'o')").replace("@", prefix * (field == "json"))
        if field in ("rowid", "id_as_rowid"):  # The value of any other rowid depends on the table's history.
            has_it = relation.rowid == "id" or relation.rowid and field == "rowid"
            return prefix + (queries.rng.choice(ROWID_NAMES) if has_it else "id")
        return prefix + field


class Form(dict):
    def __init__(self, queries, a, b):
        super().__init__(a=Fields(queries, a), b=Fields(queries, b))
        self.queries, self.sources = queries, (a, b)

    def __missing__(self, field):
        name, (a, b) = field.rstrip("2"), self.sources
        if name in VALUES:
            self[field] = self.queries.constant(Column("", name))
        else:
            self[field] = self.queries.link(b, [a]) if name == "link" else self.queries.rng.choice(CHOICES[name])
        return self[field]

    def statement(self, template, **options):
        marker = next(filter(template.endswith, MARKERS), "")
        sql = re.sub("  +(?=IN|REGEXP)", " ", template.removesuffix(marker).format_map(self))
        return Statement(sql, **MARKERS.get(marker, {}), **options)


def read(queries):
    tables = queries.rng.sample((queries.preferred_table(), queries.rng.choice(queries.tables)), 2)
    templates = UNLISTED_READS if queries.leaves_list(0.75) else LISTED_READS
    return Form(queries, *map(queries.aliased, tables)).statement(queries.rng.choice(templates))


def write(queries, table):
    """Its subqueries read other tables, because SQLite would show them the rows that are already changed."""
    templates = UNLISTED_WRITES if queries.leaves_list(0.75) else LISTED_WRITES
    with queries.limited_to(lambda relation: relation.key and relation is not table):
        form = Form(queries, Source(queries.rng, table, "b1"), queries.aliased(queries.preferred_table()))
        return form.statement(queries.rng.choice(templates), written_table=table.name)


def copy(queries):
    """A script with CREATE TABLE … AS."""
    sql, columns = queries.select(0)
    return [Statement("CREATE TABLE %s AS %s" % (COPY, queries.with_ctes(sql)), written_table=COPY),
            Statement("SELECT * FROM " + COPY, is_collated=any(column.is_collated for column in columns)),
            Statement("DROP TABLE " + COPY, written_table=COPY)]
