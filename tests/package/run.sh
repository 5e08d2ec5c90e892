#!/usr/bin/env bash
# run.sh - the Debian package in a clean system: installs, starts, is upgraded while it holds data, is removed and purged.
#
# Needs root, the network (debootstrap) and some 600 MB below TMPDIR, so `make check` does not run it. A system in a chroot
# has no service manager: the test is one, and starts what the service file says, as the user it says.
# Exit codes: 0 passed, 1 failed, 2 bad options.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib.sh"
# shellcheck source=scripts/release.sh
. "$top_dir/scripts/release.sh"

release=bookworm
mirror=
base=
package=
keep=no
port=28470
proxy_port=28469
declare -A instance_ports=([blog]=28870 [shop-2]=29270 [wiki]=29670)

print_help() {
	cat <<-END
	Usage: tests/package/run.sh [--package FILE] [--mirror URL] [--release NAME] [--base TARBALL] [--keep]

	  --package FILE  test this file of \`make deb\`, instead of building one
	  --mirror URL    Debian mirror (the one that this machine's apt uses)
	  --release NAME  release of Debian ($release)
	  --base TARBALL  a debootstrapped system to use; made there when missing, to be used again
	  --keep          leave the chroot behind
	END
}

while [ $# -gt 0 ]; do
	case $1 in
	--package | --mirror | --release | --base)
		take_value "$1" $#
		declare "${1#--}=$2"
		shift 2
		;;
	--keep)
		keep=yes
		shift
		;;
	--help | -h)
		print_help
		exit 0
		;;
	*) usage_error "unknown option: $1" ;;
	esac
done
[[ -z $package || -f $package ]] || usage_error "--package: there is no file \"$package\""
[ "$(id -u)" -eq 0 ] || die "needs root: debootstrap and chroot"
install_packages "${build_packages[@]}" debhelper debootstrap

work=$(mktemp -d -t grizzly-package-XXXXXX)
root=$work/root

clean_up() {
	local point pid
	rm -f "$work/loading"
	for pid in /proc/[0-9]*; do # what runs in the chroot, and nothing else
		if [ "$(readlink "$pid/root" 2>/dev/null)" = "$root" ]; then
			kill -9 "${pid#/proc/}" 2>/dev/null || true
		fi
	done
	for point in "$root/proc" "$root/dev"; do
		if mountpoint -q "$point"; then
			umount -l "$point"
		fi
	done
	if [ "$keep" = yes ]; then
		say "kept: $root"
	else
		rm -rf "$work"
	fi
}
trap clean_up EXIT

in_root() {
	env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C DEBIAN_FRONTEND=noninteractive chroot "$root" "$@"
}

as_grizzly() {
	in_root setpriv --reuid grizzly --regid grizzly --clear-groups "$@"
}

make_system() {
	if [ -n "$base" ] && [ -f "$base" ]; then
		mkdir -p "$root"
		tar -C "$root" -xf "$base"
	else
		make_release "$root" "$release" "$mirror"
		[ -z "$base" ] || tar -C "$root" -cf "$base" .
	fi
	mountpoint -q "$root/proc" || mount -t proc proc "$root/proc"
	[ -c "$root/dev/null" ] || mount --bind /dev "$root/dev"
}

# As the Dockerfile does.
install_package() {
	cp "$1" "$top_dir/packaging/install-package.sh" "$root/tmp/"
	in_root /tmp/install-package.sh "/tmp/${1##*/}" >"$work/install.log" 2>&1 ||
		{ tail -n 30 "$work/install.log" >&2 && die "the package cannot be installed"; }
}

# The service file's own words, with its defaults.
service_command() {
	# shellcheck disable=SC1091 # in the chroot
	(. "$root/etc/default/grizzly" && sed -n "s|^ExecStart=||p" "$root/lib/systemd/system/grizzly.service" |
		sed "s|\$GRIZZLY_OPTIONS|$GRIZZLY_OPTIONS|")
}

start_service() {
	local words
	read -r -a words < <(service_command)
	as_grizzly "${words[@]}" --daemon >"$work/start.log" 2>&1 || { cat "$work/start.log" >&2 && die "it does not start"; }
	wait_ready "$port"
}

# As its service file says, with a user that owns nothing. The script's end kills it.
start_proxy() {
	# shellcheck disable=SC2016 # for the shell inside
	in_root setpriv --reuid nobody --regid nogroup --clear-groups sh -ac '. /etc/default/grizzly-proxy
		eval "exec $(sed -n "s|^ExecStart=||p" /lib/systemd/system/grizzly-proxy.service)"' >"$work/proxy.log" 2>&1 &
	disown
	wait_ready "$proxy_port"
}

# start_instance NAME. With the template's own commands, of which the first runs as root.
start_instance() {
	local script=". /etc/default/grizzly-$1;" unit
	unit=$(sed "s|%i|$1|g" "$root/lib/systemd/system/grizzly@.service")
	in_root sh -c "$script $(sed -n 's|^ExecStartPre=-+||p' <<<"$unit")"
	as_grizzly sh -c "$script $(sed -n 's|^ExecStart=||p' <<<"$unit") --daemon" >"$work/start.log" 2>&1 ||
		{ cat "$work/start.log" >&2 && die "the instance $1 does not start"; }
	wait_ready "${instance_ports[$1]}"
	wait_listed "grizzly@$1"
}

# ask_instance NAME SQL
ask_instance() {
	curl -sS -m 30 "http://127.0.0.1:${instance_ports[$1]}/query" -d "{\"sql\":\"$2\"}" \
		-H "Authorization: Bearer $(cat "$root/var/lib/grizzly-$1/token")" 2>&1
}

# load_instance NAME. Writes and reads without retries, with a line for each response.
load_instance() {
	while [ -e "$work/loading" ]; do
		ask_instance "$1" "INSERT INTO t VALUES (1)" >>"$work/$1.writes" || true
		ask_instance "$1" "SELECT count(*) FROM t" >>"$work/$1.reads" || true
	done
}

enabled_services() {
	find "$root/etc/systemd/system" -name 'grizzly*' -path '*.wants/*' -printf '%f\n' | sort | xargs
}

wait_ready() {
	local give_up=$((SECONDS + 60))
	until [ "$(curl -s -o /dev/null -w '%{http_code}' "http://127.0.0.1:$1/ready")" = 200 ]; do
		[ "$SECONDS" -lt "$give_up" ] || die "port $1 is not ready within a minute"
		sleep 0.1
	done
}

running_services() {
	in_root grizzly-supervisor list | awk '$4 == "running" { print $1 }' | xargs
}

# wait_listed SERVICE. A master is ready up to one heartbeat before its supervisor knows of it.
wait_listed() {
	local give_up=$((SECONDS + 60))
	until [[ " $(running_services) " == *" $1 "* ]]; do
		[ "$SECONDS" -lt "$give_up" ] || die "$1 is not listed as running within a minute"
		sleep 0.1
	done
}

# query BODY [PORT]
query() {
	curl -sS "http://127.0.0.1:${2:-$port}/query" -H "Authorization: Bearer $(cat "$root/var/lib/grizzly/token")" -d "$1"
}

expect() {
	case $2 in
	*"$3"*) say "ok   $1" ;;
	*) die "$1: expected \"$3\", got: $2" ;;
	esac
}

stop_service() {
	as_grizzly grizzly-supervisor stop --data-dir /var/lib/grizzly >/dev/null || die "it does not stop"
}

# What the package must leave no trace of after a purge.
leftovers() {
	find "$root/etc" "$root/usr" "$root/lib" "$root"/var/{lib,log}/grizzly* -iname '*grizzly*' \
		2>/dev/null || true
	grep grizzly "$root/etc/passwd" "$root/etc/group" || true
}

# Prints the pages of the manual that are not installed, and the links of installed pages that lead nowhere.
manual_faults() {
	local docs=$root/usr/share/doc/grizzly page target
	(cd "$top_dir" && find README.md docs -name '*.md') | while read -r page; do
		[ -f "$docs/$page" ] || say "$page is missing"
	done
	(cd "$docs" && grep -roE --include='*.md' '\]\([^)# ]+' .) | while IFS=: read -r page target; do
		[ -f "$docs/${page%/*}/${target#']('}" ] || say "$page links to ${target#']('}"
	done
}

# make_successor PACKAGE FILE: packs the same files with a higher version, which saves a second build.
make_successor() {
	dpkg-deb --raw-extract "$1" "$work/successor"
	sed -i 's/^Version: .*/&+next/' "$work/successor/DEBIAN/control"
	dpkg-deb -Znone --build "$work/successor" "$2" >/dev/null
}

if [ -z "$package" ]; then
	say "building the package"
	package=$("$top_dir/scripts/build-deb.sh" --out "$work" | tail -n 1)
fi
successor=$work/successor.deb
make_successor "$package" "$successor"
make_system

install_package "$package"
say "ok   installs"
expect "programs run" "$(in_root grizzly-supervisor --version)" "grizzly-supervisor"
library=$(in_root sh -c 'realpath /usr/lib/*/grizzly/libsqlite3.so.0')
for program in "$root"/usr/bin/grizzly*; do
	expect "${program##*/} looks only for the package's SQLite" "$(readelf -d "$program" | grep PATH)" \
		"[\$ORIGIN/../$(dirname "${library#/usr/}"):${library%/*}]"
done
expect "the master loads it" "$(in_root ldd /usr/bin/grizzly-master)" "/grizzly/libsqlite3.so.0"
expect "the package neither needs nor offers the system's SQLite" \
	"[$(dpkg-deb --ctrl-tarfile "$package" | tar -xO --exclude=md5sums | grep -E 'libsqlite3|ldconfig' || true)]" "[]"
expect "has a user" "$(in_root id grizzly)" "(grizzly)"
expect "the data directory is private" "$(in_root stat -c '%a %U' /var/lib/grizzly)" "700 grizzly"
expect "manual pages" "$(find "$root/usr/share/man" -name 'grizzly*' | wc -l)" "7"
[ -z "$(manual_faults)" ] || die "the installed manual is incomplete: $(manual_faults)"
say "ok   the manual is complete, and its links resolve"
diff -r -x __pycache__ "$top_dir/clients/python/grizzlydb" "$root/usr/share/grizzly/clients/python/grizzlydb" ||
	die "the Python package is incomplete"
say "ok   has the Python package"
expect "the sink's program runs" "$(in_root grizzly-sink --version)" "grizzly-sink"
expect "make-certs.sh runs" "$(in_root /usr/share/grizzly/scripts/make-certs.sh --help)" "Usage"
expect "the service files are clean" "$(in_root systemd-analyze verify --man=no grizzly.service grizzly@blog.service \
	grizzly-proxy.service grizzly-proxy.socket 2>&1 | grep -i grizzly || echo clean)" "clean"
expect "has the exception for needrestart" "$(ls "$root/etc/needrestart/conf.d")" "grizzly.conf"
expect "the proxy and its socket are not enabled" "[$(enabled_services)]" "[grizzly.service]"
expect "has the sidecar example" "$(ls "$root/usr/share/grizzly/examples")" "proxy-sidecar.yaml"
sed -i "s|^GRIZZLY_OPTIONS=.*|GRIZZLY_OPTIONS=\"--http-port $port --replicas 2\"|" "$root/etc/default/grizzly"
start_service
expect "writes" "$(query '{"statements":[{"sql":"CREATE TABLE t(a)"},{"sql":"INSERT INTO t VALUES(42)"}]}')" '"ok"'
expect "logs where logs belong" "$(ls "$root/var/log/grizzly")" "node1.log"
expect "check-config" "$(as_grizzly grizzly-supervisor check-config --data-dir /var/lib/grizzly)" "\"http_port\": $port"
expect "the shell finds the service" "$(in_root grizzly 'SELECT 6 * 7')" "42"
expect "time zones" \
	"$(in_root grizzly "SELECT django_datetime_cast_time('2026-07-01 12:30:00', 'Europe/Paris', 'UTC')")" "14:30"
for name in "${!instance_ports[@]}"; do
	echo "GRIZZLY_OPTIONS=\"--http-port ${instance_ports[$name]}\"" >"$root/etc/default/grizzly-$name"
	start_instance "$name"
	expect "the instance $name writes" "$(ask_instance "$name" 'CREATE TABLE t(a)')" '"ok"'
done
expect "an instance's directories are private" "$(in_root stat -c '%a %U' /var/{lib,log}/grizzly-blog | xargs)" \
	"700 grizzly 700 grizzly"
expect "list" "$(running_services)" "grizzly grizzly@blog grizzly@shop-2 grizzly@wiki"
expect "logrotate" "$(in_root sh -c 'command -v logrotate >/dev/null || apt-get install -y -qq logrotate >/dev/null 2>&1;
	logrotate --force /etc/logrotate.d/grizzly && ls /var/log/grizzly')" "node1.log.1"
expect "logrotate covers the instances" "$(ls "$root/var/log/grizzly-blog")" "node1.log.1"
sed -i -e "s|^GRIZZLY_URL=.*|GRIZZLY_URL=http://127.0.0.1:$port|" \
	-e "s|^GRIZZLY_PROXY_OPTIONS=.*|GRIZZLY_PROXY_OPTIONS=\"--listen 127.0.0.1:$proxy_port\"|" "$root/etc/default/grizzly-proxy"
start_proxy
expect "the proxy serves" "$(query '{"sql":"SELECT a FROM t"}' "$proxy_port")" "[[42]]"

pids() {
	local data_dir
	for data_dir in /var/lib/grizzly /var/lib/grizzly-{blog,shop-2,wiki}; do
		as_grizzly grizzly-supervisor status --json --data-dir "$data_dir" | sed -n 's/.*"pid": \([0-9]*\).*/\1/p'
	done
}

# An upgrade restarts process by process.
before=$(pids)
touch "$work/loading"
loads=()
for name in "${!instance_ports[@]}"; do
	load_instance "$name" &
	loads+=($!)
done
install_package "$successor"
rm "$work/loading"
wait "${loads[@]}"
for name in "${!instance_ports[@]}"; do
	writes=$(wc -l <"$work/$name.writes")
	expect "none of $((2 * writes)) requests to $name fails during the upgrade" \
		"[$(cat "$work/$name".{writes,reads} | grep -v '"status":"ok"' || true)]" "[]"
	expect "$name has each write once" "$(ask_instance "$name" 'SELECT count(*) FROM t')" "[[$writes]]"
done
expect "one cluster is restarted after the other" \
	"$(grep -oE 'restarting grizzly\S*|the supervisor runs' "$work/install.log" | sed 's/.* //' | xargs)" \
	"grizzly runs grizzly@blog runs grizzly@shop-2 runs grizzly@wiki runs"
[ "$(pids | grep -cxF "$before" || true)" = 0 ] || die "an upgrade leaves old processes running"
expect "each node is restarted, one after the other" "$(cat "$work/install.log")" "the supervisor runs"
# shellcheck disable=SC2016 # dpkg-query expands it
expect "is upgraded" "$(in_root dpkg-query -W -f '${Version}' grizzly)" "+next"
expect "keeps its defaults" "$(cat "$root/etc/default/grizzly")" "$port"
expect "keeps the proxy's defaults" "$(cat "$root/etc/default/grizzly-proxy")" "$proxy_port"
expect "an upgrade enables neither the proxy nor its socket" "[$(enabled_services)]" "[grizzly.service]"
expect "the proxy serves on" "$(query '{"sql":"SELECT a FROM t"}' "$proxy_port")" "[[42]]"
expect "served on meanwhile" "$(query '{"sql":"SELECT a FROM t"}')" "[[42]]"
stop_service
start_service
expect "has its data after the upgrade" "$(query '{"sql":"SELECT a FROM t"}')" "[[42]]"

# The service can go on with files that root's commands have made.
expect "root makes a token" "$(in_root grizzly-supervisor token add ops --role read --data-dir /var/lib/grizzly 2>&1)" \
	"in force on all 3 nodes"
in_root grizzly-supervisor backup --to /root/copy.db --data-dir /var/lib/grizzly >/dev/null || die "root cannot make a backup"
stop_service
start_service
expect "starts with root's token" "$(query '{"sql":"SELECT a FROM t"}')" "[[42]]"
stop_service
find "$root/var/lib/grizzly" -mindepth 1 -maxdepth 1 ! -name log -exec rm -r {} +
in_root grizzly-supervisor restore --from /root/copy.db --http-port "$port" --data-dir /var/lib/grizzly >/dev/null ||
	die "root cannot restore"
start_service
expect "starts with what root restored" "$(query '{"sql":"SELECT a FROM t"}')" "[[42]]"

in_root systemctl --quiet enable grizzly-proxy grizzly@blog
in_root apt-get remove -y -qq grizzly >"$work/remove.log" 2>&1 || die "it cannot be removed"
expect "removing ends what runs" "$(curl -s -m 2 -o /dev/null -w '%{http_code}' "http://127.0.0.1:$port/ready" || true)" "000"
expect "removing keeps the data" "$(ls "$root/var/lib/grizzly")" "cluster.json"
for name in "${!instance_ports[@]}"; do
	expect "removing ends the instance $name" "$(ask_instance "$name" 'SELECT 1' || true)" "Failed to connect"
done
install_package "$successor"
start_instance blog
expect "installed again, an instance has its data" "$(ask_instance blog 'SELECT max(a) FROM t')" "[[1]]"
start_service
expect "installed again, it has its data" "$(query '{"sql":"SELECT a FROM t"}')" "[[42]]"
expect "the proxy stays enabled" "$(enabled_services)" "grizzly-proxy.service"
# An operator's copies look like instances, but no service has used them.
in_root sh -ec 'cp -a /var/lib/grizzly-wiki /var/lib/grizzly-old; cp /etc/default/grizzly-wiki /etc/default/grizzly-old
	install -d -o grizzly /var/lib/grizzly-backups'
in_root apt-get purge -y -qq grizzly >"$work/purge.log" 2>&1 || { cat "$work/purge.log" >&2 && die "it cannot be purged"; }
expect "purging keeps a copy" "$(ls "$root/var/lib/grizzly-old")" "node1"
expect "purging names what it keeps" "$(cat "$work/purge.log")" "keeping /var/lib/grizzly-backups"
in_root rm -r /var/lib/grizzly-old /var/lib/grizzly-backups /etc/default/grizzly-old
[ -z "$(leftovers)" ] || die "left behind by purge: $(leftovers)"
say "ok   purging leaves nothing"

# An application's host, as docs/start/production.md sets it up.
in_root systemctl --quiet mask grizzly
install_package "$package"
install_package "$successor"
expect "a masked cluster stays masked" "$(readlink "$root/etc/systemd/system/grizzly.service")" "/dev/null"
expect "that host has no cluster" "[$(ls "$root/var/lib/grizzly")]" "[log]"
say "the package is fine"
