"""Asks Grizzly which path a statement with a remote or partitioned table takes."""
import re

from generated.case import AUTOCOMMIT, PLAIN_URL, REMOTE_PLACES, Script
from generated.sessions import open_session
from support.plans import FEDERATED, PARTITIONS, reason_in

# Any other token is a name or begins an expression.
KEYWORDS = re.compile(r"COLLATE|OVER|WINDOW|UNION|EXCEPT|INTERSECT|RIGHT|FULL|OR|IN|BETWEEN|DISTINCT|USING|NATURAL|IS"
                      r"|MIN|MAX|NULLIF|RANDOM|RANDOMBLOB|CHANGES|LAST_INSERT_ROWID|[,(<>=!]+", re.IGNORECASE)


def kind_of(reason):
    word = re.match(r"\w+|[<>=!]+|.", reason, re.DOTALL)[0]
    return word.upper() if KEYWORDS.fullmatch(word) else "another token"


def explain(checker, statement):
    sql, values = statement.for_grizzly(checker.prefixes)
    return (FEDERATED if checker.schema.places_of(statement.tables) & REMOTE_PLACES else PARTITIONS) + sql, values


def find(checker, statements):
    """The kind of token that keeps each statement off the list. It omits those that are plain, sent whole, or fail."""
    with open_session(checker.home, Script(PLAIN_URL, AUTOCOMMIT)) as session:
        plans = session.pipeline([explain(checker, statement) for statement in statements])
    return [kind_of(reason) for plan in plans if (reason := reason_in(plan.columns, plan.rows))]
