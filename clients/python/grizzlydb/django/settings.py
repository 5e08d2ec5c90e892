"""Reads one entry of Django's DATABASES. It opens no connection, and none of its messages contains a setting's value
that could be a token."""
from __future__ import annotations

import dataclasses
import os
import re
import ssl
from collections.abc import Mapping
from typing import Any

from ..hosts import READ_COMMITTED_PATH, kind_path_of
from ..local_settings import FILE_ARGUMENTS
from ..secret import Secret
from ..sql_text import READ_COMMITTED

# Tests add this key to an entry, and nothing removes it. Its value replaces HOST, PORT, PASSWORD and OPTIONS; None
# selects SQLite in memory. It is in the entry because Django shares that with other threads and with parallel workers.
TEST_TARGET = "GRIZZLY_TEST_TARGET"
# With TEST["TEMPORARY"], this key has the TEST_TARGET of each parallel worker, by its number as a string.
WORKER_TARGETS = "GRIZZLY_WORKER_TARGETS"
# This key of a TEST_TARGET applies if its HOST has no path.
_INHERITED_PATH = "GRIZZLY_PATH"

DEFAULT_PORT = 8080
DEFAULT_TIMEOUT_S = 30.0
TRANSACTION_MODES = ("DEFERRED", "EXCLUSIVE", "IMMEDIATE")
ISOLATION_LEVELS = (READ_COMMITTED, "SERIALIZABLE")

_FILE_OPTIONS = ("ca_file", "cert_file", "key_file")
_TLS_OPTIONS = (*_FILE_OPTIONS, "context")
_OPTIONS = ("timeout", *_TLS_OPTIONS, "isolation_level", "transaction_mode", "init_command")

_URL = re.compile(r"(?P<scheme>\w+://)?(?P<host>[^/]*)(?P<path>.*)", re.DOTALL)
_ENDS_WITH_PORT = re.compile(r":\d+$")


class SettingError(Exception):
    """A setting is wrong. The message begins with its name."""


@dataclasses.dataclass(frozen=True)
class Endpoint:
    """All that is needed to reach a cluster."""

    urls: str
    token: str = dataclasses.field(repr=False)
    timeout_s: float
    ca_file: str | None
    cert_file: str | None
    key_file: str | None
    context: ssl.SSLContext | None


@dataclasses.dataclass(frozen=True)
class Session:
    """The options that apply both to a cluster and to the tests' SQLite."""

    transaction_mode: str | None
    init_command: str
    is_read_committed: bool


def uses_sqlite(entry: Mapping[str, Any]) -> bool:
    return TEST_TARGET in entry and entry[TEST_TARGET] is None


def active_entry(entry: Mapping[str, Any]) -> Mapping[str, Any]:
    """The settings of the cluster that the alias uses now."""
    assert not uses_sqlite(entry)
    target: Mapping[str, Any] = entry.get(TEST_TARGET, entry)
    return target


def has_host(entry: Mapping[str, Any]) -> bool:
    return bool(entry["HOST"] or os.environ.get("GRIZZLY_URL"))


def has_isolation_level(entry: Mapping[str, Any]) -> bool:
    if entry.get("OPTIONS", {}).get("isolation_level") is not None:
        return True
    return _kind_path(entry.get(TEST_TARGET) or entry) == READ_COMMITTED_PATH


def _kind_path(entry: Mapping[str, Any]) -> str:
    try:
        urls = _read_urls(entry)
    except SettingError:  # read_endpoint() reports it, unless only tests run.
        return ""
    return max((kind_path_of(_split_url(url)["path"]) for url in urls), default="")


def is_temporary(entry: Mapping[str, Any]) -> bool:
    value = entry["TEST"].get("TEMPORARY", False)
    if not isinstance(value, bool):
        raise SettingError("TEST['TEMPORARY'] must be True or False.")
    if value and entry["TEST"].get("HOST"):
        raise SettingError("TEST['TEMPORARY'] starts a cluster for the tests, so TEST must have no HOST.")
    return value


def read_test_target(entry: Mapping[str, Any]) -> dict[str, Any] | None:
    """The value for TEST_TARGET, unless the tests use a temporary cluster."""
    return _test_target(entry, entry["TEST"]) if entry["TEST"].get("HOST") else None


def temporary_target(entry: Mapping[str, Any], url: str, token: str) -> dict[str, Any]:
    return _test_target(entry, {**entry["TEST"], "HOST": url, "PASSWORD": token})


def _test_target(entry: Mapping[str, Any], test: Mapping[str, Any]) -> dict[str, Any]:
    """TEST inherits the other settings and the kind of transactions, but a plain URL gets no options for TLS."""
    is_plain = "http://" in str(test["HOST"])
    inherited = {name: value for name, value in entry["OPTIONS"].items() if not (is_plain and name in _TLS_OPTIONS)}
    return {
        "HOST": test["HOST"],
        _INHERITED_PATH: _kind_path(entry),
        "PORT": test.get("PORT") or entry["PORT"],
        "PASSWORD": test.get("PASSWORD") or entry["PASSWORD"],
        "OPTIONS": {**inherited, **test.get("OPTIONS", {})},
    }


