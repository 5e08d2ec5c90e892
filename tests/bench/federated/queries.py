"""The measured queries. {table} stands for a table, wherever it is. Each query uses at least two databases."""
import re
from typing import NamedTuple


class Query(NamedTuple):
    title: str
    sql: str
    params: tuple = ()
    rewritten: str = ""  # the form in which an expert would push the work down; it has no parameters
    home: str = "crm"  # the database that receives a query which has a rewritten form


def orm(title, sql, *params):
    """Quotes the qualified names, as ORMs do."""
    return Query(title, re.sub(r"\b([a-z]\w*)\.(\w+)", r'"\1"."\2"', sql), params)


CUSTOMER = "c.id, c.name, c.email, c.nation_id, c.segment, c.balance, c.address"
ORDER = "o.id, o.customer_id, o.status, o.total, o.date, o.priority, o.comment"
LINE = "l.order_id, l.line, l.part_id, l.supplier_id, l.quantity, l.price, l.shipdate"
ORDERS = " FROM {orders} o INNER JOIN {customer} c ON (o.customer_id = c.id) "
LINES = " FROM {lineitem} l INNER JOIN {part} p ON (l.part_id = p.id) "

APPLICATION = (
    orm("an order with its customer", f"SELECT {ORDER}, {CUSTOMER}" + ORDERS + "WHERE o.id = ? LIMIT 21", 1234),
    orm("orders by a customer's email", f"SELECT {ORDER}" + ORDERS + "WHERE c.email = ? ORDER BY o.date DESC, o.id",
        "c77@example.org"),
    orm("an invoice's lines", f"SELECT {LINE}, p.name, s.name" + LINES +
        "INNER JOIN {supplier} s ON (l.supplier_id = s.id) WHERE l.order_id = ? ORDER BY l.line", 2345),
    orm("lines of ten orders", f"SELECT {LINE}, p.name, p.brand" + LINES +
        "WHERE l.order_id IN (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", *range(100, 1100, 100)),
    orm("the latest orders", f"SELECT {ORDER}, c.name" + ORDERS + "ORDER BY o.date DESC, o.id DESC LIMIT 20"),
    orm("the third page of open orders", f"SELECT {ORDER}, c.name FROM {{orders}} o LEFT OUTER JOIN {{customer}} c "
        "ON (o.customer_id = c.id) WHERE o.status = ? ORDER BY o.id DESC LIMIT ? OFFSET ?", "open", 25, 50),
    orm("the page after a key", f"SELECT {ORDER}, c.name" + ORDERS + "WHERE o.id > ? ORDER BY o.id LIMIT ?", 3000, 50),
    orm("a week's orders", "SELECT o.id, o.total, c.name" + ORDERS + "WHERE (o.date >= ? AND o.date < ?)",
        "2024-03-04", "2024-03-11"),
    orm("a count for a paginator", "SELECT COUNT(*)" + ORDERS + "WHERE (c.nation_id = ? AND o.status = ?)", 7, "open"),
    orm("whether a customer has open orders", "SELECT 1 AS a" + ORDERS + "WHERE (c.email = ? AND o.status = ?) LIMIT 1",
        "c99@example.org", "open"),
    orm("customers with counts, by a join", "SELECT c.id, c.name, COUNT(o.id) FROM {customer} c LEFT OUTER JOIN "
        "{orders} o ON (c.id = o.customer_id) WHERE c.id BETWEEN ? AND ? GROUP BY c.id, c.name", 101, 120),
    orm("customers with their last order", "SELECT c.id, c.name, (SELECT u0.date FROM {orders} u0 WHERE u0.customer_id "
        "= (c.id) ORDER BY u0.date DESC LIMIT 1) FROM {customer} c ORDER BY c.id LIMIT 20"),
    orm("customers without an open order", "SELECT c.id, c.name FROM {customer} c WHERE (c.nation_id = ? AND NOT "
        "EXISTS(SELECT 1 AS a FROM {orders} u0 WHERE (u0.customer_id = (c.id) AND u0.status = ?) LIMIT 1))", 3, "open"),
    orm("customers with a large order", f"SELECT {CUSTOMER} FROM {{customer}} c WHERE c.id IN "
        "(SELECT u0.customer_id FROM {orders} u0 WHERE u0.total > ?)", 420000),
    orm("a search in comments", "SELECT o.id, o.comment, c.name" + ORDERS +
        "WHERE o.comment LIKE ? ESCAPE '\\' ORDER BY o.id", "%urgent fragile tin%"),
    orm("a search by customer name", f"SELECT {ORDER}" + ORDERS + "WHERE lower(c.name) LIKE ? ORDER BY o.id",
        "%00012%"),
    orm("parts that a customer bought", "SELECT DISTINCT p.id, p.name" + LINES + "INNER JOIN {orders} o ON "
        "(l.order_id = o.id) INNER JOIN {customer} c ON (o.customer_id = c.id) WHERE c.email = ?", "c42@example.org"),
    orm("the buyers of a part", "SELECT c.name, o.date, l.quantity" + ORDERS +
        "INNER JOIN {lineitem} l ON (l.order_id = o.id) WHERE l.part_id = ? ORDER BY o.date, o.id", 321),
    orm("a month's best customers", "SELECT c.name, t.spent FROM {customer} c JOIN (SELECT o.customer_id AS id, "
        "sum(o.total) AS spent FROM {orders} o WHERE o.date BETWEEN ? AND ? GROUP BY o.customer_id) AS t "
        "ON t.id = c.id ORDER BY t.spent DESC, c.id LIMIT ?", "2024-05-01", "2024-05-31", 10),
    orm("a dashboard's counts", "SELECT (SELECT count(*) FROM {customer} c WHERE c.segment = ?), (SELECT count(*) FROM "
        "{orders} o WHERE o.status = ?), (SELECT count(*) FROM {stock} k WHERE k.quantity < ?)", "cars", "open", 10),
)

