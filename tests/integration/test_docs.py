"""The documentation says what the cluster does: its examples are run and must be answered as they are printed.

EXAMPLE_PAGES: fenced blocks "json request [nodeN]" and "json|ndjson response [HTTP status]" in pairs, "json get PATH"
(the same keys and types) and "text get PATH" (each word occurs in the answer), in order on one fresh cluster.
Pages with console blocks: what stands behind "$ " is typed into a shell. Positions, times, process numbers and ids may
differ; a command that only reads is repeated until it shows what is printed, for a cluster takes its time.
"""
import glob
import json
import os
import re
import ssl
import shutil
import subprocess
import time

from support.documents import FENCE, blocks, chapter, checkout, commands_in_prose, read_document
from support.harness import scenario
from support.metrics import await_supervisor_metrics

EXAMPLE_PAGES = ("develop/protocol", "reference/errors", "develop/retries",
                 "reference/idempotency-keys", "operate/monitoring", "reference/metrics")
SOURCE_FOLDERS = ("common", "engine", "federation", "gateway", "master", "node", "replica", "supervisor", "shell",
                  "sink", "console", "partition", "proxy")
VOLATILE = ("lsn", "time_ms", "node", "bytes", "ms")
PAGE_IN_SOURCE = r'\b(docs/[\w/-]+\.md|(?:%s)/(?:\w+/)*README\.md)(?:, "([^"]+)")?' % "|".join(SOURCE_FOLDERS)


def differs(printed, got, path="answer"):
    """Why got is not what is printed; None when it is. Volatile keys only need the same type."""
    if type(printed) is not type(got):
        return "%s: %r is printed, %r came" % (path, printed, got)
    if isinstance(printed, dict):
        if list(printed) != list(got):
            return "%s: keys %s are printed, %s came" % (path, list(printed), list(got))
        pairs = [(k, printed[k], got[k]) for k in printed if k not in VOLATILE]
        mistyped = [k for k in printed if k in VOLATILE and type(printed[k]) is not type(got[k])]
        if mistyped:
            return "%s: type of %s" % (path, mistyped)
    elif isinstance(printed, list):
        if len(printed) != len(got):
            return "%s: %d entries are printed, %d came" % (path, len(printed), len(got))
        pairs = [(i, printed[i], got[i]) for i in range(len(printed))]
    else:
        return None if printed == got else "%s: %r is printed, %r came" % (path, printed, got)
    for key, a, b in pairs:
        why = differs(a, b, "%s[%r]" % (path, key))
        if why is not None:
            return why
    return None


def shape(value):
    """Keys and types without values."""
    if isinstance(value, dict):
        return {k: shape(v) for k, v in value.items()}
    if isinstance(value, list):
        return [shape(v) for v in value]
    return type(value).__name__


def check_response(request, words, language, body, answer):
    expected_http = int(words[0]) if words else 200
    assert answer.http == expected_http, "%s\nHTTP %s: %s" % (request, answer.http, answer.text)
    if language == "ndjson":
        assert answer.text == body, "%s\n%s" % (request, answer.text)
        return
    got = answer.json
    if isinstance(got, dict) and list(got)[-1:] == ["status"]:  # it was streamed
        got = dict({"status": got["status"]}, **got)
    why = differs(json.loads(body), got)
    assert why is None, "%s\n%s\n%s" % (request, answer.text, why)


def check_get(c, path, language, body):
    answer = c.client().request("GET", path)
    assert answer.http == 200, (path, answer.text)
    if language == "json":
        assert shape(json.loads(body)) == shape(answer.json), "%s: %s" % (path, answer.text)
        return
    for word in body.split():
        name, _, labels = word.rstrip("}").partition("{")
        assert "# TYPE %s " % name in answer.text, "%s lacks %s" % (path, word)
        assert re.search("^%s[a-z_]*[{ ].*%s" % (name, re.escape(labels)), answer.text, re.M), (path, word)


