"""The mistakes of an operator's year that stay while later steps run."""
import dataclasses
from collections.abc import Callable

from support.year_checks import await_causes

FILES = ("certificate", "first token", "archive key", "settings", "options")
KINDS = (*FILES, "ports", "expiring token")


@dataclasses.dataclass(eq=False)
class Mistake:
    kind: str
    host: object
    culprit: str  # what each message must name
    causes: tuple  # of (code, words of the message)
    mend: Callable | None  # None: install.sh mends it
    is_harmful: bool  # something fails already, and so `status` may report more than the causes


def leave(site, kind, host, *causes, culprit=None, mend=None, is_harmful=True):
    """Requires `status` to name the causes, now and after each step until the mistake is mended."""
    assert kind in KINDS and (kind in FILES) == (mend is None)
    site.mistakes.append(Mistake(kind, host, culprit or host.name, causes, mend, is_harmful))
    await_causes(site, site.mistakes[-1])


def mend(site, *kinds, host=None):
    """Mends the mistakes of these kinds, on one host or on all."""
    def is_chosen(mistake):
        return mistake.kind in kinds and host in (None, mistake.host)

    while mistake := next(filter(is_chosen, site.mistakes), None):
        if mistake.mend:
            site.mistakes.remove(mistake)
            mistake.mend()
        else:
            install(site, mistake.host)


def install(site, *hosts, commands=None):
    """The operator opens the ports before a host restarts for its settings, because its master must hand over."""
    if any(mistake.host in hosts and mistake.kind in ("settings", "options") for mistake in site.mistakes):
        mend(site, "ports")
    site.install(*hosts, commands=commands)
