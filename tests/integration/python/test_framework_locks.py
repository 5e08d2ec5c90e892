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
PLAIN_READS = ("readers_do_not_wait_for_readers", "a_program_does_not_wait_for_itself",
               "savepoints_work_before_and_after_the_first_write", "a_large_read_goes_on_after_the_first_write")
DJANGO = ("a_lock_begins_a_manual_transaction", "update_or_create_makes_one_row")
SQLALCHEMY = ("the_pool_and_the_cache_keep_levels_apart",)
CASES = {
    "django": ("django", "/parallel/", ""),
    "django_serializable": ("django", "/parallel/", "serializable"),
    "django_read_committed": ("django", "", READ_COMMITTED),
    "sqlalchemy": ("sqlalchemy", "/parallel/", ""),
    "sqlalchemy_read_committed": ("sqlalchemy", "", READ_COMMITTED),
    "asyncio_read_committed": ("asyncio", "/parallel/", READ_COMMITTED)}
FRAMEWORKS = {name: (name,) for name in ("django", "sqlalchemy", "asyncio")}


def check(c, framework, path, level, *names, **variables):
    run_python(c, "-B", os.path.join(c.ctx.source_dir, "tests/clients/locks/run.py"), framework, path, level, *names,
               READ_TOKEN=tokens.add(c, "reader", "read"), **variables)


@scenario(timeout_s=120, replicas=0, settings=SHORT_TURN, cases=FRAMEWORKS, long=["asyncio"])
def by_default_a_lock_is_the_write_lock_in(c, framework):
    check(c, framework, "", "", "a_slow_job_keeps_the_write_lock", "no_locked_update_fails",
          "unusual_forms_are_not_refused", "a_lock_is_refused_only_with_a_level", "only_a_level_changes_the_framework",
          "plain_reads_are_serializable")


@scenario(timeout_s=120, replicas=0, settings=SHORT_TURN, cases=CASES)
def a_lock_has_one_holder_in(c, framework, path, level):
    check(c, framework, path, level, WRITE_LOCK_WAITER, *EVERY_LEVEL,
          *(PLAIN_READS if level == READ_COMMITTED else ["plain_reads_are_serializable"]),
          *(FULL_LOCKS if level else ADVISORY_LOCKS), *(DJANGO if framework == "django" else SQLALCHEMY))


@scenario(timeout_s=120, replicas=0, settings=SHORT_TURN, cases=FRAMEWORKS, long=["sqlalchemy"])
def the_path_implies_the_level_in(c, framework):
    check(c, framework, "/read-committed/", "", "the_path_sets_the_level", *PLAIN_READS, *FULL_LOCKS, *EVERY_LEVEL,
          WRITE_LOCK_WAITER)


@scenario(timeout_s=120, start=False, cases=CASES, long=sorted(CASES.keys() - {"django_read_committed"}))
def a_group_has_the_same_locks_in(ctx, framework, path, level):
    need_python(ctx)
    g = Group(ctx, settings=SHORT_TURN)
    check(g[2 if level == READ_COMMITTED else 1], framework, path, level, *EVERY_LEVEL, "plain_reads_are_serializable",
          *(FULL_LOCKS if level else ADVISORY_LOCKS), *(DJANGO if framework == "django" else ()), ROWS_URL=url_of(g[1]))


@scenario(timeout_s=120, start=False, cases=FRAMEWORKS, long=["sqlalchemy", "asyncio"])
def a_group_has_one_holder_by_default_in(ctx, framework):
    need_python(ctx)
    g = Group(ctx, settings=SHORT_TURN)
    check(g[2], framework, "", "", "a_slow_job_keeps_the_write_lock", "no_locked_update_fails",
          "unusual_forms_are_not_refused", ROWS_URL=url_of(g[1]))


@scenario(timeout_s=120, start=False)
def in_a_group_a_waiter_for_the_write_lock_stops_no_advisory_lock(ctx):
    """A group ignores PRAGMA grizzly_turn_ms, so it needs the setting. Full locks do queue behind the waiter."""
    need_python(ctx)
    g = Group(ctx, settings={"query": {"turn_ms": 20000}})
    check(g[2], "django", "/parallel/", "", WRITE_LOCK_WAITER, ROWS_URL=url_of(g[1]))
