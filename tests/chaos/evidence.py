"""Collects a run's evidence in its scratch directory, and keeps it if the run has failed."""
import json
import os
import pathlib
import shutil

from findings import CRASH
from support.harness import new_evidence_directory

HISTORY, FAULTS, FINAL_ROWS, REASON = "history.jsonl", "faults.txt", "final-rows.jsonl", "reason.txt"
WRITES = "writes.jsonl"  # the outcomes of a group's transfers and inserts
STATUS = "status.jsonl"  # what the supervisors have said during the run


def append(ctx, name, line):
    with open(os.path.join(ctx.directory, name), "a") as f:
        f.write(line + "\n")


def append_json(ctx, name, **fields):
    append(ctx, name, json.dumps(fields))


def conclude(ctx, findings, name, command, parent=None):
    """Checks the logs, and reports a failed run. Its evidence goes to a new directory in parent."""
    with findings.during("the logs"):
        crash = ctx.find_crash()
        if crash:
            findings.add(CRASH, crash)
    if not findings.found:
        return
    place = new_evidence_directory(parent or os.path.join(ctx.build_dir, "chaos-failures"), name)
    records = [os.path.join(ctx.directory, record) for record in (HISTORY, WRITES, STATUS, FAULTS, FINAL_ROWS)]
    for path in filter(os.path.exists, records + ctx.logs()):
        with findings.during("keeping the evidence"):
            shutil.copy(path, os.path.join(place, ctx.log_name(path)))
    print(findings.summary(name, command, place), flush=True)
    pathlib.Path(place, REASON).write_text(findings.reason(name, command, place) + "\n")
