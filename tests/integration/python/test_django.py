"""The backend grizzlydb.django, with the project in tests/clients/django."""
import json
import os
import shutil
import socket
import subprocess

from support import certs, tokens
from support.documents import blocks, chapter, read_document
from support.group import Group
from support.harness import scenario
from support.metrics import metrics
from support.python_tools import need_python, python_environment, run_python

ENGINE = {"ENGINE": "grizzlydb.django"}
APPLICATION = ("values", "functions", "transactions", "foreign_keys", "bulk", "requests", "health", "asynchronous",
               "fork", "request_counts")
INSERT_ITEM = "INSERT INTO shop_item(id, name, price, stock, details) VALUES (?, ?, 0, 0, '{}')"


def project(c, name=""):
    return os.path.join(c.ctx.source_dir, "tests/clients/django", name)


def url(c):
    return "http://%s:%d" % (c.address, c.port)


def databases(default, **others):
    """The variable that gives the project these aliases."""
    aliases = {"default": default, **others}
    return {"SHOP_DATABASES": json.dumps({alias: {**ENGINE, **entry} for alias, entry in aliases.items()})}


def manage(c, *words, **options):
    return run_python(c, "-B", project(c, "manage.py"), *words, **options)


def refusal(c, *words, **options):
    """The last line of a command that must fail."""
    done = manage(c, *words, check=False, **options)
    assert done.returncode != 0 and c.token not in done.stdout + done.stderr, done
    return done.stderr.splitlines()[-1]


def check(c, *names, **options):
    run_python(c, "-B", project(c, "checks.py"), *names, **options)


def check_with_event(c, name, act):
    """Calls act() when the check asks for it."""
    with subprocess.Popen([need_python(c.ctx), "-B", project(c, "checks.py"), name], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          env=python_environment(c)) as program:
        try:
            assert program.stdout.readline(), program.stderr.read()
            act()
            errors = program.communicate("done\n", timeout=60 * c.ctx.slow)[1]
        finally:
            program.kill()
    assert program.returncode == 0, errors


def tables(c):
    return [name for name, in c.ok("SELECT name FROM sqlite_schema WHERE name NOT LIKE 'sqlite%' ORDER BY 1")["rows"]]


def add_production_row(c):
    c.ok("CREATE TABLE shop_item(name, stock); INSERT INTO shop_item VALUES ('real', 7)")


def assert_production_row(c):
    assert tables(c) == ["shop_item"] and c.ok("SELECT * FROM shop_item")["rows"] == [["real", 7]]


@scenario(replicas=0, long=True)
def the_manual_moves_a_project_from_its_file(c):
    python, place = need_python(c.ctx), shutil.copytree(project(c), os.path.join(c.ctx.directory, "project"))
    on_file = databases({"ENGINE": "django.db.backends.sqlite3", "NAME": os.path.join(place, "db.sqlite3")})
    manage(c, "migrate", **on_file)
    check(c, "values", **on_file)
    dump = manage(c, "dumpdata", **on_file).stdout

    environment = python_environment(c)
    environment["PATH"] = os.path.dirname(python) + os.pathsep + environment["PATH"]
    # The harness has done the first step.
    steps = blocks(chapter(read_document(c, "docs/develop/python.md"), "Move a Django project from SQLite"))[1:]
    for language, _, text in steps:
        if language == "python":
            with open(os.path.join(place, "settings.py"), "a") as f:
                f.write(text)
        else:
            done = subprocess.run(["bash", "-ec", text], cwd=place, env=environment, stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, timeout=60 * c.ctx.slow, check=False)
            assert done.returncode == 0, done.stderr
    assert run_python(c, "manage.py", "dumpdata", cwd=place).stdout == dump
    assert c.ok("SELECT count(*) FROM shop_sale")["rows"] == [[1]]


@scenario(replicas=0, long=True)
def an_application_needs_only_the_role_write(c):
    manage(c, "migrate")
    writer = tokens.add(c, "shop", "write")
    check(c, *APPLICATION, "contention", "bulk_beyond_one_request", "bulk_below_a_proxys_limit",
          "the_debug_page_has_no_token", GRIZZLY_TOKEN=writer)
    assert "No migrations to apply" in manage(c, "migrate", GRIZZLY_TOKEN=writer).stdout
    assert "new__shop_item" in manage(c, "sqlmigrate", "shop", "0002", GRIZZLY_TOKEN=writer).stdout
    assert "admin" in refusal(c, "migrate", "shop", "0001", GRIZZLY_TOKEN=writer)


