"""Turns SQLAlchemy's URL and connect_args into the driver's arguments. Pure.

No error quotes a value, because a misplaced token could be in it.
"""
from __future__ import annotations

import re
from typing import Any

from sqlalchemy.engine import URL
from sqlalchemy.exc import ArgumentError
from sqlalchemy.util import asbool

from ..local_settings import FILE_ARGUMENTS
from ..secret import conceal

DEFAULT_PORT = 8080

_EXAMPLE = "grizzly://:TOKEN@a:8080?host=b:8080"
_TLS_FILES = ("ca_file", "cert_file", "key_file")
_URL_OPTIONS: dict[str, Any] = {"timeout": float, "tls": asbool, "isolation_level": str,
                                **dict.fromkeys(_TLS_FILES, str)}
_HOST = re.compile(r"(\[[^\]/,]+\]|[^:/,\[\]]+)(?::(\d{1,5}))?")


def _with_port(host: str) -> str:
    match = _HOST.fullmatch(host)
    if match is None:
        raise ArgumentError(f"a host of the URL is not valid: give each further one its own option, as in {_EXAMPLE}")
    return f"{match[1]}:{match[2] or DEFAULT_PORT}"


def _hosts(url: URL) -> list[str]:
    hosts = list(url.normalized_query.get("host", ()))
    if url.host:
        name = f"[{url.host}]" if url.host.count(":") > 1 and "," not in url.host else url.host
        hosts.insert(0, name if url.port is None else f"{name}:{url.port}")
    elif url.port is not None:
        raise ArgumentError(f"the URL has a port but no host; it must look like {_EXAMPLE}")
    return [_with_port(host) for host in hosts]


def options_of(url: URL) -> dict[str, Any]:
    """SQLAlchemy adds connect_args to the result, and driver_arguments() takes both."""
    if url.username and not url.password:
        raise ArgumentError(f"the token must be the URL's password, after a colon: {_EXAMPLE}")
    options: dict[str, Any] = {"hosts": _hosts(url), "path": url.database, "token": conceal(url.password)}
    if url.database and not options["hosts"]:
        raise ArgumentError(f"the URL has a path but no host; it must look like {_EXAMPLE}")
    for name, values in url.normalized_query.items():
        if name == "host" or name in FILE_ARGUMENTS:
            continue
        if name not in _URL_OPTIONS:
            raise ArgumentError(f"the URL has an unknown option; it may have host, {', '.join(_URL_OPTIONS)}")
        try:
            (value,) = values
            options[name] = _URL_OPTIONS[name](value)
        except ValueError:
            raise ArgumentError(f"the URL's option {name} must have one valid value") from None
    return options


def driver_arguments(options: dict[str, Any]) -> dict[str, Any]:
    """Any option for TLS turns it on. Without hosts, the driver takes connect_args["url"] or GRIZZLY_URL."""
    arguments = {name: value for name, value in options.items() if name not in FILE_ARGUMENTS}
    hosts, path, tls = arguments.pop("hosts", ()), arguments.pop("path", None), arguments.pop("tls", None)
    if arguments.pop("autocommit", None) is True:
        arguments["isolation_level"] = None
    if not hosts:
        if tls is not None:
            raise ArgumentError("the option tls needs a host in the URL; GRIZZLY_URL has its own scheme")
        return arguments
    if "url" in arguments:
        raise ArgumentError('both the URL and connect_args["url"] name hosts')
    if tls is None:
        tls = any(arguments.get(name) for name in (*_TLS_FILES, "context"))
    suffix = f"/{path}" if path else ""
    arguments["url"] = ",".join(f"{'https' if tls else 'http'}://{host}{suffix}" for host in hosts)
    return arguments
