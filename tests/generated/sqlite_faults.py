"""Decides whether plain SQLite has the same wrong result, and whether the manual's sqlite-faults.md lists it."""
import itertools
import re
import sqlite3

from generated import reference
from generated.reference import FAULTY_OPTIMIZATIONS, Planner
from generated.schema import LOCAL
from generated.values import literal

DISTINCT_OPTIMIZATIONS = 0x50  # They are safe without statistics, and Grizzly then uses them.
ORDINARY = Planner(FAULTY_OPTIMIZATIONS, "")
REVERSED = Planner(FAULTY_OPTIMIZATIONS, reference.SIMPLE.pragmas + "; PRAGMA reverse_unordered_selects = ON")
# With `j = 'a'` in WHERE, SQLite may evaluate json_extract(j, …) for that constant, although no row has it.
WITHOUT_CONSTANT_PROPAGATION = Planner(FAULTY_OPTIMIZATIONS | 0x8000, reference.SIMPLE.pragmas)
WITHOUT_LIKE_SEARCHES = reference.SIMPLE._replace(like_searches=False)  # The reference keeps its primary keys' indexes.


def local_plans(schema, statistics):
    """Yields images with indexes, and planners. statistics: SQL that gives SQLite those of the nodes."""
    indexed = reference.image_of(schema, schema.create(has_places=False))
    yield indexed, ORDINARY
    yield indexed, Planner(FAULTY_OPTIMIZATIONS - DISTINCT_OPTIMIZATIONS, "")
    if statistics:
        yield reference.image_of(schema, schema.create(has_places=False) + statistics), ORDINARY


def other_plans(schema, statistics):
    yield from local_plans(schema, statistics)
    # Here the reference itself has the fault, and Grizzly does not.
    for planner in WITHOUT_CONSTANT_PROPAGATION, WITHOUT_LIKE_SEARCHES:
        yield reference.image_of(schema, schema.create(has_places=False, has_indexes=False)), planner
    if any(table.place != LOCAL for table in schema.tables):  # Such a table has other costs, and so other join orders.
        for has_indexes, table, rows in itertools.product((False, True), schema.tables, (1, 100, 10 ** 9)):
            size = "INSERT INTO sqlite_stat1 VALUES (%s, NULL, '%d')" % (literal(schema.names[table.name]), rows)
            create = schema.create(has_places=False, has_indexes=has_indexes)
            yield reference.image_of(schema, [*create, "ANALYZE sqlite_schema", size]), ORDINARY


def text_with_views(schema, statement):
    text = statement.template
    for definition in reversed(schema.definitions):
        if definition.name[0] == "v" and definition.name in text:
            text += "; " + definition.statement.template
    return text


def listed_error(schema, statements, finding):
    """A fault by which SQLite refuses a valid statement with some plans."""
    if finding.kind == "wrong error" and "references tables to its right" in str(finding) and any(
            re.search("(RIGHT|FULL) JOIN", text_with_views(schema, s)) for s in statements):
        return "a false error with RIGHT and FULL JOIN"
    return None


def listed_fault(db, schema, statement):
    """The first fault in the manual whose conditions the statement and its plan meet, or None."""
    sql, values = statement.for_sqlite
    text = text_with_views(schema, statement)
    try:
        plan = "\n".join(row[3] for row in db.execute("EXPLAIN QUERY PLAN " + sql, values))
    except sqlite3.Error as error:
        return "OR with a partial index" if " OR " in text and str(error) == "internal query planner error" else None
    version = sqlite3.sqlite_version_info
    has_right_join = re.search("(RIGHT|FULL) JOIN", text)
    has_row_in = re.search(r"\) (NOT )?IN \(SELECT", text)
    is_collated = "COLLATE" in text + str([table.columns for table in schema.tables_behind(statement.tables)])
    uses_partial_index = any(re.search(r"INDEX %s\b" % d.name, plan) and " WHERE " in d.statement.template
                             for d in schema.definitions)
    faults = {
        "LIKE in an outer join": re.search(" (LIKE|GLOB) ", text) and re.search(
            r">\? AND .+<\?\)" + ("" if has_right_join else " LEFT-JOIN"), plan),
        "a write that reads its table": version < (3, 46) and re.search("UPDATE t|DELETE", text) and len(re.findall(
            r"%s\b(?!\.)" % statement.written_table, text)) > 1,
        "IN with a descending index": (version < (3, 54) or has_row_in) and any(
            db.execute("SELECT desc FROM pragma_index_xinfo(?)", [index]).fetchone()[0]
            for index in re.findall(r"USING INDEX (i\d+) FOR IN-OPERATOR", plan)),
        "a row value with NOT IN": version < (3, 54) and "NOT " in text and "FOR IN-OPERATOR" in plan and has_row_in,
        "IN in a LEFT JOIN": (3, 41) <= version < (3, 54) and " IN (" in text and re.search(
            r"=\? AND .+=\?.*" + ("" if has_right_join else "LEFT-JOIN"), plan),
        "a row value with IN": (3, 41) <= version < (3, 54) and ") IN (" in text and "=? AND rowid=?" in plan,
        "RIGHT and FULL JOIN": version < (3, 54) and has_right_join and (uses_partial_index or re.search(
            r"USING|NATURAL|UNION ALL|IN \(VALUES|\) ([<>=]+|IN) \(", text)),
        "a view's subquery": version < (3, 46) and "LEFT-JOIN" in plan and re.search(r" c\d, \(SELECT", text),
        "COLLATE on the right side": re.search(r"IN \(SELECT [^()]* COLLATE", text),
        "numbers as text": version < (3, 54) and re.search(r"(DISTINCT| BY) [^()]*\.[ux]\b", text) and re.search(
            r"\.[ux] (=|IS) (\w+\.|CAST)|(\.\w+|\)) (=|IS) \w+\.[ux]\b", text),
        "different collations": version < (3, 54) and is_collated and re.search(
            r"\.[stx]( COLLATE \w+)? (=|IS) \w+\.|\.\w+ (=|IS) \w+\.[stx]|USING \([sx]|NATURAL", text),
    }
    return next((name for name, applies in faults.items() if applies), None)
