"""Federated statements whose results depend on a collation or an affinity that a scan is not told about."""
from typing import Any

from generated.federated_queries import FederatedQueries
from generated.statement import Statement

# {0} is a text of the outer query, {1} is one of the rows {2}, and {3} is a collation.
SUBQUERIES = ("({0}, 1) = (SELECT max({1}) COLLATE {3}, 1 {2})", "(SELECT max({1}), 1 {2}) >= ({0}, 1)",
              "{0} IN (SELECT c0 FROM (SELECT {1} COLLATE {3} AS c0 {2} LIMIT -1))")
# {0} is a remote table, {1} is its number and {2} its text. {3} is any source, with the texts {4} and {5}
# and the number {6}.
JOINS = ("SELECT DISTINCT {1} FROM {0} CROSS JOIN {3} ON {4} = {2}",
         "SELECT count({1}) FROM {3} LEFT JOIN {0} ON {4} = {2} OR {5} = {2}",
         "SELECT count({1}) FROM {3} CROSS JOIN {0} ON {2} = iif(random() IS NULL, 0, {6}) "
         "UNION ALL SELECT count({1}) FROM {3} CROSS JOIN {0} ON {2} = {6}")


class CollatedQueries(FederatedQueries):
    def subquery_condition(self, sources: list[Any], depth: int) -> str:
        if not self.leaves_list(0.1):
            return super().subquery_condition(sources, depth)
        rows, inner = self.rows(depth)
        selected = self.term_of(inner, self.rng.choice(("text", "any")), is_binary=True)
        return self.rng.choice(SUBQUERIES).format(self.term_of(sources, "text").sql, selected.sql, rows,
                                                  self.rng.choice(("NOCASE", "RTRIM")))

    def read(self) -> Statement:
        if not self.leaves_list(0.04):
            return super().read()
        remote, other = self.aliased(self.remote_table()), self.source(0)
        return Statement(self.with_ctes(self.rng.choice(JOINS).format(
            remote.sql, self.term_of([remote], "int").sql, self.term_of([remote], "text").sql,
            other.sql, self.term_of([other], "text").sql, self.term_of([other], "text").sql,
            self.term_of([other], "int").sql)))
