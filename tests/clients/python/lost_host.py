"""Goes on while its hosts fail, with threads, gevent or asyncio. The timeouts that would end a wait are turned off.

Each line of the input has the URLs for the next round, and a later empty line says that their first host has failed.
"""
import os
import sys

if sys.argv[1] == "gevent":
    from gevent import monkey

    monkey.patch_all()

import grizzlydb.network

NAME, CERTS = sys.argv[1:]
TLS = {"ca_file": os.path.join(CERTS, "ca.pem"), "cert_file": os.path.join(CERTS, "node.pem"),
       "key_file": os.path.join(CERTS, "node.key")}
FOREVER_S = 3600
LARGE = "x" * (6 << 20)  # more than a socket's buffer


def work(network=None):
    def connect(urls):
        return grizzlydb.connect(transport=grizzlydb.Transport(urls, timeout=FOREVER_S, network=network, **TLS))

    for line in sys.stdin:
        # A process remembers a failed host for each spelling of the URLs.
        writer, sender, newcomer = (connect(line.strip() + " " * n) for n in range(3))
        writer.execute("INSERT INTO t VALUES (?)", [NAME])
        sender.execute("SELECT 1")
        print("ready", flush=True)
        input()
        writer.commit()
        assert sender.execute("SELECT length(?)", [LARGE]).fetchall() == [(len(LARGE),)]
        assert newcomer.execute("SELECT 1").fetchall() == [(1,)]
        print("done", flush=True)


grizzlydb.network._TCP_OPTIONS = {"TCP_NODELAY": 1}
grizzlydb.network.CONNECT_TIMEOUT_S = grizzlydb.network.HANDSHAKE_TIMEOUT_S = FOREVER_S
if NAME == "asyncio":
    import asyncio

    from grizzlydb.sqlalchemy.async_network import AsyncNetwork
    from sqlalchemy.util import greenlet_spawn

    asyncio.run(greenlet_spawn(work, AsyncNetwork()))
else:
    work()
