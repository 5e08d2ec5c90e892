"""A consumer that stores the feed's rows by their key, as a cache or a search index does."""
import re

DROP = re.compile(r'DROP TABLE (?:main\.)?["`]?(\w+)', re.I)


class RowsByKey:
    """Executes no SQL, and verifies nothing. It drops each line whose member `unique` it has seen since the last
    snapshot: "seq" as the manuals up to 0.7.0 advise, or "id"."""

    def __init__(self, lines=(), unique="seq"):
        self.unique, self.seen, self.tables = unique, set(), {}
        for line in lines:
            self.apply(line)

    def apply(self, line):
        if line["op"] == "snapshot":
            self.seen, self.tables = set(), {}
        if line["op"] == "position" or line.get(self.unique) in self.seen:
            return
        if self.unique in line:
            self.seen.add(line[self.unique])
        if dropped := DROP.match(line.get("sql", "")):
            self.tables.pop(dropped[1].lower(), None)
        if "table" in line:
            rows = self.tables.setdefault(line["table"].lower(), {})
            if "old" in line:
                rows.pop(tuple(line["old"][name] for name in line["key"]) or line.get("old_rowid", line["rowid"]), None)
            if "new" in line:
                rows[tuple(line["new"][name] for name in line["key"]) or line["rowid"]] = list(line["new"].values())

    def rows(self, table):
        """In the order of their keys."""
        return [row for _, row in sorted(self.tables.get(table, {}).items())]
