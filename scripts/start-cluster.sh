#!/bin/sh
# shellcheck shell=bash
# start-cluster.sh - from a checkout to an answering cluster: packages, build, start, wait until it is ready.
# Exit codes: 0 the cluster runs (started now or before), 1 it does not and the reason was printed, 2 bad options.
# shellcheck source=scripts/check-system.sh
. "$(dirname "$0")/check-system.sh"
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

ready_timeout_s=${GRIZZLY_READY_TIMEOUT_S:-60}
data_dir=./data
foreground=no
joins=no
partitions=
replicas=0
not_for_groups=
settings=()
run_options=()
http_port=8080
bind=127.0.0.1

print_help() {
	cat <<-END
	Usage: scripts/start-cluster.sh [--replicas N] [--data-dir DIR] [--http-port PORT] [--bind ADDRESS] [--foreground]
	           [--config FILE] [--insecure | --ca-file FILE] [--join HOST:PORT | --standby] [--token-file FILE]
	           [--peers LIST] [--settings FILE] [--name NAME] [--restore-from URL] [--partitions N]
	           [--sqlite-source FILE | --with-sqlite PREFIX]

	Installs missing Debian packages, builds Grizzly in build/ when needed, starts a supervisor with one master and
	its replicas, and waits until the cluster answers.

	  --replicas N      replicas beside the master, 0..30 (2)
	  --data-dir DIR    the data directory (./data); the first start writes the settings to DIR/cluster.json
	  --http-port PORT  the cluster's HTTP endpoint (8080); node N uses PORT+N, PORT+100+N and PORT+200+N
	  --partitions N    a group of N clusters, 1..10 (docs/shard/partitioning.md); partition K is in
	                    DIR/partitionK, at PORT+10*(K-1). Later starts take them along, and a higher N adds
	                    partitions.
	  --bind ADDRESS    the address that all sockets bind to (127.0.0.1)
	  --foreground      the supervisor stays in this terminal; Ctrl-C stops the cluster
	  --config FILE     the settings to begin with
	  --settings FILE   settings that override DIR/cluster.json; give it at every start
	  --restore-from URL    restore s3://BUCKET/PREFIX instead of starting an empty cluster
	  --sqlite-source FILE  build SQLite from its source archive, not from Debian's source package; later starts keep it
	  --with-sqlite PREFIX  use the SQLite in PREFIX/include and PREFIX/lib, and build none; later starts keep it
	  --help            this text

	Several hosts (docs/operate/hosts.md): give all of them the same --peers and token, and start them in any order.
	  --peers LIST      all hosts, as NAME or NAME:PORT with commas; returns while other hosts are still missing
	  --name NAME       this host's name, so that its address may change; it then binds all addresses
	  --insecure        allow other machines without TLS, on a trusted network
	  --ca-file FILE    TLS with this CA, and node.pem and node.key beside it (scripts/make-certs.sh)
	  --token-file FILE the cluster's token: the same secret on every host
	  --join HOST:PORT  join the cluster with that endpoint; returns when this host's node votes
	  --standby         wait in the background until the cluster gets ADD REPLICA ADDRESS:PORT

	The other options about settings are for the first start; later starts read DIR/cluster.json, and may repeat them.
	If the cluster runs already, the script says so, and refuses options that would change it.
	If only the supervisor has died, a new one takes over the nodes.
	GRIZZLY_TOKEN sets the access token at the first start; by default a random one is written to DIR/token.
	Exit codes: 0 running, 1 failed, 2 bad options.
	END
}

while [ $# -gt 0 ]; do
	case $1 in
	--*=*) # --option=value: the same as two words
		set -- "${1%%=*}" "${1#*=}" "${@:2}"
		case $1 in
		--replicas | --partitions | --data-dir | --http-port | --name | --bind | --config | --settings | --ca-file | --token-file | --join | --peers | --restore-from | --with-sqlite | --sqlite-source) ;;
		*) usage_error "unknown option: $1=$2" ;;
		esac
		;;
	esac
	[[ ! $1 =~ ^--(join|peers|standby|restore-from)$ ]] || not_for_groups=$1
	case $1 in
	--replicas)
		take_value "$1" $#
		whole_number "$1" "$2" 0 30
		replicas=$2
		run_options+=("$1" "$2")
		shift 2
		;;
	--partitions)
		take_value "$1" $#
		whole_number "$1" "$2" 1 10
		partitions=$((10#$2))
		shift 2
		;;
	--data-dir)
		take_value "$1" $#
		[ -n "$2" ] || usage_error "--data-dir needs a value"
		data_dir=$2
		shift 2
		;;
	--http-port)
		take_value "$1" $#
		whole_number "$1" "$2" 1 65235
		http_port=$2
		run_options+=("$1" "$2")
		shift 2
		;;
	--bind)
		take_value "$1" $#
		[ -n "$2" ] || usage_error "--bind needs a value"
		bind=$2
		run_options+=("$1" "$2")
		shift 2
		;;
	--name | --config | --settings | --ca-file | --token-file | --join | --peers | --restore-from)
		take_value "$1" $#
		[ "$1" != --join ] || joins=yes
		[ "$1" != --settings ] || settings=("$1" "$2")
		run_options+=("$1" "$2")
		shift 2
		;;
	--with-sqlite | --sqlite-source)
		take_value "$1" $#
		take_sqlite "$1" "$2"
		shift 2
		;;
	--insecure | --standby)
		run_options+=("$1")
		shift
		;;
	--foreground)
		foreground=yes
		shift
		;;
	--help | -h)
		print_help
		exit 0
		;;
	*) usage_error "unknown option: $1" ;;
	esac
