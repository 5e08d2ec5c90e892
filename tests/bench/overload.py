"""Requests at twice the capacity, from clients that leave after a second; and reports beside other reads.

The capacity is the rate that 16 connections reach when each waits for its response. Every case has its own token, so
the node has to learn anew that the clients leave, and that time is part of the result.
"""

import contextlib
import json
import os
import socket
import statistics
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from bench_cluster import BenchError, Cluster, cpu_seconds

SLOTS_PER_S = 10  # of open_load's output
AFTER_S = 6
DOWNLOADS = 50
DOWNLOAD = "SELECT hex(zeroblob(100)) FROM t"  # 20 MB
DOWNLOAD_BYTES_PER_S = 100000
WRITE = "INSERT INTO w(amount) SELECT sum(amount) FROM t WHERE id < 50000"
LONG_WRITE = "INSERT INTO w(amount) SELECT sum(b.amount) + %s FROM t a CROSS JOIN t b WHERE a.id <= 40"
READ = "SELECT * FROM t WHERE id = ?"
RANGE = "SELECT sum(amount) FROM t WHERE id < 3000"
REPORT = "SELECT max(name), sum(amount) FROM t"
LONG_REPORT = "SELECT sum(b.amount) FROM t a CROSS JOIN t b WHERE a.id <= 50"


def query(sql, **options):
    body = {"sql": sql, "params": ["%r"] * sql.count("?"), **options}
    return "/query", json.dumps(body).replace('"%r"', "%r")


def hrana(sql):
    statement = {"sql": sql, "args": [{"type": "float", "value": "%r"}] * sql.count("?")}
    body = {"requests": [{"type": "execute", "stmt": statement}, {"type": "close"}]}
    return "/v2/pipeline", json.dumps(body).replace('"%r"', "%r")


def create_token(cluster):
    name = "bench%d" % time.monotonic_ns()
    path = os.path.join(cluster.data_dir, name)
    with open(path, "w", encoding="ascii") as f:
        subprocess.run([cluster.supervisor_path, "token", "add", name, "--role", "write", "--data-dir",
                        cluster.data_dir], stdout=f, stderr=subprocess.DEVNULL, check=True)
    return path


def measure_peak(bench, cluster, title, address, request, *more, connections=16):
    path, body = request
    peak_s = 6 if bench.args.quick else 20
    common = ["--address", address, "--token-file", create_token(cluster), "--path", path, "--body", body,
              "--ids", 100000]
    closed = bench.run_json("load", *common, "--connections", connections, "--duration-ms", bench.duration_ms)
    if closed["bad_status"]:
        raise BenchError("%s: %s" % (title, closed["first_bad"]))
    capacity = closed["rate"]
    slots = bench.run_json("open_load", *common, "--phase", "%f:%d" % (2 * capacity, peak_s),
                           "--phase", "%f:%d" % (capacity / 2, AFTER_S), *more)
    end = peak_s * SLOTS_PER_S
    peak = {outcome: sum(counts[:end]) for outcome, counts in slots.items()}
    missed = [i for outcome, counts in slots.items() for i, n in enumerate(counts[end:]) if n and outcome != "answered"]
    recovery_s = (max(missed, default=-1) + 1) / SLOTS_PER_S
    rate = peak["answered"] / peak_s
    shares = ", ".join("%s %.0f %%" % (outcome, 100 * n / sum(peak.values())) for outcome, n in peak.items() if n)
    bench.line(title, "%.0f/s" % rate, "%.0f/s" % capacity, "%.2f" % (rate / capacity), "", "",
               "%s; all answered %.1f s after the peak" % (shares, recovery_s))
    return {"capacity": capacity, "rate": rate, "recovery_s": recovery_s, "slots": slots}


def seconds_of(cluster, sql):
    with contextlib.closing(cluster.client()) as client:
        began = time.monotonic()
        client.query(sql)
        return time.monotonic() - began


def cpu_of_ten_reports(cluster, at_once):
    pids = cluster.pids()
    before = sum(cpu_seconds(pids).values())
    with ThreadPoolExecutor(at_once) as pool:
        list(pool.map(lambda _: seconds_of(cluster, LONG_REPORT), range(10)))
    return sum(cpu_seconds(pids).values()) - before


@contextlib.contextmanager
def slow_downloads(cluster):
    body = json.dumps({"sql": DOWNLOAD})
    request = "POST /query HTTP/1.1\r\nHost: bench\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s" % (
        cluster.token(), len(body), body)
    stopping = threading.Event()

    def download():
        with socket.create_connection(("127.0.0.1", cluster.http_port), 40) as sock:
            sock.sendall(request.encode())
            if not sock.recv(100).startswith(b"HTTP/1.1 200"):
                raise BenchError("a slow download was refused")
            while not stopping.wait(0.2):
                if not sock.recv(DOWNLOAD_BYTES_PER_S // 5):
                    raise BenchError("a slow download broke off")

    with ThreadPoolExecutor(DOWNLOADS) as pool:
        downloads = [pool.submit(download) for _ in range(DOWNLOADS)]
        try:
            time.sleep(2)  # The socket buffers fill at full speed.
            yield
        finally:
            stopping.set()
    for done in downloads:
        done.result()


def measure_reports(bench, cluster):
    bench.heading("reports beside other reads", "alone")
    rounds = [(cpu_of_ten_reports(cluster, 10), cpu_of_ten_reports(cluster, 1)) for _ in range(bench.rounds)]
    results = {"CPU time of ten at once": [statistics.median(side) for side in zip(*rounds)]}
    alone = statistics.median(seconds_of(cluster, LONG_REPORT) for _ in range(5))
    with slow_downloads(cluster):
        beside = statistics.median(seconds_of(cluster, LONG_REPORT) for _ in range(5))
    results["time beside %d slow downloads" % DOWNLOADS] = [beside, alone]
    for title, (ours, baseline) in results.items():
        bench.line(title, "%.2f s" % ours, "%.2f s" % baseline, "%.2f" % (ours / baseline))
    return results


def measure_long_writes(bench, cluster):
    """These clients send a time limit and wait. 16 at once would exceed it, so one measures the capacity."""
    return {title: measure_peak(bench, cluster, title, cluster.endpoint, query(LONG_WRITE % value, timeout_ms=1000),
                                "--leave-ms", 3000, connections=1)
            for title, value in (("long writes", "?"), ("long writes, with literals", "%r"))}


def measure_overload(bench):
    cluster = Cluster(bench.args.build_dir, os.path.join(bench.work_dir, "overload"), bench.args.http_port + 40)
    results = bench.results["overload"] = {}
    try:
        cluster.start()
        bench.fill_tables(cluster)
        replica = cluster.replica_nodes()[0]["http"]
        bench.heading("answered within 1 s at twice the capacity", "capacity")
        for kind, sql in (("writes", WRITE), ("reads by key", READ), ("reports", REPORT)):
            for title, address, request in ((kind, cluster.endpoint, query(sql)),
                                            (kind + ", Hrana", cluster.endpoint, hrana(sql)),
                                            (kind + ", forwarded", replica, query(sql))):
                results[title] = measure_peak(bench, cluster, title, address, request)
        results["short scans"] = measure_peak(bench, cluster, "short scans", cluster.endpoint, query(RANGE))
        results.update(measure_long_writes(bench, cluster))
        results.update(measure_reports(bench, cluster))
    finally:
        cluster.stop()
