"""A client of libSQL's protocol: one stream, which carries its baton from request to request."""
import base64
import contextlib
import json
import os
import time

CLOSE = {"type": "close"}


class HranaError(AssertionError):
    """The error of a statement (http 200), or of a whole request."""

    def __init__(self, http, error):
        super().__init__("HTTP %d %s" % (http, error))
        self.http, self.code, self.message = http, error["code"], error["message"]
        self.outcome, self.reason = error.get("outcome"), error.get("reason")


@contextlib.contextmanager
def fails(code, text="", http=200, outcome=None):
    try:
        yield
    except HranaError as e:
        assert (e.http, e.code) == (http, code) and text in e.message, "expected %s %r, got %s" % (code, text, e)
        assert outcome is None or e.outcome == outcome, e
    else:
        raise AssertionError("expected %s, got no error" % code)


def encode(value):
    if value is None:
        return {"type": "null"}
    if isinstance(value, bytes):
        return {"type": "blob", "base64": base64.b64encode(value).decode()}
    if isinstance(value, int):
        return {"type": "integer", "value": str(value)}
    return {"type": "float" if isinstance(value, float) else "text", "value": value}


def decode(value):
    if value["type"] == "blob":
        return base64.b64decode(value["base64"])
    return int(value["value"]) if value["type"] == "integer" else value.get("value")


def rows_of(result):
    return [tuple(decode(v) for v in row) for row in result["rows"]]


def statement(sql, *args):
    return {"sql": sql, "args": [encode(a) for a in args]}


def execute(sql, *args):
    return {"type": "execute", "stmt": statement(sql, *args)}


def transaction(*sqls, begin="BEGIN"):
    """The batch that @libsql/client makes: each step if the one before is ok, ROLLBACK if COMMIT is not."""
    steps = [{"stmt": statement(sql), "condition": {"type": "ok", "step": i - 1} if i else None}
             for i, sql in enumerate([begin, *sqls, "COMMIT"])]
    steps.append({"stmt": statement("ROLLBACK"),
                  "condition": {"type": "not", "cond": {"type": "ok", "step": len(steps) - 1}}})
    return {"type": "batch", "batch": {"steps": steps}}


def uuid7(time_s=None):
    return "%012x7%s" % (int((time_s or time.time()) * 1000), os.urandom(10).hex()[1:])


class Stream:
    def __init__(self, client, prefix="/v2"):
        self.client, self.prefix = client, prefix
        self.baton = None
        self.headers = {}
        self.fields = {}  # further members of each body

    def post(self, path, **body):
        body["baton"] = self.baton
        answer = self.client.request("POST", self.prefix + path, json.dumps(body | self.fields), self.headers)
        if answer.http != 200:
            assert answer.headers["Content-Type"] == "application/json", answer.headers
            raise HranaError(answer.http, answer.json)
        return answer

    def pipeline(self, *requests):
        answer = self.post("/pipeline", requests=requests).json
        self.baton = answer["baton"]
        assert len(answer["results"]) == len(requests) and answer["base_url"] is None, answer
        return answer["results"]

    def cursor(self, *sqls):
        """Each is a text, or what statement() returns."""
        steps = [{"stmt": statement(sql) if isinstance(sql, str) else sql} for sql in sqls]
        answer = self.post("/cursor", batch={"steps": steps})
        lines = [json.loads(line) for line in answer.body.splitlines()]
        self.baton = lines[0]["baton"]
        if lines[-1]["type"] != "error":
            assert lines.pop() == {"type": "replication_index", "replication_index": None}
        return lines[1:]

    def ask(self, request):
        """The response to one request."""
        result = self.pipeline(request)[0]
        if result["type"] == "error":
            raise HranaError(200, result["error"])
        return result["response"]

    def rows(self, sql, *args):
        return rows_of(self.ask(execute(sql, *args))["result"])

    def value(self, sql, *args):
        (value,), = self.rows(sql, *args)
        return value

    def run(self, *sqls):
        """Each in a request of its own."""
        for sql in sqls:
            self.rows(sql)
        return self


def open_stream(c, node=None, prefix="/v2", token=None):
    client = c.client(node, keep_alive=True)
    client.token = token or client.token
    return Stream(client, prefix)
