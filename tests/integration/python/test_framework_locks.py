"""Isolation levels and row locks in Django and SQLAlchemy: the checks in tests/clients/locks."""
import os

from support import tokens
from support.driver import url_of
from support.group import Group
from support.harness import scenario
from support.python_tools import need_python, run_python

SHORT_TURN = {"query": {"turn_ms": 300}}
READ_COMMITTED = "READ COMMITTED"

EVERY_LEVEL = ("an_order_is_charged_once", "sixteen_threads_count_in_order", "a_row_is_a_mutex_without_a_write",
               "a_lock_is_refused_only_with_a_level", "only_a_level_changes_the_framework", "each_form_locks_its_rows")
WRITE_LOCK_WAITER = "a_waiter_for_the_write_lock_stops_nobody"
ADVISORY_LOCKS = ("nowait_and_skip_locked_still_wait", "a_writer_passes_an_advisory_lock",
                  "unusual_forms_are_not_refused")
FULL_LOCKS = ("four_workers_share_eight_jobs", "nowait_fails_only_its_statement", "a_writer_waits_for_the_lock")
LATE_BEGIN = ("readers_do_not_wait_for_readers", "a_program_does_not_wait_for_itself",
              "savepoints_work_before_and_after_the_first_write", "a_large_read_goes_on_after_the_first_write",
              "only_a_pragma_of_the_transaction_begins_it")
DJANGO = ("a_lock_begins_a_manual_transaction", "update_or_create_makes_one_row")
SQLALCHEMY = ("the_pool_and_the_cache_keep_levels_apart",)
CASES = {
    "django": ("django", ""),
    "django_serializable": ("django", "serializable"),
    "django_read_committed": ("django", READ_COMMITTED),
    "sqlalchemy": ("sqlalchemy", ""),
    "sqlalchemy_read_committed": ("sqlalchemy", READ_COMMITTED),
    "asyncio_read_committed": ("asyncio", READ_COMMITTED)}


def check(c, framework, level, *names, **variables):
    run_python(c, "-B", os.path.join(c.ctx.source_dir, "tests/clients/locks/run.py"), framework, level, *names,
               **variables)


def check_all(c, framework, level, *names, **variables):
    check(c, framework, level, *names,
          *(LATE_BEGIN if level == READ_COMMITTED else ["plain_reads_are_serializable"]),
          *(FULL_LOCKS if level else ADVISORY_LOCKS),
          *(DJANGO if framework == "django" else SQLALCHEMY),
          *EVERY_LEVEL, READ_TOKEN=tokens.add(c, "reader", "read"), **variables)


def all_cases_but(*names):
    return [name for name in CASES if name not in names]


@scenario(timeout_s=120, replicas=0, settings=SHORT_TURN, cases=CASES)
def a_lock_has_one_holder_in(c, framework, level):
    check_all(c, framework, level, WRITE_LOCK_WAITER)


@scenario(timeout_s=120, replicas=0, settings=SHORT_TURN, long=["sqlalchemy"], cases={
    "django": ("django", "/read-committed/"), "sqlalchemy": ("sqlalchemy", "/read-committed/"),
    "asyncio": ("asyncio", "/read-committed")})
def the_path_implies_the_level_in(c, framework, path):
    check(c, framework, path, "the_path_sets_the_level", *LATE_BEGIN, *FULL_LOCKS, *EVERY_LEVEL, WRITE_LOCK_WAITER,
          READ_TOKEN=tokens.add(c, "reader", "read"))


@scenario(timeout_s=120, start=False, cases=CASES, long=all_cases_but("django_read_committed"))
def a_group_with_claims_does_the_same_in(ctx, framework, level):
    need_python(ctx)
    g = Group(ctx, settings={"query": {**SHORT_TURN["query"], "group_claims": True}})
    check_all(g[2 if level == READ_COMMITTED else 1], framework, level, ROWS_URL=url_of(g[1]))


@scenario(timeout_s=120, start=False)
def in_a_group_a_waiter_for_the_write_lock_stops_no_advisory_lock(ctx):
    """A group ignores PRAGMA grizzly_turn_ms, so it needs the setting. Full locks do queue behind the waiter."""
    need_python(ctx)
    g = Group(ctx, settings={"query": {"turn_ms": 20000, "group_claims": True}})
    check(g[2], "django", "", WRITE_LOCK_WAITER, ROWS_URL=url_of(g[1]))


@scenario(timeout_s=120, start=False, cases=CASES, long=all_cases_but("sqlalchemy"))
def a_group_with_key_locks_has_one_holder_in(ctx, framework, level):
    need_python(ctx)
    names = ["an_order_is_charged_once", "a_row_is_a_mutex_without_a_write", "a_lock_is_refused_only_with_a_level"]
    names += ["skip_locked_needs_group_claims", "a_writer_waits_for_the_lock"] if level else ADVISORY_LOCKS
    names += LATE_BEGIN if level == READ_COMMITTED else ()
    c = Group(ctx, settings=SHORT_TURN)[1]
    check(c, framework, level, *names, READ_TOKEN=tokens.add(c, "reader", "read"))
