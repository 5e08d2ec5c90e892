"""The costs of claims and of a transaction's log."""
from __future__ import annotations

import concurrent.futures
from functools import partial
from typing import Any

from bench_cluster import BenchError
from survey.frame import case, series
from survey.targets import Cluster, Cost, Target

PAGE_RUNS = 100
SCHEMA = """
CREATE TABLE author(id INTEGER PRIMARY KEY, email TEXT UNIQUE, name TEXT);
CREATE TABLE post(id INTEGER PRIMARY KEY, author INT REFERENCES author, at INT, title TEXT, slug TEXT COLLATE NOCASE,
                  state TEXT, data TEXT);
CREATE TABLE comment(id INTEGER PRIMARY KEY, post INT REFERENCES post, author INT, body TEXT);
CREATE TABLE tag(id INTEGER PRIMARY KEY, name TEXT UNIQUE);
CREATE TABLE post_tag(post INT, tag INT, PRIMARY KEY (post, tag)) WITHOUT ROWID;
INSERT INTO author SELECT value, 'u' || value || '@x', 'Name ' || value FROM generate_series(1, {n} / 10);
INSERT INTO post SELECT value, 1 + value * 7 % ({n} / 10), value * 10, 'Title ' || (value * 7919 % {n}),
    'slug-' || value, iif(value % ({n} / 25) = 0, 'draft', 'open'), json_object('ref', value)
    FROM generate_series(1, {n});
INSERT INTO comment SELECT value, 1 + value % {n}, 1 + value % ({n} / 10), 'text'
    FROM generate_series(1, 2 * {n});
INSERT INTO tag SELECT value, 'tag' || value FROM generate_series(1, 500);
INSERT INTO post_tag SELECT value, 1 + value % 500 FROM generate_series(1, {n});
CREATE INDEX post_at ON post(at);
CREATE INDEX post_author ON post(author, at);
CREATE INDEX post_lower ON post(lower(title));
CREATE INDEX post_nocase ON post(title COLLATE NOCASE);
CREATE INDEX post_slug ON post(slug);
CREATE INDEX post_ref ON post(data ->> 'ref');
CREATE INDEX post_draft ON post(at) WHERE state = 'draft';
CREATE INDEX comment_post ON comment(post);
CREATE INDEX post_tag_tag ON post_tag(tag);
CREATE VIEW thread AS SELECT p.id, p.at, c.body FROM post p JOIN comment c ON c.post = p.id;
ANALYZE
"""
CHILDREN = "SELECT p.title, c.body FROM post p JOIN comment c ON c.post = p.id "
OPTIONAL = "SELECT p.title, c.body FROM post p LEFT JOIN comment c ON c.post = p.id "
PARENT = "SELECT p.title, a.name FROM post p JOIN author a ON a.id = p.author "
POSTS = "SELECT id, title FROM post "
PAGES = {
    "children by the parent's time": CHILDREN + "ORDER BY p.at DESC LIMIT 20",
    "children after a key": CHILDREN + "WHERE p.id > {n} / 2 ORDER BY p.id LIMIT 20",
    "children before a time": CHILDREN + "WHERE p.at < {n} ORDER BY p.at DESC LIMIT 20",
    "children of a range": CHILDREN + "WHERE p.id BETWEEN 3000 AND 3010",
    "children of a list": CHILDREN + "WHERE p.id IN (5, 500, 5000) ORDER BY p.id LIMIT 20",
    "children of an author's posts": CHILDREN + "WHERE p.author = 7 ORDER BY p.at DESC LIMIT 20",
    "children by two tables": CHILDREN + "ORDER BY p.id, c.id LIMIT 20",
    "children by two tables, backwards": CHILDREN + "ORDER BY p.at DESC, c.id DESC LIMIT 20",
    "children by lower()": CHILDREN + "WHERE lower(p.title) = 'title 777' ORDER BY c.id LIMIT 20",
    "children in a collation": CHILDREN + "ORDER BY p.title COLLATE NOCASE LIMIT 20",
    "children by an expression": CHILDREN + "ORDER BY lower(p.title) LIMIT 20",
    "children with an offset": CHILDREN + "ORDER BY p.at DESC LIMIT 20 OFFSET 1000",
    "children of drafts": CHILDREN + "WHERE p.state = 'draft' ORDER BY p.at LIMIT 20",
    "children in a view": "SELECT * FROM thread ORDER BY at DESC LIMIT 20",
    "optional children": OPTIONAL + "ORDER BY p.at DESC LIMIT 20",
    "optional children by two tables": OPTIONAL + "ORDER BY p.id, c.id LIMIT 20",
    "children of a page": "SELECT p.title, c.body FROM (SELECT * FROM post ORDER BY at DESC LIMIT 20) p "
                          "LEFT JOIN comment c ON c.post = p.id ORDER BY p.at DESC, c.id",
    "counted children": "SELECT p.id, count(c.id) FROM post p LEFT JOIN comment c ON c.post = p.id GROUP BY p.id "
                        "ORDER BY p.id DESC LIMIT 20",
    "distinct parents": "SELECT DISTINCT p.id FROM post p JOIN comment c ON c.post = p.id ORDER BY p.id LIMIT 20",
    "grandchildren": "SELECT a.name, c.body FROM author a JOIN post p ON p.author = a.id "
                     "JOIN comment c ON c.post = p.id WHERE a.id > {n} / 20 ORDER BY a.id LIMIT 20",
    "parents": PARENT + "ORDER BY p.at DESC LIMIT 20",
    "parents by their unique column": PARENT + "ORDER BY a.email LIMIT 20",
    "parents by a prefix": PARENT + "WHERE p.slug LIKE 'slug-4999%' ORDER BY p.id LIMIT 20",
    "many to many": "SELECT p.title FROM post p JOIN post_tag x ON x.post = p.id JOIN tag t ON t.id = x.tag "
                    "WHERE t.name = 'tag7' ORDER BY p.at DESC LIMIT 20",
    "a join with itself": "SELECT p.id, q.id FROM post p JOIN post q ON q.author = p.author "
                          "ORDER BY p.id DESC LIMIT 20",
    "lower()": POSTS + "WHERE lower(title) = 'title 777' ORDER BY id LIMIT 1",
    "lower() without a match": POSTS + "WHERE lower(title) = 'none' ORDER BY id LIMIT 1",
    "a JSON field": POSTS + "WHERE data ->> 'ref' = {n} ORDER BY id LIMIT 1",
    "a LIKE prefix": POSTS + "WHERE slug LIKE 'slug-4999%' ORDER BY slug LIMIT 20",
    "a LIKE prefix with ESCAPE": POSTS + "WHERE title LIKE 'title 4999%' ESCAPE '\\' ORDER BY at LIMIT 20",
    "an equality in a collation": POSTS + "WHERE title = 'TITLE 777' COLLATE NOCASE ORDER BY id LIMIT 1",
    "an order in a collation": POSTS + "ORDER BY title COLLATE NOCASE LIMIT 20",
    "an order by an expression": POSTS + "ORDER BY lower(title) LIMIT 20",
    "a partial index": POSTS + "WHERE state = 'draft' ORDER BY at DESC LIMIT 20",
    "a keyset of a row value": POSTS + "WHERE (at, id) < ({n}, {n} / 10) ORDER BY at DESC, id DESC LIMIT 20",
    "a keyset with OR": POSTS + "WHERE at < {n} OR at = {n} AND id < {n} ORDER BY at DESC, id DESC LIMIT 20",
    "OR of two indexes": POSTS + "WHERE author = 7 OR slug = 'slug-{n}' ORDER BY id LIMIT 20",
    "a deep offset": POSTS + "ORDER BY at DESC LIMIT 20 OFFSET {n} / 2",
    "an unindexed order": POSTS + "ORDER BY data LIMIT 20",
    "EXISTS": POSTS + "p WHERE EXISTS (SELECT 1 FROM comment c WHERE c.post = p.id) ORDER BY at DESC LIMIT 20",
    "NOT EXISTS": POSTS + "p WHERE NOT EXISTS (SELECT 1 FROM comment c WHERE c.post = p.id AND c.author = 7) "
                          "ORDER BY at DESC LIMIT 20",
    "IN with a subquery": POSTS + "WHERE id IN (SELECT post FROM post_tag WHERE tag = 7) ORDER BY at DESC LIMIT 20",
    "IN with a whole column": POSTS + "WHERE id IN (SELECT post FROM comment) ORDER BY id DESC LIMIT 20",
    "a counting subquery": "SELECT id, (SELECT count(*) FROM comment c WHERE c.post = p.id) FROM post p "
                           "ORDER BY at DESC LIMIT 20",
}
BLOCKS = {
    "released": ["SAVEPOINT s", "SELECT * FROM k", "RELEASE s"],
    "nested": ["SAVEPOINT s", "SAVEPOINT t", "SELECT * FROM k", "RELEASE t", "RELEASE s"],
    "rolled back": ["SAVEPOINT s", "SELECT * FROM k", "ROLLBACK TO s", "RELEASE s"],
    "with a write": ["SAVEPOINT s", "UPDATE k SET n = n + 1", "RELEASE s"],
}


