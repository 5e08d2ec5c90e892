"""Isolation levels and row locks in Django and SQLAlchemy: the checks in tests/clients/locks."""
import os

from support import tokens
from support.claims import PATIENT
from support.group import Group
from support.harness import scenario
from support.python_tools import need_python, run_python

SHORT_TURN = {"query": {"turn_ms": 300}}
READ_COMMITTED = "READ COMMITTED"

EVERY_LEVEL = ("an_order_is_charged_once", "sixteen_threads_count_in_order", "a_row_is_a_mutex_without_a_write",
               "a_waiter_for_the_write_lock_stops_nobody", "a_lock_is_refused_only_with_a_level",
               "only_a_level_changes_the_framework", "each_form_locks_its_rows")
ADVISORY_LOCKS = ("nowait_and_skip_locked_still_wait", "a_writer_passes_an_advisory_lock",
                  "unusual_forms_are_not_refused")
FULL_LOCKS = ("four_workers_share_eight_jobs", "nowait_fails_only_its_statement", "a_writer_waits_for_the_lock")
LATE_BEGIN = ("readers_do_not_wait_for_readers", "a_program_does_not_wait_for_itself",
              "savepoints_work_before_and_after_the_first_write", "a_large_read_goes_on_after_the_first_write",
              "only_a_pragma_of_the_transaction_begins_it")
DJANGO = ("a_lock_begins_a_manual_transaction", "update_or_create_makes_one_row")
SQLALCHEMY = ("the_pool_and_the_cache_keep_levels_apart",)


def check(c, framework, level, *names, **variables):
    run_python(c, "-B", os.path.join(c.ctx.source_dir, "tests/clients/locks/run.py"), framework, level, *names,
               **variables)


@scenario(timeout_s=120, replicas=0, settings=SHORT_TURN, cases={
    "django": ("django", ""),
    "django_serializable": ("django", "serializable"),
    "django_read_committed": ("django", READ_COMMITTED),
    "sqlalchemy": ("sqlalchemy", ""),
    "sqlalchemy_read_committed": ("sqlalchemy", READ_COMMITTED),
    "asyncio_read_committed": ("asyncio", READ_COMMITTED)})
def a_lock_has_one_holder_in(c, framework, level):
    check(c, framework, level,
          *(LATE_BEGIN if level == READ_COMMITTED else ["plain_reads_are_serializable"]),
          *(FULL_LOCKS if level else ADVISORY_LOCKS),
          *(DJANGO if framework == "django" else SQLALCHEMY),
          *EVERY_LEVEL, READ_TOKEN=tokens.add(c, "reader", "read"))


@scenario(timeout_s=120, start=False, cases={name: (name,) for name in ("django", "sqlalchemy")}, long=["sqlalchemy"])
def a_group_has_read_committed_but_no_locks_in(ctx, framework):
    need_python(ctx)
    c = Group(ctx, settings={"query": PATIENT})[2]
    check(c, framework, READ_COMMITTED, *LATE_BEGIN, "a_server_without_locks_is_refused_only_with_a_level")
    check(c, framework, "", "a_server_without_locks_is_refused_only_with_a_level")
