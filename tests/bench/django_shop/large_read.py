"""Reads all rows of the table big. It is the only work of its process, whose peak memory it reports."""
import pathlib
import re
import time


def peak_mb():
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path("/proc/self/status").read_text())[1]) * 1024 / 1e6


def measure(rows):
    before_mb, began = peak_mb(), time.monotonic()
    count = sum(1 for _ in rows())
    return {"rows": count, "rate": count / (time.monotonic() - began), "peak_mb": peak_mb(), "before_mb": before_mb}


def with_driver(url, token):
    import grizzlydb
    return measure(lambda: grizzlydb.connect(url, token).execute("SELECT id, name FROM big"))


def with_django():
    from django_shop.models import Big
    return measure(Big.objects.values_list("id", "name").iterator)
