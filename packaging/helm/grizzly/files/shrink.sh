#!/bin/sh
# shrink.sh - removes from the cluster the hosts whose pods an upgrade or a rollback is about to delete.
# Before that, it refuses a rollout that would cost a serving cluster its quorum.
#
# The hosts are removed one at a time, the highest first, so the remaining ones always have a quorum. The script can be
# repeated after a failure. It runs in an empty directory, with these variables:
#   PEERS       the hosts before the upgrade, as for --peers; not set before the first installation
#   HOSTS       the number of hosts that stay
#   URLS        their endpoints
#   SETTINGS    the cluster's TLS settings, as JSON
#   TOKEN_FILE  an admin token
#   ALLOW_QUORUM_LOSS  "true" skips that check
set -eu

before=$(echo "${PEERS:-}" | tr , '\n' | cut -d : -f 1)
staying=$(echo "$before" | head -n "$HOSTS" | xargs)
leaving=$(echo "$before" | tail -n "+$((HOSTS + 1))" | tac)

# With a data directory, the shell verifies the server as members do, so the certificate needs no particular name.
printf '%s\n' "$SETTINGS" >cluster.json

ask() {
	grizzly --data-dir . --url "$URLS" --token-file "$TOKEN_FILE" --tsv --header "$@"
}

query() {
	ask "$1" && return 0
	echo "$1 failed, so no pod is deleted. Repeat the upgrade when the cluster serves." >&2
	exit 1
}

# Kubernetes replaces the highest pod first, even if lower ones are down, and waits until it is ready. So the others must
# be a quorum. That pod itself may be down, as before a rollback. Fewer than three voters never have one to spare.
# A cluster that has already lost its quorum may need the upgrade to get it back.
check_quorum() {
	if ! members=$(ask --retry-for 5 "SHOW REPLICAS"); then
		echo "the cluster does not answer, so its quorum is not checked"
		return
	fi
	echo "$members" | awk -F '\t' -v staying=" $staying " -v highest="${staying##* }" '
		NR == 1 { for (i = 1; i <= NF; i++) column[$i] = i; next }
		{ host = $column["host"]; state = $column["state"] }
		$column["voting"] { all_voters++; running += (state != "away" && state != "down") }
		!$column["voting"] || !index(staying, " " host " ") { next }
		{ voters++ }
		host == highest { next }
		state == "up" || (state == "catching-up" && $column["lag_ms"] < 1000) { others++; next }
		{ print host " is " state }
		END { exit (voters >= 3 && running > all_voters / 2 && others <= voters / 2) }' && return
	echo "The cluster has no voter to spare, so restarting a pod would stop writes." \
		"Repair the hosts above first, or set allowQuorumLoss=true." \
		"helm rollback takes no values: give it --no-hooks, unless it changes the number of hosts or partitions." >&2
	exit 1
}

if [ -n "$staying" ] && [ "${ALLOW_QUORUM_LOSS:-}" != true ]; then
	check_quorum
fi
if [ -z "$leaving" ]; then
	echo "no host has to be removed"
	exit 0
fi

members=$(query "SHOW REPLICAS")
for host in $leaving; do
	nodes=$(echo "$members" | awk -F '\t' -v host="$host" '
		NR == 1 { for (i = 1; i <= NF; i++) column[$i] = i }
		$column["host"] == host { print $column["id"] }')
	for node in $nodes; do
		query "REMOVE REPLICA $node" >/dev/null
		echo "removed $node of $host"
	done
done
