"""Runs a cluster with a second, recent SQLite."""
import os
import pathlib


def other_sqlite(ctx):
    """The variables of a process that uses it. The directory has no other library of that package."""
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
