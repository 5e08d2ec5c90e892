#!/bin/sh
# shellcheck shell=bash
# run-tests.sh - everything that is tested, from a clean checkout: packages, three builds, unit and integration tests.
# The last line is "N passed, N failed" (unit tests, fuzz targets, other test programs, scenarios and chaos tests).
# Exit codes: 0 all passed, 1 something failed, 2 bad options.
# shellcheck source=scripts/check-system.sh
. "$(dirname "$0")/check-system.sh"
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

arguments=("$@")
suite=all # or quick, gate, rest, plain, compatibility, asan, asan-long, tsan
only_step=
filter=
release=
passed=0
failed=0
unit_limit_s=300 # one test program
# If ccache is installed, all checkouts share their objects.
export PATH=/usr/lib/ccache:$PATH CCACHE_BASEDIR=$top_dir CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1

print_help() {
	cat <<-END
	Usage: scripts/run-tests.sh [--quick | --gate | --rest | --PART | --compatibility] [--step NAME] [--seed N]
	                            [--filter PATTERN] [--release NAME] [--sqlite-source FILE | --with-sqlite PREFIX]

	Installs missing packages, then builds and tests three times; the next build runs while one is tested:
	  build-plain  warnings are errors; unit tests, every scenario, chaos
	  build-asan   AddressSanitizer and UBSan; unit tests, scenarios, chaos
	  build-tsan   ThreadSanitizer; unit tests, a few scenarios, chaos

	  --quick           a few minutes: the first build, its unit tests and a selection of scenarios
	  --gate            what .ci/run adds to --quick: most scenarios, in one of the first two builds,
	                    and unit tests and chaos under AddressSanitizer
	  --rest            everything that --quick leaves out
	  --PART            a part of the whole: --plain, --asan, --asan-long (chaos and the scenarios marked long)
	                    or --tsan
	  --compatibility   no part of the whole, but a report: the last release's scenarios, against the first build
	  --step NAME       one step only, after the builds that it needs: BUILD:units, BUILD:scenarios or BUILD:chaos,
	                    where BUILD is plain, asan or tsan
	  --seed N          the seed of chaos, the simulator and the gate's selection; by default --gate derives it
	                    from the commit, and other runs draw one
	  --filter PATTERN  only test programs and scenarios whose name contains PATTERN; with --quick, any scenario
	  --release NAME    the first build only, in a chroot of that Debian release: bookworm, trixie. The chroot stays
	                    in build-release/NAME. Needs root, the network and 2 GB
	  --sqlite-source FILE  build SQLite from its source archive; later runs keep it
	  --with-sqlite PREFIX  use the SQLite in PREFIX/include and PREFIX/lib; later runs keep it
	  --help            this text

	Scenarios alone: tests/integration/run.py --build-dir build-plain --filter PATTERN
	END
}

while [ $# -gt 0 ]; do
	case $1 in
	--quick | --gate | --rest | --plain | --compatibility | --asan | --asan-long | --tsan) suite=${1#--} ;;
	--step)
		take_value "$1" $#
		only_step=$2
		shift
		;;
	--step=*) only_step=${1#*=} ;;
	--seed)
		take_value "$1" $#
		GRIZZLY_TESTS_SEED=$2
		shift
		;;
	--seed=*) GRIZZLY_TESTS_SEED=${1#*=} ;;
	--filter)
		take_value "$1" $#
		filter=$2
		shift
		;;
	--filter=*) filter=${1#*=} ;;
	--release)
		take_value "$1" $#
		release=$2
		shift
		;;
	--release=*) release=${1#*=} ;;
	--with-sqlite | --sqlite-source)
		take_value "$1" $#
		take_sqlite "$1" "$2"
		shift
		;;
	--with-sqlite=* | --sqlite-source=*) take_sqlite "${1%%=*}" "${1#*=}" ;;
	--help | -h)
		print_help
		exit 0
		;;
	*) usage_error "unknown option: $1" ;;
	esac
	shift
done

# The steps of each suite, in their order. The plain build's unit tests show which programs ThreadSanitizer needs.
case $suite in
quick) steps=(plain:{units,scenarios}) ;;
gate) steps=(plain:scenarios asan:{units,scenarios,chaos}) ;;
plain) steps=(plain:{units,scenarios,chaos}) ;;
compatibility) steps=(plain:compatibility) ;;
asan) steps=(asan:{units,scenarios}) ;;
asan-long) steps=(asan:{scenarios,chaos}) ;;
tsan) steps=(plain:units tsan:{units,scenarios,chaos}) ;;
*) steps=(plain:{units,scenarios,chaos} {asan,tsan}:{units,scenarios,chaos}) ;;
esac

