"""Counts how often each pair of choices has run without a refusal."""
import collections
import itertools

from generated.calls import HIDING_PLACES
from generated.case import (FEED, KILL, LONG_WRITES, OTHER_CLIENTS, READ_COMMITTED, ROLE, STATISTICS, SURROUNDINGS,
                            TEMPORARY, WAYS, WAYS_WITH_PATH)
from generated.schema import PARTITIONED, PLACES, REMOTE, REMOTE_GROUP
from generated.spelling import STYLES

CHOICES = (*PLACES, *WAYS, READ_COMMITTED, *STYLES, *HIDING_PLACES, *SURROUNDINGS)
ALTERNATIVES = {*itertools.combinations(WAYS, 2), *itertools.combinations(HIDING_PLACES, 2),
                *((way, READ_COMMITTED) for way in WAYS if way not in WAYS_WITH_PATH)}
PAIRS = [pair for pair in itertools.combinations(CHOICES, 2) if pair not in ALTERNATIVES]
# The manual says that these are refused.
REFUSED = {(REMOTE, PARTITIONED), (REMOTE_GROUP, PARTITIONED), (REMOTE, ROLE), (REMOTE_GROUP, ROLE), (ROLE, TEMPORARY),
           (PARTITIONED, TEMPORARY)}


class Coverage:
    def __init__(self):
        self.statements = collections.Counter()  # by their set of choices

    def add(self, case, executed):
        script, schema = executed.script, case.schema
        temporary = script.temporary_tables
        surroundings = {ROLE: script.has_role, STATISTICS: schema.has_statistics, FEED: schema.has_feed,
                        TEMPORARY: temporary, OTHER_CLIENTS: case.scripts[1:], KILL: script.kill_before is not None,
                        READ_COMMITTED: script.is_read_committed, LONG_WRITES: schema.has_long_writes}
        common = frozenset([script.way, *script.spelling, *(name for name, is_on in surroundings.items() if is_on)])
        self.statements.update(common | schema.places_of(statement.tables - temporary)
                               for statement, outcome in zip(script.statements, executed.outcomes) if not outcome.error)

    def pairs(self):
        counts = dict.fromkeys(PAIRS, 0)
        for choices, count in self.statements.items():
            for pair in itertools.combinations(sorted(choices, key=CHOICES.index), 2):
                counts[pair] += count
        return counts

    def missing(self):
        return [pair for pair, count in self.pairs().items() if count == 0]
