"""Runs the tasks of tests/chaos/invariants.py in threads. tests/chaos/client_processes.py describes the messages."""
import concurrent.futures
import importlib
import json
import sys
import threading
import types

import grizzlydb

THREADS = 64

printing = threading.Lock()
releases = {}


def tell(**message):
    with printing:
        print(json.dumps(message), flush=True)


def causes(error):
    while error is not None:
        yield error
        error = error.__cause__ or error.__context__


def run(client, task):
    def hold():
        if task.holds:
            tell(id=task.id, event="held")
            releases[task.id].wait()

    try:
        tell(id=task.id, event="ok", value=getattr(client, task.action)(task, hold), reports=task.reports)
    except Exception as error:
        # Like an application, it looks only at the driver's exception that the framework has wrapped.
        is_unknown = any(isinstance(e, grizzlydb.OutcomeUnknown) for e in (error, error.__cause__))
        text = "; ".join("%s %s: %s" % (type(e).__name__, getattr(e, "error_code", ""), e) for e in causes(error))
        tell(id=task.id, event="info" if is_unknown else "fail", error=text, reports=task.reports)


def main():
    clients = {name: importlib.import_module("with_" + name).Client(url)
               for name, url in json.loads(sys.argv[1]).items()}
    pool = concurrent.futures.ThreadPoolExecutor(THREADS)
    tell(event="ready")
    for message in map(json.loads, sys.stdin):
        if "release" in message:
            releases[message["release"]].set()
            continue
        task = types.SimpleNamespace(**message, reports=[])
        if task.holds:
            releases[task.id] = threading.Event()
        pool.submit(run, clients[task.client], task)


if __name__ == "__main__":
    main()
