"""Keeps the sockets of closed connections for later ones.

By default Django closes its connection after each request, and under ASGI each request also has a new thread and a new
DatabaseWrapper. So the sockets belong to the process. A socket has no session state, and the driver replaces one that
the server has closed, or that a fork has inherited.
"""
from __future__ import annotations

import atexit

import grizzlydb

from .settings import Endpoint

IDLE_MAX = 64  # for each endpoint

# There is no lock, which a fork could inherit while it is held. Each operation on these containers is atomic.
_idle: dict[Endpoint, list[grizzlydb.Transport]] = {}


def take(endpoint: Endpoint) -> grizzlydb.Transport:
    """The caller is the transport's only user until it calls give_back()."""
    try:
        return _idle[endpoint].pop()
    except LookupError:
        pass
    return grizzlydb.Transport(endpoint.urls, endpoint.token, timeout=endpoint.timeout_s, ca_file=endpoint.ca_file,
                               cert_file=endpoint.cert_file, key_file=endpoint.key_file, context=endpoint.context)


def give_back(endpoint: Endpoint, transport: grizzlydb.Transport) -> None:
    idle = _idle.setdefault(endpoint, [])
    if len(idle) < IDLE_MAX:
        idle.append(transport)
    else:
        transport.close()


@atexit.register
def _close_idle() -> None:
    while _idle:
        for transport in _idle.popitem()[1]:
            transport.close()
