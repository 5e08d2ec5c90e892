"""Parses a node's /metrics."""
import re


def metrics(c, node=None):
    """{name: {labels as text: value}} of a node, or of the endpoint."""
    found = {}
    for line in c.client(node).request("GET", "/metrics").text.splitlines():
        if not line.startswith("#"):
            name, labels, value = re.fullmatch(r"(\w+)(?:\{(.*)\})? (\S+)", line).groups()
            found.setdefault(name, {})[labels or ""] = float(value)
    return found


def await_supervisor_metrics(c):
    """The supervisor first writes them a moment after its start."""
    c.wait(lambda: "grizzly_supervisor_has_master" in metrics(c), 10, "the supervisor's metrics")
