"""Two clusters beside one SQLite database that has the tables of both. ~ marks a remote table."""
import sqlite3

from support.federation import address, exact, from_json, two

NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) "


class Compared:
    def __init__(self, ctx, local, remote):
        self.near, self.far = two(ctx)
        self.near.ok(local)
        self.far.ok(remote)
        self.reference = sqlite3.connect(":memory:")
        self.reference.executescript(local + remote)
        self.prefix = address(self.far) + "@"

    def run(self, sql, params=None):
        return self.near.ok(sql.replace("~", self.prefix), params)

    def check(self, sql, params=None, rows=None, requests=None):
        """rows and requests are upper bounds for the traffic."""
        response = self.run(sql, params)
        cursor = self.reference.execute(sql.replace("~", ""), params or ())
        got = [[exact(from_json(value)) for value in row] for row in response.get("rows", [])]
        expected = [list(map(exact, row)) for row in cursor]
        assert got == expected if " ORDER BY " in sql.rpartition(")")[2] else sorted(got) == sorted(expected), sql
        names = [name.replace(self.prefix, "") for name in response.get("columns", [])]
        assert names == [column[0] for column in cursor.description or ()], sql
        assert rows is None or response["remote"][0]["rows"] <= rows, (sql, response["remote"])
        assert requests is None or response["remote"][0]["requests"] <= requests, (sql, response["remote"])
        return response