has_step() {
	[[ " ${steps[*]} " == *" $1 "* ]]
}

if [ -n "$only_step" ]; then
	has_step "$only_step" || usage_error "--step: \"$only_step\" is none of ${steps[*]}"
	steps=("$only_step")
fi
mapfile -t stages < <(printf '%s\n' "${steps[@]%:*}" | uniq)
if [[ $suite == gate && $only_step == asan:scenarios ]]; then
	stages=(plain asan) # Scenarios that check less under a sanitizer run in both.
fi

# The gate of one commit always has the same seed, and so has that of a tarball.
default_seed() {
	local commit
	if [ "$suite" = gate ]; then
		commit=$(git -C "$top_dir" -c 'safe.directory=*' rev-parse HEAD 2>/dev/null) || commit=0
		say "$((16#${commit:0:7} + 1))"
	else
		say "$((SRANDOM % 999999999 + 1))"
	fi
}

export GRIZZLY_TESTS_SEED=${GRIZZLY_TESTS_SEED:-$(default_seed)}
[[ $GRIZZLY_TESTS_SEED =~ ^[1-9][0-9]{0,8}$ ]] || usage_error "--seed: \"$GRIZZLY_TESTS_SEED\" is not within 1..999999999"

case $release in
'') ;;
bookworm | trixie)
	[ -z "$sqlite_option" ] || usage_error "--release does not go with ${sqlite_option%%=*}"
	[ "$(id -u)" -eq 0 ] || die "--release needs root, for debootstrap and chroot"
	# shellcheck source=scripts/release.sh
	. "$top_dir/scripts/release.sh"
	[ "$suite" = quick ] || suite=plain
	test_release "$release" "--$suite" --seed "$GRIZZLY_TESTS_SEED" ${only_step:+--step "$only_step"} \
		${filter:+--filter "$filter"}
	exit
	;;
*) usage_error "--release: \"$release\" is neither bookworm nor trixie" ;;
esac

finish() {
	say "$passed passed, $failed failed"
	if [ "$failed" -gt 0 ] || [ "$passed" -eq 0 ]; then
		exit 1
	fi
	exit 0
}

# say_failure STEP TEXT [FILTER]: a FAIL line, with the command that repeats the step.
say_failure() {
	local words=(scripts/run-tests.sh)
	[ "$suite" = all ] || words+=("--$suite")
	[[ $1 == *:build ]] || words+=(--step "$1")
	words+=(${sqlite_option:+"$sqlite_option"} --seed "$GRIZZLY_TESTS_SEED" ${3:+--filter "$3"})
	say "FAIL $1: $2; repeat with: ${words[*]}"
}

# count_program LOG RESULT NAME: adds what one test program's log says; a crash or time-out counts as one failure.
count_program() {
	local log=$1 result=$2 ok bad
	# CUnit's summary: "tests <total> <ran> <passed> <failed> <inactive>".
	read -r ok bad < <(awk '$1 == "tests" && NF == 6 { ok += $4; bad += $5 } END { print ok + 0, bad + 0 }' "$log")
	case $result in
	SKIP) return 0 ;;
	PASS) [ "$((ok + bad))" -gt 0 ] || ok=1 ;;
	*) [ "$bad" -gt 0 ] || bad=1 ;;
	esac
	passed=$((passed + ok))
	failed=$((failed + bad))
	if [ "$bad" -gt 0 ] || [ "$result" != PASS ]; then
		say_failure "$GRIZZLY_TESTS_PART" "see $log" "$3"
		{ grep -n -E 'FAILED|^[[:space:]]+([0-9]+\.|left is|right is) |ERROR|WARNING: Thread|runtime error|Assertion' "$log" | head -n 20; } || true
		tail -n 30 "$log"
	fi
}

