"""Long writes: a Django site changes a large table while its visitors write that table and others."""
import functools
import json
import os

from support.harness import Context, scenario
from support.long_writes import outcomes, start
from support.python_tools import need_python, run_python, visit_site

ROWS = 60000


@scenario(start=False, timeout_s=180, long=True, cases={
    "parallel": ("/parallel/", False),
    "parallel_atomic": ("/parallel/", True),
    "read_committed": ("/read-committed/", False),
    "read_committed_atomic": ("/read-committed/", True)})
def long_writes_are_adopted_and_no_request_fails(ctx: Context, path: str, is_atomic: bool) -> None:
    need_python(ctx)
    c = start(ctx, 0)
    program = os.path.join(ctx.source_dir, "tests/clients/django/busy_site.py")
    options = {"path": path, "is_atomic": is_atomic}

    def run_task(name: str) -> None:
        before = outcomes(c)
        run_python(c, "-B", program, json.dumps(options), name, ROWS)
        assert (outcomes(c) - before)["adopted"] > 0, (name, outcomes(c) - before)

    tasks = [functools.partial(run_task, name) for name in ("bulk_create", "update", "delete")]
    visits = visit_site(c, program, options, tasks)
    assert [number for number, in c.query("SELECT number FROM forum_visit ORDER BY 1").rows] == visits
    assert c.query("SELECT visit FROM forum_post ORDER BY 1").rows == [[n] for n in visits if n % 8 == 0]
    assert c.query("SELECT sum(visits) FROM forum_author").value == len(visits)
    c.check_integrity()
