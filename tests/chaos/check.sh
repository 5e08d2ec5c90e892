#!/bin/sh
# check.sh - the tests of the history checks, then short attacks on one host, on three, and on a group of partitions,
# and the lifecycle test of a cluster and of a group.
# The last line is "N passed, N failed". CHAOS_SECONDS: how long the attack takes (20).
# GRIZZLY_SKIP_INTEGRATION: left out (exit 77, automake's "skipped"), for callers that run it themselves.
if [ -n "${GRIZZLY_SKIP_INTEGRATION:-}" ]; then
	echo "GRIZZLY_SKIP_INTEGRATION is set"
	exit 77
fi
command -v python3 >/dev/null 2>&1 || {
	echo "python3 is missing"
	exit 77
}
here=$(dirname "$0")
passed=0
failed=0

# unittest's summary on stderr: "Ran 19 tests in 0.1s", then "OK" or "FAILED (failures=1, errors=2)".
for name in test_linear test_checks; do
	out=$(python3 "$here/$name.py" 2>&1)
	result=$?
	ran=$(printf '%s\n' "$out" | sed -n 's/^Ran \([0-9]*\) test.*/\1/p')
	bad=$(printf '%s\n' "$out" | sed -n 's/^FAILED (\(.*\))$/\1/p' | tr ',' '\n' | awk -F= '{ n += $2 } END { print n + 0 }')
	if [ "$result" -ne 0 ]; then
		[ "$bad" -gt 0 ] || bad=1
		printf 'FAIL %s\n%s\n' "$name" "$out"
	fi
	passed=$((passed + ${ran:-0} - (bad < ${ran:-0} ? bad : ${ran:-0})))
	failed=$((failed + bad))
done

attack() {
	python3 "$here/chaos.py" --build-dir "${top_builddir:-.}" --seconds "${CHAOS_SECONDS:-20}" "$@"
}

life() {
	python3 "$here/lifecycle.py" --build-dir "${top_builddir:-.}" --seconds $((${CHAOS_SECONDS:-20} * 5)) "$@"
}

count() {
	case $1 in
	0) passed=$((passed + 1)) ;;
	77) ;;
	*) failed=$((failed + 1)) ;;
	esac
}

# Both at once: the attack over hosts mostly waits for leases.
attack --hosts --pause-ms 10 --pool default &
attack --pool tiny
count $?
wait $!
count $?
python3 "$here/partitions.py" --build-dir "${top_builddir:-.}" --seconds $((${CHAOS_SECONDS:-20} / 2)) --partitions 3 \
	--pause-ms 20
count $?
life --partitions 2 &
life
count $?
wait $!
count $?
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
