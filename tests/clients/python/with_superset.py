"""Superset's API gives the same results for a cluster as for its backup, which is the file in the first argument.

The environment has tokens of the roles read and migrate, in READ_TOKEN and GRIZZLY_TOKEN.
"""
from __future__ import annotations

import io
import json
import os
import pathlib
import sys
from typing import Any

import grizzlydb

pathlib.Path("config.py").write_text('SECRET_KEY = "only for this test"\nWTF_CSRF_ENABLED = False\n')
os.environ.update(SUPERSET_HOME=os.getcwd(), SUPERSET_CONFIG_PATH=os.path.abspath("config.py"))

from superset import appbuilder, db, security_manager  # noqa: E402
from superset.app import create_app  # noqa: E402

ADDRESS, READ_TOKEN = os.environ["GRIZZLY_URL"].split("//")[1], os.environ["READ_TOKEN"]
URL = f"grizzly://:{READ_TOKEN}@{ADDRESS}"
QUERIES = ("SELECT * FROM sale ORDER BY id", "SELECT [id], `price` FROM [sale] WHERE note GLOB 'b*' ORDER BY 1",
           "SELECT 1; WITH s AS (SELECT * FROM dear) SELECT count(*) AS n, total(price) / 2 AS half FROM s")

app = create_app()
client = app.test_client()


def log_in() -> None:
    with app.app_context():
        db.Model.metadata.create_all(db.engine)
        appbuilder.add_permissions(update_perms=True)
        security_manager.sync_role_definitions()
        security_manager.add_user("admin", "A", "B", "a@example.org", security_manager.find_role("Admin"), "admin")
    session = call("security/login", {"username": "admin", "password": "admin", "provider": "db"})
    client.environ_base["HTTP_AUTHORIZATION"] = "Bearer " + session["access_token"]


def call(path: str, body: dict[str, Any] | None = None, *, fails: bool = False) -> Any:
    """No response may have the token."""
    response = client.open("/api/v1/" + path, method="POST" if body else "GET", json=body)
    assert (response.status_code >= 400) == fails and READ_TOKEN not in response.text, (path, response.text)
    return response.text if fails else response.json


def add_database(name: str, url: str, **options: Any) -> int:
    call("database/test_connection/", {"sqlalchemy_uri": url})
    return call("database/", {"database_name": name, "sqlalchemy_uri": url, **options})["id"]


def run_sql(database: int, sql: str, *, fails: bool = False) -> Any:
    return call("sqllab/execute/", {"database_id": database, "sql": sql, "schema": "main"}, fails=fails)


def chart(dataset: int, grain: str) -> Any:
    axis = {"columnType": "BASE_AXIS", "sqlExpression": "at", "label": "at", "timeGrain": grain}
    period = {"col": "at", "op": "TEMPORAL_RANGE", "val": "2024-01-01 : 2025-01-01"}
    query = {"columns": [axis], "metrics": ["count"], "filters": [period], "orderby": [["at", True]]}
    return call("chart/data", {"datasource": {"id": dataset, "type": "table"}, "queries": [query]})["result"][0]["data"]


def explore(database: int) -> dict[str, Any]:
    seen = {path: call(f"database/{database}/{path}") for path in (
        "schemas/", "tables/?q=(schema_name:main)", "table_metadata/?name=sale&schema=main")}
    seen |= {sql: run_sql(database, sql)["data"] for sql in QUERIES}
    dataset = call("dataset/", {"database": database, "schema": "main", "table_name": "sale"})["id"]
    grains = call(f"dataset/{dataset}")["result"]["time_grain_sqla"]
    return seen | {grain: chart(dataset, grain) for grain, _ in grains if grain}


def a_cluster_looks_like_its_file() -> None:
    cluster = add_database("cluster", URL)
    call(f"database/{cluster}/connection")
    assert "token" in call("database/test_connection/", {"sqlalchemy_uri": f"grizzly://:wrong@{ADDRESS}"}, fails=True)
    seen = explore(cluster)
    assert [row["count"] for row in seen["P1M"]] == [2, 1], seen["P1M"]
    app.config["PREVENT_UNSAFE_DB_CONNECTIONS"] = False
    expected = explore(add_database("file", "sqlite:///" + sys.argv[1]))
    assert seen == expected, json.dumps([seen, expected])


def sql_lab_commits_whole_scripts() -> None:
    url = URL.replace(READ_TOKEN, os.environ["GRIZZLY_TOKEN"])
    writer = add_database("writer", url, allow_dml=True, allow_file_upload=True)
    upload = {"file": (io.BytesIO(b"n\n1\n"), "t.csv"), "table_name": "t"}
    response = client.post(f"/api/v1/database/{writer}/csv_upload/", data=upload)
    assert response.status_code == 201, response.text
    for sql in ("INSERT INTO t VALUES (2)", "WITH s AS (SELECT 3) INSERT INTO t SELECT * FROM s",
                "REPLACE INTO t VALUES (4)", "INSERT INTO t VALUES (5); SELECT * FROM t",
                "SELECT 1; INSERT INTO t VALUES (6)", "INSERT INTO t VALUES (7) RETURNING n"):
        run_sql(writer, sql)
    assert "no such table" in run_sql(writer, "INSERT INTO t VALUES (8); SELECT * FROM missing", fails=True)
    assert "role" in run_sql(add_database("reader", URL, allow_dml=True), "DELETE FROM t", fails=True)
    stored = grizzlydb.connect().execute("SELECT n FROM t ORDER BY n").fetchall()
    assert stored == [(n,) for n in range(1, 8)], stored


log_in()
a_cluster_looks_like_its_file()
sql_lab_commits_whole_scripts()
print("ok")
