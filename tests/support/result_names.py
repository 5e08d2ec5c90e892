"""A column that has a locking subquery is named after the client's text, with spaces in place of the clause."""
from support.claims import parallel
from support.hrana import execute

STATEMENTS = ("SELECT %s", "SELECT 1 AS one, %s + 1 /* more */, 2", "SELECT * FROM (SELECT %s)",
              "WITH w AS (SELECT %s) SELECT * FROM w", "SELECT %s given")


def check_result_names(c, table, column):
    def names(sql):
        s = parallel(c).run("BEGIN")
        in_transaction = [col["name"] for col in s.ask(execute(sql))["result"]["cols"]]
        s.run("ROLLBACK")
        return in_transaction, c.ok(sql)["columns"]

    for clause in "FOR UPDATE", "FOR UPDATE SKIP LOCKED":
        for statement in STATEMENTS:
            sql = statement % ("(SELECT %s FROM %s ORDER BY %s LIMIT 1 %s)" % (column, table, column, clause))
            assert names(sql) == names(sql.replace(clause, " " * len(clause))), sql
