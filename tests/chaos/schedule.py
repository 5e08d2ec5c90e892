"""What is done to a cluster and when: a list of faults that follows from the seed alone.

Pure. Called by chaos.py, which prints the list; carried out by breaker.py. Who is master at a given moment is not the
seed's to say, so "master" and "replica" are looked up when the moment has come.
"""
import collections
import random

Fault = collections.namedtuple("Fault", "at kind target seconds")

# (kind, target, how often, seconds it lasts or None)
KINDS = [
    ("kill", "master", 4, None),
    ("kill", "replica", 3, None),
    ("kill", "nodes", 1, None),                # every node, not the supervisor
    ("kill", "supervisor", 2, (0.0, 2.0)),     # until it is started again
    ("stop", "master", 2, (0.02, 0.25)),       # shorter than the patience of heartbeats
    ("stop", "master", 3, (0.4, 2.5)),
    ("stop", "replica", 2, (0.05, 2.5)),
    ("stop", "replicas", 1, (0.2, 1.5)),       # all of them: no quorum
    ("stop", "supervisor", 1, (0.1, 1.5)),
    ("cut", "links", 4, (0.0, 1.0)),           # connections between nodes, again and again
    ("cut", "control", 1, (0.0, 0.5)),         # those of the supervisor
    ("cut", "clients", 1, None),
    ("switchover", "replica", 3, None),
    ("power", "all", 1, (0.0, 0.5)),           # everything at once, then a start
    ("wipe", "replica", 1, None),              # killed, and its files are gone
    ("disk", "all", 1, (0.3, 1.5)),            # full
    ("damage", "master", 2, None),             # bits and pages of its files, while it runs
    ("damage", "nodes", 2, None),
    ("rot", "all", 1, (0.0, 0.5)),             # as power, and the files are damaged before the start
]
# Over test hosts (host_breaker.py). Most faults outlast a lease.
HOST_KINDS = [
    ("isolate", "master", 5, (0.3, 2.0)),      # its host from both others
    ("isolate", "replica", 2, (0.3, 2.0)),
    ("split", "master", 2, (0.5, 2.0)),        # from one other only
    ("mute", "master", 2, (0.3, 2.0)),         # nothing leaves its host
    ("deafen", "master", 2, (0.3, 2.0)),       # nothing reaches it
    ("deafen", "replica", 1, (0.3, 2.0)),
    ("acks", "master", 1, (0.5, 2.5)),         # only its port for acknowledgements is closed
    ("power", "master", 4, (0.1, 2.0)),
    ("power", "replica", 2, (0.1, 2.0)),
    ("power", "all", 1, (0.0, 0.5)),
    ("pause", "master", 3, (0.3, 1.5)),        # every process of its host
    ("orphan", "master", 1, (0.1, 2.0)),       # its supervisor is killed
    ("orphan", "replica", 1, (0.1, 2.0)),
    ("kill", "master", 3, None),
    ("kill", "replica", 2, None),
    ("stop", "master", 1, (0.1, 1.5)),
    ("switchover", "replica", 4, None),
    ("damage", "master", 3, None),
    ("damage", "nodes", 4, None),
    ("rot", "master", 2, (0.1, 2.0)),
    ("rot", "replica", 1, (0.1, 2.0)),
    ("rot", "all", 1, (0.0, 0.5)),
]
PAUSES = (0.0, 0.05, 0.2, 0.4, 0.8, 1.5)       # between two faults

