# shellcheck shell=bash disable=SC2154 # top_dir is of lib.sh
# release.sh - other releases of Debian in a chroot, for tests. Sourced after lib.sh, by callers that are root.
#
# The packages come from the mirrors, and through the proxy, that this machine's apt uses.

# apt_sources NAME: this machine's Debian sources as lines of a sources.list, for that release.
apt_sources() {
	local codename
	codename=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
	# shellcheck disable=SC2016 # apt-get expands them
	apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' |
		sed -nE "s,^([^ ]+) ($codename|stable)(-updates|-security)? main\$,deb \\1 $1\\3 main,p" | sort -u
}

# Runs a command with mounts and processes of its own: when it ends, or the script does in whatever way, all that is left of
# them ends as well. In the background, so that the script's traps need not wait for it.
contained() {
	setpriv --pdeathsig KILL unshare --mount --pid --fork --kill-child "$@" &
	wait "$!"
}

# make_release ROOT NAME [MIRROR]: a minimal system in ROOT, or the one that is there already.
make_release() {
	local root=$1 name=$2 mirror=${3:-} proxy=
	[ ! -d "$root" ] || return 0
	install_packages debootstrap
	[ -n "$mirror" ] || mirror=$(apt_sources "$name" | awk -v name="$name" '$3 == name { print $2; exit }')
	[ -n "$mirror" ] || die "apt's sources on this machine name no mirror of Debian"
	eval "$(apt-config shell proxy Acquire::http::Proxy)"
	say "debootstrap $name"
	rm -rf "$root.new"
	mkdir -p "$root.new"
	http_proxy=${http_proxy:-$proxy} run_logged "$root.log" debootstrap contained debootstrap --variant=minbase \
		"$name" "$root.new" "$mirror"
	printf '#!/bin/sh\nexit 101\n' >"$root.new/usr/sbin/policy-rc.d" # there is no service manager to start anything
	chmod +x "$root.new/usr/sbin/policy-rc.d"
	printf '127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n' >"$root.new/etc/hosts"
	mv "$root.new" "$root"
}

# in_release [--net] ROOT COMMAND…: a command of the system in ROOT. --net: without a network but its own loopback.
in_release() {
	local own_net=()
	if [ "$1" = --net ]; then
		own_net=(--net)
		shift
	fi
	# shellcheck disable=SC2016 # for the shell inside
	contained "${own_net[@]}" sh -ec 'root=$0
		mount --rbind /dev "$root/dev"
		mount -t tmpfs shm "$root/dev/shm"
		mount -t proc proc "$root/proc"
		exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive \
			${http_proxy:+"http_proxy=$http_proxy"} ${https_proxy:+"https_proxy=$https_proxy"} chroot "$root" "$@"' "$@"
}

# update_release ROOT NAME: its packages are those of today.
update_release() {
	local root=$1
	apt_sources "$2" >"$root/etc/apt/sources.list"
	apt-config dump | grep -E '^Acquire::(https?::Proxy(::[^ ]*)?|Check-[^ ]*|Retries) ' >"$root/etc/apt/apt.conf.d/90machine" || true
	cp -L /etc/resolv.conf "$root/etc/resolv.conf"
	run_logged "$root.log" "apt-get upgrade" in_release "$root" \
		sh -ec 'apt-get update -q
			apt-get dist-upgrade -qy --no-install-recommends
			apt-get install -qy --no-install-recommends iproute2 # sets up a loopback of its own
			apt-get clean'
}

# test_release NAME OPTIONS…: run-tests.sh with these options in that release, in build-release/NAME, which stays for the next time.
test_release() {
	local root=$top_dir/build-release/$1 name=$1
	shift
	install_packages debootstrap
	mkdir -p "$top_dir/build-release"
	exec 9>"$root.lock"
	flock -n 9 || die "another process works in $root"
	make_release "$root" "$name"
	update_release "$root" "$name"
	copy_tree "$root/grizzly"
	in_release "$root" env GRIZZLY_TESTS_PART=packages /grizzly/scripts/run-tests.sh "$@"
	in_release "$root" /grizzly/scripts/sqlite/fetch.sh /grizzly/build-plain/sqlite
	in_release --net "$root" sh -c 'ip link set lo up && exec /grizzly/scripts/run-tests.sh "$@"' sh "$@"
}
