"""URLs and connect_args, right and wrong, with both dialects. With "tls", the cluster demands a certificate."""
import asyncio
import contextlib
import os
import socket
import ssl
import sys

import sqlalchemy as sa
from sqlalchemy import exc
from sqlalchemy.ext.asyncio import create_async_engine

from common import ADDRESS, TOKEN, raises

CLUSTER = ":%s@%s" % (TOKEN, ADDRESS)


def connect(rest, **connect_args):
    engine = sa.create_engine("grizzly://" + rest, connect_args=connect_args)
    with engine.connect() as connection:
        assert connection.scalar(sa.select(7)) == 7


def connect_async(rest, **connect_args):
    async def run():
        async with create_async_engine("grizzly+async://" + rest, connect_args=connect_args).connect() as connection:
            assert await connection.scalar(sa.select(7)) == 7

    asyncio.run(run())


@contextlib.contextmanager
def dead_host(is_listening):
    """The address of a socket that refuses connections, or never responds."""
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))
        if is_listening:
            sock.listen()
        yield "127.0.0.1:%d" % sock.getsockname()[1]


def plain(connect):
    for rest in ("", CLUSTER, "anybody" + CLUSTER, CLUSTER + "/concurrent", CLUSTER + "?tls=false&timeout=60",
                 ":%s@/?host=%s" % (TOKEN, ADDRESS), CLUSTER.replace("127.0.0.1", "localhost"), CLUSTER + "//"):
        connect(rest)
    connect("", url="http://" + ADDRESS, token=TOKEN)
    for rest, text in {"%s@%s" % (TOKEN, ADDRESS): "after a colon", CLUSTER + "?token=" + TOKEN: "unknown option",
                       CLUSTER + "?timeout=" + TOKEN: "one valid value", CLUSTER + "?tls=1&tls=0": "one valid value",
                       CLUSTER + "?host=http://" + ADDRESS: "not valid", "/app.db": "no host",
                       "%s?host=%s,%s" % (CLUSTER, ADDRESS, ADDRESS): "not valid", "?tls=true": "needs a host"}.items():
        with raises(exc.ArgumentError, text):
            connect(rest)
    for rest, text in {":wrong@" + ADDRESS: "token", CLUSTER + "/shop": "no such path", CLUSTER + "?tls=true": "TLS",
                       CLUSTER + "?ca_file=/missing": "cannot read", CLUSTER + "?timeout=0": "timeout"}.items():
        with raises(exc.OperationalError, text):
            connect(rest)
    with dead_host(is_listening=False) as dead:
        connect(":%s@%s?host=%s" % (TOKEN, dead, ADDRESS))
        with raises(exc.OperationalError, "cannot connect to http://" + dead):
            connect(":%s@%s" % (TOKEN, dead))


def tls(connect):
    files = {name: os.path.join(os.environ["CERTS"], file)
             for name, file in (("ca_file", "ca.pem"), ("cert_file", "client.pem"), ("key_file", "client.key"))}
    context = ssl.create_default_context(cafile=files["ca_file"])
    context.load_cert_chain(files["cert_file"], files["key_file"])
    connect(CLUSTER + "?" + "&".join("%s=%s" % option for option in files.items()))
    connect(CLUSTER, **files)
    connect(CLUSTER, context=context)
    connect("", **files)
    with raises(exc.OperationalError, "certificate is not trusted"):
        connect(CLUSTER + "?tls=true", timeout=0.1)  # The driver tries again, because this URL has worked before.
    with raises(exc.OperationalError, "certificate"):
        connect(CLUSTER, ca_file=files["ca_file"], timeout=0.1)
    with raises(exc.OperationalError, "https://"):
        connect(CLUSTER + "?tls=false", **files)


check = tls if sys.argv[1:] == ["tls"] else plain
check(connect)
check(connect_async)
if check is plain:  # The asynchronous socket keeps its time limit itself.
    with dead_host(is_listening=True) as silent, raises(exc.OperationalError, "timed out"):
        connect_async(":%s@%s?timeout=0.01" % (TOKEN, silent))
print("ok")
