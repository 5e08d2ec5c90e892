"""Recognises the differences that SQL leaves undefined. A fault of SQLite fails the test like one of Grizzly."""
import dataclasses

from generated import reference
from generated.case import Finding
from generated.reference import ORDINARY, SIMPLE

UNDEFINED = "undefined: the result depends on the order of a scan"
UNDEFINED_ERROR = "undefined: SQLite raises the error for a value that no row has"
UNDEFINED_ORDER = "undefined: with its indexes, plain SQLite loses that order or subtype too"

REVERSED = SIMPLE._replace(pragmas=SIMPLE.pragmas + "; PRAGMA reverse_unordered_selects = ON")
# With `j = 'a'` in WHERE, SQLite may evaluate json_extract(j, …) for that constant, although no row has it.
WITHOUT_CONSTANT_PROPAGATION = SIMPLE._replace(off=SIMPLE.off | 0x8000)


def results(executed, schema, image, planner):
    """All that SQLite gives for these scripts, in a comparable form."""
    found = []
    for script, _ in executed:
        outcomes, image = reference.run(image, script, planner)
        found += [(bool(o.error), s.normalized(o.rows), o.changes) for s, o in zip(script.statements, outcomes)]
    return found, [sorted(map(repr, rows)) for rows in reference.contents(image, schema).values()]


def without_other_sorted_reads(executed, finding):
    """Omits the reads, except the finding's, that rely on a subquery's order. Another plan may lose that order."""
    def keeps(s):
        return finding.statement in (None, s) or not s.relies_on_plan or s.written_table

    return [e._replace(script=dataclasses.replace(e.script, statements=tuple(filter(keeps, e.script.statements))),
                       outcomes=[o for s, o in zip(e.script.statements, e.outcomes) if keeps(s)]) for e in executed]


def agrees(checker, case, image, planner):
    try:
        checker.serial_result(case.schema, image, planner)
    except Finding:
        return False
    return True


def indexed_images(schema, statistics):
    """statistics: SQL that gives SQLite those of the nodes."""
    create = schema.create(has_places=False)
    yield reference.image_of(schema, create)
    if statistics:
        yield reference.image_of(schema, create + statistics)


def loses_inner_order(checker, case, finding):
    """Whether plain SQLite's indexes change a result that relies on a subquery's order. Other reads do not count."""
    executed = without_other_sorted_reads(checker.executed, finding)
    if not any(s.relies_on_plan for script, _ in executed for s in script.statements):
        return False
    expected = results(executed, case.schema, checker.image, SIMPLE)
    return any(results(executed, case.schema, image, ORDINARY) != expected
               for image in indexed_images(case.schema, checker.sites.statistics(case.schema)))


def excuse(checker, case, finding):
    """Why the checker's last finding does not fail the test, or None."""
    if not finding.kind.startswith(("wrong", "no serial")):
        return None
    arguments = checker.executed, case.schema, checker.image
    if results(*arguments, SIMPLE) != results(*arguments, REVERSED):
        return UNDEFINED
    if finding.kind != "wrong error" and loses_inner_order(checker, case, finding):
        return UNDEFINED_ORDER
    if finding.kind == "wrong error" and agrees(checker, case, checker.image, WITHOUT_CONSTANT_PROPAGATION):
        return UNDEFINED_ERROR
    return None
