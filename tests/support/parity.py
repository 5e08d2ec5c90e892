"""The rule: what works on a cluster works on a group, or is refused with an alternative. This file lists the scenarios
that also run against a group, and the exceptions. A pattern is the beginning of FILE/SCENARIO@group, and may contain *.
"""
import fnmatch

# The scenarios of routes, commands and clients. A minus omits those about one cluster's internals or resources, and
# those whose requests never reach a table.
SELECTED = """
    query/ scripts/ changed_views/ vectors/ typed_rows/ rowid_names/[cq] streaming/streams_ -query/runaway
    like_sqlite/ -like_sqlite/restored -like_sqlite/functions sql_additions/ -sql_additions/a_long -*/*own_tables
    retries/ -retries/*receipts -retries/*oldest -retries/*deposed -retries/*forwarded
    dialects/ -dialects/*memory -dialects/*members dump_and_load/ openapi/ read_port/
    forwarding/answers_of forwarding/failure_midway forwarding/session_writes tracing/each_answer tracing/request_keeps
    clients/ -clients/partitioned -clients/the_preload -clients/*large_values console/reports
    hrana/ -hrana/constraint_errors lost_streams/a_commit lost_streams/batons lost_streams/only reserved_rowids/[aeo]
    transactions/a_deferred transactions/errors transactions/*temporary
    transactions/all_kinds
    shell/ -shell/a_local -shell/frozen import_export/ -import_export/a_large_row -import_export/every_row_once
    tokens/every_role tokens/role_is tokens/forwarding tokens/revoked tokens/token_material tls/every_port
    backup/files backup/only_who backup/curl
    watch/ -watch/endless -watch/*lost_history as_of/ follow/options follow/snapshot follow/followers_survive
    follow_commands/both feed_state/statements capture/a_wrong capture/scripts capture/rows_
    sink_copies/every sink_copies/tables
    rebuilds/ -rebuilds/*in_a_group -rebuilds/*restore -rebuilds/the_notes
    -query/malformed -query/*_bits_are_bad -query/parameter_values -query/*authorization -query/without_the_right
    -query/content_type -query/token_in -query/repeated_keys -query/time_budget -dialects/missing -dialects/mcp_refuses
    -shell/addresses -shell/certificates -shell/terminal -shell/history -shell/typed -shell/broken -shell/temporary
    -shell/path_of -shell/port_of -shell/a_slowly -shell/remote_tables -shell/a_write_without
    -shell/endless -import_export/sql_of_other -import_export/a_bad_sql -import_export/a_failed -import_export/progress
    -import_export/*cut_short -import_export/a_dump_has -shell/a_replay -typed_rows/long_reads -typed_rows/*fail_late
"""

# docs/shard/group-differences.md explains each. A scenario that meets one uses the given kind of table; with None it is
# omitted.
DIFFERENCES = {
    "Refusals": {
        None: """dump_and_load/ vectors/the_nearest rowid_names/ transactions/*temporary watch/random capture/*2000
                 rebuilds/a_rebuild_in rebuilds/a_drop_[ao] rebuilds/*actions""",
        "reference": "watch/[ar] typed_rows/everything_else sql_additions/alter_column rebuilds/ sink_copies/every",
        "ordinary": """*/*vacuum dialects/*stand_alone shell/transaction_of_a_script like_sqlite/same_texts
                       tokens/*kind_of_statement"""},
    "Generated ids": {
        None: "reserved_rowids/other_writes",
        "reference": "query/write_answers query/returning query/*result_each reserved_rowids/ lost_streams/a_commit"},
    "Row order": {"reference": "import_export/a_refused_row"},
    "Isolation": {None: "transactions/all_kinds"},
    "LSNs": {
        None: """openapi/ read_port/ retries/retries_while typed_rows/reads_are_answered watch/only_changed
                 dialects/rqlite_options dialects/*share_their_commits as_of/ follow/options follow/snapshot
                 feed_state/"""},
    "Failed statements": {
        None: "hrana/random_pipelines hrana/cursors hrana/*are_limited transactions/errors lost_streams/only"},
    "Result limits": {},
    "Column types": {},
    "Functions": {"ordinary": "like_sqlite/requests"},
    "Administration": {None: "shell/commands_show scripts/a_dump backup/curl"},
}


def matches(name, patterns):
    return any(fnmatch.fnmatchcase(name + "@group", pattern + "*") for pattern in patterns.split())


def tables_for(name):
    """The kind of table that a scenario prefers in a group, or None if it does not run there."""
    if not matches(name, SELECTED) or matches("-" + name, SELECTED):
        return None
    return next((tables for exceptions in DIFFERENCES.values() for tables, patterns in exceptions.items()
                 if matches(name, patterns)), "partitioned")