REVENUE = "sum(l.price * (100 - l.discount))"
SALES = " FROM {customer} c JOIN {orders} o ON o.customer_id = c.id JOIN {lineitem} l ON l.order_id = o.id "

ANALYTIC = (
    Query("unshipped orders of a segment", f"SELECT o.id, {REVENUE} AS revenue" + SALES + "WHERE c.segment = "
          "'building' AND o.date < '2023-03-15' AND l.shipdate > '2023-03-15' GROUP BY o.id "
          "ORDER BY 2 DESC, 1 LIMIT 10"),
    Query("revenue within each nation", f"SELECT n.name, {REVENUE}" + SALES + "JOIN {supplier} s ON s.id = "
          "l.supplier_id AND s.nation_id = c.nation_id JOIN {nation} n ON n.id = s.nation_id WHERE n.region = 'asia' "
          "AND o.date >= '2022-01-01' AND o.date < '2023-01-01' GROUP BY n.name"),
    Query("trade between two nations", f"SELECT s.nation_id, substr(l.shipdate, 1, 4), {REVENUE}" + SALES +
          "JOIN {supplier} s ON s.id = l.supplier_id WHERE (s.nation_id = 6 AND c.nation_id = 7 OR s.nation_id = 7 AND "
          "c.nation_id = 6) AND l.shipdate BETWEEN '2023-01-01' AND '2024-12-31' GROUP BY 1, 2"),
    Query("a type's sales in a region", f"SELECT substr(o.date, 1, 4), {REVENUE}" + SALES + "JOIN {part} p ON p.id = "
          "l.part_id JOIN {nation} n ON n.id = c.nation_id WHERE n.region = 'america' AND p.type = 'heavy steel' "
          "GROUP BY 1"),
    Query("profit on green parts", "SELECT s.nation_id, substr(o.date, 1, 4), sum(l.price - k.cost * l.quantity)" +
          LINES + "JOIN {supplier} s ON s.id = l.supplier_id JOIN {stock} k ON k.part_id = l.part_id AND k.supplier_id "
          "= l.supplier_id JOIN {orders} o ON o.id = l.order_id WHERE p.name LIKE '%green%' GROUP BY 1, 2"),
    Query("customers who return goods", f"SELECT c.id, c.name, n.name, {REVENUE}" + SALES + "JOIN {nation} n ON n.id = "
          "c.nation_id WHERE o.date >= '2021-10-01' AND o.date < '2022-01-01' AND l.flag = 'r' "
          "GROUP BY c.id, c.name, n.name ORDER BY 4 DESC, 1 LIMIT 20"),
    Query("customers by number of orders", "SELECT n, count(*) FROM (SELECT c.id, count(o.id) AS n FROM {customer} c "
          "LEFT JOIN {orders} o ON o.customer_id = c.id AND o.comment NOT LIKE '%urgent%heavy%' GROUP BY c.id) AS t "
          "GROUP BY n"),
    Query("a month's share of a type", "SELECT sum(CASE WHEN p.type LIKE 'brass%' THEN l.price ELSE 0 END), "
          "sum(l.price)" + LINES + "WHERE l.shipdate >= '2023-09-01' AND l.shipdate < '2023-10-01'"),
    Query("a quarter's best supplier", f"WITH r AS (SELECT l.supplier_id AS id, {REVENUE} AS revenue "
          "FROM {lineitem} l WHERE l.shipdate >= '2024-01-01' AND l.shipdate < '2024-04-01' GROUP BY 1) "
          "SELECT s.name, r.revenue FROM {supplier} s JOIN r ON r.id = s.id "
          "WHERE r.revenue = (SELECT max(revenue) FROM r)"),
    Query("small quantities of a brand", "SELECT sum(l.price)" + LINES + "WHERE p.brand = 'brand 23' AND p.size < 4 "
          "AND l.quantity * 5 < (SELECT avg(m.quantity) FROM {lineitem} m WHERE m.part_id = p.id)"),
    Query("very large orders", "SELECT c.name, o.id, sum(l.quantity)" + SALES + "WHERE o.id IN (SELECT order_id FROM "
          "{lineitem} m GROUP BY order_id HAVING sum(quantity) > 280) GROUP BY c.name, o.id"),
    Query("revenue under two conditions", f"SELECT {REVENUE}" + LINES + "WHERE l.mode = 'air' AND "
          "(p.brand = 'brand 12' AND p.size <= 5 AND l.quantity <= 11 "
          "OR p.brand = 'brand 3' AND p.size <= 15 AND l.quantity >= 30)"),
    Query("rich customers without recent orders", "SELECT c.nation_id, count(*), sum(c.balance) FROM {customer} c "
          "WHERE c.balance > (SELECT avg(balance) FROM {customer} d) AND NOT EXISTS (SELECT 1 FROM {orders} o "
          "WHERE o.customer_id = c.id AND o.date >= '2025-06-01') GROUP BY 1"),
    Query("revenue by brand", f"SELECT p.brand, count(*), {REVENUE}" + LINES + "GROUP BY 1"),
    Query("orders by region and year", "SELECT n.region, substr(o.date, 1, 4), sum(o.total) FROM {orders} o LEFT JOIN "
          "{customer} c ON c.id = o.customer_id LEFT JOIN {nation} n ON n.id = c.nation_id GROUP BY 1, 2"),
    Query("quantities by supplier and mode", "SELECT s.name, l.mode, sum(l.quantity) FROM {lineitem} l "
          "LEFT JOIN {supplier} s ON s.id = l.supplier_id GROUP BY 1, 2"),
)

