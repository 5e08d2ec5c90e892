"""The response to a schema check that one partition passes on to another."""
from support.cluster import Cluster
from support.group import Group, address
from support.harness import scenario
from support.tokens import add, ask, await_token


@scenario(replicas=0)
def the_response_has_the_key_remote_once(c: Cluster) -> None:
    token = add(c, "app", "write")
    g = Group(c.ctx, 2, first=c)
    c.ok("CREATE TABLE t(a)")
    await_token(g[2], token)
    answer = ask(g[2], token, "CREATE TABLE IF NOT EXISTS t(a)")
    assert [entry["node"] for entry in answer.must()["remote"]] == [address(c)]
    assert answer.text.count('"remote"') == 1, answer.text
