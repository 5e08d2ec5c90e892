#!/usr/bin/env bash
# run.sh - cross-compiles the programs for arm64 in build-arm64, and runs test_arm64.py with them under qemu-user.
# The last line is "N passed, N failed". Emulation does not test arm64's weaker memory ordering.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../scripts/lib.sh"

host=aarch64-linux-gnu
dir=$top_dir/build-arm64
sysroot=$dir/sysroot
programs=(grizzly-supervisor grizzly-master grizzly-replica grizzly-proxy)

skip() {
	say "SKIP arm64: $*"
	say "0 passed, 0 failed"
	exit 0
}

# This apt has its own lists and knows no installed package, so the system needs no second architecture.
arm64_apt_get() {
	apt-get -q -y -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Dir::State="$dir/apt" \
		-o Dir::State::status="$dir/apt/status" -o Dir::Cache="$dir/apt" "$@"
}

download_libraries() {
	local packages
	mapfile -t packages < <(printf '%s\n' libc6-dev "${build_packages[@]}" | grep -e '-dev$')
	mkdir -p "$dir"/apt/{lists,archives}/partial && touch "$dir/apt/status" && arm64_apt_get update &&
		arm64_apt_get install --download-only --no-install-recommends "${packages[@]}"
}

unpack_libraries() {
	local root=$dir/apt/root package link
	rm -rf "$root"
	mkdir -p "$root/usr/lib"
	ln -s usr/lib "$root/lib"
	for package in "$dir"/apt/archives/*.deb; do
		dpkg-deb --fsys-tarfile "$package" | tar -xf - --keep-directory-symlink -C "$root"
	done
	# An absolute link would lead to this system's files.
	find "$root/usr/lib" -lname '/*' | while read -r link; do
		ln -sfnr "$root$(readlink "$link")" "$link"
	done
	rm -rf "${root:?}/etc" # qemu would prefer it to this system's.
	mv "$root" "$sysroot"
	rm -rf "$dir/apt"
}

cross_compile() {
	local lib_dir=$sysroot/usr/lib/$host
	PKG_CONFIG_SYSROOT_DIR=$sysroot PKG_CONFIG_LIBDIR=$lib_dir/pkgconfig:$sysroot/usr/share/pkgconfig \
		build "$dir" "${programs[*]}" --host="$host" --enable-werror CC="$host-gcc --sysroot=$sysroot" \
		CFLAGS=-O0 LDFLAGS="-L$lib_dir -Wl,-rpath-link,$lib_dir"
}

# The supervisor looks for a node's program beside its own, and then in PATH. So each gets a directory of its own.
write_wrappers() {
	local program
	for program in "${programs[@]}"; do
		mkdir -p "$dir/wrappers" "$dir/programs/$program"
		ln -f "$dir/$program" "$dir/programs/$program/"
		# shellcheck disable=SC2016 # the wrapper expands them
		printf '#!/bin/bash\nPATH=%q:$PATH exec qemu-aarch64 -cpu cortex-a72 -U LD_PRELOAD -L %q %q "$@"\n' \
			"$dir/wrappers" "$sysroot" "$dir/programs/$program/$program" >"$dir/wrappers/$program"
		chmod +x "$dir/wrappers/$program"
	done
}

[ "$(uname -m)" = x86_64 ] || skip "this test needs an x86-64 machine"
command -v apt-get >/dev/null || skip "the cross compiler and the libraries are Debian packages, and there is no apt-get"
(install_packages "${build_packages[@]}" python3 "gcc-$host" libc6-dev-arm64-cross qemu-user) ||
	skip "the cross compiler and qemu-user could not be installed"
mkdir -p "$dir"
if [ ! -d "$sysroot" ]; then
	say "fetching the libraries for arm64"
	download_libraries >"$dir/fetch.log" 2>&1 || skip "apt-get could not fetch the libraries; see $dir/fetch.log"
	unpack_libraries
fi
qemu-aarch64 "$sysroot/lib/ld-linux-aarch64.so.1" --version >/dev/null || skip "qemu-aarch64 does not work here"
native=${GRIZZLY_BUILD_DIR:-$top_dir/build-plain}
[ -n "${GRIZZLY_BUILD_DIR:-}" ] || build "$native" "" --enable-werror CFLAGS='-O2 -g1'
copy_sqlite --source "$dir" "$native"
cross_compile
write_wrappers
python3 "$top_dir/tests/integration/run.py" --build-dir "$native" --filter arm64/
