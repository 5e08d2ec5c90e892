"""Gives Django's tests a database other than HOST: SQLite in memory, the cluster in TEST["HOST"], or a temporary one.

Django switches to a test database by changing NAME, but a cluster has only one database. So this module sets the key
TEST_TARGET in the alias's settings instead.

Invariants: (1) Once tests begin, every alias of this backend has a TEST_TARGET, even one that no test declares.
(2) An alias keeps it until the process ends, so exit handlers and remaining threads do not reach HOST either.
(3) An alias gets a cluster as its target only if the cluster is new, or was shown to be no alias's HOST.
"""
from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db import connections
from django.db.backends.sqlite3 import creation

import grizzlydb

from . import transports
from .settings import TEST_TARGET, WORKER_TARGETS, Endpoint, has_host, read_test_target, temporary_target
from .temporary import StartError, TemporaryCluster

_DJANGO_PROGRAMS = ("manage.py", "django-admin", os.path.join("django", "__main__.py"))

# Virtual tables go before the other tables, because they drop their shadow tables themselves.
_LIST_OBJECTS = """
    SELECT type, name FROM sqlite_schema WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite!_%' ESCAPE '!'
    ORDER BY type DESC, sql NOT LIKE 'CREATE VIRTUAL %'"""


def is_test_command(argv: Sequence[str]) -> bool:
    return len(argv) > 1 and argv[1] == "test" and argv[0].endswith(_DJANGO_PROGRAMS)


@contextlib.contextmanager
def _connect(endpoint: Endpoint) -> Iterator[grizzlydb.Connection]:
    transport = transports.take(endpoint)
    try:
        with contextlib.closing(grizzlydb.connect(transport=transport, isolation_level=None)) as db:
            yield db
    finally:
        transport.close()


def _identify(endpoint: Endpoint) -> set[str]:
    """Two endpoints have an element in common if they lead to the same data. The partitions of a group have
    different cluster ids, but they all list the same addresses."""
    with _connect(endpoint) as db:
        marks = {db.cluster_id()}
        partitions = db.execute("SHOW PARTITIONS").fetchall()
    if len(partitions) > 1:
        marks.update(address for _, address, *_ in partitions)
    return marks


def _drop(db: grizzlydb.Connection, objects: Sequence[tuple[str, str]]) -> None:
    db.execute("PRAGMA foreign_keys = OFF")
    db.execute("BEGIN EXCLUSIVE")
    for kind, name in objects:
        db.execute('DROP {} IF EXISTS "{}"'.format(kind, name.replace('"', '""')))
    db.commit()