def run_examples(c, text):
    """(pairs of request and response, gets) that were as printed."""
    pending, request, pairs, gets = None, None, 0, 0
    for language, words, body in blocks(text):
        kind = words[0] if words else ""
        if kind == "request":
            assert pending is None, "no response follows\n" + request
            request = body.strip()
            json.loads(request)
            pending = c.client(words[1] if len(words) > 1 else None).request("POST", "/query", request)
        elif kind == "response":
            assert pending is not None, "a response without a request: " + body
            check_response(request, words[1:], language, body, pending)
            pending = None
            pairs += 1
        elif kind == "get":
            check_get(c, words[1], language, body)
            gets += 1
    assert pending is None, "no response follows\n" + request
    return pairs, gets


@scenario(timeout_s=60)
def protocol_examples_are_answered_as_printed(c):
    await_supervisor_metrics(c)
    pairs, gets = run_examples(c, "\n".join(read_document(c, "docs/%s.md" % page) for page in EXAMPLE_PAGES))
    assert pairs >= 10 and gets >= 7, (pairs, gets)
    c.ctx.note("%d examples" % (pairs + gets))


@scenario(timeout_s=60)
def federation_examples_are_answered_as_printed(c):
    text = read_document(c, "docs/develop/federation.md") + read_document(c, "docs/reference/federation-rules.md")
    pairs, _ = run_examples(c, text.replace("127.0.0.1:8080", "127.0.0.1:%d" % c.port))
    assert pairs >= 7, pairs
    c.ctx.note("%d examples" % pairs)


@scenario(timeout_s=30)
def error_codes_are_all_documented_with_their_status(c):
    text = read_document(c, "docs/reference/errors.md")
    with open(os.path.join(c.ctx.source_dir, "common", "api", "answer.h"), encoding="utf-8") as f:
        codes = re.findall(r"X\((\w+), (\d+)\)", f.read())
    assert len(codes) > 10, codes
    for code, http in codes:
        assert "| %s | %s |" % (code, http) in text, (code, http)


@scenario(timeout_s=30)
def metrics_are_all_documented(c):
    await_supervisor_metrics(c)
    text = read_document(c, "docs/reference/metrics.md")
    for line in c.client().request("GET", "/metrics").text.splitlines():
        if line.startswith("# TYPE "):
            assert line.split()[2] in text, line


@scenario(start=False, timeout_s=30)
def command_line_options_are_all_in_the_manual_pages(ctx):
    c = ctx.cluster(replicas=0)
    for program in ("grizzly", "grizzly-supervisor", "grizzly-master", "grizzly-replica", "grizzly-sink",
                    "grizzly-proxy"):
        usage = subprocess.run([os.path.join(ctx.build_dir, program), "--help"], capture_output=True, text=True,
                               env=c.environment(), check=True).stdout
        manual = read_document(c, "docs/man/%s.1" % program.replace("replica", "master")).replace("\\-", "-")
        options = set(re.findall(r"--([a-z-]+)", usage))
        assert len(options) > 5, usage
        for option in options:
            assert re.search(r"\bFl -%s\b|\| -%s\b" % (option, option), manual), "%s.1 lacks --%s" % (program, option)


def manual_pages(ctx):
    return sorted(glob.glob("docs/**/*.md", root_dir=ctx.source_dir, recursive=True))


def design_pages(ctx):
    return sorted(page for folder in SOURCE_FOLDERS
                  for page in glob.glob(folder + "/**/README.md", root_dir=ctx.source_dir, recursive=True))


