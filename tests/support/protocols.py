"""Every way to send statements to a cluster, each with the calls to SQLite that have the same meaning.

A path returns one result for each statement, with those fields of Session.run() that its protocol reports.
"""
import base64
import json
from functools import partial
from typing import Any, Callable, NamedTuple

from support import hrana, typed_rows
from support.client import Answer, Client
from support.federation import from_json
from support.sqlite_session import Result, Session

COUNTERS = "SELECT last_insert_rowid(), changes(), total_changes()"
URLS = ("/", "/concurrent/", "/parallel/")


class Path(NamedTuple):
    name: str
    send: Callable[[Client, list[str]], list[Result]]
    model: Callable[[Session, list[str]], list[Result]]
    only_reads: bool = False


# ---- SQLite

def as_stream(db: Session, sqls: list[str]) -> list[Result]:
    return [db.run(sql) for sql in sqls]


def as_script(db: Session, sqls: list[str]) -> list[Result]:
    """Stops at the first error, and then returns only that."""
    results = []
    for sql in sqls:
        results.append(db.run(sql))
        if "error" in results[-1]:
            return results[-1:]
    return results


def as_request(db: Session, sqls: list[str]) -> list[Result]:
    results = as_script(db, ["BEGIN", *sqls, "COMMIT"])
    db.reconnect()
    return results if "error" in results[0] else results[1:-1]


def as_sequence(db: Session, sqls: list[str]) -> list[Result]:
    return [as_script(db, sqls[:-1])[-1], db.run(sqls[-1])]


# ---- protocols without sessions

def post(client: Client, url: str, body: Any, **headers: str) -> Answer:
    return client.request("POST", url, json.dumps(body), headers)


def json_rows(rows: list[Any]) -> list[list[Any]]:
    return [[int(v["$int"]) if isinstance(v, dict) and "$int" in v else from_json(v)
             for v in (row.values() if isinstance(row, dict) else row)] for row in rows]


def query_results(answer: Answer) -> list[Result]:
    if not answer.ok:
        return [{"error": answer.json["message"]}]
    return [{"columns": r.get("columns", []), "lowercase_types": r.get("types", []),
             "rows": json_rows(r.get("rows", [])), "affected": r.get("rows_affected", 0),
             "new_rowid": r.get("last_insert_id", 0)} for r in answer.json.get("results", [answer.json])]


def query_sql(client: Client, sqls: list[str], **options: str) -> list[Result]:
    return query_results(client.query("; ".join(sqls), **options))


def query_statements(client: Client, sqls: list[str]) -> list[Result]:
    return query_results(client.query(statements=[{"sql": sql} for sql in sqls]))


def query_ndjson(client: Client, sqls: list[str]) -> list[Result]:
    answer = client.query(*sqls, format="ndjson")
    if answer.http != 200:
        return query_results(answer)
    return [{"rows": json_rows([json.loads(line) for line in answer.body.splitlines()])}]


def query_typed(client: Client, sqls: list[str]) -> list[Result]:
    answer = post(client, "/query", {"sql": "; ".join(sqls)}, Accept=typed_rows.TYPE)
    if answer.headers["Content-Type"] != typed_rows.TYPE:
        return query_results(answer)
    decoded = typed_rows.Decoder(answer.body)
    if decoded.end[0] == "X":
        return [{"error": decoded.end[2]}]
    return [{"columns": r["columns"], "lowercase_types": r["types"], "rows": r["rows"]} for r in decoded.results]


def rqlite(client: Client, sqls: list[str], url: str) -> list[Result]:
    answer = post(client, url + "&blob_array", sqls)
    if answer.http != 200:
        return query_results(answer)
    results = answer.json["results"]
    if "error" in results[-1]:
        return [{"error": results[-1]["error"]}]
    return [{"columns": r.get("columns", []), "affected": r.get("rows_affected", 0),
             "rows": [[bytes(v) if isinstance(v, list) else v for v in row] for row in r.get("values", [])],
             "new_rowid": r.get("last_insert_id", 0)} for r in results]


def libsql(client: Client, sqls: list[str]) -> list[Result]:
    answer = post(client, "/", {"statements": sqls})
    last = answer.json[-1] if answer.http == 200 else answer.json
    if "error" in last:
        return [{"error": last["error"]}]
    return [{"columns": r["columns"], "affected": r["rows_written"],
             "rows": [[base64.b64decode(v["base64"] + "==") if isinstance(v, dict) else v for v in row]
                      for row in r["rows"]]} for r in (item["results"] for item in answer.json)]


