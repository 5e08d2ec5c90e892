"""The options of a run at /parallel/, and the checks that its transactions have really waited for each other."""
import os

from support.metrics import metrics

COUNTERS = "waits", "deadlocks", "timeouts"
GAUGES = "grizzly_claim_waiters", "grizzly_claim_bytes", "grizzly_partition_locks"


def add_options(parser):
    parser.add_argument("--parallel", action="store_true", help="send most transactions to /parallel/")
    parser.add_argument("--drop-claims", type=int, choices=range(1, 76), metavar="PERCENT",
                        help="the nodes ignore this share of the statements' claims, from 1 to 75; implies --parallel")


def apply_options(options):
    if options.drop_claims:
        options.parallel = True
        os.environ["GRIZZLY_TEST_DROP_CLAIMS"] = str(options.drop_claims)


def describe(options):
    """Returns an addition to the run's name."""
    if options.driver:
        return ", proxy" if options.proxy else ", driver"
    if options.drop_claims:
        return ", dropped claims"
    return ", parallel" if options.parallel else ""


def total(clusters, name):
    return sum(sum(metrics(c).get(name, {}).values()) for c in clusters)


def await_waits(hosts):
    """The clients must still run, because a new master counts from 0."""
    def count(name):
        return total(hosts, "grizzly_claim_%s_total" % name)

    counts = [hosts[0].wait(lambda: count(name), 30, "the claims' " + name, interval_s=0.1) for name in COUNTERS]
    print("\tclaims on the last master: " + ", ".join("%s %d" % pair for pair in zip(COUNTERS, counts)))


def await_group_waits(partitions):
    partitions[0].wait(lambda: total(partitions, "grizzly_claim_waits_total"), 30, "a wait for a claim", interval_s=0.1)


def await_no_claims(partitions):
    """Abandoned transactions, and those of dead routers, must lose their claims and locks too."""
    for name in GAUGES:
        partitions[0].wait(lambda: total(partitions, name) == 0, 10, name + " to reach 0", interval_s=0.1)


def await_no_waiters(hosts):
    hosts[0].wait(lambda: total(hosts, "grizzly_claim_waiters") == 0, 10, "the last wait for a claim to end")