def anchors(text):
    """The names that a page's headings have in links."""
    headings = re.findall(r"^#+ (.+)$", FENCE.sub("", text), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


@scenario(start=False, no_asan="runs none of our programs")
def links_between_pages_lead_somewhere(ctx):
    c = ctx.cluster()  # never started
    pages = manual_pages(ctx)
    others = [page for pattern in ("*.md", "tests/*.md", "examples/*/*.md")
              for page in glob.glob(pattern, root_dir=ctx.source_dir)]
    texts = {page: read_document(c, page) for page in pages + design_pages(ctx) + others}
    links, broken = 0, []
    for page, text in texts.items():
        for target, anchor in re.findall(r"\]\(([^)#\s]*)#?([^)\s]*)\)", FENCE.sub("", text)):
            links += 1
            to = os.path.normpath(os.path.join(os.path.dirname(page), target)) if target else page
            if not os.path.exists(os.path.join(ctx.source_dir, to)) or (anchor and anchor not in anchors(texts[to])):
                broken.append("%s: %s#%s" % (page, target, anchor))
    assert links > 50 and not broken, (links, broken)


@scenario(start=False, no_asan="runs none of our programs")
def every_page_is_in_the_index_and_is_installed(ctx):
    c, pages = ctx.cluster(), set(manual_pages(ctx))  # never started
    indexed = {"docs/" + page for page in re.findall(r"\]\(([\w/-]+\.md)\)", read_document(c, "docs/README.md"))}
    omitted = pages - indexed - {"docs/README.md"}
    assert not omitted, "docs/README.md omits pages: %s" % omitted
    installed = set(re.findall(r"docs/\S+\.md", read_document(c, "docs/sources.am")))
    assert installed == pages, "docs/sources.am and the tree differ in %s" % (installed ^ pages)


@scenario(start=False, no_asan="runs none of our programs")
def installed_pages_link_only_to_installed_files(ctx):
    c = ctx.cluster()  # never started
    lists = "".join(read_document(c, name) for name in ("Makefile.am", "docs/sources.am", "examples/sources.am"))
    lists = lists.replace("\\\n", " ")
    installed = set(" ".join(re.findall(r"^\w*doc_DATA \+?=(.*)", lists, re.M)).split())
    assert {"README.md", "docs/README.md"} < installed, installed
    missing = []
    for page in sorted(name for name in installed if name.endswith(".md")):
        for target in re.findall(r"\]\(([^)#\s]+)", FENCE.sub("", read_document(c, page))):
            if os.path.normpath(os.path.join(os.path.dirname(page), target)) not in installed:
                missing.append("%s: %s" % (page, target))
    assert not missing, missing


@scenario(start=False, no_asan="runs none of our programs")
def pages_named_in_the_sources_exist(ctx):
    """A comment names a page, and sometimes one of its headings: page, comma, heading in quotes."""
    c, named, missing = ctx.cluster(), 0, []
    for folder in SOURCE_FOLDERS + ("scripts", "tests", "packaging"):
        for directory, _, files in os.walk(os.path.join(ctx.source_dir, folder)):
            for name in files:
                if not name.endswith((".c", ".h", ".py", ".sh", ".yml")):
                    continue
                source = read_document(c, os.path.join(directory, name))
                for page, heading in re.findall(PAGE_IN_SOURCE, source):
                    named += 1
                    there = os.path.exists(os.path.join(ctx.source_dir, page))
                    if not there or (heading and "# %s\n" % heading not in read_document(c, page)):
                        missing.append("%s: %s %s" % (name, page, heading))
    assert named > 10 and not missing, (named, missing)


@scenario(start=False, no_asan="runs none of our programs")
def source_paths_named_on_the_pages_exist(ctx):
    """A path in backticks is a file, a folder, a program with a .c file, or a scenario such as shell/NAME."""
    c, named, missing = ctx.cluster(), 0, []  # never started
    form = r"`((?:%s|docs|scripts|tests|packaging)/[a-z0-9_./-]+(?:README.md)?)[` ]" % "|".join(SOURCE_FOLDERS)
    for pattern in ("*.md", "docs/**/*.md", "tests/*.md", *design_pages(ctx)):
        for page in glob.glob(pattern, root_dir=ctx.source_dir, recursive=True):
            for path in re.findall(form, read_document(c, page)):
                named += 1
                exists = any(os.path.exists(os.path.join(ctx.source_dir, path + end)) for end in ("", ".c"))
                if not exists and not test_is_there(c, *path.split("/", 1)):
                    missing.append("%s: %s" % (page, path))
    assert named > 100 and not missing, (named, missing)


@scenario(start=False, no_asan="runs none of our programs")
def source_tree_page_lists_every_main_folder(ctx):
    """The tables have the top folders and those directly below common and engine."""
    text = chapter(read_document(ctx.cluster(), "docs/internals/source-tree.md"), "Source folders")
    listed = set(re.findall(r"`([\w/]+)`", " ".join(re.findall(r"^\| (`[^|]+)\|", text, re.M))))
    folders = set(SOURCE_FOLDERS) | {os.path.dirname(path)
                                     for pattern in ("common/*/*.h", "engine/*/*.h", "clients/*/sources.am")
                                     for path in glob.glob(pattern, root_dir=ctx.source_dir)}
    assert listed == folders, "the table and the tree differ in %s" % sorted(listed ^ folders)


# ---- sessions: console blocks

def session(text):
    """[(command, printed output)] of the console blocks."""
    body = "".join(b for language, _, b in blocks(text) if language == "console")
    steps = []
    for line in body.splitlines():
        if line.startswith("$ "):
            steps.append([line[2:], []])
        else:
            steps[-1][1].append(line)
    return [(command, "\n".join(output)) for command, output in steps]


def place(text, c):
    """A document's ports and directory as this run has them."""
    text = re.sub(r"\b8(0|1|2)(\d\d)\b", lambda m: str(c.port + int(m.group(0)) - 8080), text)
    text = text.replace("--http-port 9080", "--http-port %d" % (c.port + 10))
    return re.sub(r"scripts/start-cluster\.sh(?! --http-port)", r"\g<0> --http-port %d" % c.port, text)


def normal_row(cells):
    """A row of the status table: process, positions and lag are numbers, node2 and node3 are as good as each other."""
    cells = [re.sub(r"^\d+$", "N", cell) if i not in (0, 11) else cell for i, cell in enumerate(cells)]
    return cells[:4] + cells[5:]


def normal(text):
    """What must be equal: no ids, times, pids, positions or directories; rows in any order, one space between."""
    text = re.sub(r"\b[0-9a-f]{32}\b", "ID", text)
    text = re.sub(r"/\S*/(data|tour)\b", "DATA", text)
    text = re.sub(r"/\S*/(?=grizzly(-supervisor\b|-master\b|-replica\b| --))", "build/", text)
    text = re.sub(r"/\S*/scripts/", "scripts/", text)
    text = re.sub(r'"(lsn|time_ms|bytes|ms)":[\d.]+', r'"\1":N', text)
    text = re.sub(r"pid \d+", "pid N", text)
    text = re.sub(r"time=[\dTZ:.-]+", "time=T", text)
    text = re.sub(r"/\S*/(\w+(\.db)?)$", r"DIR/\1", text, flags=re.M)
    text = re.sub(r"\bnode[23]\b", "node2|3", text)
    lines, rows = [], []
    for line in text.splitlines():
        cells = line.split()
        if len(cells) == 14 and cells[0].startswith("node"):
            rows.append(" ".join(normal_row(cells)))
        elif cells and cells[0] not in ("make", "autoreconf", "configure", "installing"):
            lines.append(" ".join(cells))
    return "\n".join(lines + sorted(rows))


def run_step(command, c, directory):
    done = subprocess.run(["bash", "-c", command], cwd=directory, env=c.environment(), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                          timeout=60 * c.ctx.slow)
    return done.stdout


def check_session(c, directory, name, before_step=lambda command: None):
    """Types the console blocks of a document into a shell."""
    ctx, functions = c.ctx, ""
    steps = session(read_document(c, name))
    assert len(steps) >= 7, steps
    for command, printed in steps:
        command, printed = place(command, c), normal(place(printed, c))
        if re.match(r"\w+\(\)", command):
            functions += command + "\n"
            continue
        before_step(command)
        looks_only = "SELECT" in command or re.match(r"\S+ status ", command)
        give_up = time.monotonic() + 20 * ctx.slow
        got = normal(run_step(functions + command, c, directory))
        while got != printed and looks_only and time.monotonic() < give_up:
            time.sleep(0.05)
            got = normal(run_step(functions + command, c, directory))
        assert got == printed, "$ %s\nprinted:\n%s\ncame:\n%s" % (command, printed, got)


def paste_readme(c, directory):
    """Through a pipe, where a command that reads its input would swallow those behind it."""
    commands = next(b for language, _, b in blocks(read_document(c, "README.md")) if language == "sh")
    done = subprocess.run(["bash"], input=place(commands, c), cwd=directory, env=c.environment(), text=True,
                          capture_output=True, check=False, timeout=60 * c.ctx.slow)
    assert '"rows":[["Bo"]]' in done.stdout and "is stopped" in done.stdout, (done.stdout, done.stderr)
    assert done.stdout.count("Bo") == 3 and re.search(r"^node4 ", done.stdout, re.M), done.stdout
    assert re.search(r'"node":"node[234]"', done.stdout) and "failovers 1" in done.stdout, done.stdout


@scenario(start=False, timeout_s=120)
def readme_and_then_tour_show_what_is_printed(ctx):
    c = ctx.cluster(replicas=2)
    directory, watches = checkout(c), []
    paste_readme(c, directory)
    c.data_dir = os.path.join(directory, "tour")
    os.mkdir(c.data_dir)
    c.write_config()
    watch = next(body for _, _, body in blocks(read_document(c, "docs/start/tour.md")) if " watch " in body)

    def second_terminal(command):
        if command.startswith("kill -9"):
            watches.append(subprocess.Popen(["bash", "-c", "exec " + watch], cwd=directory, env=c.environment(),
                                            stdout=subprocess.PIPE, text=True))
            assert "2|Bo\n" in watches[0].stdout
        elif "ADD REPLICA" in command:
            assert "3|Cy\n" in watches[0].stdout

    try:
        check_session(c, directory, "docs/start/tour.md", second_terminal)
        assert len(watches) == 1
    finally:
        for process in watches:
            process.kill()
            process.communicate()


@scenario(start=False, timeout_s=60, long=True)
def page_for_people_from_sqlite_shows_what_is_printed(ctx):
    c = ctx.cluster(replicas=2)
    directory = checkout(c)
    c.start()
    check_session(c, directory, "docs/data/migrating.md")
    page = read_document(c, "docs/data/migrating.md")
    start, = (call for call in commands_in_prose(page) if "start-cluster.sh" in call)
    assert "the cluster is ready" in run_step(start, c, directory)
    assert run_step("grizzly --data-dir shop 'SELECT count(*) FROM item'", c, directory) == "2\n"
    assert "is stopped" in run_step("scripts/stop-cluster.sh --data-dir shop", c, directory)


def all_commands_in_prose(c):
    pages = ["README.md", "CONTRIBUTING.md", "tests/README.md"] + manual_pages(c.ctx)
    return sorted({call for page in pages for call in commands_in_prose(read_document(c, page))})


@scenario(start=False)
def commands_in_prose_have_only_options_that_exist(ctx):
    c, helps = ctx.cluster(), {}  # never started
    calls = all_commands_in_prose(c)
    assert len(calls) > 40, calls
    for call in calls:
        command = re.match(r"grizzly\S*( archive| token)?( [a-z][a-z-]+(?= |$))?|\S+", call)[0]
        if command not in helps:
            helps[command] = re.findall(r"[\w-]+", run_step(command + " --help || echo FAILED", c, ctx.source_dir))
        named = command.split()[1:] + re.findall(r"--[a-z-]+|(?<=--only )[\w-]+", call)
        assert "FAILED" not in helps[command] and set(named) <= {"--help", "--data-dir", *helps[command]}, call


@scenario(replicas=0)
def supervisor_commands_in_prose_are_accepted(c):
    """A command may fail in this cluster's state, or because it has no bucket, but not for wrong usage."""
    calls = [call for call in all_commands_in_prose(c)
             if re.fullmatch(r"grizzly-supervisor [a-z -]+ D[a-z0-9 -]*", call)]
    assert len(calls) > 10, calls
    for call in sorted(calls, key=lambda call: " stop " in call):
        done = subprocess.run([c.data_dir if word == "D" else word for word in call.split()], cwd=c.ctx.directory,
                              env=c.environment(), capture_output=True, text=True, check=False)
        assert done.returncode in (0, 1) or "archive.url" in done.stderr, (call, done.stderr)


@scenario(start=False)
def hand_written_settings_are_pointed_to_the_config_option(ctx):
    c = ctx.cluster(replicas=0)  # never started
    directory = os.path.join(ctx.directory, "new")
    os.mkdir(directory)
    with open(os.path.join(directory, "cluster.json"), "w", encoding="utf-8") as f:
        json.dump({"http_port": c.port}, f)
    for words in ("run", "run --data-dir .", "check-config --data-dir ."):
        assert "--config" in run_step("grizzly-supervisor " + words, c, directory), words


def test_is_there(c, room, name):
    """room: "failover" for a scenario of test_failover.py, "test_wal.c" for a test of that program."""
    folder, file, form = ("unit", room, r"^(static void |UNIT_TEST\()%s(\(void)?\)$") if room.endswith(".c") else (
        "integration", "test_%s.py" % room, r"^def %s\(")
    paths = glob.glob(os.path.join(c.ctx.source_dir, "tests", folder, "**", file), recursive=True)
    return any(re.search(form % name, read_document(c, path), re.M) for path in paths)


@scenario(start=False, no_asan="runs none of our programs")
def tests_named_on_the_pages_exist(ctx):
    c, named = ctx.cluster(), {}  # never started
    for page, least in (("tests/guarantees", 92), ("tests/known-failures", 60)):
        text = read_document(c, page + ".md")
        named[page] = re.findall(r"`([a-z]\w+|test_\w+\.c)/(\w+)`", text)
        assert len(named[page]) >= least, (page, len(named[page]))
        missing = sorted({"%s/%s" % n for n in named[page] if not test_is_there(c, *n)})
        assert not missing, "%s.md names tests that are not there: %s" % (page, missing)
        gone = [f for f in re.findall(r"`(tests/[\w/]+\.\w+)`", text)
                if not os.path.exists(os.path.join(c.ctx.source_dir, f))]
        assert not gone, "%s.md names files that are not there: %s" % (page, gone)
    failures = read_document(c, "tests/known-failures.md").split("\n- ")[1:]
    bare = [failure for failure in failures if "\n  - `" not in failure]
    assert len(failures) >= 38 and not bare, (len(failures), bare)


@scenario(start=False, timeout_s=120)
def backup_page_shows_what_is_printed(ctx):
    c = ctx.cluster(replicas=2)
    directory = checkout(c)
    c.config["archive"] = {"dir": os.path.join(directory, "archive"), "interval_ms": 50}
    c.write_config()
    c.start()
    c.wait_converged()
    pages = ("operate/backup", "operate/restore", "data/export")
    steps = session("".join(read_document(c, "docs/%s.md" % page) for page in pages))
    assert len(steps) >= 8, steps
    functions = ""
    for command, printed in steps:
        command, printed = place(command, c), normal(printed)
        if re.match(r"\w+\(\)", command):
            functions += command + "\n"
            continue
        c.wait_converged()
        give_up = time.monotonic() + 20 * ctx.slow
        got = normal(run_step(functions + command, c, directory))
        while got != printed and " restore " in command and time.monotonic() < give_up:  # the archive takes a moment
            time.sleep(0.05)
            if got.startswith("restored "):  # --to-end came before the last record, and its directory is in the way.
                shutil.rmtree(os.path.join(directory, re.search(r"--data-dir (\w+)", command).group(1)))
            got = normal(run_step(functions + command, c, directory))
        assert got == printed, "$ %s\nprinted:\n%s\ncame:\n%s" % (command, printed, got)
    assert os.path.exists(os.path.join(directory, "tuesday.db"))


def log_lines(text):
    """In any order, for they are of several processes; without durations."""
    return sorted(re.sub(r"\bms=[\d.]+", "ms=N", line) for line in text.splitlines())


@scenario(start=False, timeout_s=60)
def following_a_request_in_the_logs_shows_what_is_printed(ctx):
    c = ctx.cluster(replicas=2)
    directory = checkout(c)
    c.config["logging"] = {"level": "debug"}
    c.write_config()
    c.start()
    c.wait_converged()
    (curl, answer), *greps = session(read_document(c, "docs/operate/logs.md"))
    got = json.loads(run_step(place(curl, c), c, directory))
    assert differs(json.loads(answer), got) is None, (answer, got)
    assert len(greps) == 2, greps
    for command, printed in greps:
        command, printed = (place(t, c).replace("lsn=3", "lsn=%d" % got["lsn"]) for t in (command, printed))
        c.wait(lambda say=command, want=log_lines(printed): log_lines(run_step(say, c, directory)) == want, 20,
               "what is printed behind $ %s: %s" % (command, printed))


@scenario(start=False, timeout_s=60)
def tokens_chapter_of_the_security_page_shows_what_is_printed(ctx):
    c = ctx.cluster(replicas=2)
    directory = checkout(c)
    c.start()
    steps = session(chapter(read_document(c, "docs/operate/security.md"), "Tokens"))
    assert len(steps) >= 4, steps
    for command, printed in steps:
        got = [re.sub(r"\d{4}-[\dT:.-]+Z", "TIME", re.sub(r"\b[0-9a-f]{12}\b", "ID", t))
               for t in (printed, run_step(command, c, directory).rstrip("\n"))]
        assert [" ".join(line.split()) for line in got[0].splitlines()] == [
            " ".join(line.split()) for line in got[1].splitlines()], "$ %s\nprinted:\n%s\ncame:\n%s" % (command, *got)
    with open(os.path.join(directory, "grafana.token"), encoding="utf-8") as f:
        assert c.client().request("GET", "/metrics", token=f.read().strip()).http == 200


@scenario(start=False)
def certificates_of_the_manual(ctx):
    """docs/operate/tls.md: the script makes what it says, and the line that it prints serves HTTPS."""
    c = ctx.cluster(replicas=0)
    text = read_document(c, "docs/operate/tls.md")
    language, words, body = blocks(text)[0]
    assert language == "console"
    commands = [line[2:] for line in body.splitlines() if line.startswith("$ ")]
    printed = [line for line in body.splitlines() if not line.startswith("$ ")]
    os.symlink(c.data_dir, os.path.join(ctx.directory, "data"))
    os.symlink(os.path.join(ctx.source_dir, "scripts"), os.path.join(ctx.directory, "scripts"))
    done = subprocess.run(["bash", "-ec", "\n".join(commands)], cwd=ctx.directory, capture_output=True, text=True,
                          timeout=60, check=False)
    assert done.returncode == 0 and done.stdout.splitlines()[-1:] == printed, (done.stdout, done.stderr)
    c.config.update(json.loads("{%s}" % printed[0]))
    c.write_config()
    c.tls = ssl.create_default_context(cafile=os.path.join(c.data_dir, "certs", "ca.pem"))
    c.start()
    curl = subprocess.run(["curl", "-sS", "--cacert", "data/certs/ca.pem", "--resolve",
                           "db.example.org:%d:127.0.0.1" % c.port, "https://db.example.org:%d/ready" % c.port],
                          cwd=ctx.directory, capture_output=True, text=True, timeout=60, check=False)
    assert curl.returncode == 0 and '"ok"' in curl.stdout, curl
