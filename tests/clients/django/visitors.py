"""Visits a site in several threads, and never retries a request. support/python_tools.py has the other side."""
import concurrent.futures
import datetime
import itertools
import json
import sys
import threading
import traceback
from collections.abc import Callable

from django.test import Client

THREADS = 4


def run(visit: Callable[[Client, int], None]) -> None:
    """For each line of input, it prints a line once more visits have ended. At the end it prints the numbers of the
    successful visits, and the errors."""
    visits: list[int] = []
    errors: list[str] = []
    numbers, stopping, served = itertools.count(), threading.Event(), threading.Event()

    def keep_visiting() -> None:
        client = Client()
        while not stopping.is_set():
            number = next(numbers)
            try:
                visit(client, number)
                visits.append(number)
            except Exception:
                errors.append(f"{datetime.datetime.now(datetime.timezone.utc):%T.%f} {traceback.format_exc()}")
            served.set()

    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        visitors = [pool.submit(keep_visiting) for _ in range(THREADS)]
        for _ in sys.stdin:
            for _ in range(3 * THREADS):
                served.clear()
                served.wait()
            print("served", flush=True)
        stopping.set()
    for visitor in visitors:
        visitor.result()
    print(json.dumps({"visits": sorted(visits), "errors": errors}))
