"""Compiles and runs Java programs that use the checkout's JDBC driver and the libraries of java-libraries.txt.

The jar and each folder of programs are compiled once, into java-tests in the build, and again when a source changes.
"""
import contextlib
import fcntl
import hashlib
import os
import pathlib
import shutil
import subprocess
from collections.abc import Callable, Iterator

from support.certs import certs_of
from support.cluster import Cluster
from support.harness import Context
from support.npm import client_environment, need

SCENARIOS_FOLDER = "tests/integration/java"
NO_ASAN = "tests the JDBC driver, which is Java"
# Short programs take half the CPU time without the optimizing compiler.
SHORT_RUN = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData")
# Only Debian's own JDK finds the native part of sqlite-jdbc by itself.
NATIVE_PATH = "-Djava.library.path=" + os.pathsep.join(map(str, pathlib.Path("/usr/lib").glob("*/jni")))
JUNIT = "org.junit.runner.JUnitCore"


def library_jars(ctx: Context) -> Iterator[str]:
    lines = pathlib.Path(__file__).with_name("java-libraries.txt").read_text().splitlines()
    for package, *names in (line.split() for line in lines if not line.startswith("#")):
        for jar in ("/usr/share/java/%s.jar" % name for name in names):
            if not os.path.exists(jar):
                ctx.skip("needs Debian's package %s, which scripts/run-tests.sh installs" % package)
            yield jar


def built_once(ctx: Context, name: str, inputs: list[pathlib.Path], command: Callable[[str], list]) -> pathlib.Path:
    """Returns the directory that command(directory) has filled from these inputs."""
    place = pathlib.Path(ctx.build_dir, "java-tests", name)
    place.parent.mkdir(exist_ok=True)
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in sorted(inputs) if path.is_file())).hexdigest()
    with open(place.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (place / digest).exists():
            if place.exists():
                shutil.rmtree(place)
            done = subprocess.run(command(str(place)), capture_output=True, text=True, check=False,
                                  env=dict(os.environ, JAVA_TOOL_OPTIONS=" ".join(SHORT_RUN)))
            assert done.returncode == 0, (done.stdout + done.stderr)[:6000]
            (place / digest).touch()
    return place


def driver_jar(ctx: Context) -> pathlib.Path:
    need(ctx, "javac")
    top = pathlib.Path(ctx.source_dir)
    script = top / "scripts/build-jdbc.sh"
    inputs = [script, top / "configure.ac", *(top / "clients/java/src").rglob("*")]
    return built_once(ctx, "driver", inputs, lambda place: [script, "--out", place]) / "grizzly-jdbc.jar"


def class_path(ctx: Context, folder: str = SCENARIOS_FOLDER) -> str:
    """It has the folder's programs, the driver and the libraries. Without Java, it skips the scenario."""
    jar = driver_jar(ctx)
    jars = os.pathsep.join([str(jar), *library_jars(ctx)])
    sources = list(pathlib.Path(ctx.source_dir, folder).rglob("*.java"))
    classes = built_once(ctx, os.path.basename(folder), [jar, *sources], lambda place: [
        "javac", "--release", "17", "-encoding", "UTF-8", "-proc:none", "-cp", jars, "-d", place, *sources])
    return os.pathsep.join([str(classes), jars])


def java_command(ctx: Context, *words: object, folder: str = SCENARIOS_FOLDER) -> list[str]:
    return ["java", *SHORT_RUN, "-ea", "-Dfile.encoding=UTF-8", "-Djava.io.tmpdir=" + ctx.directory, NATIVE_PATH,
            "-cp", class_path(ctx, folder), *map(str, words)]


def jdbc_url(*http_urls: str, path: str = "/") -> str:
    return "jdbc:grizzly://%s%s" % (",".join(url.partition("://")[2] for url in http_urls), path)


def java_environment(c: Cluster, **variables: str) -> dict[str, str]:
    """JDBC_URL and GRIZZLY_TOKEN lead Database.java to the cluster's endpoint."""
    environment = client_environment(c)
    options = "?tls=true&ca_file=" + os.path.join(certs_of(c), "ca.pem") if c.tls else ""
    return {**environment, "JDBC_URL": jdbc_url(environment["GRIZZLY_URL"]) + options, **variables}


def run_java(c: Cluster, *words: object, timeout_s: float = 120, **variables: str) -> str:
    """The words are options of the JVM, a class and its arguments. Returns the output of a program that succeeds."""
    done = subprocess.run(java_command(c.ctx, *words), env=java_environment(c, **variables), cwd=c.ctx.directory,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout_s * c.ctx.slow,
                          check=False)
    lines = (done.stdout + done.stderr).splitlines()
    report = "\n".join(line for line in lines if not line.startswith(("\tat org.junit.", "\tat java.base/")))
    assert done.returncode == 0, report[:12000]
    return done.stdout


def run_junit(c: Cluster, *classes: str, options: tuple[str, ...] = (), **variables: str) -> None:
    """Runs JUnit 4 classes in one JVM, which gets the options."""
    run_java(c, *options, JUNIT, *classes, **variables)


class Dialogue:
    """Exchanges lines with a running program, whose errors go to the scenario's logs."""

    def __init__(self, process: subprocess.Popen, log: pathlib.Path) -> None:
        self.process, self.log = process, log

    def hear(self) -> str:
        line = self.process.stdout.readline()
        assert line, "the program has ended: " + self.log.read_text()[:6000]
        return line.rstrip("\n")

    def say(self, line: str = "") -> None:
        print(line, file=self.process.stdin, flush=True)

    def ask(self, line: str = "") -> str:
        self.say(line)
        return self.hear()


@contextlib.contextmanager
def talk_to_java(c: Cluster, *words: object, **variables: str) -> Iterator[Dialogue]:
    """Like run_java(), for a scenario that acts meanwhile. After the block, the program's input ends and it must
    succeed."""
    command, log = java_command(c.ctx, *words), pathlib.Path(c.ctx.directory, "java.out")
    with log.open("a") as errors, subprocess.Popen(
            command, env=java_environment(c, **variables), cwd=c.ctx.directory, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=errors, text=True) as process:
        try:
            yield Dialogue(process, log)
            output = process.communicate(timeout=60 * c.ctx.patience)[0]
            assert process.returncode == 0, (output + log.read_text())[:6000]
        finally:
            process.kill()