def read_endpoint(entry: Mapping[str, Any]) -> Endpoint:
    options = entry["OPTIONS"]
    _check_option_names(options)
    # dj-database-url moves a URL's path into NAME.
    if "/" + str(entry.get("NAME")).strip("/") == READ_COMMITTED_PATH and _kind_path(entry) != READ_COMMITTED_PATH:
        raise SettingError("NAME selects no path. Append /read-committed/ to HOST instead.")
    scheme = "https://" if any(options.get(name) for name in _TLS_OPTIONS) else "http://"
    port = _read_port(entry["PORT"])
    ca_file, cert_file, key_file = (_read_path(options, name) for name in _FILE_OPTIONS)
    return Endpoint(
        urls=",".join(_complete_url(host, scheme, port) for host in _read_urls(entry)),
        token=_read_token(entry["PASSWORD"]),
        timeout_s=_read_timeout(options.get("timeout", DEFAULT_TIMEOUT_S)),
        ca_file=ca_file,
        cert_file=cert_file,
        key_file=key_file,
        context=_read_context(options.get("context")),
    )


def read_session(entry: Mapping[str, Any]) -> Session:
    options = entry["OPTIONS"]
    _check_option_names(options)
    mode, command = options.get("transaction_mode"), options.get("init_command") or ""
    if mode is not None and str(mode).upper() not in TRANSACTION_MODES:
        raise SettingError(f"OPTIONS['transaction_mode'] must be None or one of {', '.join(TRANSACTION_MODES)}.")
    if not isinstance(command, str):
        raise SettingError("OPTIONS['init_command'] must be a string of SQL.")
    mode, level = mode and mode.upper(), _read_isolation_level(options.get("isolation_level"))
    if level == "SERIALIZABLE" and _kind_path(entry.get(TEST_TARGET) or entry) == READ_COMMITTED_PATH:
        raise SettingError("OPTIONS['isolation_level'] cannot be SERIALIZABLE, because the URL has the path "
                           "/read-committed/. Remove one of them.")
    return Session(mode, command, level == READ_COMMITTED)


def _read_isolation_level(value: object) -> str | None:
    """Also takes the forms of Django's other backends: a name in lower case, and psycopg's IsolationLevel."""
    if value is None:
        return None
    level = str(getattr(value, "name", value)).upper().replace("_", " ")
    if level not in ISOLATION_LEVELS:
        raise SettingError(f"OPTIONS['isolation_level'] must be None or one of {', '.join(ISOLATION_LEVELS)}.")
    return level


def _check_option_names(options: Mapping[str, Any]) -> None:
    for name in options:
        if name not in _OPTIONS and name not in FILE_ARGUMENTS:
            raise SettingError(f"OPTIONS has the unknown key {name!r}. Grizzly's options are {', '.join(_OPTIONS)}.")


def _read_urls(entry: Mapping[str, Any]) -> list[str]:
    hosts = _read_hosts(entry.get("HOST"))
    if _INHERITED_PATH in entry and not any(_split_url(host)["path"].strip("/") for host in hosts):
        return [host.rstrip("/") + entry[_INHERITED_PATH] for host in hosts]
    return hosts


def _read_hosts(value: object) -> list[str]:
    value = value or os.environ.get("GRIZZLY_URL")
    if not value:
        raise SettingError("HOST is empty, and GRIZZLY_URL is not set. Give the cluster's URLs, such as "
                           "'http://a:8080,http://b:8080'.")
    hosts = value.split(",") if isinstance(value, str) else value
    if not isinstance(hosts, (list, tuple)) or not all(isinstance(host, str) and host.strip() for host in hosts):
        raise SettingError("HOST must be URLs or host names, in a list or separated by commas.")
    if any("@" in host for host in hosts):
        raise SettingError("HOST must not contain a user or a token. Put the token into PASSWORD.")
    return [host.strip() for host in hosts]


def _read_port(value: object) -> int | None:
    if not value:
        return None
    if not re.fullmatch(r"[0-9]{1,5}", str(value)) or not 0 < int(str(value)) < 65536:
        raise SettingError("PORT must be a number from 1 to 65535.")
    return int(str(value))


def _split_url(text: str) -> re.Match[str]:
    parts = _URL.fullmatch(text)
    assert parts is not None
    return parts


def _complete_url(text: str, default_scheme: str, port: int | None) -> str:
    """Adds the scheme and the port where they are missing. The driver checks the result."""
    parts = _split_url(text)
    host = parts["host"]
    if host.count(":") > 1 and not host.startswith("["):
        host = f"[{host}]"
    if not parts["scheme"]:
        port = port or DEFAULT_PORT
    if port and not _ENDS_WITH_PORT.search(host):
        host = f"{host}:{port}"
    return f"{parts['scheme'] or default_scheme}{host}{parts['path']}"


def _read_token(value: object) -> str:
    value = value or os.environ.get("GRIZZLY_TOKEN")
    if not value:
        raise SettingError("PASSWORD is empty, and GRIZZLY_TOKEN is not set. Give a token of the cluster.")
    if not isinstance(value, str):
        raise SettingError("PASSWORD must be a string.")
    return Secret(value.strip())  # A token's file ends with a newline.


def _read_timeout(value: object) -> float:
    if isinstance(value, bool) or not isinstance(value, (int, float)) or not 0 < value < float("inf"):
        raise SettingError("OPTIONS['timeout'] must be a positive number of seconds.")
    return float(value)


def _read_path(options: Mapping[str, Any], name: str) -> str | None:
    value = options.get(name)
    if not value:
        return None
    if not isinstance(value, (str, os.PathLike)):
        raise SettingError(f"OPTIONS[{name!r}] must be the path of a file.")
    return os.fsdecode(value)


def _read_context(value: object) -> ssl.SSLContext | None:
    if value is None or isinstance(value, ssl.SSLContext):
        return value
    raise SettingError("OPTIONS['context'] must be an ssl.SSLContext.")