SUMS = ("SELECT s.name, t.n FROM {supplier} s JOIN (SELECT supplier_id, sum(price) AS n FROM {lineitem} l "
        "WHERE shipdate >= %s GROUP BY supplier_id) AS t ON t.supplier_id = s.id")
FILTERED = "SELECT o.id, c.name FROM {orders} o %s {customer} c ON c.id = o.customer_id WHERE %s"
PREFILTERED = ("SELECT o.id, c.name FROM (SELECT DISTINCT id, customer_id FROM {orders} o WHERE %s) AS o "
               "LEFT JOIN {customer} c ON c.id = o.customer_id")

PUSHDOWN = (
    Query("sums by supplier", SUMS % "?", ("2021-01-01",), SUMS % "'2021-01-01'", "parts"),
    Query("a count in UNION ALL", "SELECT count(*) FROM {customer} c UNION ALL SELECT count(*) FROM {lineitem} l", (),
          "SELECT count(*) FROM {customer} c UNION ALL SELECT * FROM (SELECT count(*) FROM {lineitem} l)"),
    Query("a week", FILTERED % ("JOIN", "o.date >= ? AND o.date < ?"), ("2021-03-01", "2021-03-08"),
          PREFILTERED % "date >= '2021-03-01' AND date < '2021-03-08'"),
    Query("a month by substr()", FILTERED % ("JOIN", "substr(o.date, 1, 7) = ?"), ("2023-04",),
          PREFILTERED % "substr(date, 1, 7) = '2023-04'"),
    Query("LIKE with a LEFT JOIN", FILTERED % ("LEFT JOIN", "o.comment LIKE ?"), ("%urgent fragile tin%",),
          PREFILTERED % "comment LIKE '%urgent fragile tin%'"),
    Query("300 suppliers, EXISTS a line", "SELECT s.name, EXISTS (SELECT 1 FROM {lineitem} l "
          "WHERE l.supplier_id = s.id) FROM {supplier} s", (),
          "SELECT s.name, s.id IN (SELECT DISTINCT supplier_id FROM {lineitem} l) FROM {supplier} s", "parts"),
    Query("20 suppliers with counts", "SELECT s.name, (SELECT count(*) FROM {lineitem} l WHERE l.supplier_id = s.id) "
          "FROM {supplier} s WHERE s.id <= ?", (20,),
          "SELECT s.name, t.n FROM {supplier} s LEFT JOIN (SELECT supplier_id, count(*) AS n FROM {lineitem} l "
          "WHERE supplier_id <= 20 GROUP BY 1) AS t ON t.supplier_id = s.id WHERE s.id <= 20", "parts"),
    Query("the last 20 lines with their parts", "SELECT l.order_id, l.line, p.name FROM {lineitem} l "
          "LEFT JOIN {part} p ON p.id = l.part_id ORDER BY l.order_id DESC, l.line DESC LIMIT 20", (),
          "SELECT l.order_id, l.line, p.name FROM (SELECT order_id, line, part_id FROM {lineitem} l "
          "ORDER BY order_id DESC, line DESC LIMIT 20) AS l LEFT JOIN {part} p ON p.id = l.part_id"),
)