done

if [ "${partitions:-1}" -gt 1 ]; then
	[ -z "$not_for_groups" ] || usage_error "--partitions does not go with $not_for_groups; use ADD PARTITION"
	whole_number "--replicas with --partitions" "$replicas" 0 8
fi

# tls_text KEY: of the section "tls" in cluster.json, as the supervisor understands it.
tls_text() {
	"$programs_dir/grizzly-supervisor" check-config --data-dir "$data_dir" 2>/dev/null | json_text "$1" || true
}

# tls_path KEY: the same of a file, which may be named relative to the data directory.
tls_path() {
	local path
	path=$(tls_text "$1")
	case $path in
	'' | /*) printf '%s' "$path" ;;
	*) printf '%s' "$data_dir/$path" ;;
	esac
}

# scheme, curl_options: how a client asks this cluster. Whoever may read the data directory may show the nodes' certificate.
find_scheme() {
	local ca
	scheme=http
	curl_options=()
	[ -n "$(tls_text cert_file)" ] || return 0
	scheme=https
	ca=$(tls_path ca_file)
	[ -n "$ca" ] || ca=$(tls_path cert_file)
	curl_options=(--cacert "$ca")
	if [ "$(tls_text client_certificates)" != none ]; then
		curl_options+=(--cert "$(tls_path cert_file)" --key "$(tls_path key_file)")
	fi
}

# What a client types: the endpoint that the supervisor names, with an address that can be dialled in place of "any".
find_endpoint() {
	local text host port
	text=$("$programs_dir/grizzly-supervisor" status --data-dir "$data_dir" --json 2>/dev/null | json_text endpoint) || true
	[ -n "$text" ] || text=$bind:$http_port
	host=${text%:*}
	port=${text##*:}
	case $host in
	0.0.0.0) host=127.0.0.1 ;;
	'[::]' | ::) host='[::1]' ;;
	esac
	endpoint=$host:$port
	find_scheme
}

# Each line behind its first word can be pasted into a shell as it is.
print_cluster() {
	local dir options='' option token url
	dir=$(quoted "$data_dir")
	token=$(quoted "$data_dir/token")
	url=$(shell_word "$scheme://$endpoint/query")
	for option in "${curl_options[@]}"; do
		options+=" $(shell_word "$option")"
	done
	cat <<-END
	endpoint: $scheme://$endpoint
	token:    $(shell_word "$data_dir/token")
	try:      curl -sS$options $url -H "Authorization: Bearer \$(cat $token)" -d '{"sql":"SELECT 1 AS one"}'
	shell:    $(shell_word "$programs_dir/grizzly") --data-dir $dir
	console:  $scheme://$endpoint/console
	status:   $(shell_word "$programs_dir/grizzly-supervisor") status --data-dir $dir
	stop:     $(shell_word "$top_dir/scripts/stop-cluster.sh") --data-dir $dir
	END
	[ -z "$(partition_dirs "$data_dir")" ] ||
		run_sql 'SHOW PARTITIONS' | awk -F '|' -v scheme="$scheme" '
			{ print "partition " $1 ": " scheme "://" $2 }
			$3 == "outdated" { print "warning: partition " $1 " has outdated data; see `status`" }
			$3 == "displaced" { print "warning: partition " $1 " was copied or moved, so these addresses may " \
				"be those of the original; see `status`" }'
}

run_sql() {
	"$programs_dir/grizzly" --data-dir "$data_dir" --token-file "$data_dir/token" --list --no-header "$1"
}

# start_partition DIRECTORY OPTION…: starts it with this script, and prints its address.
start_partition() {
	GRIZZLY_BUILD_DIR=$programs_dir "$top_dir/scripts/start-cluster.sh" --data-dir "$@" |
		sed -n 's|^endpoint: .*://||p'
}

# Starts every DIR/partitionK, all at once, and then adds those that --partitions asks for.
start_partitions() {
	local dir pid pids=() failed=no
	for dir in $(partition_dirs "$data_dir"); do
		(start_partition "$data_dir/$dir" "${settings[@]}" >/dev/null || die "$data_dir/$dir did not start") &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		wait "$pid" || failed=yes
	done
	[ "$failed" = no ] || die "the other partitions run"
	[ -z "$partitions" ] || add_partitions
}

# Prints DIR/cluster.json for a new partition: without the id and the ports, and with paths that work one level down.
shared_settings() {
	sed -E -e 's/"(cluster|replicas|http_port|http_read_port)"\s*:\s*"?\w+"?\s*,?//g' \
		-e 's|(_file"\s*:\s*")([^/"])|\1../\2|g' "$data_dir/cluster.json"
}

add_partitions() {
	local k dir address count
	count=$(run_sql 'SHOW PARTITIONS' | wc -l)
	[ "$count" -le "$partitions" ] || die "the group has $count partitions; REMOVE PARTITION makes it smaller"
	replicas=$(($("$programs_dir/grizzly-supervisor" replicas --data-dir "$data_dir" | grep -c '^node[0-9]') - 1))
	# The number of a removed partition is not used again. A plain cluster lacks this table.
	k=$(run_sql 'SELECT ifnull(max(last_number), 1) FROM _grizzly_layout' 2>/dev/null) || k=1
	for ((k++; count < partitions; k++, count++)); do
		[ "$replicas" -le 8 ] || die "--partitions needs 10 ports for each partition, so at most 8 replicas"
		[ "$k" -le 10 ] || die "there are no ports for partition $k; start a cluster, and use ADD PARTITION"
		dir=$data_dir/partition$k
		# The file `partition` gives it a folder of its own below archive.url.
		(umask 077 && mkdir -p "$dir" && echo "$k" >"$dir/partition" && shared_settings >"$dir.json")
		address=$(start_partition "$dir" "${settings[@]}" --config "$dir.json" --replicas "$replicas" \
			--http-port $((${endpoint##*:} + 10 * (k - 1))) --token-file "$data_dir/token") ||
			die "partition $k did not start"
		rm "$dir.json"
		# This script rebalances below, so it drops the advice to do so.
		run_sql "ADD PARTITION $address" 2>&1 >/dev/null | sed 's/; run REBALANCE PARTITIONS to give it rows//' >&2 ||
			die "partition $k was not added"
		[ "$count" -gt 1 ] || [ "$(run_sql 'SELECT state FROM _grizzly_feed' 2>/dev/null)" != group ] ||
			say "the change feed now covers the group; for one in each partition, run STOP FEED, then START FEED in each"
	done
	[[ $(run_sql 'SHOW PARTITIONS') == *'|up|0|'* ]] || return 0
	run_sql 'REBALANCE PARTITIONS' >/dev/null || die "the buckets were not rebalanced"
	local give_up=$((SECONDS + ready_timeout_s))
	while [[ $(run_sql 'SHOW PARTITIONS') =~ \|(moving\||up\|0\|) ]]; do
		if [ "$SECONDS" -ge "$give_up" ]; then
			say "rows are still moving to the new partitions; grizzly-supervisor status shows the progress"
			return 0
		fi
		sleep 0.05
	done
}

show_logs() {
	local log
	for log in "$data_dir"/log/*.log; do
		if [ -s "$log" ]; then
			printf -- '--- %s\n' "$log" >&2
			tail -n 15 "$log" >&2
		fi
	done
}

# The supervisor hears of a master some milliseconds after the first client may.
has_master() {
	[ -n "$("$programs_dir/grizzly-supervisor" status --data-dir "$data_dir" --json 2>/dev/null | json_text master)" ]
}

# leave_if_status CODE TEXT: if a line of `status` begins with TEXT, prints it and ends the script.
leave_if_status() {
	if "$programs_dir/grizzly-supervisor" status --data-dir "$data_dir" 2>/dev/null | grep "^$2"; then
		exit "$1"
	fi
}

# Ends the script if this host's node will not start until the operator acts.
leave_if_node_is_refused() {
	find_endpoint
	leave_if_status 1 'node[0-9]*: its files are an older copy'
	leave_if_status 1 "node[0-9]*: its files were emptied.* ${endpoint//[][]/}\$"
	if [[ $("$programs_dir/grizzly-supervisor" status --data-dir "$data_dir" 2>&1) == *'confirms its files'* ]]; then
		leave_if_status 1 'host .* has other settings'
	fi
}

# ask_ready OPTION…: the endpoint is on this host, where the environment's proxy may not reach it.
ask_ready() {
	curl -s -m 5 --noproxy '*' "${curl_options[@]}" "$@" "$scheme://$endpoint/ready"
}

# Waits for GET /ready to say 200, and for `status` to know it, for as long as a supervisor runs.
wait_until_ready() {
	local give_up=$((SECONDS + ready_timeout_s)) begun=$SECONDS seen=$SECONDS answer=000
	while [ "$SECONDS" -lt "$give_up" ]; do
		if is_running; then
			seen=$SECONDS
			if has_master; then
				find_endpoint
				answer=$(ask_ready -o /dev/null -w '%{http_code}') || true
				[ "$answer" != 200 ] || return 0
				leave_if_status 1 'this host has no node'
				if ask_ready | grep -q 'has been removed from its group'; then
					printf 'warning: %s was removed from its group; stop it, and delete it\n' "$data_dir" >&2
					return 0
				fi
				if ask_ready | grep -o 'partition [0-9]* has outdated data[^"]*' >&2; then
					start_partitions # the remedies need them
					exit 1
				fi
			else
				leave_if_status 0 'this host is on standby'
				# No error: the other hosts may be started after this one.
				[ "$((SECONDS - begun))" -lt 3 ] || leave_if_status 0 'this host is in a minority'
			fi
			[ "$((SECONDS - begun))" -lt 3 ] || leave_if_node_is_refused
			[ "$((SECONDS - begun))" -lt 3 ] || leave_if_status 0 'this host waits\|this host asks.*failed\|this cluster is new'
		elif [ "$((SECONDS - seen))" -gt 10 ]; then
			printf 'the supervisor does not answer\n' >&2
			return 1
		fi
		sleep 0.05
	done
	find_endpoint
	printf '%s://%s/ready did not answer 200 within %s s (last: %s)\n' "$scheme" "$endpoint" "$ready_timeout_s" "$answer" >&2
	return 1
}

is_running() {
	"$programs_dir/grizzly-supervisor" status --data-dir "$data_dir" --json >/dev/null 2>&1
}

# Ends the script with the supervisor's own reason; a configuration error keeps its exit code.
start_failed() {
	if [ "$1" -eq 2 ]; then
		exit 2
	fi
	show_logs
	die "the cluster did not start"
}

ensure_programs CFLAGS="${CFLAGS:--O2 -g1}"
require_programs curl
mkdir -p "$data_dir" || die "cannot create $data_dir"
data_dir=$(cd "$data_dir" && pwd)

if is_running; then
	if [ "$joins" = yes ]; then # waits for the vote
		"$programs_dir/grizzly-supervisor" run --data-dir "$data_dir" "${run_options[@]}" --daemon
	elif [ "${#run_options[@]}" -gt 0 ]; then # refuses options that would change it
		"$programs_dir/grizzly-supervisor" run --data-dir "$data_dir" "${run_options[@]}" --daemon >/dev/null
	fi
	[ "$foreground" = no ] || say "warning: --foreground is ignored: stop the cluster first" >&2
	[ -z "$sqlite_option" ] || say "warning: a new ${sqlite_option%%=*} takes effect after grizzly-supervisor restart all" >&2
	wait_until_ready || die "a cluster runs in $data_dir but does not answer; see $data_dir/log"
	start_partitions
	say "the cluster in $data_dir is running already"
	print_cluster
	exit 0
fi

if [ "$foreground" = yes ]; then
	(
		if wait_until_ready; then
			start_partitions
			print_cluster
		fi
	) &
	if [ "${partitions:-1}" -gt 1 ] || [ -n "$(partition_dirs "$data_dir")" ]; then
		trap '"$top_dir/scripts/stop-cluster.sh" --data-dir "$data_dir" >/dev/null' EXIT
		"$programs_dir/grizzly-supervisor" run --data-dir "$data_dir" "${run_options[@]}"
		exit
	fi
	exec "$programs_dir/grizzly-supervisor" run --data-dir "$data_dir" "${run_options[@]}"
fi

"$programs_dir/grizzly-supervisor" run --data-dir "$data_dir" "${run_options[@]}" --daemon || start_failed $?
if ! wait_until_ready; then
	show_logs
	die "the cluster started but is not ready; stop it with scripts/stop-cluster.sh --data-dir $(shell_word "$data_dir")"
fi
start_partitions
say "the cluster is ready"
print_cluster