@scenario(replicas=0)
def a_migration_rebuilds_a_parent_table_entirely_or_not_at_all(c):
    manage(c, "migrate", "shop", "0001")
    for row in ([1, "Wild Honey"], [2, "Wild Honey"]):
        c.ok(INSERT_ITEM, row)
    c.ok("INSERT INTO shop_sale(item_id, is_paid) VALUES (1, 0)")
    schema = c.ok("SELECT sql FROM sqlite_schema ORDER BY name")["rows"]
    assert "UNIQUE constraint failed" in refusal(c, "migrate", "shop")
    assert c.ok("SELECT sql FROM sqlite_schema ORDER BY name")["rows"] == schema

    c.ok("DELETE FROM shop_item WHERE id = 2")
    manage(c, "migrate", "shop")
    assert c.ok("SELECT slug FROM shop_item i JOIN shop_sale ON item_id = i.id")["rows"] == [["wild-honey"]]
    assert c.query("DELETE FROM shop_item").code == "CONSTRAINT"
    manage(c, "migrate", "shop", "zero")
    assert tables(c) == ["django_migrations"]


@scenario(replicas=0, long=True)
def management_commands_work(c):
    manage(c, "migrate")
    check(c, "values")
    assert "item = models.ForeignKey('ShopItem'" in manage(c, "inspectdb", "shop_sale").stdout
    dump = manage(c, "dumpdata", "shop").stdout
    manage(c, "flush", "--no-input")
    assert manage(c, "dbshell", "--", "SELECT count(*) FROM shop_item").stdout == "0\n"

    with open(os.path.join(c.ctx.directory, "shop.json"), "w") as f:
        json.dump(json.loads(dump)[::-1], f)  # The sale comes before its item.
    manage(c, "loaddata", "shop.json", GRIZZLY_TOKEN=tokens.add(c, "shop", "write"))
    assert manage(c, "dumpdata", "shop").stdout == dump

    entry = databases({"HOST": url(c), "PASSWORD": c.token})
    assert "exit status 1" in refusal(c, "dbshell", "--", "SELECT nothing", GRIZZLY_TOKEN="", **entry)
    assert "'grizzly' program" in refusal(c, "dbshell", PATH=c.ctx.directory)


@scenario(start=False)
def settings_name_hosts_and_certificates_or_get_a_clear_error(ctx):
    need_python(ctx)
    c = certs.serve(ctx)
    ca = {"ca_file": os.path.join(certs.certs_of(c), "ca.pem")}
    with socket.socket() as closed:
        closed.bind((c.address, 0))
        good = {"HOST": "%s:%d, %s" % (*closed.getsockname(), c.address), "PORT": c.port, "PASSWORD": c.token + "\n",
                "OPTIONS": {**ca, "timeout": 20 * ctx.slow, "transaction_mode": "exclusive", "uri": True,
                            "init_command": "PRAGMA journal_mode=WAL; PRAGMA recursive_triggers=ON"}}
        entries = {
            "default": (good, "[(1,)] BEGIN EXCLUSIVE"),
            "no_host": ({**good, "HOST": ""}, "HOST is empty"),
            "no_token": ({**good, "PASSWORD": ""}, "PASSWORD is empty"),
            "token_in_host": ({**good, "HOST": "https://:%s@%s" % (c.token, c.address)}, "into PASSWORD"),
            "scheme": ({**good, "HOST": "postgres://" + c.address}, "ImproperlyConfigured"),
            "port": ({**good, "PORT": "http"}, "PORT must be a number"),
            "option": ({**good, "OPTIONS": {"sslmode": "require"}}, "unknown key 'sslmode'"),
            "timeout": ({**good, "OPTIONS": {"timeout": "5"}}, "positive number of seconds"),
            "mode": ({**good, "OPTIONS": {**ca, "transaction_mode": "fast"}}, "one of DEFERRED"),
            "init_command": ({**good, "OPTIONS": {**ca, "init_command": "nonsense"}}, "syntax error"),
            "missing_ca": ({**good, "OPTIONS": {"ca_file": "missing.pem"}}, "missing.pem"),
            "untrusted": ({**good, "HOST": "https://" + c.address, "OPTIONS": {"timeout": 5}}, "certificate"),
            "wrong_token": ({**good, "PASSWORD": c.token + "x"}, "token"),
        }
        variables = {"GRIZZLY_URL": "", "GRIZZLY_TOKEN": "",
                     **databases(**{alias: entry for alias, (entry, _) in entries.items()})}
        output = run_python(c, "-B", project(c, "try_aliases.py"), **variables).stdout
        assert manage(c, "dbshell", "--", "SELECT 6 * 7", **variables).stdout == "42\n"
    results = json.loads(output)
    for alias, (_, expected) in entries.items():
        assert expected in results[alias], (alias, results[alias])
    assert c.token not in output


