"""Gives Python's module sqlite3, the tests' reference, the same library as the programs under test."""
import os
import re
import sqlite3
import subprocess
import sys

FORMER_PATH = "GRIZZLY_TESTS_FORMER_LIBRARY_PATH"


def library_of(program):
    """The real path of the SQLite that a program loads; None if it has none, or does not exist."""
    listing = subprocess.run(["ldd", program], capture_output=True, text=True, check=False).stdout
    found = re.search(r"libsqlite3\.so\S* => (/.*) \(", listing)
    return found and os.path.realpath(found[1])


def use_sqlite_of(build_dir):
    """May start this program again, because a loaded library cannot be replaced. So call it first.

    LD_LIBRARY_PATH is restored afterwards, so that the programs of the last release keep the system's SQLite.
    """
    former = os.environ.pop(FORMER_PATH, None)
    if former is not None:
        del os.environ["LD_LIBRARY_PATH"]
        os.environ.update({"LD_LIBRARY_PATH": former} if former else {})
    wanted = library_of(os.path.join(build_dir, "grizzly-master"))
    with open("/proc/self/maps", encoding="utf-8") as maps:
        if wanted is None or wanted in maps.read():
            return
    if former is not None:
        sys.exit("%s loads SQLite %s instead of %s; use Debian's Python" % (
            sys.executable, sqlite3.sqlite_version, wanted))
    sys.stdout.flush()
    os.execve(sys.executable, sys.orig_argv, {**os.environ, FORMER_PATH: os.environ.get("LD_LIBRARY_PATH", ""),
                                              "LD_LIBRARY_PATH": os.path.dirname(wanted)})
