#!/bin/sh
# shrink.sh - removes from the cluster the hosts whose pods an upgrade or a rollback is about to delete.
#
# The hosts are removed one at a time, the highest first, so the remaining ones always have a quorum. The script can be
# repeated after a failure. It runs in an empty directory, with these variables:
#   PEERS       the hosts before the upgrade, as for --peers; not set before the first installation
#   HOSTS       the number of hosts that stay
#   URLS        their endpoints
#   SETTINGS    the cluster's TLS settings, as JSON
#   TOKEN_FILE  an admin token
set -eu

leaving=$(echo "${PEERS:-}" | tr , '\n' | cut -d : -f 1 | tail -n "+$((HOSTS + 1))" | tac)
if [ -z "$leaving" ]; then
	echo "no host has to be removed"
	exit 0
fi

# With a data directory, the shell verifies the server as members do, so the certificate needs no particular name.
printf '%s\n' "$SETTINGS" >cluster.json

query() {
	grizzly --data-dir . --url "$URLS" --token-file "$TOKEN_FILE" --tsv --header "$1" && return 0
	echo "$1 failed, so no pod is deleted. Repeat the upgrade when the cluster serves." >&2
	exit 1
}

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
