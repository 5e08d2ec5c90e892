"""Imports the checkout's package grizzlydb into a scenario, which needs nothing but Python."""
import contextlib
import os
import pathlib
import sys

from support.certs import certs_of

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "clients" / "python"))

import grizzlydb  # noqa: E402


def url_of(c, node=None):
    """Of the endpoint, or of one node's own port."""
    return "%s://%s:%d" % ("https" if c.tls else "http", c.address, c.node_port(node) if node else c.port)


def connect(c, url=None, token=None, **options):
    if c.tls:
        options.setdefault("ca_file", os.path.join(certs_of(c), "ca.pem"))
    options.setdefault("timeout", 30 * c.ctx.slow)
    return grizzlydb.connect(url or url_of(c), token or c.token, **options)


def rows(db, sql, *parameters):
    return db.execute(sql, parameters).fetchall()


def connect_parallel(c, node=None, **options):
    return connect(c, url_of(c, node) + "/parallel/", **options)


@contextlib.contextmanager
def raises(kind, text=""):
    """The block must raise exactly this class. It yields a list that gets the exception."""
    caught = []
    try:
        yield caught
    except Exception as error:
        assert type(error) is kind and text in str(error), "expected %s %r, got %r" % (kind.__name__, text, error)
        caught.append(error)
    else:
        raise AssertionError("expected %s, got no error" % kind.__name__)
