"""The statements of ORMs, for group_cost.py: a migration, pages of partitioned tables, and work on ordinary tables.

Each action takes a session and a number, which determines its input. It returns its rows if they must be the same in
every database.
"""
from __future__ import annotations

from collections.abc import Callable

from workloads.costs import BODY
from workloads.databases import Database
from workloads.sessions import Rows, Session

Action = Callable[[Session, int], Rows | None]
AUTHORS, POSTS, ARTICLES, OTHER_TABLES = 1000, 20000, 1000, 40
STATEMENTS_PER_TABLE = 4


def migrate(s: Session, statements: int) -> None:
    s.execute("BEGIN")
    for i in range(statements // STATEMENTS_PER_TABLE):
        s.execute(f'CREATE TABLE "m{i}" ("id" integer PRIMARY KEY AUTOINCREMENT NOT NULL, "created" datetime NOT NULL '
                  f'DEFAULT (datetime(\'now\')), "code" varchar NOT NULL, "parent" integer REFERENCES "m{i // 2}")')
        s.execute(f'CREATE INDEX "m{i}_parent" ON "m{i}" ("parent")')
        s.execute(f'CREATE UNIQUE INDEX "m{i}_code" ON "m{i}" ("code")')
        s.execute(f'INSERT INTO "m{i}" ("code") VALUES (?)', "first")
    s.execute("COMMIT")


def undo_migration(db: Database, statements: int) -> None:
    db.query(";".join('DROP TABLE "m%d"' % i for i in reversed(range(statements // STATEMENTS_PER_TABLE))))


def load_posts(db: Database) -> None:
    db.create("author", "id INTEGER PRIMARY KEY, name TEXT", "PARTITION BY (id)")
    db.create("post", "id INTEGER PRIMARY KEY, author INT, likes INT, title TEXT", "PARTITION BY (id)")
    db.insert("author", ((i, "author %d" % i) for i in range(AUTHORS)))
    db.insert("post", ((i, i % AUTHORS, i % 7, BODY) for i in range(POSTS)))


FIRST_PAGE = ("SELECT id, title, (SELECT json_array(name) FROM (SELECT * FROM author WHERE author.id = post.author "
              "LIMIT 1)) FROM post ORDER BY id LIMIT 10")
PAGES: dict[str, Action] = {
    "with a subquery for each row": lambda s, n: s.execute(FIRST_PAGE),
    "of one table": lambda s, n: s.execute(
        'SELECT "id", "title" FROM "post" WHERE "likes" <> ? ORDER BY "id" LIMIT ? OFFSET ?', n % 7, 20, 0),
    "with a join": lambda s, n: s.execute(
        'SELECT p."id", p."title", a."name" FROM "post" p LEFT JOIN "author" a ON a."id" = p."author" '
        'WHERE p."id" > ? ORDER BY p."id" LIMIT ?', n % POSTS, 20),
    "with an inner join": lambda s, n: s.execute(
        'SELECT "post"."id", "post"."title", "author"."name" FROM "post" INNER JOIN "author" ON ("post"."author" = '
        '"author"."id") WHERE "post"."likes" <> ? ORDER BY "post"."id" DESC LIMIT 20', n % 7),
    "with a join and literals": lambda s, n: s.execute(
        "SELECT `p`.`id`, `p`.`title`, `a`.`name` AS `a.name` FROM `post` AS `p` LEFT OUTER JOIN `author` AS `a` ON "
        "`p`.`author` = `a`.`id` WHERE `p`.`id` > %d ORDER BY `p`.`id` LIMIT 0, 20;" % (n % POSTS)),
    "after a cursor": lambda s, n: s.execute(
        "SELECT `main`.`post`.`id`, `main`.`post`.`title` FROM `main`.`post` WHERE `main`.`post`.`id` >= (SELECT "
        "`main`.`post`.`id` FROM `main`.`post` WHERE (`main`.`post`.`id`) = (?)) ORDER BY `main`.`post`.`id` ASC "
        "LIMIT ? OFFSET ?", n % 1000, 20, 1),
}


def load_articles(db: Database) -> None:
    """Also creates a partitioned table and other ordinary ones, which no action reads."""
    db.create("visit", "id INTEGER PRIMARY KEY, page TEXT", "PARTITION BY (id)")
    db.query(";".join("CREATE TABLE other%d(id INTEGER PRIMARY KEY, name TEXT UNIQUE, created TEXT)" % i
                      for i in range(OTHER_TABLES)))
    db.create("editor", "id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT")
    db.create("article", "id INTEGER PRIMARY KEY AUTOINCREMENT, editor INT REFERENCES editor, views INT, title TEXT")
    db.query("CREATE INDEX article_editor ON article(editor)")
    db.insert("editor", ((i, "editor %d" % i) for i in range(ARTICLES)))
    db.insert("article", ((i, i, 0, BODY) for i in range(ARTICLES)))


ARTICLE = ("select `a`.*, `e`.`name` from `article` as `a` left join `editor` as `e` on `e`.`id` = `a`.`editor` "
           "where `a`.`id` = ? limit ?")


def read(s: Session, n: int) -> None:
    s.execute(ARTICLE, n % ARTICLES, 1)


def read_with_literals(s: Session, n: int) -> None:
    s.execute(ARTICLE.replace("?", "%d") % (n % ARTICLES, 1 + n // ARTICLES))


def write(s: Session, n: int) -> None:
    if n % 2:
        s.execute("update `article` set `views` = ? where `id` = ?", n, n % ARTICLES)
    else:
        s.execute("insert into `article` (`editor`, `title`) values (?, ?) returning `id`", n % ARTICLES, BODY)


def transaction(s: Session, n: int) -> None:
    s.execute("BEGIN;")
    read(s, n)
    write(s, 2 * n)
    write(s, 2 * n + 1)
    read(s, n)
    s.execute("COMMIT")


def read_transaction(s: Session, n: int) -> None:
    s.execute("BEGIN;")
    for i in range(3):
        read(s, n + i)
    s.execute("COMMIT")


def introspect(s: Session, n: int) -> None:
    table = "other%d" % (n % OTHER_TABLES)
    s.execute("select `sql` from sqlite_master where type = 'table' and name = ?", table)
    for pragma in "table_info", "index_list", "foreign_key_list":
        s.execute("PRAGMA %s(`%s`)" % (pragma, table))


ORDINARY: dict[str, Action] = {
    "a read": read, "a read with literals": read_with_literals, "a write": write, "a transaction": transaction,
    "a transaction that only reads": read_transaction, "introspection": introspect}
