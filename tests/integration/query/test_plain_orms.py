"""What ORMs generate for ordinary models is on the list of plain statements, in federation and in a group.

The programs of tests/clients/ordinary run on one cluster, and print their statements. Each is then explained with its
tables partitioned, and with each table remote in turn. A read must also return that cluster's rows.
"""
import json
import os
import re
import subprocess

from support import federation
from support.group import Group
from support.harness import scenario
from support.npm import client_environment, provide_clients
from support.plans import FEDERATED, PARTITIONS, reason_of
from support.python_tools import need_python, run_python

TABLE = re.compile(r"""(?:`main`\.)?["`]?\b(shop_(?:author|book|book_tags?|review|tag))\b["`]?""")
PROGRAMS = {"django": ("with_django.py",), "sqlalchemy": ("with_sqlalchemy.py",), "prisma": ("with_prisma.mjs",),
            "drizzle": ("with_drizzle.mjs",)}
NOT_PLAIN = "SELECT rank() OVER () FROM shop_book, shop_author"


def recorded_statements(c, program):
    if program.endswith(".py"):
        output = run_python(c, "-B", os.path.join(c.ctx.source_dir, "tests/clients/ordinary", program)).stdout
    else:
        done = subprocess.run(["node", "ordinary/" + program], cwd=os.path.join(c.ctx.directory, "clients"),
                              env=client_environment(c), capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr[-6000:]
        output = done.stdout
    return {sql: params for sql, params in map(json.loads, output.splitlines()) if TABLE.search(sql)}


def copy_tables(origin, target):
    """The copies keep the declared types, but not the constraints that a group refuses."""
    names = origin.ok("SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB 'shop_*'")["rows"]
    for table, in names:
        columns = origin.query("SELECT group_concat(name || ' ' || type) FROM pragma_table_info(?)", [table]).value
        target.ok("CREATE TABLE %s(%s, PRIMARY KEY(id))" % (table, columns))
        if isinstance(target, Group):
            target.ok("ALTER TABLE %s PARTITION BY (id)" % table)
        target.ok(statements=[{"sql": "INSERT INTO %s VALUES (%s)" % (table, ",".join("?" * len(row))), "params": row}
                              for row in origin.ok("SELECT * FROM " + table)["rows"]])


def with_remote(sql, table, origin):
    """As if the model had the remote table's name."""
    return TABLE.sub(lambda m: '"%s"' % federation.at(origin, table) if m[1] == table else m[0], sql)


@scenario(start=False, timeout_s=180, cases=PROGRAMS, long=True)
def statements_are_plain_with(ctx, program):
    (need_python if program.endswith(".py") else provide_clients)(ctx)
    origin = ctx.cluster(replicas=0).start()
    statements = recorded_statements(origin, program)
    joiner, group = ctx.cluster(replicas=0, settings=federation.knows(origin)).start(), Group(ctx)
    copy_tables(origin, joiner)
    copy_tables(origin, group)
    assert len(statements) >= 20
    assert reason_of(group, PARTITIONS, NOT_PLAIN)
    assert reason_of(joiner, FEDERATED, with_remote(NOT_PLAIN, "shop_book", origin))

    general = []
    for sql, params in statements.items():
        is_read = sql.upper().startswith(("SELECT", "WITH"))
        tables = dict.fromkeys(TABLE.findall(sql))
        variants = [(joiner, FEDERATED, with_remote(sql, table, origin)) for table in list(tables)[not is_read:]]
        for site, explain, text in (group, PARTITIONS, sql), *variants:
            if reason := reason_of(site, explain, text, params):
                general.append("%s%s -- %s" % (explain, text, reason))
            if is_read:
                expected = sorted(origin.ok(sql, params)["rows"], key=repr)
                assert sorted(site.ok(text, params)["rows"], key=repr) == expected, text
    assert not general, "\n".join(general)
