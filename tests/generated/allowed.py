"""The refusals and differences that the manual states. Each is allowed only under the manual's conditions."""
import re

from generated.application import SECRET_TABLE
from generated.calls import LOG
from generated.case import REMOTE_PLACES, REQUEST, TRANSACTION
from generated.schema import GROUP, PARTITIONED, REFERENCE, REMOTE_GROUP

GROUP_REFUSAL = "%s|no such table: .* a group's transactions"  # The second message is for a quoted name.
INVALID_COLUMN = "generated column|no such column|has no column named|duplicate column name"
FOREIGN_TABLE_ERROR = "may name tables of that node only"
RANDOM_LOOKUP = re.compile(r"= (iif\()?random\(")
RANDOM_ERROR, COLLATION_ERROR = NOT_PLAIN_ERRORS = "AS MATERIALIZED", "cannot take the collation"
GROUP_PLACES = {PARTITIONED, REMOTE_GROUP}


def first_match(error, rules):
    return next((name for name, (pattern, applies) in rules.items() if applies and re.search(pattern, error)), None)


def mixes_collations(schema, text):
    """Whether a rowid may meet an operand that is not BINARY, where SQLite takes the first collation that it finds."""
    views = [view.statement.template for view in schema.definitions if re.search(r"\b%s\b" % view.name, text)]
    text = " ".join([text, *views])
    declarations = [declaration for table in schema.tables for declaration in table.columns.values()]
    return (re.search(r"UNION|EXCEPT|INTERSECT|\b(min|max|nullif|CAST)\(|\([-+~] ", text) and
            any("COLLATE" in sql for sql in (text, *declarations)))


def refusal(case, script, statements, error):
    """The rule by which these statements of one request may fail with this error, or None."""
    schema = case.schema
    tables = set().union(*(statement.tables for statement in statements))
    places = schema.places_of(tables)
    is_federated = places & REMOTE_PLACES
    is_distant = is_federated or PARTITIONED in places
    written = {statement.written_table for statement in statements} - {None}
    written_places = schema.places_of(written)
    text = " ".join(statement.template for statement in statements)
    is_single_table = not re.search(r"JOIN|, [tv]\d|\(SELECT.*FOR", text.partition("SELECT a")[2])
    return first_match(error, {
        # roles.md
        "a role without the right": ('the role "app"', script.has_role and SECRET_TABLE in tables),
        "a role with a remote table": ('the role "app"', script.has_role and is_federated),
        # federation.md
        "a remote write in a transaction": ("changed in an open transaction", script.form == TRANSACTION and
                                            written_places & REMOTE_PLACES),
        "a remote write that reads another cluster": (FOREIGN_TABLE_ERROR, len(places) > 1 and
                                                      written_places & REMOTE_PLACES),
        # federation-rules.md
        "a lookup by a random value": (RANDOM_ERROR, is_distant and RANDOM_LOOKUP.search(text)),
        "a rowid beside another collation": (COLLATION_ERROR, is_distant and mixes_collations(schema, text)),
        # partitioning-rules.md
        "a remote table in a group": (GROUP_REFUSAL % "with host:port@table runs in one partition", is_federated and (
            PARTITIONED in places or REFERENCE in written_places or "CREATE" in text)),
        "a remote table in a group's transaction": (GROUP_REFUSAL % "transaction of a group", is_federated and
                                                    script.form == TRANSACTION and schema.home == GROUP),
        "an UPDATE or DELETE with LIMIT in a group": ("DELETE with LIMIT", written_places & GROUP_PLACES and any(
            re.match(r"(UPDATE|DELETE).* LIMIT [^()]*$", statement.template) for statement in statements)),
        "a temporary and a partitioned table": ("temporary tables cannot use partitioned", script.temporary_tables and
                                                PARTITIONED in schema.places_of(script.tables)),
        "a temporary table and a counter in a write to a reference table": (
            "cannot read a temporary table", LOG in written and schema.table(LOG).place == REFERENCE),
        # lock-rules.md
        "FOR UPDATE with a remote table": ("FOR UPDATE cannot be used", is_federated and script.locks),
        "NOWAIT": (r"\(locked\)", "NOWAIT" in text and script is not case.scripts[0]),
        "SKIP LOCKED with a join or subquery": ("SKIP LOCKED cannot be used with", not is_single_table),
    })


def abort(case, script, error):
    """The reason for which the whole transaction may fail with this error, or None."""
    # The write lock gives no replay values, and neither does another cluster that evaluates the source of an INSERT.
    has_other_clusters = case.schema.home == GROUP or case.schema.places_of(script.tables) & REMOTE_PLACES
    selects_elsewhere = has_other_clusters and any(" SELECT " in s.template for s in script.statements)
    lacks_replay_value = script.statements[-1].shows_random and (script.temporary_tables or selects_elsewhere)
    return first_match(error, {
        "a replay with other random values": ("another result|lock_lost", script.kill_before and lacks_replay_value),
        "a conflict": ("SQLITE_BUSY", script.form == TRANSACTION and len(case.scripts) > 1 and not script.locks),
    })


def ends_transaction(statement, outcome):
    return " OR ROLLBACK " in statement.template and "constraint failed" in (outcome.error or "")


def is_listed_difference(difference, script, statement, expected, actual):
    if difference == "error" and script.form == REQUEST and re.search(INVALID_COLUMN, actual.error or ""):
        return expected.error and script.statements[1:]  # A group prepares all statements before it runs the first.
    if difference == "error" and FOREIGN_TABLE_ERROR in (actual.error or ""):
        # The name of an invalid CTE is that of a local table.
        return "syntax error" in (expected.error or "") and "WITH" in statement.template
    if difference == "error":  # The check of rights comes first, and refuses what it cannot read.
        return expected.error and script.has_role and "rights cannot be checked" in (actual.error or "")
    return False
