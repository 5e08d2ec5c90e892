"""Builds the programs of a release from the git history, and installs programs as a package manager does."""
import fcntl
import os
import pathlib
import re
import shutil
import subprocess

from support.cluster import Skip

PROGRAMS = ("grizzly-master", "grizzly-replica", "grizzly-supervisor")
LIBRARY = "sqlite/lib/libsqlite3.so.0"


def run(words, directory, **more):
    done = subprocess.run(words, cwd=directory, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False, **more)
    assert done.returncode == 0, "%s: exit %d\n%s" % (" ".join(words), done.returncode, done.stdout[-3000:])
    return done.stdout


def make(build, *assignments, programs=PROGRAMS):
    run(["make", "-s", "-j%d" % len(os.sched_getaffinity(0)), *assignments, *programs], build)


def take(build, place, programs=PROGRAMS):
    """Copies the programs and their SQLite, since another user may be unable to reach the build.

    Each file is replaced by a rename, so a running process keeps its old one.
    """
    library = [LIBRARY] if os.path.exists(os.path.join(build, LIBRARY)) else []
    for name in *library, *programs:
        os.makedirs(os.path.dirname(os.path.join(place, name)), exist_ok=True)
        shutil.copy2(os.path.join(build, name), os.path.join(place, name + ".new"))
        os.rename(os.path.join(place, name + ".new"), os.path.join(place, name))


def install(c, build):
    """Replaces the programs of a cluster that has its own copy of them."""
    take(build, os.path.dirname(c.supervisor_bin))


def version_of(build):
    return run([os.path.join(build, "grizzly-supervisor"), "--version"], build).split()[1]


def start_build(ctx, build, first=None, **options):
    """Starts a cluster with its own copy of the programs. It has the token of `first`, so it can join that group."""
    c = ctx.cluster(**options)
    c.supervisor_bin = os.path.join(ctx.directory, "bin%d" % c.port, "grizzly-supervisor")
    take(build, os.path.dirname(c.supervisor_bin))
    if first:
        shutil.copy(os.path.join(first.data_dir, "token"), c.data_dir)
    return c.start()


def git(top, *words):
    return run(["git", "-c", "safe.directory=*", *words], top)


def release_commit(top, revision=None):
    """The hash of revision; by default of GRIZZLY_OLD_COMMIT, or of the newest commit that the changelog names."""
    revision = revision or os.environ.get("GRIZZLY_OLD_COMMIT") or re.search(
        r"^## .*commit (\w+)\)", pathlib.Path(top, "CHANGELOG.md").read_text(), re.M)[1]
    commit = shutil.which("git") and pathlib.Path(top, ".git").exists() and git(
        top, "rev-list", "-1", "--ignore-missing", revision, "--").strip()
    assert commit or revision != os.environ.get("GRIZZLY_OLD_COMMIT"), "GRIZZLY_OLD_COMMIT is not in the history"
    if not commit:
        raise Skip("needs git, and commit %s in the history" % revision)
    return commit


def export_tree(top, commit, directory):
    os.makedirs(directory)
    git(top, "archive", "-o", os.path.join(directory, "tree.tar"), commit)
    run(["tar", "-xmf", "tree.tar"], directory)
    os.unlink(os.path.join(directory, "tree.tar"))


def old_driver(ctx):
    """Returns a PYTHONPATH with the package grizzlydb of the last release."""
    package = os.path.join(ctx.directory, "old-driver.zip")
    git(ctx.source_dir, "archive", "-o", package, release_commit(ctx.source_dir) + ":clients/python")
    return package


def last_release(ctx):
    return release(ctx, None)


def release(ctx, revision):
    """Returns the directory with the programs of release_commit(). All builds share it."""
    commit = release_commit(ctx.source_dir, revision)
    place = pathlib.Path(ctx.source_dir, "build-tools", "release-" + commit[:8])
    place.mkdir(parents=True, exist_ok=True)
    programs = (*PROGRAMS, "grizzly-proxy")
    with open(place / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (place / programs[-1]).exists():
            source = os.path.join(ctx.directory, "release")
            export_tree(ctx.source_dir, commit, source)
            run(["autoreconf", "-fi"], source)
            # Without -MD, ccache preprocesses each file a second time.
            run(["./configure", "--disable-dependency-tracking", "CFLAGS=-O0 -MD"], source)
            make(source, programs=programs)
            take(source, place, programs)
    return str(place)
