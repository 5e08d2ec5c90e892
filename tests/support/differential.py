"""Runs a query in SQLite and on clusters, and compares the results."""
import base64
import collections
import json
import re
import sqlite3

from support.client import Client
from support.federation import exact, from_json
from support.federation_data import fill_sqlite, quote

RANDOM_NAME = re.compile(r":\d{4,}$")  # what SQLite calls the sixth column of one name, and those behind it
STEPS_MAX = 400  # times 10,000 steps of SQLite: a query that takes longer is left out


class Refused(Exception):
    """A database did not answer; kind is what can be compared."""

    def __init__(self, kind, message):
        super().__init__(message)
        self.kind = kind


def to_json(value):
    if isinstance(value, bytes):
        return {"$blob": base64.b64encode(value).decode()}
    if isinstance(value, float) and value in (float("inf"), float("-inf")):
        return {"$real": "inf" if value > 0 else "-inf"}
    return value


def loose(value):
    """Values that SQLite may count as equal are the same."""
    if isinstance(value, str):
        return re.sub(r"[A-Z]", lambda m: m.group().lower(), value).rstrip(" ")
    if isinstance(value, float) and abs(value) < 1e300 and value == int(value):
        return int(value)
    return value if not isinstance(value, bytes) else ("blob", value)


class Sqlite:
    """SQLite itself, in this process."""

    def __init__(self, all_tables):
        self.db = fill_sqlite(all_tables)
        self.db.text_factory = lambda b: b.decode("utf-8", "replace")

    def run(self, query):
        """(columns, rows); None when it takes too long."""
        self.steps = 0
        self.db.set_progress_handler(self.step, 10000)
        try:
            cursor = self.db.execute(query.put(quote), query.params if query.params is not None else ())
            rows = cursor.fetchall()
        except sqlite3.Error as e:
            if self.steps > STEPS_MAX:
                return None
            raise Refused("SQL_ERROR", str(e)) from e
        return [c[0] for c in cursor.description or []], rows

    def step(self):
        self.steps += 1
        return self.steps > STEPS_MAX


class Asked:
    """A cluster, and what it calls each table."""

    def __init__(self, c, name_of):
        self.client = Client("127.0.0.1", c.port, c.token, 60.0 * c.ctx.slow, keep_alive=True)
        self.name_of = name_of

    def run(self, query):
        params = query.params
        if isinstance(params, dict):
            params = {k: to_json(v) for k, v in params.items()}
        elif params is not None:
            params = [to_json(v) for v in params]
        body = {"sql": query.put(self.name_of)}
        if params is not None:
            body["params"] = params
        answer = self.client.request("POST", "/query", json.dumps(body))
        if not answer.ok:
            raise Refused(answer.code, "%s: %s" % (answer.code, answer.text[:300]))
        rows = [tuple(from_json(v) for v in row) for row in answer.json["rows"]]
        return answer.json["columns"], rows, answer.json["types"]


def outcome(database, query):
    """(columns, rows, types) or the Refused."""
    try:
        found = database.run(query)
    except Refused as e:
        return e
    return found if found is None or len(found) == 3 else (*found, None)


def difference(query, one, other):
    """What tells two outcomes apart; None when nothing does."""
    if isinstance(one, Refused) or isinstance(other, Refused):
        kinds = [o.kind if isinstance(o, Refused) else "an answer" for o in (one, other)]
        return None if kinds[0] == kinds[1] else "%s, %s (%s)" % (
            *kinds, "; ".join(str(o) for o in (one, other) if isinstance(o, Refused)))
    if [RANDOM_NAME.sub("", c) for c in one[0]] != [RANDOM_NAME.sub("", c) for c in other[0]]:
        return "columns %r, %r" % (one[0], other[0])
    if "concealed" in query.labels():
        one, other = (o[:2] + (None,) for o in (one, other))  # the word HIDDEN is lost on the way
    # A CAST in a view has a type where the view is read as a table, and none where it is part of the query.
    if one[2] is not None and other[2] is not None and one[2] != other[2] and "v_orders" not in query.labels():
        return "types %r, %r" % (one[2], other[2])
    key = loose if query.loose else exact
    rows, others = ([tuple(key(v) for v in row) for row in o[1]] for o in (one, other))
    if query.ordered:
        return None if rows == others else "order or values: %s, %s" % (shown(rows), shown(others))
    rows, others = collections.Counter(rows), collections.Counter(others)
    if rows == others:
        return None
    return "%d rows, %d rows; only in the first: %s; only in the second: %s" % (
        sum(rows.values()), sum(others.values()), shown(list((rows - others).elements())),
        shown(list((others - rows).elements())))


def shown(rows):
    return repr(rows[:3])[:300] + (" …" if len(rows) > 3 else "")
