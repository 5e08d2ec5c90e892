"""Superset's engine spec for grizzly:// URLs. Superset finds it by its entry point."""
from superset.db_engine_specs.sqlite import SqliteEngineSpec
from superset.sql.parse import SQLGLOT_DIALECTS


class GrizzlyEngineSpec(SqliteEngineSpec):
    engine = "grizzly"
    engine_name = "Grizzly"
    sqlalchemy_uri_placeholder = "grizzly://:TOKEN@host:8080"
    disable_ssh_tunneling = False  # The base class disables it because a file has no host.


# Superset parses each query to check its tables and to add a limit. Its generic parser misreads SQLite's SQL.
SQLGLOT_DIALECTS.setdefault(GrizzlyEngineSpec.engine, SQLGLOT_DIALECTS[SqliteEngineSpec.engine])