# is_skipped LABEL PROGRAM: ThreadSanitizer skips the programs that started no thread in the plain build.
is_skipped() {
	case $1:$suite in
	plain:quick | plain:tsan) [[ $2 != tests/unit/* ]] ;;
	plain:rest) [[ $2 == tests/unit/* ]] ;;
	tsan:*) [[ $2 == tests/fuzz/* || $2 == tests/sim/* ]] || grep -qsx "single-threaded" "$top_dir/build-plain/$2.log" ;;
	*) return 1 ;;
	esac
}

# all_tests DIRECTORY: what `make check` runs, in one line.
all_tests() {
	# shellcheck disable=SC2016 # make expands it
	make -C "$1" -s --no-print-directory --eval 'print-tests: ; @echo $(TESTS)' print-tests
}

# test_programs DIRECTORY LABEL: those of all_tests that are to be built for a stage, but for the simulator.
test_programs() {
	local names=() name
	read -r -a names < <(all_tests "$1")
	for name in "${names[@]}"; do
		[[ $name == *.sh ]] || is_skipped "$2" "$name" || printf '%s ' "$name"
	done
}

# unit_tests DIRECTORY LABEL: the test programs of `make check` without the scenarios, four at a time, for some wait. The
# simulator and the programs with a comment "Starts first" come first.
unit_tests() {
	local dir=$1 label=$2 programs=() long=() names=() name before=$passed started=$SECONDS
	read -r -a names < <(all_tests "$dir")
	for name in "${names[@]}"; do
		case $name in
		*integration/* | *chaos/*) ;;
		*"$filter"*)
			if is_skipped "$label" "$name"; then
				continue
			elif [[ $name == tests/sim/* ]]; then
				long=("$name" "${long[@]}")
			elif grep -qs '^/\* Starts first' "$top_dir/$name.c"; then
				long+=("$name")
			else
				programs+=("$name")
			fi
			;;
		esac
	done
	programs=("${long[@]}" "${programs[@]}")
	[ "${#programs[@]}" -gt 0 ] || return 0
	say "unit tests, $label: running ${#programs[@]} programs"
	find "$dir" -name '*.trs' -delete
	# ThreadSanitizer has each process sleep a second at its end, unless told.
	TSAN_OPTIONS=atexit_sleep_ms=0 make -C "$dir" -j4 check TESTS="${programs[*]}" check_PROGRAMS= \
		LOG_COMPILER="timeout -k 5 $unit_limit_s" >"$dir/check.log" 2>&1 ||
		true # each program's own result says what failed
	for name in "${programs[@]}"; do
		if [ -f "$dir/$name.trs" ]; then
			count_program "$dir/$name.log" "$(sed -n 's/^:test-result: *//p' "$dir/$name.trs" | head -n 1)" "$name"
		else
			failed=$((failed + 1))
			say_failure "$GRIZZLY_TESTS_PART" "$name did not run" "$name"
			tail -n 30 "$dir/check.log"
		fi
	done
	say "unit tests, $label: $((passed - before)) passed in ${#programs[@]} programs ($((SECONDS - started)) s)"
	# What the simulator was given this time, so that a failure elsewhere can be looked for again.
	if [ -f "$dir/tests/sim/check.sh.log" ]; then
		grep -E '^(seeds from|[0-9]+ schedules in)' "$dir/tests/sim/check.sh.log" || true
	fi
}

# run_counted LOG COMMAND…: runs a program whose last line has its counts, and shows its lines that are not "ok".
run_counted() {
	local log=$1 counts ok=0 bad=1
	shift
	say "$GRIZZLY_TESTS_PART: running; $log shows the progress"
	"$@" >"$log" 2>&1 || true # its last line is counted
	grep --text -v '^ok  ' "$log" | sed '$d' || true
	counts=$(tail -n 1 "$log")
	if [[ $counts =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed$ ]]; then
		ok=${BASH_REMATCH[1]} bad=${BASH_REMATCH[2]}
	elif [ -n "$filter" ] && [[ $counts == "no scenario matches"* ]]; then
		return 0
	else
		say_failure "$GRIZZLY_TESTS_PART" "it ended with \"$counts\""
	fi
	passed=$((passed + ok))
	failed=$((failed + bad))
}

# scenarios DIRECTORY STAGE
scenarios() {
	local dir=$1 stage=$2 jobs=6 words=("$top_dir/tests/integration/run.py" --build-dir "$1")
	case $stage:$suite in
	*:gate) words=("$top_dir/tests/runner/gate.py" "$stage" --seed "$GRIZZLY_TESTS_SEED") ;;
	plain:quick) [ -n "$filter" ] || words+=(--marked quick) ;;
	plain:rest) words+=(--unmarked quick) ;;
	asan:asan) words+=(--unmarked no_asan --unmarked long) ;;
	asan:asan-long) words+=(--unmarked no_asan --marked long) ;;
	asan:*) words+=(--unmarked no_asan) ;;
	tsan:*)
		[ -n "$filter" ] || words+=(--marked tsan)
		jobs=2
		;;
	esac
	[ "$suite" = gate ] || words+=(--exclude arm64/) # tests/arm64/run.sh builds their programs, and runs them.
	run_counted "$dir/integration.log" python3 "${words[@]}" --jobs "$jobs" ${filter:+--filter "$filter"}
}

