"""SQLite itself beside a cluster: the same requests to both, and what differs.

Python's sqlite3 module is the reference, of the same library that the nodes load. Each request gets a connection of
its own there, one transaction on a file, for that is what a request is to a cluster: nothing of an earlier one but
the rows.
"""
import base64
import math
import sqlite3


def as_json(value):
    """A value as the cluster's JSON has it, docs/develop/protocol.md."""
    if isinstance(value, bytes):
        return {"$blob": base64.b64encode(value).decode()}
    if isinstance(value, float) and math.isinf(value):
        return {"$real": "-inf" if value < 0 else "inf"}
    return value


def exact(value):
    """1 and 1.0 are equal to Python, and must not be here."""
    if isinstance(value, (list, tuple)):
        return [exact(v) for v in value]
    return (type(value).__name__, repr(value))


class Reference:
    def __init__(self, path):
        self.path = path

    def run(self, statements):
        """("ok", [[columns, rows, changes]]), or ("error", message, index of the statement)."""
        db = sqlite3.connect(self.path, isolation_level=None)
        db.text_factory = lambda b: b.decode("utf-8", "replace")
        results = []
        try:
            db.execute("PRAGMA foreign_keys = ON")
            db.execute("BEGIN")
            for sql in statements:
                before = db.total_changes
                cursor = db.execute(sql)
                rows = [[as_json(v) for v in row] for row in cursor]
                columns = [c[0] for c in cursor.description or []]
                results.append([columns, rows, db.total_changes - before])
            db.execute("COMMIT")
            return ("ok", results)
        except sqlite3.Error as e:
            return ("error", str(e), len(results))
        except UnicodeDecodeError:      # the module cannot show SQLite's message
            return ("error", None, len(results))
        finally:
            db.close()


def of_cluster(answer):
    """The same of a cluster's answer to `statements`."""
    if not answer.ok:
        assert answer.json is not None, "not JSON: %r" % answer.body[:300]
        without_advice = answer.message.split("; this SQL needs")[0].split("; a dump that fills")[0]
        return ("error", without_advice, answer.json.get("statement", 0))
    results = []
    for one in answer.json["results"]:
        results.append([one.get("columns", []), one.get("rows", []), one.get("rows_affected", 0)])
    return ("ok", results)


def difference(want, got):
    """None, or in words what differs. An error may come from another statement: some are found before any has run."""
    if want[0] != got[0]:
        return "SQLite: %r, the cluster: %r" % (want, got)
    if want[0] == "error":
        same = want[1] in (got[1], None) or want[2] != got[2]
        return None if same else "SQLite says %r, the cluster %r" % (want[1], got[1])
    for i, (a, b) in enumerate(zip(want[1], got[1])):
        if a[0][:4] == ["schema", "name", "type", "ncol"]:  # PRAGMA table_list has the order of a hash table
            a, b = ([result[0], sorted(result[1])] for result in (a, b))
        if a[0] in (["optimize"], ["integrity_check"], ["quick_check"]):  # likewise, and each partition reports a fault
            a, b = ([result[0], [[text] for text in sorted({row[0] for row in result[1]})]] for result in (a, b))
        if a[0] != b[0] or exact(a[1]) != exact(b[1]):
            return "statement %d: SQLite %r, the cluster %r" % (i, a[:2], b[:2])
    return None
