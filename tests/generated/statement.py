"""A statement as a list of tokens, and the part of its result that SQL defines."""
import collections
import dataclasses
import functools
import re

from generated.values import literal

WORD, TABLE, QUALIFIER, PARAMETER, LOCK = "word", "table", "qualifier", "parameter", "lock"
ADDRESS = re.compile(r"127[.\d]+:\d+@")

# template: as the grammar wrote it, with the space after it. text and gap: as it is sent.
# value: a parameter's value, or the grammar's name of a table.
Token = collections.namedtuple("Token", "template text gap kind value")


class Outcome(collections.namedtuple("Outcome", "columns rows changes error", defaults=((), (), None, None))):
    """changes is None where a protocol does not report it."""

    def __str__(self):
        return self.error or "%s %s%s" % (list(self.columns), list(map(tuple, self.rows)),
                                          ", %s changed" % self.changes * bool(self.changes))


def exact(row):
    """Tells 1 from 1.0."""
    return tuple(zip(map(type, row), row))


def loose(value):
    """The same for values that SQLite may count as equal."""
    return value.lower().rstrip(" ") if isinstance(value, str) else value


@dataclasses.dataclass(frozen=True)
class Statement:
    """The grammar gives the template, and the spelling adds the tokens."""
    template: str
    tokens: tuple = ()
    parameter_style: str = "?"
    quoted_addresses: frozenset = frozenset()  # the remote tables that are spelled "host:port@table"
    sorted_columns: int = 0  # ORDER BY has so many of the first columns.
    is_limited: bool = False  # SQL does not define which of the rows that sort equally are returned.
    is_collated: bool = False
    written_table: str = None
    locked_table: str = None  # The result begins with the keys of locked rows of this table.
    shows_random: bool = False  # The result is the value that random() has had in this script.
    is_arbitrary: bool = False  # SQL does not even define the number of rows.
    relies_on_plan: bool = False  # SQLite keeps a subquery's ORDER BY, or JSON's subtype, only in some plans.

    def with_tokens(self, tokens):
        return dataclasses.replace(self, tokens=tuple(tokens), template="".join(token.template for token in tokens))

    @functools.cached_property
    def tables(self):
        """The tables and views in its text."""
        return {token.value for token in self.tokens if token.kind == TABLE}

    @functools.cached_property
    def for_sqlite(self):
        return self.render({}, has_locks=False)

    @property
    def with_literals(self):
        return "".join((" %s " % literal(t.value) if t.kind == PARAMETER else t.text) + t.gap for t in self.tokens)

    @property
    def is_ddl(self):
        return self.template.startswith(("CREATE", "ALTER", "DROP"))

    def for_grizzly(self, prefixes):
        is_same = not self.locked_table and self.tables.isdisjoint(prefixes)
        return self.for_sqlite if is_same else self.render(prefixes, has_locks=True)

    def render(self, prefixes, has_locks):
        """Returns the SQL and its parameters. prefixes: "host:port@" for each remote table."""
        parts, values = [], []
        for _, text, gap, kind, value in self.tokens:
            if kind == PARAMETER:
                values.append(value)
                text = self.parameter_style.format(len(values))
            elif kind in (TABLE, QUALIFIER) and value in prefixes and value in self.quoted_addresses:
                text = text[0] + prefixes[value] + text[1:]
            elif kind == TABLE and value in prefixes:
                text = " " * bool(re.match(r"\w", parts[-1][-1])) + prefixes[value] + text
            elif kind == LOCK and not has_locks:
                text = " "
            parts.append(text + gap)
        if self.parameter_style[0] != "?" and values:
            values = {self.parameter_style[1:].format(i): value for i, value in enumerate(values, 1)}
        return "".join(parts), values

    def normalized(self, rows):
        """Removes the order of unsorted rows, and the choice among equal values."""
        rows = [tuple(map(loose, row)) for row in rows] if self.is_collated else list(map(exact, rows))
        return [row[:self.sorted_columns] for row in rows], None if self.is_limited else collections.Counter(rows)

    def difference(self, expected, actual):
        """The part in which two outcomes differ, or None."""
        if expected.error or actual.error:
            return None if is_same_error(expected.error, actual.error) else "error"
        if self.normalized(expected.rows) != self.normalized(actual.rows):
            return "rows"
        names = [ADDRESS.sub("", name) if self.quoted_addresses else name for name in actual.columns]
        if list(expected.columns) != names:
            return "column names"
        if self.written_table and not self.is_ddl and actual.changes not in (None, expected.changes):
            return "count of changes"
        return None


def is_same_error(expected, actual):
    """The order of rows decides which of several violated constraints is reported."""
    return expected and actual and (expected in actual or "constraint failed" in expected and
                                    "constraint failed" in actual)