class DatabaseCreation(creation.DatabaseCreation):
    def __init__(self, connection: Any) -> None:
        super().__init__(connection)
        self._clusters: dict[str | None, TemporaryCluster] = {}  # by worker; None has the one that they copy

    def leave_host(self) -> None:
        """Until Django creates this alias's test database, the alias is an empty database in memory."""
        if TEST_TARGET not in self.connection.settings_dict:
            self.connection.use_test_target(None, self._memory_name())

    def _all_aliases(self) -> list[Any]:
        others = [wrapper for wrapper in connections.all() if wrapper is not self.connection]
        return [self.connection, *(wrapper for wrapper in others if isinstance(wrapper.creation, DatabaseCreation))]

    def _leave_all_hosts(self) -> None:
        for wrapper in self._all_aliases():
            wrapper.creation.leave_host()  # (1)

    def _memory_name(self) -> str:
        return f"file:memorydb_{self.connection.alias}?mode=memory&cache=shared"

    def _test_target(self) -> dict[str, Any] | None:
        return read_test_target(self.connection.settings_dict)

    def _get_test_db_name(self) -> str:
        if self.connection.has_temporary_tests():
            return f"temporary cluster of {self.connection.alias}"
        target = self._test_target()
        return self._memory_name() if target is None else str(self.connection.endpoint(target).urls)

    def test_db_signature(self) -> tuple[str, ...]:
        # If no test declares a database, this is the only call that Django's runner makes to the backend.
        self._leave_all_hosts()
        return ("grizzly", self._get_test_db_name())

    def set_as_test_mirror(self, primary_settings_dict: Mapping[str, Any]) -> None:
        self._leave_all_hosts()
        self.connection.use_test_target(primary_settings_dict.get(TEST_TARGET), primary_settings_dict["NAME"])
        self.connection.settings_dict[WORKER_TARGETS] = primary_settings_dict.get(WORKER_TARGETS)

    def _create_test_db(self, verbosity: int, autoclobber: bool, keepdb: bool = False) -> str:
        self._leave_all_hosts()
        target, name = self._test_target(), self._get_test_db_name()
        if self.connection.has_temporary_tests():
            target = self._start_cluster(None)
            self.connection.settings_dict[WORKER_TARGETS] = {}
        elif target is not None:
            if os.environ.get("PYTEST_XDIST_WORKER"):
                raise self._parallel_error()
            endpoint = self.connection.endpoint(target)
            self._check_is_no_host(endpoint)  # (3)
            if not keepdb:
                self._empty(endpoint, asks=not autoclobber)
        self.connection.use_test_target(target, name)
        return name

    def _start_cluster(self, worker: str | None) -> dict[str, Any]:
        """A worker's cluster is a copy of the migrated one."""
        try:
            cluster = self._clusters[worker] = TemporaryCluster(None if worker is None else self._clusters[None])
        except StartError as error:
            raise ImproperlyConfigured(f"settings.DATABASES[{self.connection.alias!r}]['TEST']['TEMPORARY'] is set, "
                                       f"but {error}") from None
        return temporary_target(self.connection.settings_dict, cluster.url, cluster.token)

    def _check_is_no_host(self, endpoint: Endpoint) -> None:
        with self.connection.wrap_database_errors:
            marks = _identify(endpoint)
        for wrapper in self._all_aliases():
            if not has_host(wrapper.settings_dict):
                continue
            try:
                is_same = bool(marks & _identify(wrapper.endpoint(wrapper.settings_dict)))
            except grizzlydb.Error as error:
                raise self._refusal(f"Grizzly cannot check that it differs from the HOST of {wrapper.alias!r}: {error}"
                                    ". If this machine does not use that HOST, leave it empty.") from error
            if is_same:
                raise self._refusal(f"it is the same cluster or group as the HOST of {wrapper.alias!r}. Give it a "
                                    "cluster of its own, or remove it to test with SQLite in memory.")

    def _refusal(self, reason: str) -> Any:
        return ImproperlyConfigured(f"The tests would empty settings.DATABASES[{self.connection.alias!r}]['TEST']"
                                    f"['HOST'], but {reason}")

    def _parallel_error(self) -> Any:
        return self._refusal("parallel workers cannot share one cluster. Run the tests in one process, or remove it "
                             "to test with SQLite in memory, or replace it by 'TEMPORARY': True.")

    def _empty(self, endpoint: Endpoint, asks: bool) -> None:
        with self.connection.wrap_database_errors, _connect(endpoint) as db:
            objects = db.execute(_LIST_OBJECTS).fetchall()
            if not objects:
                return
            question = f"The test cluster {endpoint.urls} is not empty. Type 'yes' to empty it, or 'no' to stop: "
            if asks and input(question) != "yes":
                self.log("Tests cancelled.")
                sys.exit(1)
            _drop(db, objects)

    def _clone_test_db(self, suffix: str, verbosity: int, keepdb: bool = False) -> None:
        if self._clusters:
            self.connection.settings_dict[WORKER_TARGETS][suffix] = self._start_cluster(suffix)
        elif self.connection.uses_sqlite:
            super()._clone_test_db(suffix, verbosity, keepdb)
        else:
            raise self._parallel_error()

    def setup_worker_connection(self, _worker_id: int) -> None:
        settings_dict = self.connection.settings_dict
        if settings_dict.get(WORKER_TARGETS):
            self.connection.use_test_target(settings_dict[WORKER_TARGETS][str(_worker_id)], settings_dict["NAME"])
            return
        self.connection.choose_features()  # A spawned worker has only now got the parent's settings.
        super().setup_worker_connection(_worker_id)

    def destroy_test_db(self, old_database_name: object = None, verbosity: int = 1, keepdb: bool = False,
                        suffix: str | None = None) -> None:
        # The old NAME is not restored (2). It may be the project's former SQLite file, which would then be opened.
        self.leave_host()
        if suffix in self._clusters:
            self._stop_cluster(suffix, verbosity)
        else:
            super().destroy_test_db(None, verbosity, keepdb, suffix)

    def _stop_cluster(self, worker: str | None, verbosity: int) -> None:
        if verbosity >= 1:
            self.log(f"Destroying test database for alias {self.connection.alias!r}...")
        if worker is None:  # Otherwise exit handlers would wait for the cluster to come back.
            for wrapper in self._all_aliases():
                if wrapper.settings_dict["NAME"] == self._get_test_db_name():  # this alias, or its mirror
                    wrapper.use_test_target(None, self._memory_name())
        self._clusters.pop(worker).stop()

    def _destroy_test_db(self, test_database_name: str, verbosity: int) -> None:
        target = self.connection.settings_dict[TEST_TARGET]
        if target is None:
            super()._destroy_test_db(test_database_name, verbosity)
        else:
            self._empty(self.connection.endpoint(target), asks=False)
