"""Reduces a failed case to a script of a few lines that has the same kind of finding."""
import re
import sqlite3
from dataclasses import replace

from generated import reference
from generated.case import PARALLEL, QUERY, REQUEST, Case, Finding
from generated.schema import LOCAL
from generated.statement import LOCK
from generated.verdict import excuse

ATTEMPTS_MAX = 300
KILL_COST = 20  # in attempts
RACE_ATTEMPTS = 3
CLAUSE_START = re.compile(
    r"[,)]|(AND|OR|JOIN|LEFT|RIGHT|FULL|CROSS|NATURAL|ON|WHERE|GROUP|HAVING|ORDER|LIMIT|FROM|OFFSET"
    r"|SELECT|UNION|EXCEPT|INTERSECT|RETURNING|WITH|FOR|DISTINCT|NOT|FILTER|INSERT|REPLACE)\b")


def signature(finding):
    """A smaller case must not turn one error into another."""
    errors = [getattr(outcome, "error", None) for outcome in (finding.expected, finding.actual)]
    return finding.kind, bool(errors[0]), re.sub(r'".*"|.*: (?=\w+ \w+)|: .*|\d+', "", errors[1] or "")[:25]


def without_parts(items):
    """Yields the tuple without everything, then without each half, and so on down to single items."""
    size = len(items)
    while size:
        yield from (items[:start] + items[start + size:] for start in range(0, len(items), size))
        size //= 2


def with_each(items, variants):
    for i, item in enumerate(items):
        yield from (items[:i] + (variant,) + items[i + 1:] for variant in variants(item))


def removable_spans(tokens):
    """Ranges between clauses or operands within the same parentheses, the longest first."""
    levels, spans = [[0]], []
    for i, token in enumerate(tokens):
        if i and (CLAUSE_START.match(token.template) or CLAUSE_START.match(tokens[i - 1].template)):
            spans += [(start, i) for start in levels[-1]]
            levels[-1].append(i)
        if token.text == "(":
            levels.append([i + 1])
        elif token.text == ")":
            levels.pop()
    spans += [(start, len(tokens)) for start in levels[0][1:]]
    return sorted({(start, end) for start, end in spans if start < end}, key=lambda span: (span[0] - span[1], span))


def shorter_statements(statement):
    tokens = statement.tokens
    yield statement.with_tokens([t._replace(gap=" " * (t.template[-1] == " ")) for t in tokens if t.template])
    yield replace(statement, sorted_columns=0, is_limited=statement.is_limited and not statement.sorted_columns)
    for start, end in removable_spans(tokens):
        removed = "".join(token.template for token in tokens[start:end])
        rest = "".join(token.template for token in tokens[end:])
        if statement.sorted_columns and "".join(t.template for t in tokens[:start]).count("ORDER BY") == (
                statement.template.count("ORDER BY")):
            continue
        # The checks rely on the locked table and its key, and on a defined order before LIMIT.
        if statement.locked_table and not re.match("WHERE|AND|OR|LIMIT|(LEFT )?JOIN", removed):
            continue
        if any(token.kind == LOCK for token in tokens[start:end]) or re.search("ORDER BY [^()]*$", removed) and (
                rest.startswith("LIMIT") or statement.sorted_columns):
            continue
        yield statement.with_tokens([*tokens[:start][:-1], *(t._replace(gap=t.gap or " ") for t in tokens[:start][-1:]),
                                     *tokens[end:]])


def simpler_scripts(script):
    yield replace(script, kill_before=None)
    yield from (replace(script, statements=rest) for rest in without_parts(script.statements) if rest and (
        script.statements[-1] in rest or not script.statements[-1].shows_random))
    yield replace(script, has_role=False)
    yield replace(script, partition=1)
    yield replace(script, is_pipelined=False)
    yield replace(script, is_read_committed=False)
    if not script.kill_before:
        needs_stream = script.locks or script.is_read_committed
        yield replace(script, way=PARALLEL) if needs_stream else replace(script, way=QUERY, form=REQUEST)


def shorter_scripts(script):
    return (replace(script, statements=s) for s in with_each(script.statements, shorter_statements))


def with_each_script(case, variants):
    """Equal scripts change together."""
    for script in dict.fromkeys(case.scripts):
        for variant in variants(script):
            yield replace(case, scripts=tuple(variant if other == script else other for other in case.scripts))


