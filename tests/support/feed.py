"""A client for the streams of /changes and /watch."""
import json
import urllib.parse

from support.client import Answer, QueryFailed


class Stream:
    """One open response of JSON lines. The constructor raises QueryFailed unless the status is 200."""

    def __init__(self, client, path="/changes", headers=None, body=None, **options):
        self.connection = client.open_connection()
        sent = {} if "token" in options else {"Authorization": "Bearer " + client.token}
        try:
            self.connection.request("GET" if body is None else "POST", path + "?" + urllib.parse.urlencode(options),
                                    body, sent | (headers or {}))
            self.response = self.connection.getresponse()
            if self.response.status != 200:
                raise QueryFailed(Answer(self.response.status, self.response.headers, self.response.read()))
        except BaseException:
            self.connection.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.response.close()
        self.connection.close()

    def __iter__(self):
        """Yields each complete line that is not empty, parsed."""
        for line in self.response:
            if line.endswith(b"\n") and line.strip():
                yield json.loads(line)

    def until(self, op):
        """The lines up to and including the next one with this op, without other positions."""
        lines = []
        for line in self:
            if line.get("op") == op:
                return lines + [line]
            if line.get("op") != "position":
                lines.append(line)
        raise AssertionError("the stream ended before a %s line: %r" % (op, lines[-3:]))


def changes(client, **options):
    """All lines of /changes up to the newest event, the positions included."""
    with Stream(client, follow=0, **options) as stream:
        return list(stream)


def events(client, **options):
    """The same without the positions."""
    return [line for line in changes(client, **options) if line.get("op") != "position"]


def show_feed(c, **more):
    return c.ok("SHOW FEED", format="objects", **more)["rows"][0]


def assert_gone(c, after):
    c.client().request("GET", "/changes?follow=0&after=%s" % after).must_fail(410, "GONE")


def newest(client):
    return changes(client)[-1]["id"]
