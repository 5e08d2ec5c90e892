"""Runs a cluster with another SQLite than that of the build."""
import os
import pathlib

from support.harness import build_preloaded


def other_version(ctx):
    """The variables of a process whose SQLite has another version number, and prints a REAL with 15 digits."""
    library = os.path.join(ctx.directory, "other_version.so")
    build_preloaded(os.path.join(os.path.dirname(__file__), "other_version.c"), library)
    return {"LD_PRELOAD": library, "ASAN_OPTIONS": ctx.environment()["ASAN_OPTIONS"] + ":verify_asan_link_order=0"}


def plain_sqlite(ctx):
    """The variables of a process that uses a recent SQLite without our options and edits.

    The directory has no other library of that package.
    """
    library = pathlib.Path(ctx.source_dir, "build-tools/conda/libsqlite/lib/libsqlite3.so.0")
    if not library.exists():
        ctx.skip("needs a second SQLite, which scripts/run-tests.sh fetches with micromamba")
    link = pathlib.Path(ctx.directory, "lib", library.name)
    link.parent.mkdir()
    link.symlink_to(library)
    return {"LD_LIBRARY_PATH": str(link.parent)}


def restart(c, variables, programs=None):
    if c.supervisor:
        c.stop()
    c.environment = lambda: {**c.ctx.environment(), **variables}
    c.supervisor_bin = os.path.join(programs or c.ctx.build_dir, "grizzly-supervisor")
    return c.start(all_up=False)
