"""The TLS contexts of this process. Loading the system's CAs takes several times as long as a handshake."""
from __future__ import annotations

import functools
import hashlib
import os
import pathlib
import sqlite3
import ssl
import time
from collections.abc import Hashable

# A context also has CAs from sources whose changes are not visible here, such as Windows's store.
AGE_S_MAX = 60


def _version_of(path: str | None) -> Hashable:
    """A file's times and size could miss a quick change. A pipe must not be read here."""
    if not path:
        return None
    try:
        if os.path.isfile(path):
            return hashlib.sha256(pathlib.Path(path).read_bytes()).digest()
        status = os.stat(path)
    except OSError as error:  # Loading it reports that.
        return error.errno
    return status.st_ino, status.st_ctime_ns


def _create_context(ca_file: str | None, cert_file: str | None, key_file: str | None) -> ssl.SSLContext:
    try:
        context = ssl.create_default_context(cafile=ca_file)
    except OSError as error:
        raise sqlite3.OperationalError(f"cannot read the CA certificates in {ca_file}: {error}") from None
    if cert_file is not None:
        try:
            context.load_cert_chain(cert_file, key_file)
        except OSError as error:
            raise sqlite3.OperationalError(f"cannot read the certificate {cert_file} or its key: {error}") from None
    elif key_file is not None:
        raise sqlite3.OperationalError("key_file needs cert_file")
    return context


def _trust_environments_ca(context: ssl.SSLContext, path: str) -> str:
    """The variable may be meant for another cluster or directory, so a file that cannot be read is no error yet."""
    try:
        context.load_verify_locations(path)
    except OSError as error:
        return f"; cannot read the CA certificates in {path}, which GRIZZLY_CA_FILE names: {error}"
    return f", or {path}, which GRIZZLY_CA_FILE names"


@functools.lru_cache(maxsize=16)
def _load(ca_file: str | None, cert_file: str | None, key_file: str | None, environments_ca: str | None,
          _version: Hashable) -> tuple[ssl.SSLContext, str]:
    context = _create_context(ca_file, cert_file, key_file)
    return context, _trust_environments_ca(context, environments_ca) if environments_ca else ""


def shared_context(ca_file: str | None, cert_file: str | None, key_file: str | None) -> tuple[ssl.SSLContext, str]:
    """Returns a context with the files' current contents, and the advice for a certificate that is not trusted.

    Without ca_file, it trusts the system's CAs and those in GRIZZLY_CA_FILE.
    """
    files = [ca_file, cert_file, key_file, os.environ.get("GRIZZLY_CA_FILE") if ca_file is None else None]
    system = () if ca_file else ssl.get_default_verify_paths()[:2]  # its file and its directory
    return _load(*files, (time.monotonic() // AGE_S_MAX, *map(_version_of, (*files, *system))))