def smaller_tables(table):
    for kept in without_parts(tuple(name for name in table.columns if name not in table.key)):
        yield replace(table, columns={name: text for name, text in table.columns.items() if name in kept + table.key})
    yield from (replace(table, rows=rows) for rows in without_parts(table.rows))
    yield replace(table, options="", columns=table.columns | {"id": "INTEGER"})


def simpler_schemas(schema):
    yield replace(schema, has_statistics=False)
    yield replace(schema, has_feed=False)
    yield replace(schema, has_long_writes=False)
    yield replace(schema, has_extension=False)
    yield from (replace(schema, definitions=rest) for rest in without_parts(schema.definitions))
    yield from (replace(schema, tables=t) for t in with_each(schema.tables, lambda t: [replace(t, place=LOCAL)]))


def without_unused(case):
    """Drops the tables and views that no statement names."""
    schema = case.schema
    statements = [statement for script in case.scripts for statement in script.statements]
    for definition in reversed(schema.definitions):
        if any(definition.name in statement.tables for statement in statements):
            statements.append(definition.statement)
    used = set().union(*(statement.tables for statement in statements))
    used |= {table.name for table in schema.tables_behind(used) or schema.tables[:1]}
    return replace(case, schema=replace(
        schema, tables=tuple(t for t in schema.tables if t.name in used or any(
            "REFERENCES " + schema.spelled(t.name) in child.columns["id"] for child in schema.tables_behind(used))),
        definitions=tuple(d for d in schema.definitions if d.statement.tables <= used)))


def shorter_views(definition):
    if definition.name[0] == "v":
        yield from (definition._replace(statement=s) for s in shorter_statements(definition.statement)
                    if len(s.tables) > 1)


PASSES = (
    lambda case: (replace(case, scripts=rest) for rest in without_parts(case.scripts) if rest),
    lambda case: (replace(case, schema=replace(case.schema, history=h)) for h in without_parts(case.schema.history)),
    lambda case: with_each_script(case, simpler_scripts),
    lambda case: [replace(case, schema=replace(case.schema, has_statistics=False, has_feed=False))],
    lambda case: [without_unused(case)],
    lambda case: with_each_script(case, shorter_scripts),
    lambda case: [without_unused(case)],
    lambda case: (Case(replace(case.schema, definitions=d), case.scripts)
                  for d in with_each(case.schema.definitions, shorter_views)),
    lambda case: (replace(case, schema=schema) for schema in simpler_schemas(case.schema)),
    lambda case: (Case(replace(case.schema, tables=t), case.scripts)
                  for t in with_each(case.schema.tables, smaller_tables)),
)


class Shrinker:
    def __init__(self, checker, case, finding):
        self.checker, self.case, self.finding = checker, case, finding
        self.attempts = 0
        self.images = None, None  # the last schema, and its image
        self.errors = self.errors_of(case)

    def errors_of(self, case):
        if self.images[0] is not case.schema:
            self.images = case.schema, reference.image_of(case.schema, case.schema.create(has_places=False))
        runs = [reference.run(self.images[1], script) for script in case.scripts]
        for _, image in runs:
            reference.contents(image, case.schema)  # It fails if half of a migration has lost a table.
        return {None} | {outcome.error for outcomes, _ in runs for outcome in outcomes}

    def finding_of(self, case):
        """SQLite rejects most candidates, which is much quicker than running them."""
        if not self.errors_of(case) <= self.errors:
            return None
        self.attempts += 1 if case.scripts[0].kill_before is None else KILL_COST
        try:
            for _ in range(RACE_ATTEMPTS if case.scripts[1:] or case.scripts[0].locks else 1):
                self.checker.check(case)
        except Finding as finding:
            if not excuse(self.checker, case, finding) and signature(finding) == signature(self.finding):
                return finding
        return None

    def take(self, case):
        try:
            finding = case != self.case and self.attempts < ATTEMPTS_MAX and self.finding_of(case)
        except (sqlite3.Error, reference.TooExpensive):
            return False
        if finding:
            self.case, self.finding = case, finding
        return bool(finding)

    def run(self):
        """After a success, a pass goes on near the same position among its new candidates."""
        for candidates in PASSES * 2:
            position = 0
            while (position := next((i for i, case in enumerate(candidates(self.case))
                                     if i >= position and self.take(case)), None)) is not None:
                position = max(0, position - 2)
        return "%s\n-- %s" % (self.case.describe(), self.finding)
