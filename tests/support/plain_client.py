"""A connection that sends its requests in the shapes of libSQL's drivers, and never repeats one."""
import contextlib
import http.client
import itertools
import json

from support.hrana import CLOSE, HranaError, Stream, encode, rows_of, transaction

SHAPES = {"pipeline": "/v2", "batch": "/v2", "stored": "/v2", "cursor": "/v3", "describe": "/v3"}
CONNECTION = "CONNECTION"  # the code of an error that came without a response
AUTOCOMMIT_TEST = {"stmt": {"sql": "SELECT 1"}, "condition": {"type": "is_autocommit"}}


def statement_of(sql, params=()):
    if isinstance(params, dict):
        return {"sql": sql, "named_args": [{"name": ":" + name, "value": encode(v)} for name, v in params.items()]}
    return {"sql": sql, "args": [encode(value) for value in params]}


def response_of(result):
    if result["type"] == "error":
        raise HranaError(200, result["error"])
    return result["response"]


def results_of(batch):
    """Raises the batch's first error."""
    for error in filter(None, batch["result"]["step_errors"]):
        raise HranaError(200, error)
    return batch["result"]["step_results"]


def as_in_query(result):
    rowid = result["last_insert_rowid"]
    return {"rows": rows_of(result), "rows_affected": result["affected_row_count"],
            "last_insert_id": rowid and int(rowid)}


class PlainClient:
    """All errors are HranaErrors. Only a request that can commit has an unknown outcome."""

    def __init__(self, http_client, shape, prefix=""):
        self.shape, self.stream = shape, Stream(http_client, prefix + SHAPES[shape])
        self.sql_ids = itertools.count(1)
        self.forget_stream()

    def forget_stream(self):
        self.stream.baton, self.stored, self.is_in_transaction = None, {}, False
        self.loss = None  # Drivers do not use a stream again after an HTTP error or a broken connection.

    def run(self, sql, params=()):
        """Returns the result as /query has it."""
        self.is_in_transaction |= sql.startswith("BEGIN")
        is_last = sql in ("COMMIT", "ROLLBACK") or not self.is_in_transaction
        if self.shape == "describe":
            with self.sending(may_commit=False):
                self.stream.ask({"type": "describe", "sql": sql})
        with self.sending(may_commit=is_last):
            result = self.send(statement_of(sql, params), is_last)
        self.is_in_transaction = not is_last
        return as_in_query(result)

    def run_batch(self, statements):
        """Runs a whole transaction in one request."""
        request, stores = transaction(*(statement["sql"] for statement in statements)), []
        for step, statement in zip(request["batch"]["steps"][1:], statements):
            step["stmt"] = statement_of(**statement)
            stores += self.store(step["stmt"])
        with self.sending(may_commit=True):
            results = results_of(response_of(self.stream.pipeline(*stores, request, CLOSE)[len(stores)]))
        self.forget_stream()
        return [as_in_query(result) for result in results[1:-2]]

    def rollback(self):
        """Cannot fail, because the master also ends a transaction whose client is silent."""
        if self.is_in_transaction and self.stream.baton is not None:
            with contextlib.suppress(HranaError, OSError, http.client.HTTPException):
                self.stream.pipeline({"type": "execute", "stmt": statement_of("ROLLBACK")}, CLOSE)
        self.forget_stream()

    @contextlib.contextmanager
    def sending(self, may_commit):
        if self.loss is not None:
            raise HranaError(self.loss.http, {"code": self.loss.code, "message": self.loss.message})
        try:
            try:
                yield
            except (OSError, http.client.HTTPException) as e:
                outcome = None if isinstance(e, ConnectionRefusedError) else "unknown"
                raise HranaError(0, {"code": CONNECTION, "message": type(e).__name__, "outcome": outcome}) from e
        except HranaError as e:
            if not may_commit:
                e.outcome = None
            if not self.is_in_transaction:
                self.forget_stream()
            elif e.http != 200:
                self.loss = e
            raise

    def send(self, statement, is_last):
        if self.shape == "cursor":
            return self.send_cursor(statement)
        ending = [{"type": "get_autocommit"}] if self.shape == "describe" else [CLOSE] * is_last
        if self.shape in ("batch", "describe"):
            batch = {"type": "batch", "batch": {"steps": [{"stmt": statement}]}}
            return results_of(response_of(self.stream.pipeline(batch, *ending)[0]))[0]
        stores = self.store(statement)
        results = self.stream.pipeline(*stores, {"type": "execute", "stmt": statement}, *ending)
        if is_last:
            self.stored = {}
        return response_of(results[len(stores)])["result"]

    def store(self, statement):
        """Replaces the statement's text by an id. Returns the requests that must precede it."""
        if self.shape != "stored" or statement["sql"].startswith(("BEGIN", "COMMIT")):
            return []
        sql = statement.pop("sql")
        is_new = sql not in self.stored
        statement["sql_id"] = self.stored.setdefault(sql, next(self.sql_ids))
        return [{"type": "store_sql", "sql_id": statement["sql_id"], "sql": sql}] * is_new

    def send_cursor(self, statement):
        """Like Turso's drivers, it asks for autocommit mode after each statement."""
        response = self.stream.post("/cursor", batch={"steps": [{"stmt": statement}, AUTOCOMMIT_TEST]})
        head, *lines = map(json.loads, response.body.splitlines())
        self.stream.baton, rows = head["baton"], []
        for line in lines:
            if "error" in line:
                raise HranaError(200, line["error"])
            if line["type"] == "step_end":
                return line | {"rows": rows}
            if line["type"] == "row":
                rows.append(line["row"])
        raise AssertionError("the cursor has no result: %r" % response)