def time_page(db: Cluster, connection: Any, page: str) -> tuple[Cost, Any]:
    rows = connection.execute(page).fetchall()
    with db.timed():
        for _ in range(PAGE_RUNS):
            connection.execute(page).fetchall()
    assert db.cost is not None
    return db.cost, rows


@case("transaction: the worst of %d pages, against itself outside" % len(PAGES), 5000, baseline=None, master_only=True)
def read_pages(db: Cluster, n: int) -> Any:
    db.http().query(SCHEMA.format(n=n))
    c, pairs = db.connect("/parallel/"), []
    for title, sql in PAGES.items():
        outside, expected = time_page(db, c, sql.format(n=n))
        c.execute("BEGIN")
        inside, rows = time_page(db, c, sql.format(n=n))
        c.execute("COMMIT")
        if rows != expected:
            raise BenchError("the page %r has other rows in a transaction" % title)
        pairs.append((inside, outside, title))
    db.cost, db.baseline_cost, db.remark = max(pairs, key=lambda pair: pair[0].cpu_ms / pair[1].cpu_ms)
    return rows


def upsert(connection: Any, table: str, n: int) -> None:
    connection.execute("BEGIN")
    connection.executemany("INSERT INTO %s(b, n) VALUES (?, 1) ON CONFLICT(b) DO UPDATE SET n = n + 1" % table,
                           [(b,) for b in range(1, n + 1)])
    connection.execute("COMMIT")


