"""What rounds have counted and found. The tallies of several processes add up."""
import collections
import sqlite3

from generated.coverage import Coverage

DISTRIBUTED = "statements with a remote or partitioned table"
EXPLAINED, OFF_LIST, REFUSALS = "statements sent to EXPLAIN", "statements off the list", "refusals"
ADOPTED, FEED_ROUNDS, ONLINE_BUILDS = "adopted writes", "rounds with adopted writes and the feed", "online index builds"


class Tally:
    def __init__(self):
        self.coverage, self.counts = Coverage(), collections.Counter()
        self.seeds_of_findings = collections.defaultdict(list)

    def add(self, other):
        self.coverage.statements.update(other.coverage.statements)
        self.counts.update(other.counts)
        for signature, seeds in other.seeds_of_findings.items():
            self.seeds_of_findings[signature] += seeds

    def headline(self):
        counts = self.counts
        return "%d %s; %d of %d explained are off the list (%.0f%%); %d refusals; %d findings" % (
            counts[DISTRIBUTED], DISTRIBUTED, counts[OFF_LIST], counts[EXPLAINED],
            100 * counts[OFF_LIST] / max(counts[EXPLAINED], 1), counts[REFUSALS],
            sum(map(len, self.seeds_of_findings.values())))

    def summary(self):
        return "\n".join(["SQLite " + sqlite3.sqlite_version,
                          *("%8d %s" % (count, name) for name, count in sorted(self.counts.items())),
                          *("%8d FOUND: %s %s, seeds %s" % (len(seeds), kind, text, sorted(set(seeds))[:8])
                            for (kind, _, text), seeds in self.seeds_of_findings.items()),
                          "pairs that never ran: " + "; ".join(map(" + ".join, self.coverage.missing())),
                          self.headline()])
