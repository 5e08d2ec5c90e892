"""Compares what federated reads fetch with what another release fetches. A bad plan has the right result.

The remote tables keep their filler rows here, so that a lookup and a scan differ widely.
"""
import collections
import dataclasses
import random
import re

from generated import reference
from generated.allowed import NOT_PLAIN_ERRORS
from generated.application import Application, Layout
from generated.case import QUERY, REQUEST, Script
from generated.drawing import DistributedDrawing
from generated.reference import ORDINARY
from generated.schema import CLUSTER, LOCAL, REMOTE
from generated.sites import SETTINGS, Site
from generated.spelling import LITERALS
from support import federation, releases
from support.plans import FEDERATED, reason_in

LAYOUTS = Layout(CLUSTER, (LOCAL, LOCAL, REMOTE, REMOTE), 300), Layout(CLUSTER, (LOCAL, LOCAL, LOCAL, REMOTE), 300)
REMOTE_ROWS = 5000
LOSS = 10
ROWS_PER_REQUEST = 50  # Smaller counts are rounded up to this, and a request takes about as long as so many rows.
REPEATS = 12
TIMEOUT_MS = 5000
COMPARED = "statements whose fetches were compared"


class Fetched(collections.namedtuple("Fetched", "rows requests")):
    @property
    def cost(self):
        return self.rows + self.requests * ROWS_PER_REQUEST

    def is_loss_beside(self, old):
        """A plan may trade rows for requests, or requests for rows, unless that doubles their combined cost."""
        is_tenfold = self.rows >= LOSS * max(old.rows, ROWS_PER_REQUEST) or self.requests >= LOSS * max(old.requests, 1)
        return is_tenfold and self.cost > 2 * old.cost


def fetched_by(site, sql):
    """None if the statement fails."""
    response = site.admin.query(sql, timeout_ms=TIMEOUT_MS)
    if not response.ok:
        return None
    return Fetched(*(sum(node[key] for node in response.json.get("remote", ())) for key in Fetched._fields))


def fixed_scans(site, sql):
    """The SQL of the statement's scans, without their columns. None if one depends on a local value."""
    scans = [row[2] for row in site.admin.query(FEDERATED + sql).rows]
    if any("?" in scan or "…" in scan for scan in scans):
        return None
    return sorted(scan.partition(" FROM ")[2] for scan in scans)


def is_bounded(site, sql):
    """Whether the statement has a LIMIT, or one of its scans an equality or a range with two bounds."""
    conditions = [row[2].partition(" WHERE ")[2] for row in site.admin.query(FEDERATED + sql).rows]
    return "LIMIT" in sql.upper() or any(re.search(r" (=|IS|IN|MATCH) |>.*<|<.*>", text) for text in conditions)


def may_lack_keys(schema, statement):
    """A subquery gets no outer value from a view, a CTE or FROM's subquery, and no rowid beside an RTRIM column."""
    declarations = [text for table in schema.tables_behind(statement.tables) if table.place == REMOTE
                    for text in table.columns.values()]
    columns = r"c\d|column1|value" + "|id" * any("RTRIM" in text for text in declarations)
    return bool(re.search(r"(,|EXISTS|[<=>]) \(SELECT .*\b(%s)\b" % columns, statement.template))


def with_large_remote_tables(schema):
    """A child gets no filler rows, because they would lack a parent."""
    return dataclasses.replace(schema, tables=tuple(
        dataclasses.replace(t, filler_count=REMOTE_ROWS * (t.place == REMOTE and "REFERENCES" not in t.columns["id"]))
        for t in schema.tables))


class Fetches:
    def __init__(self, ctx, old_build):
        self.remote = Site(ctx, 1)
        settings = federation.knows(self.remote.first)
        self.new = Site(ctx, 1, settings=settings)
        self.old = Site(ctx, 1, first=releases.start_build(ctx, old_build, replicas=0, settings=SETTINGS | settings))
        self.counts = collections.Counter()

    def run(self, seed):
        """Yields a report of each loss."""
        application = Application(random.Random(seed), LAYOUTS[seed % len(LAYOUTS)], has_nocase=seed % 3 > 0)
        schema = with_large_remote_tables(application.schema)
        parts = {self.remote: schema.at(REMOTE), self.new: schema.at(CLUSTER), self.old: schema.at(CLUSTER)}
        for site, part in parts.items():
            site.run(part.create() + part.fill())
        prefixes = schema.prefixes({REMOTE: federation.address(self.remote.first)})
        for statement in self.cheap_reads(application, schema):
            sql, _ = statement.for_grizzly(prefixes)
            if may_lack_keys(schema, statement) or not self.is_plain(sql):
                self.counts["skipped: not plain, or its subquery gets no keys"] += 1
                continue
            if loss := self.find_loss(sql):
                yield "-- seed %d\n%s;\n-- %s" % (seed, sql, loss)
            self.counts[COMPARED] += 1
        for site, part in parts.items():
            site.run(part.drop())

    def cheap_reads(self, application, schema):
        drawing, script = DistributedDrawing(application.rng, application), Script(QUERY, REQUEST, spelling=(LITERALS,))
        with reference.connect(reference.image_of(schema, schema.create() + schema.fill()), ORDINARY) as db:
            db.set_progress_handler(lambda: True, 10 * reference.STEPS_MAX)
            for _ in range(application.cases):
                statement, = drawing.filled(script, drawing.statements(drawing.queries(script), 1, 0)).statements
                try:
                    if not reference.outcome_of(db, statement).error:
                        yield statement
                except reference.TooExpensive:
                    self.counts["skipped: too many rows or steps"] += 1

    def is_plain(self, sql):
        """Any other statement may fetch whole tables, or be refused."""
        plan = self.new.admin.query(FEDERATED + sql)
        if plan.ok:
            return not reason_in(plan.json["columns"], plan.rows)
        return not re.search("|".join(NOT_PLAIN_ERRORS), plan.text)

    def requests_same_rows(self, sql):
        scans = fixed_scans(self.new, sql)
        return scans is not None and scans == fixed_scans(self.old, sql)

    def find_loss(self, sql):
        """It must repeat, because a scan that the statement does not need in the end may or may not arrive."""
        for _ in range(REPEATS):
            old, new = fetched_by(self.old, sql), fetched_by(self.new, sql)
            if not old or new and not new.is_loss_beside(old):
                return None
        if new and new.requests <= old.requests and self.requests_same_rows(sql):
            self.counts["the other release requests the same rows, but leaves them unread"] += 1
            return None
        if new and old.rows < ROWS_PER_REQUEST and not is_bounded(self.old, sql):
            self.counts["the other release's plan has no bound, but these rows end it at once"] += 1
            return None
        return "the other release: %s; this one: %s" % (old, new or "an error")
