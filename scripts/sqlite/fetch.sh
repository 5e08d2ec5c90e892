#!/usr/bin/env bash
# fetch.sh DIRECTORY [ARCHIVE] - generates SQLite's amalgamation in DIRECTORY, from Debian's source package or from
# ARCHIVE. DIRECTORY keeps what it has until another ARCHIVE is named. This needs no root, and changes nothing outside
# DIRECTORY and DIRECTORY.new. sources.am compiles the result. Exit codes: 0 it is there, 1 the reason was printed.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

suite=forky # Debian 14. Its SQLite lacks most of the faults that Debian 12's and 13's have.
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
oldest_version=3053004
dir=$(realpath -m "$1")
archive=${2:-}
work=$dir.new

die_without_source() {
	die_unsupported "cannot get SQLite's source: $*
Download sqlite-src-NUMBER.zip (3.53.4 or later) from https://sqlite.org/download.html, on any machine, and
pass --sqlite-source=FILE to scripts/start-cluster.sh, scripts/build-deb.sh or configure."
}

# Prints the archives that this machine gets its packages from.
mirrors() {
	# shellcheck disable=SC2016 # apt-get expands them
	apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE)' 'Component: main' |
		awk '$2 !~ /-security$/ && !seen[$1]++ { print $1 }'
}

# download MIRROR: apt keeps the machine's settings, such as its proxy and its checks, but gets its own state.
download() {
	rm -rf source # apt would keep what another mirror has left half unpacked.
	mkdir -p source lists/partial cache
	say "deb-src [signed-by=$keyring] $1 $suite main" >sources.list
	cat >apt.conf <<-END
		#clear APT::Update;
		#clear APT::Default-Release;
		Dir::Etc::SourceList "$work/sources.list";
		Dir::Etc::SourceParts "/dev/null";
		Dir::State::Lists "$work/lists";
		Dir::Cache "$work/cache";
	END
	apt-get -c apt.conf -q update --error-on=any && (cd source && apt-get -c ../apt.conf -q source sqlite3)
}

unpack_package() {
	local mirror
	[[ -f $keyring && $(command -v apt-get) ]] || die_without_source "this system has no Debian archive"
	for mirror in $(mirrors); do
		say "SQLite: fetching the source package of Debian $suite (27 MB)"
		! download "$mirror" >>apt.log 2>&1 || return 0
	done
	[ -f apt.log ] || die_without_source "apt's sources name no archive"
	grep -E '^([EW]:|Err:|dpkg-source: error)' apt.log >&2 || tail apt.log >&2
	die_without_source "none of apt's archives has given the package sqlite3 of $suite"
}

unpack_archive() {
	say "SQLite: unpacking $archive"
	mkdir source
	case $archive in
	*.zip) require_programs unzip && unzip -q "$archive" -d source ;;
	*) tar -C source --no-same-owner -xf "$archive" ;;
	esac || die_without_source "$archive cannot be unpacked"
}

# SQLite's own tools run on this machine, so they get none of the settings of a cross-compilation or of a calling make.
generate() {
	local grammars=(source/*/src/parse.y) version
	[ -f "${grammars[0]}" ] ||
		die_without_source "src/parse.y is missing; sqlite-autoconf and sqlite-amalgamation are not the full source"
	version=$(cat source/*/VERSION)
	[ "$(awk -F. '{ print $1 * 1000000 + $2 * 1000 + $3 }' <<<"$version")" -ge "$oldest_version" ] ||
		die_without_source "version $version is too old"
	say "SQLite: generating the amalgamation of $version"
	unset CC CFLAGS CPPFLAGS LDFLAGS MAKEFLAGS CONFIG_SITE
	mkdir -p generated result/include
	cd generated
	run_logged "$work/configure.log" "SQLite's configure" ../source/*/configure --disable-tcl --update-limit \
		--disable-readline
	run_logged "$work/make.log" "SQLite's make" make -j"$(build_jobs)" sqlite3.c
	cp sqlite3.c sqlite_cfg.h ../result
	cp sqlite3.h sqlite3ext.h ../result/include
}

origin=$suite
if [ -n "$archive" ]; then
	[ -f "$archive" ] || die_without_source "there is no file $archive"
	archive=$(realpath -s "$archive")
	origin=$(sha256sum <"$archive")
fi
mkdir -p "${dir%/*}"
exec 9<"${dir%/*}"
flock 9 # The fetch of a script that was killed may still be running.
[[ ! -f $dir/origin || (-n $archive && $(<"$dir/origin") != "$origin") ]] || exit 0

rm -rf "$work"
mkdir "$work"
cd "$work"
if [ -n "$archive" ]; then
	unpack_archive
else
	unpack_package
fi
generate
say "$origin" >"$work/result/origin"
# An interrupted run leaves no incomplete DIRECTORY.
[ ! -e "$dir" ] || mv "$dir" "$work/former"
mv "$work/result" "$dir"
rm -rf "$work"
