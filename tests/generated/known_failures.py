"""Faults of Grizzly that are not mended yet. The test counts them instead of failing. Remove each with its fix."""
import re

from generated.case import REMOTE_PLACES


def known_failure(case, finding):
    schema = case.schema
    statements = [(script, statement) for script in case.scripts for statement in script.statements]
    federated = [(script, s) for script, s in statements if schema.places_of(s.tables) & REMOTE_PLACES]
    error = getattr(finding.actual, "error", None) or ""
    failures = {
        "INSERT … SELECT with a remote table reads local tables in an older snapshot":
            finding.kind.startswith("no serial order") and any(
                len(script.statements) == 1 and re.match(r"(INSERT|REPLACE) .* SELECT", s.template)
                for script, s in federated),
        "a stream's statement with a remote table does not see temporary tables": any(
            script.is_on_stream and s.tables & script.temporary_tables for script, s in federated),
    }
    return next((name for name, applies in failures.items() if applies), None)
