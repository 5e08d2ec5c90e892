#!/usr/bin/env bash
# bench.sh - builds, then measures a cluster of real processes on this machine beside yardsticks of the same run.
# Exit codes: 0 everything was measured, 1 something failed and was named, 2 bad options, 128 + N signal N.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

build_dir=${GRIZZLY_BUILD_DIR:-$top_dir/build}
arguments=()
yardstick_packages=()
revision=
python=python3

print_help() {
	cat <<-END
	Usage: scripts/bench.sh [--quick] [--only NAME]… [--json FILE] [--build-dir DIR] [--work-dir DIR] [--http-port PORT]
	                        [--workers N] [--postgres] [--size-gb N] [--part NAME]… [--keep]
	                        [--beside REVISION] [--rounds N] [--workload NAME]… [--parallel-only] [--transactions N]
	                        [--case NAME]… [--match TEXT]

	Prints a table: what was measured, the baseline measured in the same run, the ratio of both, p50 and p99.

	  --quick          short runs: a smoke test, not a measurement
	  --only NAME      one of disk, store, pipeline, catchup, snapshot, memory, reads, writes, bulk, import, lag, tools,
	                   failover, restart, add-replica, federation, flood, greedy, guarded, hosts, clients, large,
	                   peers, bucket, feed, partitions, hops, workloads, overload, queries, vectors (needs npm),
	                   group-cost, group-rates, group-queries, move-memory, planner, driver-failover (needs npm),
	                   django (needs micromamba), temporary, roles, federated-queries, long-writes, host-rates,
	                   transactions (also called read-committed), cost (counts instructions), host-busy, host-idle,
	                   survey (each feature at two sizes), jdbc;
	                   may be repeated
	  --beside REVISION
	                   build that git revision, and compare it with this tree in alternating rounds (10, or --rounds):
	                   memory, reads, writes, streams (Hrana statements and transactions, on a cluster and a group),
	                   scans, index, failover, idle and archived (writes with the feed and a bucket),
	                   or those of them that --only names; also cost, hops, partitions, workloads, transactions,
	                   group-rates, group-queries, long-writes and host-idle, if --only names them
	  --rounds N       how many rounds --beside, partitions, hops, workloads, group-cost, group-rates, transactions,
	                   long-writes, cost, survey, jdbc and django take
	                   driver-failover: how many kills (50); the other faults take a fifth
	  --workload NAME  workloads: measure only this: order-entry, checkout, single-writes (checkout beside them),
	                   whole-rows, job-queue, idle (checkout beside idle transactions), one-row,
	                   to-sql (needs micromamba), long, queries or abandoned; may be repeated
	  --parallel-only  workloads: only those up to idle, at the cluster's /parallel/ and unbatched
	  --transactions N workloads, group-rates, transactions: a round has at least N transactions;
	                   one round unless --rounds
	                   group-cost: a round has N transactions or actions
	  --case NAME      group-cost: measure only this: migration, pages, ordinary, order-entry or keys; may be repeated
	  --match TEXT     cost, group-*, streams, driver-failover, federated-queries, long-writes, survey:
	                   measure only the lines whose title contains TEXT
	                   transactions: likewise, such as checkout, TPC-B, "hot rows" or "slow jobs";
	                   "targets" selects the workloads that have a target
	  --size-gb N      large, bucket: size of the database (1); needs four to seven times that on the disk
	                   driver-failover: size of the result that passes the proxy (1)
	  --part NAME      large: measure only this: the rest of a name tests/bench/large_NAME.py; may be repeated
	  --postgres       compare with scratch servers of PostgreSQL 15, which is installed for it: writes, workloads,
	                   transactions, long-writes, survey, jdbc and django with two standbys of which one must confirm,
	                   federation and federated-queries with postgres_fdw, feed with wal2json;
	                   clients uses it whenever it is installed
	  --json FILE      write every figure there
	  --build-dir DIR  where to build (build/)
	  --work-dir DIR   where databases are written (\$TMPDIR or /tmp): its disk is the one that is measured
	  --http-port PORT the endpoint of the cluster under test (18480)
	  --workers N      threads of the bare evhttp server; by default as many as a node has HTTP workers
	  --keep           keep databases and logs
	END
}

# build_revision: builds $revision below the build directory, once for each commit, and passes it to bench.py.
build_revision() {
	local source=$build_dir/beside-$commit
	if [ ! -d "$source" ]; then
		mkdir -p "$source.new"
		git -C "$top_dir" archive "$commit" | tar -C "$source.new" -xf -
		mv "$source.new" "$source"
	fi
	install_packages "${last_release_packages[@]}"
	if diff -rq "$top_dir/scripts/sqlite" "$source/scripts/sqlite" >/dev/null 2>&1; then
		touch -d @0 "$source"/scripts/sqlite/* # With the commit's date, make would compile SQLite again.
		copy_sqlite "$source/build" "$build_dir"
	fi
	top_dir=$source build "$source/build" ""
	arguments+=(--beside "$source/build")
}

# fetch_pandas: into an environment of its own, because no test needs it.
fetch_pandas() {
	local prefix=$top_dir/build-tools/conda/pandas
	if [ ! -x "$prefix/bin/python" ] && command -v micromamba >/dev/null 2>&1; then
		say "fetching pandas"
		micromamba create -y -q -p "$prefix" -c conda-forge python=3.12 pandas psycopg sqlalchemy=2 ||
			say "could not fetch pandas: going on without it"
	fi
}

# is_measured NAME: whether the options select that section.
is_measured() {
	[[ " ${arguments[*]} " == *" --only $1 "* || (" ${arguments[*]} " != *" --only "* && -z $revision) ]]
}

while [ $# -gt 0 ]; do
	case $1 in
	--build-dir)
		take_value "$1" $#
		build_dir=$2
		shift 2
		;;
	--beside)
		take_value "$1" $#
		revision=$2
		commit=$(git -C "$top_dir" rev-parse --quiet --verify --short "$revision^{commit}") ||
			usage_error "--beside: \"$revision\" is not a revision of this repository"
		shift 2
		;;
	--only | --rounds | --json | --work-dir | --http-port | --workers | --size-gb | --part | --workload | \
		--transactions | --case | --match)
		take_value "$1" $#
		arguments+=("$1" "$2")
		shift 2
		;;
	--postgres)
		yardstick_packages=(postgresql-15 postgresql-15-wal2json python3-psycopg2)
		python=/usr/bin/python3 # Another one on the PATH would not find that module.
		arguments+=("$1")
		shift
		;;
	--quick | --keep | --parallel-only)
		arguments+=("$1")
		shift
		;;
	--help | -h)
		print_help
		exit 0
		;;
	*) usage_error "unknown option: $1" ;;
	esac
done

install_packages "${build_packages[@]}" "${yardstick_packages[@]}" git python3 sqlite3 chromium-driver iproute2 nftables
if is_measured cost; then
	install_packages valgrind
fi
if is_measured django; then
	fetch_python "$top_dir/build-tools"
fi
if is_measured jdbc; then
	install_java_libraries
fi
if is_measured driver-failover; then
	fetch_server haproxy "$top_dir/build-tools"
fi
if is_measured workloads; then
	fetch_pandas
fi
mkdir -p "$build_dir"
build_dir=$(cd "$build_dir" && pwd)
copy_sqlite "$build_dir" "$top_dir"/build{-plain,}
build "$build_dir" "" # "all" starts a second make, which would compile the same files as the next target
[ -z "$revision" ] || build_revision
build "$build_dir" bench-programs
exec "$python" "$top_dir/tests/bench/bench.py" --build-dir "$build_dir" "${arguments[@]}"