# Parts that are slow and not dead (slow_faults.py). They last while the faults above go on.
LONG_S = 20.0                                  # outlasts the time in which status must report that writes fail
SLOW_KINDS = [
    ("slow_disk", "replica", 5, (2.0, 8.0)),   # its syncs take longer
    ("slow_disk", "replicas", 1, (2.0, 8.0)),
    ("slow_disk", "master", 2, (2.0, 5.0)),
    ("stalled_disk", "replicas", 1, (LONG_S, LONG_S)),  # no sync ends
    ("little_space", "replica", 2, (2.0, 8.0)),  # and a write arrives that does not fit there
    ("little_space", "replicas", 1, (2.0, 8.0)),
    ("little_space", "replicas", 1, (LONG_S, LONG_S)),
    ("join", "node", 3, (4.0, 7.0)),           # a new node or host becomes the master at once, and then leaves
]
SLOW_ONE_HOST_KINDS = SLOW_KINDS + [
    ("rebuild", "replica", 3, (2.0, 4.0)),     # as wipe, and it becomes the master at once
]
SLOW_HOST_KINDS = SLOW_KINDS + [
    ("narrow_link", "replica", 4, (2.0, 8.0)),
    ("narrow_link", "master", 2, (2.0, 5.0)),
]
SLOW_NAMES = {kind[0] for kind in SLOW_ONE_HOST_KINDS + SLOW_HOST_KINDS}
SLOW_PAUSES = (1.0, 2.0, 4.0, 8.0)             # between the starts of two of them
CALM_S = 2.5                                   # before a long one
END_S = 1.0                                    # for the cluster to catch up before the run ends


def pace_of(slow):
    """Recovering takes longer for slow processes, but not that much."""
    return 1 + (slow - 1) * 0.3


def make(seed, seconds, slow=1, hosts=False):
    """[Fault] in order of time within seconds. slow: how many times slower than normal the processes are."""
    dice = random.Random(seed)
    pace = pace_of(slow)
    kinds = HOST_KINDS if hosts else KINDS
    if hosts:
        pace = 2 * slow                        # a failover takes a lease
    faults, now = [], 0.5 * pace
    while True:
        now += dice.choice(PAUSES) * pace
        if dice.random() < 0.12:
            now += 2.0 * pace                  # a time to recover in
        kind, target, _, span = dice.choices(kinds, [k[2] for k in kinds])[0]
        length = round(dice.uniform(*span) * (slow if hosts or kind in ("stop", "disk") else 1), 3) if span else 0.0
        if now >= seconds:
            return faults
        faults.append(Fault(round(now, 3), kind, target, length))


def make_slow(seed, seconds, slow=1, hosts=False):
    """The slow faults that end within seconds."""
    dice = random.Random("slow faults %s" % seed)
    kinds = SLOW_HOST_KINDS if hosts else SLOW_ONE_HOST_KINDS
    faults, now = [], dice.choice(SLOW_PAUSES) / 4
    while now < seconds:
        kind, target, _, span = dice.choices(kinds, [k[2] for k in kinds])[0]
        length, calm = round(dice.uniform(*span) * (pace_of(slow) if kind in ("join", "rebuild") else 1), 3), 0
        if span[0] == LONG_S:
            length, calm = LONG_S * slow, CALM_S * slow
        if now + calm + length + END_S > seconds:
            now += 0.25
            continue
        faults.append(Fault(round(now + calm, 3), kind, target, length))
        now += dice.choice(SLOW_PAUSES) + (calm + length if calm else 0)
    return faults


def is_long(fault, slow):
    return fault.seconds == LONG_S * slow


def make_all(seed, seconds, slow=1, hosts=False):
    """Both sorts. A long fault has its time to itself, because a kill or a switchover would end the stall."""
    slow_ones = make_slow(seed, seconds, slow, hosts)
    reserved = [(f.at - CALM_S * slow, f.at + f.seconds) for f in slow_ones if is_long(f, slow)]
    others = [f for f in make(seed, seconds, slow, hosts) if not any(first <= f.at < last for first, last in reserved)]
    return sorted(slow_ones + others, key=lambda f: f.at)


def make_enough(seed, count, slow=1, hosts=False):
    """More than count faults, because some will be skipped."""
    return make_all(seed, (count + 20) * 10 * slow, slow, hosts)[:2 * count + 10]


def describe(faults):
    return ["%8.3f %-12s %-10s %s" % (f.at, f.kind, f.target, "%.3f s" % f.seconds if f.seconds else "")
            for f in faults]