# chaos DIRECTORY SECONDS
chaos() {
	[[ chaos == *"$filter"* ]] || return 0
	[ "$suite" != gate ] || export CHAOS_SAMPLE=1
	CHAOS_SECONDS=$2 CHAOS_SEED=$GRIZZLY_TESTS_SEED top_builddir=$1 run_counted "$1/chaos.log" "$top_dir/tests/chaos/check.sh"
}

# build_for_tests STAGE CONFIGURE-OPTIONS…: 1 when it failed, which is counted and shown.
build_for_tests() {
	local stage=$1 dir=$top_dir/build-$1
	shift
	copy_sqlite "$dir" "$top_dir"/build{-plain,}
	if ! (build "$dir" "" "$@" && build_test_programs "$dir" "$stage"); then
		say_failure "$stage:build" "the build failed"
		failed=$((failed + 1))
		return 1
	fi
}

# build_test_programs DIRECTORY STAGE: all in the plain build; with --quick or a sanitizer those that the stage runs. Their
# own sources are then not optimized; the product, the rigs and the simulator, which do the work, are.
build_test_programs() {
	local dir=$1 stage=$2 options=() optimized=(libunit.a)
	has_step "$stage:units" || return 0
	say "make test programs ($dir)"
	if [[ $suite == quick || $stage != plain ]]; then
		options=(CFLAGS='-O0 -g1' check_PROGRAMS="$(test_programs "$dir" "$stage")")
		is_skipped "$stage" tests/sim/sim || optimized+=(tests/sim/sim)
		run_make "$dir/make-rigs.log" "${optimized[@]}"
	fi
	# `check` without tests builds the test programs.
	run_make "$dir/make-check.log" check TESTS= "${options[@]}"
}

export GRIZZLY_TESTS_NPM=$top_dir/build-npm # the three builds share the clients
if [ "${GRIZZLY_TESTS_PART:-packages}" = packages ]; then
	install_packages "${build_packages[@]}" "${last_release_packages[@]}" python3
	require_programs python3
	# Debian's Python is built with profile-guided optimization; one that comes first in PATH, such as pyenv's, may not be.
	mkdir -p "$top_dir/build-tools"
	[ ! -x /usr/bin/python3 ] || ln -sf /usr/bin/python3 "$top_dir/build-tools/"
	if [ "$suite" != quick ]; then
		install_packages chromium-driver iproute2 libsqlite3-mod-spatialite nftables vde-switch vde-wirefilter
		install_packages btrfs-progs kcat nng-utils "${site_packages[@]}"
		install_java_libraries
		fetch_conda node "$top_dir/build-tools" nodejs=26
		[ ! -L "$top_dir/build-tools/node" ] || ln -sf conda/nodejs=26/bin/npm "$top_dir/build-tools/"
		# If this fails, the scenarios try again.
		PATH=$top_dir/build-tools:$PATH python3 -I "$top_dir/tests/support/npm.py" "$top_dir" "$GRIZZLY_TESTS_NPM" || true
		fetch_program usr/bin/promtool "$top_dir/build-tools" promtool prometheus
		fetch_program usr/bin/etcd "$top_dir/build-tools" etcd-server
		fetch_server haproxy "$top_dir/build-tools"
		fetch_server keepalived "$top_dir/build-tools"
		fetch_postgresql "$top_dir/build-tools"
		fetch_conda helm "$top_dir/build-tools" kubernetes-helm
		fetch_conda minio "$top_dir/build-tools" minio-server
		fetch_conda libsqlite3.so.0 "$top_dir/build-tools" libsqlite lib
		fetch_python "$top_dir/build-tools"
		fetch_python "$top_dir/build-tools" analysts
	fi
	say_minutes 0 "  packages"
	[ -z "${GRIZZLY_TESTS_PART:-}" ] || exit 0
fi

# Other builds would find the objects of one that was made among the sources.
if [ -f "$top_dir/config.status" ]; then
	say "somebody ran ./configure in the sources: testing a copy of them, in build-tree"
	copy_tree "$top_dir/build-tree"
	exec "$top_dir/build-tree/scripts/run-tests.sh" "${arguments[@]}"
fi

