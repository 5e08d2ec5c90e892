"""Tells Grizzly's faults from those of SQLite."""
import copy
import dataclasses

from generated import reference, sqlite_faults
from generated.case import Finding

UNDEFINED = "undefined: the result depends on the order of a scan"
UNDEFINED_ERROR = "undefined: SQLite raises the error for a value that no row has"
UNDEFINED_ORDER = "undefined: with its indexes, plain SQLite loses the order of that subquery too"


def results(executed, schema, image, planner):
    """All that SQLite gives for these scripts, in a comparable form."""
    found = []
    for script, _ in executed:
        outcomes, image = reference.run(image, script, planner)
        found += [(bool(o.error), s.normalized(o.rows), o.changes) for s, o in zip(script.statements, outcomes)]
    return found, [sorted(map(repr, rows)) for rows in reference.contents(image, schema).values()]


def listed_fault(checker, case, finding, image, planner):
    for script, _ in checker.executed:
        with reference.connect(image, planner) as db:
            for statement in script.statements:
                is_suspect = finding.statement in (None, statement) or statement.written_table
                if is_suspect and (fault := sqlite_faults.listed_fault(db, case.schema, statement)):
                    return fault
                if statement.template.startswith("CREATE TEMP"):
                    reference.outcome_of(db, statement)
    return None


def without_other_sorted_reads(executed, finding):
    """Omits the reads, except the finding's, that rely on a subquery's order. Another plan may lose that order."""
    def keeps(s):
        return finding.statement in (None, s) or not s.relies_on_inner_order or s.written_table

    return [e._replace(script=dataclasses.replace(e.script, statements=tuple(filter(keeps, e.script.statements))),
                       outcomes=[o for s, o in zip(e.script.statements, e.outcomes) if keeps(s)]) for e in executed]


def agrees(checker, case, image, planner):
    try:
        checker.serial_result(case.schema, image, planner)
    except Finding:
        return False
    return True


def fault_of_sqlite(checker, case, finding):
    """A listed fault by which plain SQLite, with some plan, gives the same results as Grizzly."""
    checker = copy.copy(checker)
    checker.executed = without_other_sorted_reads(checker.executed, finding)
    for image, planner in sqlite_faults.other_plans(case.schema, checker.sites.statistics(case.schema)):
        if not agrees(checker, case, image, planner):
            continue
        fault = listed_fault(checker, case, finding, image, planner) or listed_fault(
            checker, case, finding, checker.image, reference.SIMPLE)
        if fault:
            return "a listed fault of SQLite: " + fault
        finding.kind = "a fault of SQLite that the manual does not list"
    return None


def loses_inner_order(checker, case, finding):
    """Whether plain SQLite's indexes change a result that relies on a subquery's order. Other reads do not count."""
    executed = without_other_sorted_reads(checker.executed, finding)
    if not any(s.relies_on_inner_order for script, _ in executed for s in script.statements):
        return False
    expected = results(executed, case.schema, checker.image, reference.SIMPLE)
    return any(results(executed, case.schema, *plan) != expected
               for plan in sqlite_faults.local_plans(case.schema, checker.sites.statistics(case.schema)))


def excuse(checker, case, finding):
    """Why the checker's last finding does not fail the test, or None."""
    if not finding.kind.startswith(("wrong", "no serial")):
        return None
    if fault := sqlite_faults.listed_error(case.schema, [s for c in case.scripts for s in c.statements], finding):
        return "a listed fault of SQLite: " + fault
    arguments = checker.executed, case.schema, checker.image
    if results(*arguments, reference.SIMPLE) != results(*arguments, sqlite_faults.REVERSED):
        return UNDEFINED
    if finding.kind != "wrong error" and loses_inner_order(checker, case, finding):
        return UNDEFINED_ORDER
    planner = sqlite_faults.WITHOUT_CONSTANT_PROPAGATION
    if finding.kind == "wrong error" and agrees(checker, case, checker.image, planner):
        return UNDEFINED_ERROR
    return fault_of_sqlite(checker, case, finding)
