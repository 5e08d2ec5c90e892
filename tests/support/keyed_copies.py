"""Consumers that execute no SQL and store each row by its key, and migrations in which a key changes its partition."""
import json
import re

ORDERS = "(id INTEGER PRIMARY KEY, c INT, v)"


def texts(values):
    """A column's new type changes no value but its form."""
    return tuple(map(str, values))


def rows_by_key(lines):
    """{table: its sorted rows} of a consumer of the feed's lines."""
    tables = {}
    for line in lines:
        if dropped := re.fullmatch(r"DROP TABLE (\w+)", line.get("sql", "")):
            tables.pop(dropped[1], None)
        for side in filter(line.__contains__, ("old", "new")):
            rows = tables.setdefault(line["table"], {})
            key = texts(line[side][name] for name in line["key"]) or line.get(side + "_rowid", line.get("rowid"))
            if side == "old":
                rows.pop(key, None)
            else:
                rows[key] = texts(line["new"].values())
    return {table: sorted(rows.values()) for table, rows in tables.items() if rows}


def assert_rows_by_key(c, lines, tables):
    copy = rows_by_key(lines)
    for table in tables:
        ours, theirs = copy.get(table, []), sorted(map(texts, c.query("SELECT * FROM " + table).rows))
        assert ours == theirs, "%s: only the copy has %r, only the cluster %r" % (
            table, sorted(set(ours) - set(theirs))[:3], sorted(set(theirs) - set(ours))[:3])


def assert_topic(c, kafka, table):
    """The topic, compacted by the text of its keys, has exactly the table's keys and rows. It needs no truncate."""
    live = {}
    for _, key, value in kafka.read_without_repeats("db." + table):
        assert key != {}, "the topic has a truncate: %r" % value
        if value and value["after"]:
            live[json.dumps(key)] = texts(value["after"].values())
        else:
            live.pop(json.dumps(key), None)
    columns = c.query("SELECT name FROM pragma_table_info(?) WHERE pk ORDER BY pk", [table]).rows
    names = [name for name, in columns] or ["rowid"]
    rows = c.query("SELECT %s, * FROM %s" % (", ".join(names), table)).rows
    expected = {json.dumps(dict(zip(names, row))): texts(row[len(names):]) for row in rows}
    assert live == expected, "%s: only the topic has %r, only the cluster %r" % (
        table, sorted(live.items() - expected.items())[:3], sorted(expected.items() - live.items())[:3])


# These are lists of statements for a table like ORDERS that is partitioned by c.

def reassign(table, where="1", shift=100):
    """Gives rows to other customers, and keeps their ids."""
    return ["CREATE TABLE s AS SELECT * FROM %s WHERE %s" % (table, where),
            "DELETE FROM %s WHERE %s" % (table, where),
            "INSERT INTO %s SELECT id, c + %d, v FROM s" % (table, shift), "DROP TABLE s"]


def rebuild(table, columns=ORDERS, key="c", where="1"):
    """With a key of None, the table gets its partitioning back only if each statement commits by itself."""
    return ["CREATE TABLE x" + columns, *(["ALTER TABLE x PARTITION BY (%s)" % key] if key else []),
            "INSERT INTO x SELECT * FROM %s WHERE %s" % (table, where), "DROP TABLE " + table,
            "ALTER TABLE x RENAME TO " + table]