# One part of one stage, in a process of its own (see run_part); it ends with "N passed, N failed".
if [ -n "${GRIZZLY_TESTS_PART:-}" ]; then
	stage=${GRIZZLY_TESTS_PART%:*}
	dir=$top_dir/build-$stage
	linker=$(! command -v ld.gold >/dev/null || echo -fuse-ld=gold) # it is faster
	case $GRIZZLY_TESTS_PART in
	plain:build)
		[ "$suite" != quick ] || copy_objects "$top_dir/build" "$dir"
		build_for_tests plain --enable-werror CFLAGS='-O2 -g1' LDFLAGS="$linker" || true
		;;
	[at]san:build)
		# -Og compiles faster, and the plain build checks the warnings. Without PIE, a process starts faster.
		build_for_tests "$stage" "--enable-$stage" CFLAGS='-Og -g1' LDFLAGS="-no-pie $linker" || true
		;;
	*:units) unit_tests "$dir" "$stage" ;;
	*:scenarios) scenarios "$dir" "$stage" ;;
	plain:chaos) chaos "$dir" 20 ;;
	[at]san:chaos) chaos "$dir" 12 ;;
	plain:compatibility)
		run_counted "$dir/compatibility.log" python3 "$top_dir/tests/runner/compatibility.py" --build-dir "$dir" \
			--jobs 6 ${filter:+--filter "$filter"}
		;;
	*) die "GRIZZLY_TESTS_PART: no such part: $GRIZZLY_TESTS_PART" ;;
	esac
	finish
fi

export PATH=$top_dir/build-tools:$PATH

# gcc's sanitizers want a small address space randomisation; without it they fail at random on recent kernels.
fixed_addresses=()
if setarch "$(uname -m)" -R true 2>/dev/null; then
	fixed_addresses=(setarch "$(uname -m)" -R)
fi

[ "$suite" = quick ] || say "seed $GRIZZLY_TESTS_SEED"
results=$(mktemp -d -t grizzly-tests-XXXXXX)

# run_part STAGE PART NICENESS: runs the build or a step of a stage, and shows its output and its minutes. Its
# counts stay in $results/STAGE:PART. 1 when something failed.
run_part() {
	local part=$1:$2 prefix=(nice -n "$3") counts pattern='^[0-9]+ passed, [0-9]+ failed$' started=$SECONDS remark=
	[ "$1" = plain ] || prefix=("${fixed_addresses[@]}" "${prefix[@]}")
	GRIZZLY_TESTS_PART=$part "${prefix[@]}" "${BASH_SOURCE[0]}" "${arguments[@]}" 2>&1 3>&- 4<&- |
		tee "$results/$part.text" | grep --text --line-buffered -v -E "$pattern" || true # counted
	counts=$(tail -n 1 "$results/$part.text")
	if ! [[ $counts =~ $pattern ]]; then
		counts="0 passed, 1 failed"
		say_failure "$part" "it ended without a count"
	fi
	[ "$2" = build ] || remark=" ($counts)"
	[ "$3" -eq 0 ] || remark=" (in the background)"
	say_minutes "$started" "  $part$remark"
	say "$counts" >"$results/$part.counts"
	[[ $counts == *" 0 failed" ]]
}

# Two lanes, for tests with processes wait now and then: the next stages are built meanwhile, by compilers that are niced
# and take what the tests leave. The lanes meet at a fifo: a line says which stage is built.
build_all() {
	local stage niceness=0
	for stage in "${stages[@]}"; do
		if run_part "$stage" build "$niceness"; then
			say "$stage" >&3
		elif [ "$stage" = plain ]; then
			break # the others would say the same
		fi
		niceness=19
	done
}

test_all() {
	local stage step
	while read -r stage <&4; do
		for step in "${steps[@]}"; do
			[[ $step != "$stage":* ]] || run_part "$stage" "${step#*:}" 0 || true
		done
	done
}

# shellcheck disable=SC2317 # called by the trap
stop_lanes() {
	local lane
	for lane in "${lanes[@]}"; do
		kill -- "-$lane" 2>/dev/null || true
	done
	rm -rf "$results"
}

lanes=()
trap stop_lanes EXIT
trap 'exit 143' TERM
trap 'exit 130' INT
mkfifo "$results/built"
set -m # each lane is a process group, which can be ended as a whole
build_all 3>"$results/built" &
lanes+=("$!")
test_all 4<"$results/built" &
lanes+=("$!")
set +m
wait "${lanes[@]}" || true # what is missing is counted
lanes=()

# count_part STAGE PART: 1 when it failed, or did not run.
count_part() {
	local ok=0 bad=1
	if [ -f "$results/$1:$2.counts" ]; then
		read -r ok _ bad _ <"$results/$1:$2.counts"
	else
		say_failure "$1:$2" "it did not run"
	fi
	passed=$((passed + ok))
	failed=$((failed + bad))
	[ "$bad" -eq 0 ]
}

for stage in "${stages[@]}"; do
	if count_part "$stage" build; then
		for step in "${steps[@]}"; do
			[[ $step != "$stage":* ]] || count_part "$stage" "${step#*:}" || true
		done
	elif [ "$stage" = plain ]; then
		break
	fi
done
finish
