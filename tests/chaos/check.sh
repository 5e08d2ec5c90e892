#!/bin/sh
# check.sh - the tests of the history checks, then short attacks on one host, on three, and on a group of partitions,
# the lifecycle test of a cluster and of a group, the soak test, disasters, and attacks on transactions at /parallel/.
# A run that has only missed a deadline is repeated once, alone. If it passes then, it is printed as FLAKY.
# The first line is "seed N", and the last line is "N passed, N failed".
# CHAOS_SECONDS: how long the attack takes (20). CHAOS_SEED: the seed of every run, below 2^31 (a fresh one).
# CHAOS_SAMPLE: if set, the seed chooses one chaos run and one lifecycle run, of which one has a group. The soak test
# and six disasters run beside them. Three short runs at /parallel/ follow: on a cluster, on a group, and through the Python driver
# or grizzly-proxy, as the seed chooses. That last run may use /read-committed/ or / instead.
# The test of the applications' invariants comes last, with four faults for each kind of transaction, one of them in a group.
# GRIZZLY_SKIP_INTEGRATION: left out (exit 77, automake's "skipped"), for callers that run it themselves.
if [ -n "${GRIZZLY_SKIP_INTEGRATION:-}" ]; then
	echo "GRIZZLY_SKIP_INTEGRATION is set"
	exit 77
fi
command -v python3 >/dev/null 2>&1 || {
	echo "python3 is missing"
	exit 77
}
exec python3 "$(dirname "$0")/check.py"
