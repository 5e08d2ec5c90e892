"""The scripts and configure say what a system lacks, get SQLite, show the progress, and compile nothing twice."""
import os
import pathlib
import shutil
import subprocess

from support.harness import scenario

KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
NEEDED_OPTIONS = ("ENABLE_PREUPDATE_HOOK", "ENABLE_COLUMN_METADATA")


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


def run(directory, *words, path="/usr/bin:/bin", code=0, **variables):
    done = subprocess.run(words, cwd=directory, env={"PATH": path, **variables}, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == code, done.stdout
    return done.stdout


def checkout(ctx, *files):
    """Copies the scripts and these files."""
    top = pathlib.Path(ctx.directory, "checkout")
    top.mkdir()
    run(ctx.source_dir, "cp", "-r", "--parents", "scripts", *files, top)
    run(top, "chmod", "-R", "u+w", ".")
    return top


def sqlite_source(ctx, version, before=":"):
    """Returns a directory that imitates SQLite's source. Each file that it generates holds the version."""
    top = pathlib.Path(ctx.directory, "sqlite-" + version)
    (top / "src").mkdir(parents=True)
    (top / "src/parse.y").touch()
    (top / "VERSION").write_text(version + "\n")
    (top / "Makefile").write_text("sqlite3.c:\n\techo %s | tee $@ sqlite3.h sqlite3ext.h sqlite_cfg.h\n" % version)
    (top / "configure").write_text('#!/bin/sh\n%s\ncp "${0%%/*}/Makefile" .\n' % before)
    (top / "configure").chmod(0o755)
    return top


def packed(source, kind="gztar"):
    return shutil.make_archive(str(source), kind, source.parent, source.name)


def system_with_archive(ctx, source):
    """Returns a PATH whose apt-get has source on the second of its mirrors, and notes its calls in apt-calls."""
    needs_debian(ctx)
    return mock_system(ctx, "debian", **{"apt-get": """
        case $* in
        indextargets*) printf '%%s\\n' 'file:/security/ trixie-security' 'file:/frozen/ trixie' 'file:/full/ trixie' ;;
        *update*) { echo "$*"; cat apt.conf sources.list; } >>%(log)s; grep -q /full/ sources.list ;;
        *) echo "$*" >>%(log)s; cp -r %(source)s . ;;
        esac""" % {"log": os.path.join(ctx.directory, "apt-calls"), "source": source}})


def needs_debian(ctx):
    if not os.path.exists(KEYRING) or not os.path.exists("/usr/bin/apt-get"):
        ctx.skip("needs apt-get and Debian's keyring")


def fetch(ctx, *archive, **options):
    return run(ctx.directory, os.path.join(ctx.source_dir, "scripts/sqlite/fetch.sh"), "sqlite", *archive, **options)


def fetched_version(directory):
    return pathlib.Path(directory, "sqlite/include/sqlite3.h").read_text().strip()


def sqlite_prefix(ctx, version, *options):
    """Imitates an installed SQLite. configure only reads its files."""
    prefix = pathlib.Path(ctx.directory, "-".join(["prefix", version, *options]))
    for folder in "include", "lib":
        (prefix / folder).mkdir(parents=True)
    (prefix / "include/sqlite3.h").write_text(
        '#define SQLITE_VERSION        "%s"\n#define SQLITE_VERSION_NUMBER %d%03d%03d\n' % (
            version, *map(int, version.split("."))))
    (prefix / "lib/libsqlite3.so").write_text("\0".join(options))
    return "--with-sqlite=%s" % prefix


def configure(ctx, *words, **options):
    """Configures the real sources in the scenario's directory."""
    if os.path.exists(os.path.join(ctx.source_dir, "config.status")):
        ctx.skip("the sources are configured in place")
    return run(ctx.directory, os.path.join(ctx.source_dir, "configure"), "-q", "-C", "--disable-dependency-tracking",
               *words, **options)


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
    mocks = {"pkg-config": 'case $* in "--modversion libcurl") echo 7.81.0 ;; *libcurl* | *libevent*) exit 1 ;; esac'}
    said = run(top, "./configure", "-q", "-C", path=mock_system(ctx, "arch", **mocks), code=1)
    assert "libcurl 7.87 or later is needed; found: 7.81.0" in said and "libevent 2.1.12 or later is missing" in said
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


@scenario(start=False, no_asan="it runs no program of the build")
def sqlite_is_fetched_once_and_with_all_of_apts_checks(ctx):
    path = system_with_archive(ctx, sqlite_source(ctx, "3.53.4"))
    assert "SQLite: fetching" in fetch(ctx, path=path) and fetched_version(ctx.directory) == "3.53.4"
    assert fetch(ctx, path=path) == ""
    work = os.path.join(os.path.realpath(ctx.directory), "sqlite.new")
    assert not os.path.exists(work)
    # Everything that apt is told. Add nothing here that weakens a check of signatures, dates or hashes.
    update = ["-c apt.conf -q update --error-on=any", "#clear APT::Update;", "#clear APT::Default-Release;",
              'Dir::Etc::SourceList "WORK/sources.list";', 'Dir::Etc::SourceParts "/dev/null";',
              'Dir::State::Lists "WORK/lists";', 'Dir::Cache "WORK/cache";']
    source = "deb-src [signed-by=" + KEYRING + "] file:/%s/ forky main"
    assert pathlib.Path(ctx.directory, "apt-calls").read_text().replace(work, "WORK").splitlines() == [
        *update, source % "frozen", *update, source % "full", "-c ../apt.conf -q source sqlite3"]


@scenario(start=False, no_asan="it runs no program of the build")
def a_failed_fetch_of_sqlite_says_why_and_names_other_ways(ctx):
    def refusal(**options):
        said = fetch(ctx, code=1, **options)
        assert "--sqlite-source=FILE" in said and "docker run" in said and not (top / "sqlite").exists(), said
        return said

    top = pathlib.Path(ctx.directory)
    assert "this system has no Debian archive" in refusal(path=mock_system(ctx, "fedora"))
    needs_debian(ctx)
    # The real apt, with none of this machine's settings, and an archive that is a directory.
    (top / "empty").mkdir()
    (top / "apt.conf").write_text('Dir::Etc "%s"; Dir::Etc::Parts "empty"; Dir::Etc::SourceParts "empty";\n' % top)
    (top / "sources.list").write_text("")
    real_apt = {"APT_CONFIG": str(top / "apt.conf")}
    assert "apt's sources name no archive" in refusal(**real_apt)
    (top / "sources.list").write_text("deb [trusted=yes] file:%s/archive trixie main\n" % top)
    assert "does not have a Release file" in refusal(**real_apt)
    (top / "archive/dists/forky").mkdir(parents=True)
    (top / "archive/dists/forky/Release").write_text("Codename: forky\nComponents: main\n")
    assert "is not signed" in refusal(**real_apt)


@scenario(start=False, no_asan="it runs no program of the build")
def sqlite_is_generated_from_a_named_archive(ctx):
    def generate(archive, code=0):
        return fetch(ctx, archive, path=offline, code=code)

    offline = mock_system(ctx, "offline")
    kinds = [("3.53.4", "gztar"), ("3.54.0", "xztar")] + [("3.54.1", "zip")] * os.path.exists("/usr/bin/unzip")
    for version, kind in kinds:
        archive = packed(sqlite_source(ctx, version), kind)
        assert "SQLite: generating" in generate(archive) and fetched_version(ctx.directory) == version
        assert generate(archive) == ""
    os.unlink(archive)
    assert "there is no file" in generate(archive, code=1)
    pathlib.Path(archive).write_text("<html>Not found</html>")
    assert "cannot be unpacked" in generate(archive, code=1)
    assert "version 3.53.3 is too old" in generate(packed(sqlite_source(ctx, "3.53.3")), code=1)
    amalgamation = sqlite_source(ctx, "3.55.0")
    shutil.rmtree(amalgamation / "src")
    assert "sqlite-autoconf" in generate(packed(amalgamation), code=1)
    killed = packed(sqlite_source(ctx, "3.56.0", "mkdir %s/killed && kill -9 $PPID" % ctx.directory))
    generate(killed, code=-9)
    assert fetch(ctx, path=offline) == "" and fetched_version(ctx.directory) == version
    generate(killed)
    assert fetched_version(ctx.directory) == "3.56.0"


@scenario(start=False, timeout_s=180, no_asan="it runs no program of the build", long=True)
def configure_refuses_a_sqlite_with_known_faults(ctx):
    ours = (*NEEDED_OPTIONS, "DISABLE_SKIPAHEAD_DISTINCT")
    for version, options in [("3.53.3", ours), ("3.54.0", NEEDED_OPTIONS), ("3.54.1", NEEDED_OPTIONS[:1]),
                             ("3.53.4", (*ours, "LIKE_DOESNT_MATCH_BLOBS"))]:
        said = configure(ctx, sqlite_prefix(ctx, version, *options), code=1)
        assert "has SQLite %s. Grizzly needs 3.54.1" % version in said
    assert "lacks include/sqlite3.h" in configure(ctx, "--with-sqlite=.", code=1)
    accepted = sqlite_prefix(ctx, "3.53.4", *ours)
    assert "exclude each other" in configure(ctx, accepted, "--sqlite-source=any.zip", code=1)
    configure(ctx, "--no-create", accepted)


@scenario(start=False, timeout_s=240, no_asan="it runs no program of the build", long=True)
def a_build_keeps_its_sqlite_until_another_is_named(ctx):
    def keeps_objects(*words):
        (top / "common/sql").mkdir(parents=True, exist_ok=True)
        (top / "common/sql/library.o").touch()
        configure(ctx, *words, path=path)
        return (top / "common/sql/library.o").exists()

    top = pathlib.Path(ctx.directory)
    path = system_with_archive(ctx, sqlite_source(ctx, "3.53.4"))
    archive = packed(sqlite_source(ctx, "3.54.0"))
    assert keeps_objects(sqlite_prefix(ctx, "3.54.1", *NEEDED_OPTIONS)) and not (top / "sqlite").exists()
    assert not keeps_objects("--sqlite-source=" + archive) and fetched_version(top) == "3.54.0"
    os.unlink(archive)
    run(top, "./config.status", "--recheck", path=path)
    assert fetched_version(top) == "3.54.0" and not (top / "apt-calls").exists()
    shutil.rmtree(top / "sqlite")
    (top / "common/sql/library.o").touch()
    assert "SQLite: fetching" in run(top, "make", "Makefile", path=path)
    assert fetched_version(top) == "3.53.4" and (top / "common/sql/library.o").exists()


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
