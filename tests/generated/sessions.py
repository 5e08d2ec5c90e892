"""A client for each way in. execute() sends one statement and request() several; both return Outcomes."""
import contextlib
import sqlite3

from generated.case import (CONCURRENT, CURSOR, DRIVER, PARALLEL, PLAIN_URL, PROXY, QUERY, READ_COMMITTED, REPLICA,
                            REQUEST, RQLITE, TRANSACTION)
from generated.statement import Outcome
from support import driver, hrana
from support.client import Client
from support.protocols import json_rows, post


def failure(error):
    return Outcome(error="%s (%s): %s" % (error.get("code"), error.get("reason", ""), error["message"]))


class QuerySession:
    def __init__(self, client, **options):
        self.client, self.options, self.close = client, options, client.close

    def request(self, steps):
        bodies = [{"sql": sql, "params": values} for sql, values in steps]
        response = self.client.query(**self.options, **bodies[0] if len(bodies) == 1 else {"statements": bodies})
        if not response.ok:
            return [failure(response.json or {"message": response.text[-300:]})] * len(steps)
        return [Outcome(result.get("columns", ()), json_rows(result.get("rows", ())), result.get("rows_affected", 0))
                for result in response.json.get("results", [response.json])]


class RqliteSession(QuerySession):
    def request(self, steps):
        def encode(value):
            return "x'%s'" % value.hex() if isinstance(value, bytes) else value

        body = [[sql, {name: encode(value) for name, value in values.items()}] if isinstance(values, dict)
                else [sql, *map(encode, values)] for sql, values in steps]
        response = post(self.client, "/db/request?transaction&blob_array", body).json
        results = response.get("results", [response])
        if "error" in results[-1]:
            return [Outcome(error=results[-1]["error"])] * len(steps)
        return [Outcome(result.get("columns", ()), [[bytes(v) if isinstance(v, list) else v for v in row]
                                                    for row in result.get("values", ())],
                        result.get("rows_affected", 0)) for result in results]


def hrana_statement(sql, values):
    if isinstance(values, dict):
        return {"sql": sql, "named_args": [{"name": k, "value": hrana.encode(v)} for k, v in values.items()]}
    return hrana.statement(sql, *values)


def hrana_outcome(result):
    return Outcome([column["name"] for column in result["cols"]], hrana.rows_of(result), result["affected_row_count"])


class StreamSession:
    def __init__(self, client, url):
        self.stream = hrana.Stream(client, url + "v3")

    def send(self, statements):
        return [failure(result["error"]) if "error" in result else hrana_outcome(result["response"]["result"])
                for result in self.stream.pipeline(*({"type": "execute", "stmt": s} for s in statements))]

    def pipeline(self, steps):
        try:
            return self.send([hrana_statement(*step) for step in steps])
        except hrana.HranaError as error:
            return [failure(vars(error))] * len(steps)

    def execute(self, sql, values=()):
        return self.pipeline([(sql, values)])[0]

    def request(self, steps):
        request = hrana.transaction(*(sql for sql, _ in steps))
        for place, step in zip(request["batch"]["steps"][1:], steps):
            place["stmt"] = hrana_statement(*step)
        try:
            result = self.stream.ask(request)["result"]
        except hrana.HranaError as error:
            return [failure(vars(error))] * len(steps)
        error = next(filter(None, result["step_errors"]), None)
        return [failure(error)] * len(steps) if error else list(map(hrana_outcome, result["step_results"][1:-2]))

    def close(self):
        if self.stream.baton:
            post(self.stream.client, self.stream.prefix + "/pipeline",
                 {"baton": self.stream.baton, "requests": [hrana.CLOSE]})
        self.stream.client.close()


class CursorSession(StreamSession):
    def send(self, statements):
        outcomes, result = [], {}
        for entry in self.stream.cursor(*statements):
            if entry["type"] == "step_begin":
                result = entry | {"rows": []}
            elif entry["type"] == "row":
                result["rows"].append(entry["row"])
            else:
                outcomes.append(failure(entry["error"]) if "error" in entry else hrana_outcome(result | entry))
        return outcomes + outcomes[-1:] * (len(statements) - len(outcomes))  # An error may end the whole cursor.


class DriverSession:
    def __init__(self, c, token, path):
        self.db = driver.connect(c, driver.url_of(c) + path, token, isolation_level=None)
        self.close = self.db.close

    def pipeline(self, steps):
        return [self.execute(*step) for step in steps]

    def execute(self, sql, values=()):
        try:
            cursor = self.db.execute(sql, values)
            rows = cursor.fetchall()
        except sqlite3.Error as error:
            return failure({"code": getattr(error, "error_code", None), "reason": getattr(error, "error_reason", ""),
                            "message": "%s: %s" % (type(error).__name__, error)})
        return Outcome([column[0] for column in cursor.description or ()], rows,
                       cursor.rowcount if cursor.rowcount >= 0 else None)


def new_session(home, script):
    c, token, way = home.clusters[script.partition], home.tokens[script.has_role], script.way
    path = READ_COMMITTED if script.is_read_committed else PARALLEL
    if way == DRIVER:
        return DriverSession(c, token, path)
    port = {PROXY: home.proxy.port, REPLICA: c.node_port(home.replica)}.get(way, c.port)
    client = Client(c.address, port, token, 60 * c.ctx.slow)
    if way == REPLICA and script.form == REQUEST:
        home.await_replica(client)
        return QuerySession(client, consistency="stale")
    if way in (QUERY, RQLITE):
        return (QuerySession if way == QUERY else RqliteSession)(client)
    url = way if way in (PLAIN_URL, CONCURRENT) else path
    return (CursorSession if way == CURSOR else StreamSession)(client, url)


def open_session(home, script):
    return contextlib.closing(new_session(home, script))


def run_script(session, script, prefixes, kill):
    """Returns the outcome of each statement, and the error of BEGIN or COMMIT, if any."""
    steps = [statement.for_grizzly(prefixes) for statement in script.statements]
    if script.form == REQUEST:
        return session.request(steps), None
    requests = [steps] if script.is_pipelined else [[step] for step in steps]
    if script.form == TRANSACTION:
        requests = [[(script.begin, ())], *requests, [(script.end, ())]]
    outcomes = []
    for i, request in enumerate(requests):
        if script.kill_before and i == max(0, len(requests) - script.kill_before):
            kill()
        outcomes += session.pipeline(request)
    return (outcomes[1:-1], outcomes[0].error or outcomes[-1].error) if script.form == TRANSACTION else (outcomes, None)