def import_rows(path: str, tables: str, db: Target, n: int) -> Any:
    """Half of the rows exist. Each table has a client, and those of a file take turns."""
    c = db.connect(path)
    for table in tables:
        c.execute("CREATE TABLE %s(id INTEGER PRIMARY KEY, b INT UNIQUE, n INT)" % table)
        c.execute("INSERT INTO %s(b, n) SELECT 2 * i, 1 FROM %s" % (table, series(n // 2)))
    connections = [db.connect(path) for _ in tables]
    with db.timed(), concurrent.futures.ThreadPoolExecutor(1 if db.is_baseline else len(tables)) as pool:
        list(pool.map(partial(upsert, n=n), connections, tables))
    return [c.execute("SELECT count(*), sum(n) FROM " + table).fetchall() for table in tables]


def run_blocks(block: list[str], db: Target, n: int) -> Any:
    c = db.connect("/parallel/")
    c.execute("CREATE TABLE k AS SELECT 0 AS n")
    with db.timed():
        for sql in ["BEGIN", *block * n, "COMMIT"]:
            c.execute(sql).fetchall()
    return c.execute("SELECT n FROM k").fetchall()


for url_path in "/parallel/", "/read-committed/":
    case("transaction: upserts at " + url_path, size=5000)(partial(import_rows, url_path, "t"))
    case("transaction: two imports of upserts at " + url_path, size=5000)(partial(import_rows, url_path, "tu"))
for name, statements in BLOCKS.items():
    case("transaction: savepoints, " + name, size=200)(partial(run_blocks, statements))