@scenario(replicas=0, cases={
    "all": (["shop"], {}),
    "forked": (["shop", "--parallel", "2"], {}),
    "spawned": (["shop", "--parallel", "2"], {"SHOP_START_METHOD": "spawn", "SHOP_TESTED_ALIASES": "default second"}),
    "without_a_database": (["shop.tests.WithoutDatabase"], {}),
})
def tests_use_memory_and_never_connect_to_host(c, words, variables):
    old_file = os.path.join(c.ctx.directory, "db.sqlite3")
    with socket.create_server((c.address, 0)) as host:
        entry = {"HOST": "%s:%d" % host.getsockname(), "NAME": old_file, "OPTIONS": {"timeout": 1}}
        variables = {"SHOP_TESTED_ALIASES": "default mirror second", **variables,
                     **databases(entry, mirror={**entry, "TEST": {"MIRROR": "default"}}, second=entry, unused=entry)}
        assert "\nOK" in manage(c, "test", *words, SHOP_WRITES_AT_IMPORT="1", **variables).stderr
        host.setblocking(False)
        try:
            host.accept()[0].close()
        except BlockingIOError:
            pass
        else:
            raise AssertionError("the tests have connected to HOST")
    assert not os.path.exists(old_file)


@scenario(replicas=0)
def other_test_runners_leave_host_too(c):
    """Like pytest-django, this runner is not manage.py, and only calls setup_databases()."""
    add_production_row(c)
    runner = "import django.core.management as m; m.execute_from_command_line(['runner', 'test', %r])"
    for label in ("shop", "shop.tests.WithoutDatabase"):
        run_python(c, "-B", "-c", runner % label, cwd=project(c), DJANGO_SETTINGS_MODULE="settings",
                   **databases({}, unused={}))
    assert_production_row(c)


@scenario(start=False, long=True)
def tests_empty_their_own_cluster(ctx):
    need_python(ctx)
    c = certs.serve(ctx)
    tls = {"OPTIONS": {"ca_file": os.path.join(certs.certs_of(c), "ca.pem")}}
    add_production_row(c)
    own = ctx.cluster(replicas=0).start()
    own.ok("CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE \"a \"\"child\"(p REFERENCES parent);"
           "CREATE VIEW v AS SELECT 1; CREATE VIRTUAL TABLE words USING fts5(w); CREATE TABLE shop_item(x);"
           "INSERT INTO parent VALUES (1); INSERT INTO \"a \"\"child\" VALUES (1)")
    variables = {"SHOP_TESTED_ALIASES": "default mirror second", "SHOP_WRITES_AT_IMPORT": "1",
                 **databases({**tls, "TEST": {"HOST": url(own), "PASSWORD": own.token}},
                             mirror={**tls, "TEST": {"MIRROR": "default"}}, second=tls, unused=tls)}
    assert "is not empty" in manage(c, "test", "shop", check=False, **variables).stdout
    assert "parent" in tables(own)

    manage(c, "test", "shop", "--no-input", **variables)
    assert tables(own) == []
    manage(c, "test", "shop.tests.InTransaction", "--keepdb", **variables)
    assert "shop_sale" in tables(own)
    assert "parallel workers" in refusal(c, "test", "shop", "--no-input", "--parallel", "2", **variables)
    assert_production_row(c)


@scenario(start=False)
def tests_refuse_to_empty_a_host(ctx):
    need_python(ctx)
    group = Group(ctx)
    c, other = group[1], ctx.cluster(replicas=0).start()
    add_production_row(c)
    add_production_row(other)
    other_as_test = {"TEST": {"HOST": url(other), "PASSWORD": other.token}}
    by_node = "http://%s:%d" % (other.address, other.node_port("node1"))
    with socket.socket() as closed:
        closed.bind((c.address, 0))
        unreachable = {"HOST": "%s:%d" % closed.getsockname(), "OPTIONS": {"timeout": 0.2},
                       "TEST": {**other_as_test["TEST"], "OPTIONS": {"timeout": 30}}}
        for expected, aliases in (
                ("same cluster", databases({"HOST": by_node, "PASSWORD": other.token, **other_as_test})),
                ("same cluster or group", databases({"TEST": {"HOST": url(group[2])}})),
                ("HOST of 'second'", databases(other_as_test, second={"HOST": url(other), "PASSWORD": other.token})),
                ("cannot check", databases(unreachable))):
            assert expected in refusal(c, "test", "shop", "--no-input", **aliases)
    assert_production_row(c)
    assert_production_row(other)


