"""Rights on tables, when a statement reads a snapshot whose schema is older than the node's."""
import json

from support import hrana
from support.client import Answer
from support.cluster import Cluster
from support.group import Group
from support.harness import scenario
from support.tokens import add, assert_denied, client_with

SETTINGS = {"roles": {"app": {"select": ["report_*", "app_*"]}, "named": {"select": ["report_content"]}}}
REPORT = "CREATE VIRTUAL TABLE report USING fts5(body); INSERT INTO report VALUES ('hidden')"
CONFIG = "CREATE TABLE app_config AS SELECT 'shown' v"
READ_SHADOW = "SELECT c0 FROM report_content"
READ_CONFIG = "SELECT v FROM app_config"


@scenario(replicas=0, settings=SETTINGS, cases={"cluster": (1,), "group": (2,)})
def a_wildcard_matches_no_shadow_table_of_a_transactions_snapshot(c: Cluster, partitions: int) -> None:
    app, named = add(c, "app", "app"), add(c, "named", "named")
    Group(c.ctx, partitions, settings=SETTINGS, first=c)
    c.ok(REPORT + ";" + CONFIG)
    stream = hrana.open_stream(c, prefix="/v3", token=app).run("BEGIN", READ_CONFIG)
    by_name = hrana.open_stream(c, prefix="/v3", token=named).run("BEGIN", READ_SHADOW)
    for change in "DROP TABLE report", "CREATE TABLE report_content AS SELECT 'new' c0":
        c.ok(change)
        with hrana.fails("SQLITE_AUTH", 'select on "report_content"'):
            stream.rows(READ_SHADOW)
        assert stream.value(READ_CONFIG) == "shown"
    assert by_name.value(READ_SHADOW) == "hidden"
    c.ok("DROP TABLE app_config")
    assert stream.value(READ_CONFIG) == "shown"
    assert stream.run("COMMIT", "BEGIN", READ_SHADOW).value(READ_SHADOW) == "new"


@scenario(replicas=0, settings=SETTINGS)
def a_wildcard_matches_no_shadow_table_of_a_kept_snapshot(c: Cluster) -> None:
    client = client_with(c, add(c, "app", "app"))
    c.ok(REPORT + ";" + CONFIG)

    def read(sql: str, header: str) -> Answer:
        return client.request("POST", "/query", json.dumps({"sql": sql}), {"Grizzly-Snapshot": header})

    read(READ_CONFIG, "+00000000000000a1").must()
    c.ok("DROP TABLE report; CREATE TABLE report_content(c0); UPDATE app_config SET v = 'changed'")
    assert_denied(read(READ_SHADOW, "=00000000000000a1"), '"report_content"')
    assert read(READ_CONFIG, "=00000000000000a1").value == "shown"
