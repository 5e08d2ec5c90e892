#!/bin/sh
# partitions.sh - makes the group's partitions those of the chart. It can be repeated after a failure.
#
# Before an upgrade or a rollback, it removes the partitions whose pods are about to be deleted, and waits until their
# rows have moved. Afterwards, it adds the new ones, records changed hosts, and starts to rebalance. It runs in an empty
# directory, with these variables:
#   ACTION      remove or add
#   WANTED      the hosts of each partition that the chart has, as for --peers, with spaces between partitions
#   PREVIOUS    the number of partitions before the upgrade; not set before the first installation
#   URLS        the endpoints of partition 1
#   SETTINGS    the clusters' TLS settings, as JSON
#   TOKEN_FILE  the first token
set -eu

if [ "$ACTION" = remove ] && [ "${PREVIOUS:-1}" -le "$(echo "$WANTED" | wc -w)" ]; then
	echo "no partition has to be removed"
	exit 0
fi
printf '%s\n' "$SETTINGS" >cluster.json

ask() {
	grizzly --data-dir . --url "$URLS" --token-file "$TOKEN_FILE" --list --no-header "$1"
}

# The pods may still be starting, so a statement is repeated until the Job's deadline. That does not suit ADD and
# REMOVE, which can take effect after a failure, and are then refused.
query() {
	until ask "$1"; do
		sleep 2
	done
}

# A partition is identified by its headless service, whatever its number of hosts.
service_of() {
	echo "$1" | sed 's/^[^.]*\(\.[^.]*\.\).*/\1/'
}

# Prints the number and the addresses of the partition with these hosts, and fails if the group has none.
row_of() {
	query "SHOW PARTITIONS" | cut -d '|' -f 1,2 | tr -d ' ' | grep -F "$(service_of "$1")"
}

await_moves() {
	while query "SHOW PARTITIONS" | grep -v '|up|'; do
		sleep 2
	done
}

if [ "$ACTION" = remove ]; then
	for row in $(query "SHOW PARTITIONS" | tail -n +2 | cut -d '|' -f 1,2 | tr -d ' ' | tac); do
		case $WANTED in *"$(service_of "$row")"*) continue ;; esac
		await_moves
		while query "SHOW PARTITIONS" | grep "^${row%%|*}|"; do
			ask "REMOVE PARTITION ${row%%|*}" || sleep 2
			await_moves
		done
		echo "removed partition $row"
	done
	exit 0
fi

for hosts in $WANTED; do
	row=$(row_of "$hosts") || row=
	if [ -n "$row" ] && [ "${row#*|}" != "$hosts" ]; then
		query "ALTER PARTITION ${row%%|*} ADDRESS $hosts"
	elif [ -z "$row" ] && [ "$hosts" != "${WANTED%% *}" ]; then
		await_moves
		until ask "ADD PARTITION $hosts" || row_of "$hosts"; do
			sleep 2
		done
		echo "added $hosts"
	fi
done
if query "SHOW PARTITIONS" | grep -q '|up|0|'; then
	query "REBALANCE PARTITIONS"
fi
