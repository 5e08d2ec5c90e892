"""The limits of json_patch() and jsonb_patch(), whose single calls cannot be interrupted."""
from support.cluster import Cluster
from support.harness import Context, scenario
from support.statements import refused


def with_object(keys: int, expression: str) -> str:
    """The object is j. Its values have colons and escaped quotes."""
    return ("WITH o(j) AS MATERIALIZED (SELECT json_group_object(value || '', '\"12:30:00\\') "
            f"FROM generate_series(1, {keys})) SELECT {expression} FROM o")


@scenario(replicas=0)
def only_keys_count_towards_the_limit(c: Cluster) -> None:
    assert c.query(with_object(2000, "json_patch(j, j) = j")).value == 1
    refused(c, with_object(4097, "json_patch(j, j)"), "too large to be merged")


@scenario(start=False)
def the_binary_form_has_a_limit_too(ctx: Context) -> None:
    c = ctx.cluster(replicas=0).start()
    refused(c, with_object(33000, "length(jsonb_patch(j, j))"), "too large to be merged")
    assert c.query(with_object(4097, "json(jsonb_patch(jsonb(j), j)) = j")).value == 1
    assert c.query(with_object(2000, "json_patch(jsonb(j), jsonb(j)) = j")).value == 1
    for many in "json_group_object(value || '', {})", "json_object('list', json_group_array({}))":
        small = "json_object(" + ", ".join(f"'{key}', value" for key in "abcdefghijklmnopqrst") + ")"
        assert c.query(f"WITH o(j) AS MATERIALIZED (SELECT {many.format(small)} FROM generate_series(1, 2000)) "
                       "SELECT json(jsonb_patch(j, j)) = j FROM o").value == 1
    assert c.query("SELECT json_array(jsonb_patch('{a:1}', '{b:2}')), jsonb_patch(NULL, '{}')").rows == [
        ['[{"a":1,"b":2}]', None]]
