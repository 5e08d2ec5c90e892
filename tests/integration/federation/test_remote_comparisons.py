"""Remote values compare as they would in one database. ~ marks a remote table."""
from typing import Any

from support.federated_reference import NUMBERS, Compared
from support.harness import scenario

LOCAL = """
CREATE TABLE guest(id INTEGER PRIMARY KEY, name TEXT, mail TEXT COLLATE NOCASE, padded TEXT COLLATE RTRIM);
INSERT INTO guest VALUES (1, 'bob', 'BOB', 'cy  '), (2, 'Ann', 'ann', 'Ann '), (3, 'x', 'y', 'z');
"""
REMOTE = """
CREATE TABLE login(team TEXT, name TEXT COLLATE NOCASE, mail TEXT, level);
INSERT INTO login VALUES ('a', 'Bob', 'Bob', 1.0), ('a', 'bob', 'bob', 1), ('b', 'ANN', 'ANN', '05'),
    ('b', 'Ann', 'cy', 5);
"""


@scenario(start=False)
def distinct_keeps_the_rows_that_a_condition_tells_apart(ctx: Any) -> None:
    d = Compared(ctx, LOCAL + "CREATE TABLE many(x INT);" + NUMBERS % 2500 + "INSERT INTO many SELECT i FROM n;", REMOTE)
    d.check("SELECT DISTINCT l.team FROM ~login l CROSS JOIN guest g ON g.name = l.name")
    d.check("SELECT DISTINCT l.name FROM ~login l CROSS JOIN guest g ON g.name = l.name")
    d.check("SELECT DISTINCT team FROM ~login WHERE level || '' IN (SELECT id || '' FROM guest)")
    d.check("SELECT DISTINCT l.team FROM many CROSS JOIN ~login l ON l.rowid = many.x")
    d.check("SELECT DISTINCT team FROM ~login, guest", rows=2)
