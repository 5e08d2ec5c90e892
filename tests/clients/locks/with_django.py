"""The operations of outcomes.py in Django, and the checks of Django's own forms of a query."""
import contextlib

import django
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import DatabaseError, OperationalError, connection, connections, models, transaction  # noqa: F401
from django.db.models import Count, F, Window
from django.db.models.functions import RowNumber

import grizzlydb
from common import ALIASES, LEVEL, LEVEL_OPTION, PATH, URL, committed, locked, raises, start, waiting

settings.configure(DATABASES={
    alias: {"ENGINE": "grizzlydb.django", "HOST": url, "PASSWORD": token,
            "OPTIONS": {"timeout": timeout, "isolation_level": LEVEL_OPTION}}
    for alias, (url, token, timeout) in ALIASES.items()})
django.setup()


class Team(models.Model):
    name = models.TextField(unique=True)

    class Meta:
        app_label, db_table = "locks", "team"


class Job(models.Model):
    team = models.ForeignKey(Team, models.DO_NOTHING, null=True)
    n = models.IntegerField()

    class Meta:
        app_label, db_table = "locks", "job"


class Transaction:
    def __init__(self, alias):
        self.alias, self.jobs = alias, Job.objects.using(alias)

    def get(self, job):
        return self.jobs.get(pk=job).n

    def lock(self, job, **options):
        return self.jobs.select_for_update(**options).get(pk=job).n

    def take_job(self):
        return self.jobs.select_for_update(skip_locked=True).filter(n=0).values_list("pk", flat=True).first()

    def set(self, job, n):
        self.jobs.filter(pk=job).update(n=n)

    def nested(self):
        return transaction.atomic(self.alias)

    def execute(self, sql):
        return connections[self.alias].cursor().execute(sql)

    stream = execute


@contextlib.contextmanager
def atomic(alias="default"):
    with transaction.atomic(alias):
        yield Transaction(alias)


def run(function, *arguments):
    try:
        return function(*arguments)
    finally:
        connections.close_all()


def assert_locks(query, jobs, teams=()):
    with transaction.atomic():
        assert query() if callable(query) else list(query)
        found = locked("job"), locked("team")
        assert found == (list(jobs), list(teams)), found


def each_form_locks_its_rows():
    jobs, joined = Job.objects.order_by("pk"), Job.objects.select_related("team").filter(pk=2)
    assert_locks(jobs.select_for_update(no_key=True).filter(pk__in=[2, 5]), [2, 5])
    assert_locks(jobs.select_for_update()[:2], [1, 2])
    assert_locks(jobs.select_for_update().filter(pk=3).exists, [3])
    assert_locks(joined.select_for_update(), [2], [2])
    assert_locks(joined.select_for_update(of=["self"], skip_locked=True), [2])
    assert_locks(Team.objects.filter(pk__in=jobs.select_for_update().filter(pk=3).values("team")), [3])
    assert_locks(jobs.select_for_update().count, [])  # Django drops the clause, as it does for PostgreSQL.
    assert_locks(jobs.select_for_update().explain, [])


def unusual_forms_are_not_refused():
    jobs = Job.objects.select_for_update(skip_locked=True)
    for block in contextlib.nullcontext(), transaction.atomic():
        with block:
            assert len(jobs.filter(pk=1).union(jobs.filter(pk=2))) == 2
            assert len(jobs.values("team").annotate(Count("pk"))) == len(jobs.values("team").distinct()) == 2
            assert len(jobs.annotate(rank=Window(RowNumber(), order_by="pk")).filter(rank__lte=3)) == 3
            assert len(Team.objects.filter(models.Exists(jobs.filter(team=models.OuterRef("pk"))))) == 2
            assert len(jobs.select_for_update(of=["unknown"])) == 8
            assert len(jobs.select_for_update(of=["self"]).values_list(F("n") + 1, "pk")) == 8
            assert jobs.filter(team__name="a").update(n=1) == 4


def only_a_level_changes_the_framework():
    names = [name for name in dir(connection.features) if name.startswith("has_select_for")]
    assert {getattr(connection.features, name) for name in names} == {bool(LEVEL)}
    with raises(transaction.TransactionManagementError, "outside") if LEVEL else contextlib.nullcontext():
        Job.objects.select_for_update().get(pk=1)


def the_path_sets_the_level():
    def wrapper(**entry):
        return type(connections["default"])({**connection.settings_dict, **entry})

    with raises(ImproperlyConfigured, "cannot be SERIALIZABLE"):
        wrapper(OPTIONS={"isolation_level": "serializable"}).ensure_connection()
    with raises(ImproperlyConfigured, "NAME selects no path"):
        wrapper(HOST=URL, NAME="read-committed/").ensure_connection()
    for host, has_level in (["a", "b" + PATH], True), ("http://read-committed/", False):
        assert wrapper(HOST=host).features.has_select_for_update == has_level
    for path, own_path, expected in ((PATH, "", "/read-committed"), (PATH, "/parallel", "/parallel"),
                                     ("/parallel/", "/", "/parallel")):
        tests = wrapper(HOST=URL + path, TEST={"HOST": URL + own_path})
        tests.use_test_target(tests.creation._test_target(), "tests")
        assert tests.endpoint().urls == URL + expected and tests.features.has_select_for_update == (not own_path)


def a_lock_begins_a_manual_transaction():
    transaction.set_autocommit(False)
    Job.objects.select_for_update().get(pk=1)
    assert locked("job") == [1]
    transaction.commit()
    assert locked("job") == []


def update_or_create_makes_one_row():
    def store(n):
        return Job.objects.update_or_create(pk=20, defaults={"n": n})[1]

    def store_team(name):
        try:
            return Team.objects.update_or_create(name=name)[1]
        except grizzlydb.TransactionLost:
            assert LEVEL != "READ COMMITTED"  # As in PostgreSQL, serializable transactions can lose this race.
            return store_team(name)

    with transaction.atomic():
        assert store(1)
        second = waiting(run, store, 2)
    assert not second.result() and committed(20) == 2
    for name in "cdefg":
        threads = [start(run, store_team, name) for _ in range(4)]
        assert sum(thread.result() for thread in threads) == 1