NOT_PLAIN = (  # Each form reads the small table `supplier`, and then the large table `orders`.
    Query("small: a window", "SELECT s.name, rank() OVER (PARTITION BY n.region ORDER BY s.balance) FROM {supplier} s "
          "JOIN {nation} n ON n.id = s.nation_id"),
    Query("large: a window", "SELECT max(n) FROM (SELECT rank() OVER (PARTITION BY c.segment ORDER BY o.total) AS n" +
          ORDERS + ") AS t"),
    Query("small: EXCEPT", "SELECT id FROM {nation} n EXCEPT SELECT nation_id FROM {supplier} s WHERE balance < 50000"),
    Query("large: EXCEPT", "SELECT id FROM {customer} c EXCEPT SELECT customer_id FROM {orders} o WHERE priority > 1"),
    Query("small: a FULL JOIN", "SELECT count(*) FROM {nation} n FULL JOIN {supplier} s ON s.nation_id = n.id"),
    Query("large: a FULL JOIN", "SELECT count(*) FROM {customer} c FULL JOIN {orders} o ON o.customer_id = c.id"),
    Query("large: a window, with a filter", "SELECT c.name, o.id, rank() OVER (ORDER BY o.total)" + ORDERS +
          "WHERE o.customer_id = ?", (77,)),
)