@scenario(start=False, long=True)
def a_project_runs_on_a_group(ctx):
    need_python(ctx)
    group = Group(ctx)
    manage(group[2], "migrate")
    check(group[2], "contention")  # Writes to a reference table would deadlock with the reads before them.
    manage(group[2], "flush", "--no-input")
    group.ok("ALTER TABLE shop_item COPY TO ALL PARTITIONS")
    group.ok("ALTER TABLE shop_sale PARTITION BY (id)")
    check(group[2], *APPLICATION)
    manage(group[2], "migrate", "shop", "0001")
    manage(group[2], "migrate")
    check(group[1], "values")


@scenario(start=False, timeout_s=180, long=True)
def a_partitioned_project_migrates_and_works_through_failovers(ctx):
    python, failovers = need_python(ctx), []
    group = Group(ctx, replicas=2)
    environment = python_environment(group[1], DJANGO_SETTINGS_MODULE="forum.settings")
    with open(os.path.join(ctx.directory, "errors"), "w+") as errors, subprocess.Popen(
            [python, "-B", "-m", "forum.checks"], cwd=project(group[1]), env=environment, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=errors, text=True) as program:
        for line in program.stdout:
            failovers.append(int(line))
            c = group[failovers[-1]]
            c.wait_all_up()
            c.kill(c.master())
            print(file=program.stdin, flush=True)
        program.wait()
        errors.seek(0)
        assert program.returncode == 0, errors.read()[-6000:]
    assert failovers == [2, 1, 1, 2]
    assert [name for name in tables(group[2]) if not name.startswith("_grizzly_")] == ["django_migrations"]


@scenario()
def atomic_survives_the_master_or_says_that_it_is_lost(c):
    manage(c, "migrate", "shop")
    check_with_event(c, "survives_a_failover", lambda: c.kill(c.master()))
    c.wait_all_up()

    def kill_and_write():
        c.kill(c.master())
        c.wait(lambda: c.query("UPDATE shop_item SET stock = 100").ok, 20, "a write on the next master")
    check_with_event(c, "reports_a_lost_transaction", kill_and_write)


@scenario(replicas=0)
def a_commit_without_a_response_has_an_unknown_outcome(c):
    manage(c, "migrate", "shop")
    check(c, "reports_an_unknown_outcome", **databases({"OPTIONS": {"timeout": 3 * c.ctx.slow}}))


@scenario(replicas=0, no_asan="sends no request")
def an_old_django_is_refused_by_its_version(c):
    program = ("import django; django.VERSION, django.__version__ = (3, 2, 25, 'final', 0), '3.2.25'; "
               "import grizzlydb.django.base")
    done = run_python(c, "-B", "-c", program, check=False)
    assert done.stderr.endswith("needs Django 4.2 or later, but this is Django 3.2.25.\n"), done


@scenario(replicas=0)
def a_block_commits_or_raises_whatever_has_ended_its_transaction(c):
    manage(c, "migrate", "shop")
    check(c, "a_caught_error_does_not_hide_a_lost_transaction")


def order_during_kills(c, kills):
    with subprocess.Popen([need_python(c.ctx), "-B", project(c, "orders.py")], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True, env=python_environment(c)) as program:
        try:
            for _ in range(kills):
                c.wait_all_up(60)
                print(file=program.stdin, flush=True)
                assert program.stdout.readline() == "served\n"
                c.kill(c.master())
            statuses = json.loads(program.communicate(timeout=60 * c.ctx.slow)[0])
        finally:
            program.kill()
    c.wait_writable()
    stored = {name for name, in c.ok("SELECT name FROM shop_item")["rows"]}
    confirmed = {name for name, status in statuses.items() if status == 200}
    print("%d kills, %d requests, %d with status 200, %d of these without a row" % (
        kills, len(statuses), len(confirmed), len(confirmed - stored)))
    assert confirmed ^ stored == set()


@scenario(timeout_s=120)
def status_200_means_a_row_over_3_kills(c):
    order_during_kills(c, 3)


@scenario(timeout_s=900, long=True, full_only="only more kills")
def status_200_means_a_row_over_50_kills(c):
    order_during_kills(c, 50)


@scenario(replicas=0, settings={"query": {"timeout_ms": 2000, "timeout_max_ms": 2000}})
def a_migration_that_works_for_too_long_reports_that_instead_of_being_replayed(c):
    manage(c, "migrate", "shop")
    before = sum(metrics(c)["grizzly_write_turns_total"].values())
    check(c, "reports_an_expired_migration")
    assert sum(metrics(c)["grizzly_write_turns_total"].values()) - before == 1
