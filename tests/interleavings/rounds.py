"""Runs seeds, shrinks their findings, and keeps the counts for the summary."""
import collections
import contextlib
import functools
import os

from interleavings import shop_interleaving
from interleavings.comparison import Comparison
from interleavings.differences import ANOTHER_OUTCOME, LISTED, SURVIVED_ERROR, is_only_a_wait
from interleavings.grizzly import Grizzly
from interleavings.history import ABORTS, record, script
from interleavings.interleaving import draw, smaller
from interleavings.postgresql import PostgreSQL, has_savepoint
from interleavings.shop import DEFAULT, all_shops
from interleavings.shop_servers import FileShop, GrizzlyShop, PostgreSQLShop
from support.postgresql import postgresql

POSTGRESQL = "postgresql"


class Rounds:
    def __init__(self, subject, comparison, draw_interleaving, reference_name):
        self.subject, self.comparison = subject, comparison
        self.draw, self.reference_name = draw_interleaving, reference_name
        self.counts = collections.Counter()
        self.seeds = collections.defaultdict(list)  # for the name of each difference

    def play(self, interleaving):
        """Returns the history, and the first difference of each name."""
        history = []
        try:
            record(self.subject, interleaving, history)
            return history, {d.name: d for d in reversed(self.comparison.differences(interleaving, history))}
        except Exception as error:
            error.add_note(script(interleaving, history))
            raise

    def shrunk_script(self, interleaving, history, difference):
        for variant in smaller(interleaving):
            its_history, differences = self.play(variant)
            if difference.name in differences:
                return self.shrunk_script(variant, its_history, differences[difference.name])
        text = script(interleaving, history[:difference.at + 1])
        rest = script(interleaving, history).removeprefix(text) if difference.name.endswith(ANOTHER_OUTCOME) else ""
        return "%s\n   -- but %s in %s: %s%s" % (text, difference.session, self.reference_name,
                                                 difference.expected or "waits", rest)

    def count(self, seed, history):
        steps, has_survived_error = {}, False
        for step, responses, _ in history:
            steps[step.session] = step
            self.counts["statements"] += 1
            self.counts["waits"] += step.session not in responses
            for session, result in responses.items():
                if result.error:
                    self.counts[result.error] += 1
                    has_survived_error |= bool(result.error not in ABORTS and has_savepoint(steps[session]))
        if has_survived_error and isinstance(self.comparison, Comparison):
            self.seeds[SURVIVED_ERROR].append(seed)

    def run(self, seed, shrunk_max=1, shows_listed=False):
        """Yields a script for each difference that is among the first of its name."""
        interleaving = self.draw(seed)
        history, differences = self.play(interleaving)
        self.counts["interleavings"] += 1
        self.counts["identical"] += not differences
        self.count(seed, history)
        for name, difference in differences.items():
            self.seeds[name].append(seed)
            if len(self.seeds[name]) <= shrunk_max and (shows_listed or name not in LISTED):
                yield "-- seed %d: %s\n%s" % (seed, name, self.shrunk_script(interleaving, history, difference))

    def findings(self):
        return [name for name in self.seeds if name not in LISTED]

    def findings_in_results(self):
        return [name for name in self.findings() if not is_only_a_wait(name)]

    def summary(self):
        lines = [", ".join("%s: %d" % item for item in self.counts.items())]
        for title, names in (("listed differences", set(LISTED) & set(self.seeds)),
                             ("findings only in who waits", list(filter(is_only_a_wait, self.findings()))),
                             ("findings in a result or a stored row", self.findings_in_results())):
            lines.append("Interleavings with %s:%s" % (title, "" if names else " none"))
            lines += ["%7d %s (seeds %s)" % (len(self.seeds[name]), name, " ".join(map(str, self.seeds[name][:6])))
                      for name in sorted(names, key=lambda name: (-len(self.seeds[name]), name))]
        return "\n".join(lines)


@contextlib.contextmanager
def lockstep_rounds(c, subject):
    """`subject` is a URL path of the cluster c, or POSTGRESQL."""
    with postgresql(c) as environment, contextlib.closing(PostgreSQL(environment["PGHOST"])) as reference:
        yield Rounds(reference if subject == POSTGRESQL else Grizzly(c, subject), Comparison(reference), draw,
                     "PostgreSQL")


def shop_rounds(clusters, kind):
    """`clusters` has one cluster, or the partitions of a group."""
    shops = all_shops(is_group=len(clusters) > 1)
    return Rounds(GrizzlyShop(clusters, shops), shop_interleaving.Comparison(is_group=len(clusters) > 1),
                  functools.partial(shop_interleaving.draw, kind=kind, shops=shops), "the best order")


@contextlib.contextmanager
def reference_rounds(c, kind):
    """The kind's reference runs the programs in place of Grizzly."""
    with contextlib.ExitStack() as stack:
        if kind == DEFAULT:
            subject = FileShop(os.path.join(c.ctx.directory, "shop.db"))
        else:
            directory = stack.enter_context(postgresql(c))["PGHOST"]
            subject = stack.enter_context(contextlib.closing(PostgreSQLShop(directory, kind)))
        yield Rounds(subject, shop_interleaving.Comparison(is_group=False),
                     functools.partial(shop_interleaving.draw, kind=kind, shops=all_shops(), is_plain=True),
                     "the best order")
