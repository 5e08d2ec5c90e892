#!/bin/sh
# check.sh - the simulator as one of the test programs of `make check`, which sets top_builddir.
# GRIZZLY_TESTS_SEED chooses the random schedules; without it, the clock does.
exec "${top_builddir:-.}/tests/sim/sim" --check "$(dirname "$0")/regressions.txt" \
	${GRIZZLY_TESTS_SEED:+--seed-base "$((GRIZZLY_TESTS_SEED * 1000000))"}
