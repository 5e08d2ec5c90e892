"""Builds the programs of the last release from the git history, and installs programs as a package manager does."""
import fcntl
import os
import pathlib
import re
import shutil
import subprocess

PROGRAMS = ("grizzly-master", "grizzly-replica", "grizzly-supervisor")


def run(words, directory, **more):
    done = subprocess.run(words, cwd=directory, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False, **more)
    assert done.returncode == 0, "%s: exit %d\n%s" % (" ".join(words), done.returncode, done.stdout[-3000:])
    return done.stdout


def make(build, *assignments):
    run(["make", "-s", "-j%d" % len(os.sched_getaffinity(0)), *assignments, *PROGRAMS], build)


def take(build, place):
    """Copies the programs. Each is replaced by a rename, so a running process keeps its old file."""
    os.makedirs(place, exist_ok=True)
    for name in PROGRAMS:
        shutil.copy2(os.path.join(build, name), os.path.join(place, name + ".new"))
        os.rename(os.path.join(place, name + ".new"), os.path.join(place, name))


def last_release(ctx):
    """Returns the directory with the programs of GRIZZLY_OLD_COMMIT, or of the newest commit that the changelog names.
    All builds share it."""
    top = pathlib.Path(ctx.source_dir)
    revision = os.environ.get("GRIZZLY_OLD_COMMIT") or re.search(
        r"^## .*commit (\w+)\)", (top / "CHANGELOG.md").read_text(), re.M)[1]
    git = ["git", "-c", "safe.directory=*"]
    commit = shutil.which("git") and (top / ".git").exists() and subprocess.run(
        [*git, "rev-parse", "-q", "--verify", revision + "^{commit}"], cwd=top, capture_output=True, text=True).stdout
    if not commit:
        ctx.skip("needs git, and commit %s in the history" % revision)
    place = top / "build-tools" / ("release-" + commit[:8])
    place.mkdir(parents=True, exist_ok=True)
    with open(place / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (place / PROGRAMS[-1]).exists():
            source = os.path.join(ctx.directory, "release")
            run([*git, "archive", "--prefix=release/", "-o", source + ".tar", commit.strip()], top)
            run(["tar", "-xmf", source + ".tar"], ctx.directory)
            run(["autoreconf", "-fi"], source)
            run(["./configure", "--disable-dependency-tracking", "CFLAGS=-O0"], source)
            make(source)
            take(source, place)
    return str(place)
