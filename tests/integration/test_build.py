"""The scripts and configure say what a system lacks, show the build's progress, and compile nothing twice."""
import os
import pathlib
import shutil
import subprocess

from support.harness import scenario


def mock_system(ctx, name, **programs):
    """Returns a PATH with /usr/bin's programs, except those given as shell code, or as None if they are missing."""
    directory = pathlib.Path(ctx.directory, name)
    directory.mkdir()
    programs = {"apt-get": None, "dpkg-query": None, **programs}
    for program in set(os.listdir("/usr/bin")) - set(programs):
        (directory / program).symlink_to("/usr/bin/" + program)
    for program, code in programs.items():
        if code is not None:
            (directory / program).write_text("#!/bin/sh\n%s\n" % code)
            (directory / program).chmod(0o755)
    return str(directory)


def run(directory, *words, path="/usr/bin:/bin", code=0):
    done = subprocess.run(words, cwd=directory, env={"PATH": path}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == code, done.stdout
    return done.stdout


def checkout(ctx, *files):
    """Copies the scripts and these files."""
    top = pathlib.Path(ctx.directory, "checkout")
    top.mkdir()
    run(ctx.source_dir, "cp", "-r", "--parents", "scripts", *files, top)
    run(top, "chmod", "-R", "u+w", ".")
    return top


@scenario(start=False, timeout_s=120, no_asan="it runs no program of the build")
def an_unsupported_system_is_told_what_it_lacks(ctx):
    top = checkout(ctx)
    for name, programs, expected in [
            ("macos", {"uname": "echo Darwin", "bash": "echo 3.2.57"}, ["Linux is needed; found: Darwin"]),
            ("alpine", {"getconf": "exit 1", "bash": None}, ["musl"]),
            ("ubuntu", {"getconf": "echo glibc 2.35"}, ["2.36", "2.35"]),
            ("fedora", {"automake": None, "make": None}, ["first: automake make"])]:
        said = run(top, "scripts/start-cluster.sh", path=mock_system(ctx, name, **programs), code=1)
        assert all(text in said for text in expected + ["docker run"]) and "-dev" not in said, said


@scenario(start=False, timeout_s=180, no_asan="it runs no program of the build", long=True)
def configure_tells_old_libraries_from_missing_ones(ctx):
    top = checkout(ctx, "configure", "build-aux", "common/wal/record.h")
    mocks = {"pkg-config": 'case $* in "--modversion sqlite3") echo 3.37.2 ;; *sqlite3* | *libevent*) exit 1 ;; esac'}
    said = run(top, "./configure", "-q", "-C", path=mock_system(ctx, "arch", **mocks), code=1)
    assert "sqlite3 3.40 or later is needed; found: 3.37.2" in said and "libevent 2.1.12 or later is missing" in said
    assert "docker run" in said and "apt-get" not in said and "-dev" not in said
    mocks.update({"apt-get": "exit 1", "dpkg-query": "exit 1"})
    said = run(top, "./configure", "-q", "-C", path=mock_system(ctx, "ubuntu", **mocks), code=1)
    assert "apt-get install libevent-dev\n" in said and "nng" not in said
    mocks["pkg-config"] = "case $* in *libisal* | *expat*) exit 1 ;; esac"
    said = run(top, "./configure", "-q", "-C", path=mock_system(ctx, "debian", **mocks), code=1)
    assert "apt-get install libisal-dev libexpat1-dev\n" in said
    (top / "nng").mkdir()
    (top / "nng/nng.h").write_text("#define NNG_MAJOR_VERSION 2\n")
    assert "nng 1.x is needed" in run(top, "./configure", "-q", "CPPFLAGS=-I.", code=1)


@scenario(start=False, timeout_s=240, no_asan="it runs no program of the build", long=True)
def a_build_shows_progress_and_keeps_its_objects(ctx):
    def call(commands, code=0):
        return run(top, "bash", "-euo", "pipefail", "-c", ". scripts/lib.sh; " + commands, code=code)

    top = checkout(ctx)
    for limit, jobs in [("max", 64), (1 << 30, 4), (1000, 1)]:
        assert int(call("nproc() { echo 64; }; memory_limits() { echo %s; }; build_jobs" % limit)) == jobs
    (top / "configure.ac").write_text("AC_INIT(cub, 1)\nAM_INIT_AUTOMAKE(foreign subdir-objects)\nAC_PROG_CC\n"
                                      "AM_SILENT_RULES(yes)\nAC_CONFIG_FILES(Makefile)\nAC_OUTPUT\n")
    (top / "Makefile.am").write_text("bin_PROGRAMS = cub\ncub_SOURCES = scripts/cub.c\n")
    (top / "scripts/cub.c").write_text('#include "cub.h"\nint main(void) { return 0; }\n')
    (top / "scripts/cub.h").write_text("")
    assert "compiling file 1 of 1 (100%)\n" in call("build $PWD/build '' CFLAGS='-O2 -g1'")
    top = shutil.move(top, top.with_name("renamed"))
    assert "compiling" not in call("build $PWD/build ''; copy_objects $PWD/build $PWD/plain; build $PWD/plain ''")
    (top / "scripts/cub.h").write_text("#error the header has changed\n")
    assert "the header has changed" in call("build $PWD/plain ''", code=1)


@scenario(start=False, no_asan="runs none of our programs")
def the_tarball_has_every_tracked_file(ctx):
    """Asks make for the list, because `make dist` takes long. A listed directory is distributed whole."""
    if not os.path.exists(os.path.join(ctx.source_dir, ".git")):
        ctx.skip("needs a git checkout")
    tracked = set(subprocess.check_output(["git", "-c", "safe.directory=*", "ls-files"], cwd=ctx.source_dir,
                                          text=True).splitlines())
    rule = "list: ; @: $(info $(patsubst $(srcdir)/%,%,$(DISTFILES)))"
    listed = subprocess.check_output(["make", "-s", "--no-print-directory", "-o", "Makefile", "--eval", rule, "list"],
                                     cwd=ctx.build_dir, text=True).split()
    directories = tuple(path + "/" for path in listed if os.path.isdir(os.path.join(ctx.source_dir, path)))
    only_for_checkouts = (".ci/", ".git", "GNUmakefile")
    omitted = sorted(path for path in tracked - set(listed) if not path.startswith(directories + only_for_checkouts))
    assert not omitted, "no sources.am lists %s" % omitted
    generated = ("Makefile.in", "aclocal.m4", "build-aux/", "config.h.in", "configure")
    untracked = sorted(path for path in set(listed) - tracked if not (path + "/").startswith(directories + generated))
    assert not untracked, "git does not track %s" % untracked