def mcp(client: Client, sqls: list[str]) -> list[Result]:
    call = {"name": "query", "arguments": {"sql": sqls[0]}}
    result = post(client, "/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": call}).json["result"]
    if result.get("isError"):
        return [{"error": result["content"][0]["text"]}]
    return [{"rows": json_rows(result["structuredContent"]["rows"])}]


# ---- Hrana

def step_result(result: Any, error: Any) -> Result:
    if error is not None:
        return {"error": error["message"], "code": error["code"]}
    rowid = result["last_insert_rowid"]
    return {"columns": [c["name"] for c in result["cols"]], "types": [c["decltype"] or "" for c in result["cols"]],
            "rows": [list(row) for row in hrana.rows_of(result)], "affected": result["affected_row_count"],
            "last_rowid": rowid and int(rowid)}


def pipeline(stream: hrana.Stream, sqls: list[str]) -> list[Result]:
    return [step_result(r.get("response", {}).get("result"), r.get("error"))
            for r in stream.pipeline(*map(hrana.execute, sqls))]


def batch(stream: hrana.Stream, sqls: list[str]) -> list[Result]:
    steps = [{"stmt": hrana.statement(sql)} for sql in sqls]
    result = stream.ask({"type": "batch", "batch": {"steps": steps}})["result"]
    return list(map(step_result, result["step_results"], result["step_errors"]))


def sequence(stream: hrana.Stream, sqls: list[str]) -> list[Result]:
    """A sequence returns no rows, so the last statement is sent separately."""
    result, = stream.pipeline({"type": "sequence", "sql": "; ".join(sqls[:-1])})
    return [step_result(None, result["error"]) if "error" in result else {}, *pipeline(stream, sqls[-1:])]


def cursor(stream: hrana.Stream, sqls: list[str]) -> list[Result]:
    results, step = [], {}
    for entry in stream.cursor(*sqls):
        if entry["type"] == "step_begin":
            step = {"cols": entry["cols"], "rows": []}
        elif entry["type"] == "row":
            step["rows"].append(entry["row"])
        else:
            results.append(step_result({**step, **entry}, entry.get("error")))
    return results


def on_new_stream(prefix: str, send: Callable, client: Client, sqls: list[str]) -> list[Result]:
    stream = hrana.Stream(client, prefix)
    try:
        return send(stream, sqls)
    except hrana.HranaError as e:
        return [{"error": e.message, "code": e.code}]
    finally:
        post(client, prefix + "/pipeline", {"baton": stream.baton, "requests": [hrana.CLOSE]})


# ---- the paths

def one_by_one(run: Callable) -> Callable:
    return lambda target, sqls: [result for sql in sqls for result in run(target, [sql])]


def in_transaction(path: Path, begin: str) -> Path:
    def wrap(run: Callable) -> Callable:
        return lambda target, sqls: run(target, [begin, *sqls, "COMMIT", COUNTERS])
    return Path("%s after %s" % (path.name, begin), wrap(path.send), wrap(path.model))


def stream_paths(url: str) -> list[Path]:
    """The versions share their code, so they take turns."""
    forms = [("v2", "execute", one_by_one(pipeline), as_stream), ("v3", "pipeline", pipeline, as_stream),
             ("v2", "batch", batch, as_stream), ("v3", "sequence", sequence, as_sequence),
             ("v3", "cursor", cursor, as_stream)]
    paths = [Path("Hrana %s%s %s" % (url, version, name), partial(on_new_stream, url + version, send), model)
             for version, name, send, model in forms]
    return [*paths, *[in_transaction(path, "BEGIN") for path in paths], in_transaction(paths[0], "BEGIN IMMEDIATE")]


def singly(name: str, send: Callable, only_reads: bool = False) -> Path:
    return Path(name, one_by_one(send), one_by_one(as_request), only_reads)


PATHS = [
    singly("/query sql", query_sql),
    singly("/query ndjson", query_ndjson, only_reads=True),
    Path("/query script", query_sql, as_request),
    Path("/query statements", query_statements, as_request),
    Path("/query objects", partial(query_sql, format="objects"), as_request),
    Path("/query typed rows", query_typed, as_request),
    singly("rqlite execute", partial(rqlite, url="/db/execute?timings")),
    singly("rqlite query", partial(rqlite, url="/db/query?level=strong"), only_reads=True),
    Path("rqlite request", partial(rqlite, url="/db/request?transaction"), as_request),
    Path("libSQL POST /", libsql, as_request),
    singly("MCP", mcp, only_reads=True),
    *[path for url in URLS for path in stream_paths(url)],
]
