"""What tokens other than the first one can learn through a group of partitions."""
import select
import socket

from support import tokens
from support.group import Group, address
from support.harness import scenario


@scenario(replicas=0)
def only_the_first_token_gives_a_partition_an_address(c):
    admin, reader = tokens.add(c, "deputy", "admin"), tokens.add(c, "viewer", "read")
    second, = Group(c.ctx, partitions=1, first=c).start_empty()
    c.ok("ADD PARTITION " + address(second))
    tokens.await_token(second, admin)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        for cluster in c, second:
            for statement in "ADD PARTITION ", "ALTER PARTITION 2 ADDRESS ":
                refusal = tokens.ask(cluster, admin, statement + "127.0.0.1:%d" % listener.getsockname()[1])
                tokens.assert_denied(refusal, "first token")
        assert select.select([listener], [], [], 0)[0] == []
    tokens.assert_denied(tokens.client_with(c, admin).request("POST", "/partition", b"step"), "first token")
    tokens.ask(c, admin, "REBALANCE PARTITIONS").must()

    tokens.get(c, reader, "/partitions/2/archive").must_fail(403, "FORBIDDEN")
    c.client().request("GET", "/partitions/2/archive", headers={"Grizzly-Role-Max": "read"}).must_fail(403, "FORBIDDEN")
