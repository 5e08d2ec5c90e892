"""The Python driver gets the same values from plain rows as from the tagged ones of release 0.8.0."""
import contextlib
import math

from support.cluster import Cluster
from support.driver import grizzlydb, url_of
from support.group import Group
from support.harness import Context, scenario
from support.local_proxy import LocalProxy

VALUES = [None, 0, -2 ** 63, 2 ** 63 - 1, 1.0, -0.0, 1e22, 5e-324, math.inf, -math.inf, "", "1", "a\0b",
          'é\n"\\\u2028😀', "]\n[", "},{", '},{"type":"null"}]}\n', '{"$blob":"QQ=="}', b"", b"\0\xff", b"abc"]
EXPECTED = [(value, i, value) for i, value in enumerate([*VALUES, "a\ufffd"])]
READ = "SELECT v, id, v FROM t ORDER BY id"


class Versioned(grizzlydb.Transport):
    """While is_old, the server does not see the member that 0.8.0 ignores. It keeps the last response."""

    is_old = False
    received = b""

    def post(self, route: str, body: bytes, *rest: object) -> None:
        self.received = b""
        super().post(route, body.replace(b',"plain_rows":true', b"") if self.is_old else body, *rest)

    def read(self) -> bytes:
        piece = super().read()
        self.received += piece
        return piece


def check_values(c: Cluster, url: str) -> None:
    transport = Versioned(url + "/parallel/", c.token, timeout=30 * c.ctx.slow)
    db = grizzlydb.connect(transport=transport)
    for is_old in False, True:
        transport.is_old = is_old
        for begin in "SELECT 1", "BEGIN", "UPDATE t SET v = v":
            db.execute(begin)
            assert repr(db.execute(READ).fetchall()) == repr(EXPECTED)
            assert (b"\n[0,1,0]\n" in transport.received) != is_old
        transport.is_old = not is_old  # The next master has the other version.
        transaction = db._session._stream.transaction
        transaction.needs_replay = True
        db.commit()
        assert transaction.replay_count == 1


@scenario(start=False, cases={"cluster": (1, False), "group": (2, False), "proxy": (1, True)})
def both_forms_of_rows_give_the_same_values_and_replays(ctx: Context, partitions: int, has_proxy: bool) -> None:
    c = Group(ctx, partitions, replicas=0)[1]
    c.ok("CREATE TABLE t(id INTEGER PRIMARY KEY, v)" + "; ALTER TABLE t PARTITION BY (id)" * (partitions > 1))
    with grizzlydb.connect(url_of(c), c.token) as db:
        db.executemany("INSERT INTO t VALUES (?, ?)", enumerate(VALUES))
        db.execute("INSERT INTO t VALUES (?, CAST(x'61ff' AS TEXT))", [len(VALUES)])
    with LocalProxy(c) if has_proxy else contextlib.nullcontext() as proxy:
        check_values(c, proxy.url if proxy else url_of(c))
