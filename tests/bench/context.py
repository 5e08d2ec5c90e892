"""The options and the test context of a benchmark that starts test hosts, and so runs in a process of its own."""
import argparse
import contextlib
import os
import signal
import sys
import tempfile

from support.cluster import remove_directory
from support.harness import Context

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def new_parser(description):
    parser = argparse.ArgumentParser(description=description.split("\n\n")[0])
    parser.add_argument("--build-dir", required=True)
    parser.add_argument("--work-dir")
    return parser


@contextlib.contextmanager
def new_context(options):
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    directory = tempfile.mkdtemp(prefix="hosts-", dir=options.work_dir)
    ctx = Context(os.path.abspath(options.build_dir), TOP, directory, "")
    ctx.store_settings = {}  # the defaults
    try:
        yield ctx
    except AssertionError:
        print(ctx.log_tails(), file=sys.stderr)
        raise
    finally:
        remove_directory(directory)
