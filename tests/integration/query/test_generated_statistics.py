"""Generated statements with the master's own statistics. These must change no result.

GRIZZLY_STATISTICS_ROUNDS sets the number of schemas.
"""
import os
import random

from generated.application import LAYOUTS, Application
from generated.rounds import Rounds
from generated.sites import Sites
from generated.values import literal
from support.harness import scenario
from support.planner_statistics import statistics_rows

ROUNDS = int(os.environ.get("GRIZZLY_STATISTICS_ROUNDS", 2))


class SitesWithAutomaticStatistics(Sites):
    def __init__(self, ctx):
        super().__init__(ctx)
        self.rows, self.gathered = [], 0

    def analyze(self, site, part):
        if not part.has_statistics:
            self.rows = []
            return
        c = site.first
        indexed = {name for d in part.definitions if d.name[0] == "i" and " WHERE " not in d.statement.template
                   for name in d.tables}
        large = {part.names[t.name] for t in part.tables if t.filler_count >= 2000 and t.name in indexed}
        site.run(part.fill())
        c.wait(lambda: large <= {table for table, index, _ in statistics_rows(c) if index}, 240, "the statistics",
               interval_s=0.2)
        site.run(part.trim())
        self.rows = statistics_rows(c)
        self.gathered += bool(self.rows)

    def statistics(self, schema):
        inserts = ["INSERT INTO sqlite_stat1 VALUES (%s)" % ", ".join(map(literal, row)) for row in self.rows]
        return ["ANALYZE sqlite_schema", *inserts]


@scenario(start=False, timeout_s=100 * ROUNDS, long=True)
def results_stay_right(ctx):
    sites = SitesWithAutomaticStatistics(ctx)
    rounds, scripts = Rounds(sites, shrunk_max=1), []
    for seed in range(ROUNDS):
        application = Application(random.Random(seed), LAYOUTS[0], has_nocase=seed >= ROUNDS / 2, has_statistics=True)
        application.cases //= ctx.slow
        scripts += rounds.run(seed, application)
    ctx.note("%d statements, %d schemas with statistics" % (rounds.counts["statements"], sites.gathered))
    assert not scripts, "\n\n".join(scripts)
    assert sites.gathered
