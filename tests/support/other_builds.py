"""Other releases, imitated by this build with other version numbers. Only the objects that know these are made again.

successor       calls itself 99.0, and speaks the next minor version of the protocol: each message has another field.
newer-formats   is the successor, and also writes log files of a newer format.
predecessor     stands for a release before 0.8.0. It speaks an older minor version, and describes itself to other
                partitions without "always_sweeps".
"""
import fcntl
import os
import pathlib
import re
import shutil
import time

from support.releases import PROGRAMS, make, take

SOURCES = ("common", "engine", "master", "node", "replica", "supervisor")
BUILD_FILES = ("Makefile", "config.status", "config.h", "stamp-h1", ".dirstamp", "libsqlite3.so.0", *PROGRAMS)
OTHERS_VERSION = "99.0"


def copy_build(ctx, build):
    """The build directory again, to build in: objects as new as there, and depending on their sources alone."""
    in_tree = os.path.realpath(ctx.build_dir) == os.path.realpath(ctx.source_dir)
    for path, folders, files in os.walk(ctx.build_dir):
        below = os.path.relpath(path, ctx.build_dir)
        folders[:] = [f for f in folders if f not in (".git", "upgrade", "autom4te.cache")]
        os.makedirs(os.path.join(build, below), exist_ok=True)
        for name in files:
            source, copy = os.path.join(path, name), os.path.join(build, below, name)
            if name.endswith(".Po"):
                with open(copy, "w", encoding="utf-8") as f:
                    f.write("# its sources alone\n")
            elif in_tree and below == "." or name in BUILD_FILES or name.endswith((".o", ".a", ".h", ".am", ".in")) or (
                    in_tree and name.endswith((".c", ".awk", ".sed"))):
                shutil.copy2(source, copy)


def remake(ctx, build, macros):
    """The programs anew, with macros defined, from the objects of sources that look at one or at the version."""
    words = ["PACKAGE_VERSION", *(m.split("=")[0] for m in macros)]
    for folder in SOURCES:
        for path, _, files in os.walk(os.path.join(ctx.source_dir, folder)):
            for name in files:
                with open(os.path.join(path, name), encoding="utf-8", errors="replace") as f:
                    text = f.read()
                stale = name.endswith(".c") and any(w in text for w in words)
                made = os.path.join(build, os.path.relpath(path, ctx.source_dir), name[:-2] + ".o")
                if stale and os.path.exists(made):
                    os.unlink(made)
    for name in PROGRAMS:
        os.unlink(os.path.join(build, name))
    in_tree = os.path.realpath(ctx.build_dir) == os.path.realpath(ctx.source_dir)
    source = "." if in_tree else os.path.realpath(ctx.source_dir)
    make(build, *(w + "=" + source for w in ("srcdir", "top_srcdir", "VPATH") if not in_tree),
         "CPPFLAGS=" + " ".join("-D" + m for m in macros))


def wire_number(ctx, macro):
    wire = pathlib.Path(ctx.source_dir, "common/wire/wire.h").read_text(encoding="utf-8")
    return int(re.search(r"^#define %s +(\d+)u" % macro, wire, re.M)[1])


def build_successor(ctx, build, *macros):
    header = pathlib.Path(build, "config.h")
    header.write_text(re.sub(r"(?m)^(#define PACKAGE_VERSION ).*", r'\1"%s"' % OTHERS_VERSION, header.read_text()))
    remake(ctx, build, ["WIRE_MINOR=%du" % (wire_number(ctx, "WIRE_MINOR") + 1), *macros])


def build_predecessor(ctx, build):
    minor = wire_number(ctx, "WIRE_MINOR_OLDEST") - 1
    remake(ctx, build, ["WIRE_MINOR=%du" % minor, "WIRE_MINOR_OLDEST=%du" % minor])
    for name in PROGRAMS:
        program = pathlib.Path(build, name)
        program.write_bytes(program.read_bytes().replace(b"always_sweeps\0", b"always_sweepz\0"))


BUILDERS = {"successor": build_successor, "predecessor": build_predecessor,
            "newer-formats": lambda ctx, build: build_successor(ctx, build, "SEGMENT_VERSION=3u")}


def other_build(ctx, name):
    """The directory with its programs. They are made once for each state of this build."""
    place = pathlib.Path(ctx.build_dir, "tests", "integration", "upgrade", name)
    place.mkdir(parents=True, exist_ok=True)
    with open(place / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        stamp, build = place / PROGRAMS[-1], str(place / "build")
        ours = max(os.path.getmtime(os.path.join(ctx.build_dir, program)) for program in PROGRAMS)
        if not stamp.exists() or stamp.stat().st_mtime < ours:
            started = time.monotonic()
            shutil.rmtree(build, ignore_errors=True)
            copy_build(ctx, build)
            BUILDERS[name](ctx, build)
            take(build, place)
            shutil.rmtree(build)
            ctx.note("the build of the %s took %.0f s" % (name, time.monotonic() - started))
    return str(place)
