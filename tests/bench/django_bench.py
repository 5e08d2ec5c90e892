"""One Django project on a cluster and on PostgreSQL: bench.py --only django. The project is in django_shop."""
from __future__ import annotations

import contextlib
import itertools
import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterator
from functools import partial
from typing import Any

from bench_cluster import BenchError
from tools import FILL
from workloads.databases import Database, Grizzly, PostgreSQL
from workloads.delay import delayed_port
from workloads.report import Recorder, heading, line, median, ratio, total
from workloads.rounds import CLIENTS, DELAY_S, Figures

BENCH_DIR = pathlib.Path(__file__).resolve().parent
SOURCE_DIR = BENCH_DIR.parents[1]
sys.path.append(str(BENCH_DIR.parent))
from support.python_tools import find_python, package_path  # noqa: E402

POSTGRES, CLUSTER = "PostgreSQL", "cluster"


class Programs:
    """Calls the functions of django_shop in the interpreter that has Django."""

    def __init__(self, work_dir: str) -> None:
        self.python = find_python(SOURCE_DIR)
        if self.python is None:
            raise BenchError("Django is not installed: see tests/support/python_tools.py")
        self.path = os.pathsep.join([package_path(SOURCE_DIR, work_dir), str(BENCH_DIR)])

    @contextlib.contextmanager
    def started(self, setting: dict[str, Any] | None, function: str, *arguments: Any) -> Iterator[Iterator[str]]:
        """Yields the lines of its output. `setting` is Django's for the database."""
        variables = {"PYTHONPATH": self.path} | ({"SHOP_DATABASE": json.dumps(setting)} if setting else {})
        with subprocess.Popen([self.python, "-m", "django_shop", function], env=os.environ | variables, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            with process.stdin:
                json.dump(arguments, process.stdin)
            yield process.stdout
        if process.returncode != 0:
            raise BenchError("%s: exit %d" % (function, process.returncode))

    def call(self, setting: dict[str, Any] | None, function: str, *arguments: Any) -> Any:
        with self.started(setting, function, *arguments) as lines:
            output = "".join(lines)
        return json.loads(output)


class Shop:
    """The project on one database."""

    def __init__(self, programs: Programs, db: Database, port: int) -> None:
        self.programs, self.db, self.port = programs, db, port
        self.seeds = itertools.count()
        self.checkouts, self.first_error = 0, ""
        self.call("data.fill")

    def setting(self, port: int) -> dict[str, Any]:
        if isinstance(self.db, Grizzly):
            return {"ENGINE": "grizzlydb.django", "NAME": "grizzly", "HOST": "http://127.0.0.1:%d/parallel/" % port,
                    "PASSWORD": self.db.clusters[0].token()}
        return {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "HOST": "127.0.0.1", "PORT": port,
                "USER": "bench"}

    def call(self, function: str, *arguments: Any) -> Any:
        return self.programs.call(self.setting(self.port), function, *arguments)

    def serve(self, seconds: float) -> Figures:
        with delayed_port(self.port, DELAY_S) as port, self.programs.started(
                self.setting(port), "workers.serve", CLIENTS, seconds, next(self.seeds)) as lines:
            cpu_s = [self.db.cpu_seconds() for _ in itertools.islice(lines, 2)]
            output = "".join(lines)
        result = json.loads(output)
        counts, views = result["counts"], result["counts"].get("views")
        self.checkouts += counts["checkouts"]
        self.first_error = self.first_error or result["first_error"]
        if not views:
            raise BenchError("no view succeeded in %.0f s; %s" % (seconds, self.first_error or "none failed"))
        return {"rate": views / seconds, "cpu_ms": 1000 * (cpu_s[1] - cpu_s[0]) / views,
                "client_ms": 1000 * counts["client_s"] / views, "requests": counts["requests"],
                "errors": counts["errors"]}


def compare_views(recorder: Recorder, shops: dict[str, Shop], seconds: float) -> None:
    runs = recorder.alternate("views", {name: partial(shop.serve, seconds) for name, shop in shops.items()})
    base = runs.get(POSTGRES)
    heading("Django's views, %d workers" % CLIENTS, "per s", "ratio", "CPU ms", "ratio", "Django ms", "ratio",
            "requests", "errors", width=10)
    for name, own in runs.items():
        line(name, median(own, "rate", "%.0f"), ratio(own, base, "rate"), median(own, "cpu_ms"),
             ratio(own, base, "cpu_ms"), median(own, "client_ms"), ratio(own, base, "client_ms"),
             "%d" % total(own, "requests"), "%d" % total(own, "errors"), width=10)
    for name, shop in shops.items():
        if shop.first_error:
            print("the first error (%s): %s" % (name, shop.first_error))
        if broken := shop.call("data.broken_conditions", shop.checkouts):
            raise BenchError("%s: these conditions are broken: %s" % (name, "; ".join(broken)))
    print("all consistency conditions hold", flush=True)


def compare_client_costs(recorder: Recorder, shops: dict[str, Shop], calls: int) -> None:
    runs = recorder.alternate("client's CPU us", {name: partial(shop.call, "client_costs.cpu_us", calls)
                                                  for name, shop in shops.items()})
    base = runs.get(POSTGRES)
    heading("the client's CPU time", "get() us", "ratio", "create() us", "ratio")
    for name, own in runs.items():
        line(name, median(own, "get", "%.0f"), ratio(own, base, "get"),
             median(own, "create", "%.0f"), ratio(own, base, "create"))


def read_large_table(recorder: Recorder, shop: Shop, rows: int) -> None:
    shop.db.query(FILL % rows)
    setting = shop.setting(shop.port)
    reads = {"the driver": shop.programs.call(None, "large_read.with_driver", setting["HOST"], setting["PASSWORD"]),
             "Django's iterator()": shop.call("large_read.with_django")}
    recorder.results["large read"] = reads
    heading("reading %d rows" % rows, "peak MB", "MB before", "rows per s")
    for name, read in reads.items():
        if read["rows"] != rows:
            raise BenchError("%s read %d of %d rows" % (name, read["rows"], rows))
        line(name, "%.1f" % read["peak_mb"], "%.1f" % read["before_mb"], "%.0f" % read["rate"])


def measure_django(bench: Any) -> None:
    args, port = bench.args, bench.args.http_port
    rounds, seconds, calls, rows = (1, 2, 200, 100000) if args.quick else (6, 5, 3000, 10000000)
    recorder, programs = Recorder(args.rounds or rounds), Programs(bench.work_dir)
    bench.results["django"] = recorder.results
    with contextlib.ExitStack() as stack:
        shops = {POSTGRES: Shop(programs, PostgreSQL(stack, port + 40), port + 40)} if args.postgres else {}
        shops[CLUSTER] = Shop(programs, Grizzly(stack, bench, port), port)
        compare_views(recorder, shops, seconds)
        compare_client_costs(recorder, shops, calls)
        read_large_table(recorder, shops[CLUSTER], rows)
