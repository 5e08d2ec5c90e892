"""What a cluster can do. Django's SQLite backend would ask the client's SQLite library, which executes nothing here."""
from __future__ import annotations

import functools
from typing import Any

import django
from django.db.backends.sqlite3 import features

from .settings import has_isolation_level

OLDEST_SERVER_SQLITE = (3, 40, 0)


class DatabaseFeatures(features.DatabaseFeatures):
    # Every server has these, so they need no request.
    can_alter_table_drop_column = True
    can_alter_table_rename_column = True
    can_return_columns_from_insert = True
    requires_compound_order_by_subquery = False
    supports_aggregate_filter_clause = True
    supports_atomic_references_rename = True
    supports_frame_range_fixed_distance = True
    supports_json_field = True
    supports_order_by_nulls_modifier = True
    supports_over_clause = True
    supports_update_conflicts = True
    supports_update_conflicts_with_target = True

    # The server accepts more. Django uses this only to size batches, and larger ones could exceed a request's limit.
    max_query_params = 999

    can_clone_databases = False
    test_db_allows_multiple_connections = True

    def __init__(self, connection: Any) -> None:
        super().__init__(connection)
        # With these features, Django refuses calls that it ignores on SQLite, and other packages choose other queries.
        # So a project without an isolation level does not get them; see compiler.py.
        has_level = has_isolation_level(connection.settings_dict)
        self.has_select_for_update = has_level
        self.has_select_for_update_nowait = has_level
        self.has_select_for_update_skip_locked = has_level
        self.has_select_for_update_of = has_level
        self.has_select_for_no_key_update = has_level

    @functools.cached_property
    def supports_aggregate_order_by_clause(self) -> bool:
        return bool(self.connection.get_database_version() >= (3, 44))

    @functools.cached_property
    def django_test_skips(self) -> dict[str, Any]:
        """Only Django's own test suite reads this."""
        skips = dict(super().django_test_skips)
        if django.VERSION >= (5, 2) and self.connection.get_database_version() < (3, 47):
            skips["The server's SQLite is older than 3.47, and cannot escape a double quote in a JSON path."] = {
                "model_fields.test_jsonfield.TestQuerying.test_lookups_special_chars_double_quotes"}
        return skips
