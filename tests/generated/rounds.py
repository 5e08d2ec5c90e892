"""A round is one seed: a schema, and the cases that run on it one after the other."""
import pathlib
import random
from dataclasses import replace

from generated import obstacles, reference
from generated.application import LAYOUTS, MIGRATION_LAYOUTS, Application
from generated.case import REQUEST, Case, Finding
from generated.checks import Checker
from generated.drawing import Drawing
from generated.migration_drawing import MigratedApplication, MigrationDrawing
from generated.shrinking import Shrinker, signature
from generated.tally import ADOPTED, DISTRIBUTED, EXPLAINED, FEED_ROUNDS, OFF_LIST, ONLINE_BUILDS, REFUSALS, Tally
from generated.verdict import excuse
from support.long_writes import outcomes


def draw_application(seed, layouts=LAYOUTS, needs_statistics=False):
    rng, layout = random.Random(seed), layouts[seed % len(layouts)]
    cycle = seed // len(layouts) % 4  # Each layout soon meets the statistics and the feed.
    surroundings = {"has_feed": cycle == 1 or rng.random() < 0.15, "has_long_writes": seed % 7 in (0, 2, 4)}
    if layout in MIGRATION_LAYOUTS:
        return MigratedApplication(rng, layout, has_extension=seed % 3 > 0, **surroundings)
    has_statistics = cycle == 0 or rng.random() < 0.1 or needs_statistics  # The seed draws the same either way.
    return Application(rng, layout, has_nocase=seed % 3 > 0, has_statistics=has_statistics,
                       has_outer_keys=cycle % 2 == 1, **surroundings)


class Rounds:
    def __init__(self, sites, shrunk_max, explained_max=None):
        """shrunk_max: for each kind of finding. explained_max: for each script."""
        self.checker, self.shrunk_max, self.explained_max = Checker(sites), shrunk_max, explained_max
        self.tally = Tally()
        self.counts = self.tally.counts
        self.schema = None  # with the rows after the last case that passed
        self.distant = set()  # its distant_names()

    def run(self, seed, application, drawing_class=Drawing):
        """Yields the shrunk script of each new finding."""
        if isinstance(application, MigratedApplication):
            drawing_class = MigrationDrawing
        drawing, self.schema = drawing_class(application.rng, application), application.schema
        self.distant = self.schema.distant_names()
        for draw in [drawing.scripts] * application.cases + [drawing.scripts_with_kill]:
            if draw == drawing.scripts_with_kill:  # The next master counts from 0.
                self.count_adoptions()
            case, finding = self.check(Case(self.schema, tuple(drawing.with_paths(draw()))))
            if not finding:
                continue
            seeds = self.tally.seeds_of_findings[signature(finding)]
            seeds.append(seed)
            if len(seeds) <= self.shrunk_max and seeds.count(seed) == 1:
                yield "-- seed %d\n%s" % (seed, Shrinker(self.checker, case, finding).run())
        if isinstance(application, MigratedApplication):
            self.counts[ONLINE_BUILDS] = self.count_online_builds()
        try:
            self.checker.sites.check_integrity()
        except Finding as finding:
            self.tally.seeds_of_findings[signature(finding)].append(seed)
            yield "-- seed %d\n-- %s" % (seed, finding)

    def count_adoptions(self):
        counts = outcomes(self.checker.sites[self.schema.home].first)
        assert counts["bad_structure"] == counts["failed"] == 0, counts
        self.counts[ADOPTED] += counts["adopted"]
        self.counts[FEED_ROUNDS] += self.schema.has_feed and counts["adopted"] > 0 == counts["feed"]

    def check(self, case):
        """Returns the case without the statements that are too expensive, and its finding or None."""
        try:
            return case, self.finding_of(case)
        except reference.TooExpensive as error:
            self.counts["skipped: too many rows or steps"] += 1
            scripts = [replace(script, statements=tuple(s for s in script.statements if s not in error.args))
                       for script in case.scripts]
            return self.check(Case(case.schema, tuple(scripts))) if all(s.statements for s in scripts) else (case, None)
        except Exception as error:  # Such as a node's crash. The nodes then refuse that statement, so it cannot shrink.
            error.add_note(case.describe())
            raise

    def finding_of(self, case):
        try:
            self.checker.check(case)
        except Finding as finding:
            reason = excuse(self.checker, case, finding)
            if not reason:
                return finding
            self.counts[reason] += 1
            return None
        self.schema = self.checker.schema
        self.counts.update("refused: " + rule for rule in self.checker.refusals)
        self.counts[REFUSALS] += len(self.checker.refusals)
        for executed in self.checker.executed:
            self.tally.coverage.add(case, executed)
            self.counts["statements"] += len(executed.outcomes)
            self.counts["statements with statistics"] += len(executed.outcomes) * case.schema.has_statistics
            self.count_paths(*executed)
            self.counts["statements with rows or changes"] += sum(bool(o.rows or o.changes) for o in executed.outcomes)
            self.counts["statements with SQLite's error"] += sum(bool(o.error) for o in executed.outcomes)
        return None

    def count_paths(self, script, outcomes):
        if script.form == REQUEST and outcomes[0].error:  # It is unknown which of its statements have run.
            return
        distant = self.distant - script.temporary_tables
        statements = [statement for statement in script.statements if statement.tables & distant]
        self.counts[DISTRIBUTED] += len(statements)
        if explained := statements[:self.explained_max]:
            kinds = obstacles.find(self.checker, explained)
            self.counts.update({EXPLAINED: len(explained), OFF_LIST: len(kinds)})
            self.counts.update("off the list: " + kind for kind in kinds)

    def count_online_builds(self):
        return sum(pathlib.Path(path).read_bytes().count(b"is built beside other writes")
                   for path in self.checker.sites.ctx.logs())
