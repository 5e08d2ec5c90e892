# shellcheck shell=bash
# lib.sh - what the scripts share: Debian packages, out-of-tree builds, and reading the supervisor's answers.
#
# Sourced, never run. The caller has set -euo pipefail. Every function prints errors on stderr and ends the script with
# exit 1 through die(); nothing is installed, configured or compiled that is there already.
# GRIZZLY_BUILD_DIR names a build to use as it is, instead of building in <top>/build.

unset CDPATH # With it, cd prints the directory, and may choose another one.
top_dir=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
sqlite_option=
build_packages=(build-essential autoconf automake pkg-config libevent-dev libnng-dev libcjson-dev
	libcurl4-openssl-dev libedit-dev libpcre2-dev libxxhash-dev libssl-dev zlib1g-dev libisal-dev libcunit1-dev curl
	openssl libexpat1-dev librdkafka-dev tzdata)
# shellcheck disable=SC2034 # run-tests.sh and bench.sh install them, to build the last release
last_release_packages=(libsqlite3-dev)
# shellcheck disable=SC2034 # build-site.sh and run-tests.sh install them
site_packages=(mkdocs mkdocs-material graphviz mscgen fonts-liberation)

say() {
	printf '%s\n' "$*"
}

# say_minutes START WHAT: the time since SECONDS was START.
say_minutes() {
	local tenths=$(((SECONDS - $1 + 3) / 6))
	printf '%3d.%d min  %s\n' "$((tenths / 10))" "$((tenths % 10))" "$2"
}

die() {
	printf '%s: %s\n' "$(basename "$0")" "$*" >&2
	exit 1
}

# die_unsupported TEXT: for what this system lacks.
die_unsupported() {
	die "$*"$'\n'"$(cat "$top_dir/scripts/container.txt")"
}

usage_error() {
	printf '%s: %s\nTry --help.\n' "$(basename "$0")" "$*" >&2
	exit 2
}

# take_value OPTION ARGUMENTS-LEFT: an option that needs a value has one.
take_value() {
	if [ "$2" -lt 2 ]; then
		usage_error "$1 needs a value"
	fi
}

# whole_number OPTION VALUE LOWEST HIGHEST
whole_number() {
	case $2 in
	'' | *[!0-9]*) usage_error "$1: \"$2\" is not a number" ;;
	esac
	if [ "${#2}" -gt 5 ] || [ "$((10#$2))" -lt "$3" ] || [ "$((10#$2))" -gt "$4" ]; then
		usage_error "$1: $2 is not within $3..$4"
	fi
}

package_installed() {
	case $(dpkg-query -W -f='${db:Status-Status}' "$1" 2>/dev/null || true) in
	installed) return 0 ;;
	esac
	return 1
}

# run_as_root COMMAND…: directly as root, else through sudo; 1 when there is neither.
run_as_root() {
	if [ "$(id -u)" -eq 0 ]; then
		"$@"
	elif command -v sudo >/dev/null 2>&1; then
		sudo -- "$@"
	else
		return 1
	fi
}

# apt_get ARGUMENT…: as root. Scripts that run at the same time take turns, because apt-get fails on its own lock.
apt_get() {
	run_as_root flock --close /var/lib/apt env DEBIAN_FRONTEND=noninteractive apt-get "$@"
}

# install_packages PACKAGE…: installs those that are missing, all in one go. On other systems than Debian and its
# derivatives, build() and configure name what is missing.
install_packages() {
	local missing=() package log
	command -v dpkg-query >/dev/null && command -v apt-get >/dev/null || return 0
	for package in "$@"; do
		package_installed "$package" || missing+=("$package")
	done
	[ "${#missing[@]}" -gt 0 ] || return 0
	if [ "$(id -u)" -ne 0 ] && ! command -v sudo >/dev/null 2>&1; then
		die_unsupported "packages are missing, and there is no sudo: as root, run apt-get install ${missing[*]}"
	fi
	say "installing ${missing[*]}"
	log=$(mktemp)
	if ! apt_get update -qq >"$log" 2>&1 ||
		! apt_get install -y -qq --no-install-recommends "${missing[@]}" >>"$log" 2>&1; then
		tail -n 20 "$log" >&2
		rm -f "$log"
		die_unsupported "apt-get could not install ${missing[*]}"
	fi
	rm -f "$log"
}

# fetch_program PATH DIRECTORY PACKAGE…: extracts one program from the first of these Debian packages that exists into
# DIRECTORY, unless the program is there already. The package is not installed, so no service of it starts.
fetch_program() {
	local path=$1 dir=$2 program=${1##*/} log
	shift 2
	if [ -x "$dir/$program" ] || command -v "$program" >/dev/null 2>&1; then
		return 0
	fi
	if ! command -v apt-get >/dev/null 2>&1; then
		say "this is not Debian: going on without $program"
		return 0
	fi
	say "fetching $program"
	rm -rf "$dir/fetched"
	mkdir -p "$dir/fetched"
	log=$dir/fetch.log
	# A machine without package lists gets them first.
	if ! (cd "$dir/fetched" && { download_any "$@" || { apt_get update -q && download_any "$@"; }; }) >"$log" 2>&1 ||
		! dpkg-deb --fsys-tarfile "$dir"/fetched/*.deb 2>>"$log" | tar -xf - -C "$dir/fetched" "./$path" 2>>"$log" ||
		! mv "$dir/fetched/$path" "$dir/$program" 2>>"$log"; then
		tail -n 3 "$log" >&2
		say "could not fetch $program ($log): going on without it"
	fi
	rm -rf "$dir/fetched"
}

# fetch_server NAME DIRECTORY: the same for usr/sbin/NAME of the package NAME, and installs the libraries that it lacks.
fetch_server() {
	local libraries
	fetch_program "usr/sbin/$1" "$2" "$1"
	[[ -x $2/$1 && $(ldd "$2/$1") == *'not found'* ]] || return 0
	mapfile -t libraries < <(LC_ALL=C apt-cache depends "$1" | awk '$1 == "Depends:" && $2 ~ /^lib/ { print $2 }')
	if ! (install_packages "${libraries[@]}") || [[ $(ldd "$2/$1") == *'not found'* ]]; then
		rm "$2/$1"
		say "$1 lacks libraries: going on without it"
	fi
}

# Unpacks Debian's PostgreSQL server and client into the current directory, and installs their libraries, except for the
# large one of the JIT compiler.
unpack_postgresql() {
	local server package libraries
	server=$(apt-cache depends postgresql | grep -m 1 -oE 'postgresql-[0-9]+') || return 1
	for package in "$server" "${server/-/-client-}"; do
		apt-get download -q "$package" && dpkg-deb --extract "$package"_*.deb . || return 1
		mapfile -t libraries < <(LC_ALL=C apt-cache depends "$package" |
			awk '$1 == "Depends:" && $2 ~ /^(lib|tzdata)/ && $2 !~ /llvm/ { print $2 }')
		install_packages "${libraries[@]}"
	done
}

# fetch_postgresql DIRECTORY: puts PostgreSQL into DIRECTORY/postgresql. It is not installed, so no service starts.
fetch_postgresql() {
	local dir=$1
	[ ! -d "$dir/postgresql" ] || return 0
	if ! command -v apt-get >/dev/null 2>&1; then
		say "this is not Debian: going on without PostgreSQL"
		return 0
	fi
	say "fetching PostgreSQL"
	rm -rf "$dir/fetched"
	mkdir -p "$dir/fetched"
	if ! (cd "$dir/fetched" && { unpack_postgresql || { apt_get update -q && unpack_postgresql; }; } &&
		mv usr ../postgresql) >"$dir/fetch.log" 2>&1; then
		tail -n 3 "$dir/fetch.log" >&2
		say "could not fetch PostgreSQL ($dir/fetch.log): going on without it"
	fi
	rm -rf "$dir/fetched"
}

# fetch_conda PROGRAM DIRECTORY PACKAGE: links DIRECTORY/PROGRAM to the program of a conda-forge package, which is
# installed below DIRECTORY, unless the program is there already. This is for test tools that Debian does not have.
# A fourth argument names another folder of the package than bin.
fetch_conda() {
	local program=$1 dir=$2 package=$3 folder=${4:-bin}
	if [ -e "$dir/$program" ] || command -v "$program" >/dev/null 2>&1; then
		return 0
	fi
	if ! command -v micromamba >/dev/null 2>&1; then
		say "there is no micromamba: going on without $program"
		return 0
	fi
	say "fetching $program"
	rm -rf "$dir/conda/$package"
	mkdir -p "$dir/conda"
	if micromamba create -y -q -p "$dir/conda/$package" -c conda-forge "$package" >"$dir/fetch.log" 2>&1; then
		ln -sf "conda/$package/$folder/$program" "$dir/$program"
	else
		tail -n 3 "$dir/fetch.log" >&2
		say "could not fetch $program ($dir/fetch.log): going on without it"
	fi
}

# fetch_python DIRECTORY [NAME]: installs Python with the packages of tests/clients/NAME-packages.txt in
# DIRECTORY/conda/NAME, unless that list is installed there already. Debian 12's Django and SQLAlchemy are too old.
fetch_python() {
	local name=${2:-python}
	local prefix=$1/conda/$name list=$top_dir/tests/clients/$name-packages.txt log=$1/fetch.log
	local override=GRIZZLY_TESTS_${name^^}
	if [ -n "${!override:-}" ] || cmp -s "$list" "$prefix/.installed"; then
		return 0
	fi
	if ! command -v micromamba >/dev/null 2>&1; then
		say "there is no micromamba: going on without the packages of ${list##*/}"
		return 0
	fi
	say "fetching the packages of ${list##*/}"
	rm -rf "$prefix"
	mkdir -p "$1/conda"
	if micromamba create -y -q -p "$prefix" -c conda-forge --file "$list" >"$log" 2>&1; then
		cp "$list" "$prefix/.installed"
	else
		tail -n 3 "$log" >&2
		rm -rf "$prefix"
		say "could not fetch the packages of ${list##*/} ($log): going on without them"
	fi
}

# download_any PACKAGE…: the first of them that there is, into the current directory.
download_any() {
	local package
	for package in "$@"; do
		! apt-get download -q "$package" || return 0
	done
	return 1
}

# quoted TEXT: TEXT as one word of a shell.
quoted() {
	printf "'%s'" "${1//\'/\'\\\'\'}"
}

# shell_word TEXT: the same, without quotes where it needs none.
shell_word() {
	case $1 in
	'' | *[!A-Za-z0-9_./:=@%+,-]*) quoted "$1" ;;
	*) printf '%s' "$1" ;;
	esac
}

# check_place DIRECTORY: autoconf and make cannot build in every directory; said before anything is installed.
check_place() {
	case $1 in
	*[\"\#\$\&\'\`\\[:space:]]*)
		die "Grizzly cannot be built in \"$1\": configure and make accept no spaces and quotes in a path." \
			"Move the sources, or name a finished build with GRIZZLY_BUILD_DIR"
		;;
	esac
}

# require_programs NAME…
require_programs() {
	local name missing=()
	for name in "$@"; do
		command -v "$name" >/dev/null || missing+=("$name")
	done
	[ "${#missing[@]}" -eq 0 ] || die_unsupported "install these programs first: ${missing[*]}"
}

# ensure_jdk: installs Debian's JDK, unless another one is in the PATH.
ensure_jdk() {
	command -v javac >/dev/null || install_packages default-jdk-headless
	command -v javac >/dev/null || die "javac is missing: install JDK 17 or later, such as Debian's default-jdk-headless"
}

# install_java_libraries: a JDK and the libraries that the Java tests use.
install_java_libraries() {
	local packages
	mapfile -t packages < <(awk '!/^#/ { print $1 }' "$top_dir/tests/support/java-libraries.txt")
	command -v javac >/dev/null || packages+=(default-jdk-headless)
	install_packages "${packages[@]}"
}

# die_with_log LOG WHAT
die_with_log() {
	tail -n 40 "$1" | sed '/^checking /d' >&2
	die "$2 failed; the whole output is in $1"
}

# run_logged LOG WHAT COMMAND…: quiet unless it fails, then the end of its output is shown.
run_logged() {
	"${@:3}" >"$1" 2>&1 || die_with_log "$1" "$2"
}

# Prints the available memory and the limits of this process's cgroups, in bytes.
memory_limits() {
	local group
	awk '$1 == "MemAvailable:" { printf "%.0f\n", $2 * 1024 }' /proc/meminfo
	group=$(sed -n 's/^0:://p' /proc/self/cgroup)
	cat /sys/fs/cgroup/{memory.max,"$group/memory.max",memory/memory.limit_in_bytes} || true # each may be absent
}

# The number of compilers to run at once: one for each core, if each can have 256 MiB.
build_jobs() {
	memory_limits 2>/dev/null | awk -v jobs="$(nproc)" '
		/^[0-9]+$/ && $1 / 2^28 < jobs { jobs = int($1 / 2^28) }
		END { print (jobs < 1 ? 1 : jobs) }'
}

# show_progress TOTAL: shows the steps of SQLite's build, and counts the compiler's runs; TOTAL is 0 if unknown. A
# terminal gets one line that is rewritten; a log gets a line every 100 files or 10 seconds.
show_progress() {
	local total=$1 line count=0 text shown=$SECONDS
	while IFS= read -r line; do
		if [[ $line == 'SQLite: '* ]]; then
			[ ! -t 1 ] || printf '\r\033[K'
			say "$line"
		fi
		[[ $line == '  CC  '* || $line == *' -c -o '* ]] || continue
		text="compiling file $((++count))"
		((count > total)) || text+=" of $total ($((100 * count / total))%)"
		if [ -t 1 ]; then
			printf '\r%s\033[K' "$text"
		elif ((count == 1 || count == total || count % 100 == 0 || SECONDS - shown >= 10)); then
			say "$text"
			shown=$SECONDS
		fi
	done
	[[ $count -eq 0 || ! -t 1 ]] || say
}

# run_make LOG ARGUMENT…: runs make in the directory of LOG, in parallel, and shows the progress.
run_make() {
	local log=$1 total
	shift
	# This may run configure, and so fetch SQLite. The dry run would do that too, but silently.
	make -C "${log%/*}" Makefile 2>&1 | tee "$log" | show_progress 0 || die_with_log "$log" configure
	total=$(make -C "${log%/*}" -n "$@" 2>/dev/null | grep -c -e ' -c -o ') || true # the real run reports errors
	make -C "${log%/*}" -j"$(build_jobs)" "$@" 2>&1 | tee "$log" | show_progress "$total" || die_with_log "$log" make
}

# take_sqlite OPTION PATH: the builds of this script use the SQLite that --with-sqlite or --sqlite-source names. A build
# keeps it until another one is named.
take_sqlite() {
	local file=$2
	[ "$1" != --with-sqlite ] || file=$2/include/sqlite3.h
	[ -f "$file" ] || usage_error "$1: there is no $file"
	[[ $file != *.zip ]] || build_packages+=(unzip)
	sqlite_option=$1=$(realpath -s "$2")
}

# run_configure DIRECTORY OPTION…
run_configure() {
	say "configure ${*:2} ($1)"
	(cd "$1" && "$top_dir/configure" "${@:2}") 2>&1 | tee "$1/configure.log" | show_progress 0 ||
		die_with_log "$1/configure.log" configure
}

# configured_sources DIRECTORY: where the sources were when that build was configured; nothing if it is not.
configured_sources() {
	[[ ! -f $1/Makefile || ! -x $1/config.status ]] || sed -n 's/^abs_top_srcdir = //p' "$1/Makefile"
}

# follow_sources DIRECTORY: configures a build again if the checkout was renamed or copied. It keeps its options and
# its objects.
follow_sources() {
	local old
	old=$(configured_sources "$1")
	[[ -n $old && ! $old -ef $top_dir ]] || return 0
	find "$1" -maxdepth 1 -name '*.a' -delete # The programs are then linked again, with the new run path.
	eval "run_configure \"\$1\" $("$1/config.status" --config)"
	# shellcheck disable=SC2016 # perl expands them
	OLD=$old/ NEW=$top_dir/ find "$1" -name '*.Po' -exec perl -pi -e 's/(?<!\S)\Q$ENV{OLD}/$ENV{NEW}/g' {} +
}

# copy_objects FROM TO: starts the new build TO with the objects of FROM, if start-cluster.sh has built that with its
# default options. make compiles again what has changed since.
copy_objects() {
	[[ ! -e $2 && -z $sqlite_option && $(configured_sources "$1") -ef $top_dir ]] || return 0
	[ "$1/Makefile" -nt "$top_dir/configure.ac" ] || return 0 # Otherwise they may be for another SQLite.
	[ "$("$1/config.status" --config | tr -d "'")" = 'CFLAGS=-O2 -g1' ] || return 0
	mkdir "$2"
	(cd "$1" && find . \( -path ./tests -o -path './beside-*' -o -path './sqlite*' \) -prune -o \
		\( -name '*.o' -o -name '*.Po' -o -name .dirstamp -o -path ./config.h \) -exec cp -p --parents -t "$2" {} +)
}

# copy_sqlite [--source] TO FROM…: a new build TO gets the SQLite of the first of these builds that has one. With
# --source, TO compiles it itself.
copy_sqlite() {
	local from unwanted=()
	if [ "$1" = --source ]; then
		shift
		unwanted=("$1/sqlite.new/lib")
	fi
	for from in "${@:2}"; do
		[[ ! -e $1/Makefile && ! -e $1/sqlite && -d $from/sqlite ]] || continue
		rm -rf "$1/sqlite.new"
		mkdir -p "$1"
		cp -a "$from/sqlite" "$1/sqlite.new"
		rm -rf "${unwanted[@]}"
		mv "$1/sqlite.new" "$1/sqlite"
	done
}

# build DIRECTORY TARGETS [CONFIGURE-OPTIONS…]: TARGETS is one string of make targets ("" for the default one).
build() {
	local dir=$1 targets=$2 words=()
	shift 2
	check_place "$top_dir"
	check_place "$dir"
	read -r -a words <<<"$targets"
	if [ -f "$top_dir/config.status" ] && [ "$dir" != "$top_dir" ]; then
		die "somebody ran ./configure in $top_dir, so nothing can be built in $dir: run make distclean there first"
	fi
	mkdir -p "$dir"
	if [[ ! -x $top_dir/configure || ! -f $top_dir/Makefile.in || ! -d $top_dir/build-aux ]]; then
		require_programs autoconf autoreconf automake make
		say "autoreconf"
		(cd "$top_dir" && run_logged "$dir/autoreconf.log" autoreconf autoreconf -fi)
	fi
	require_programs make
	follow_sources "$dir"
	if [[ -n $sqlite_option || ! -f $dir/Makefile || ! -x $dir/config.status ]]; then
		run_configure "$dir" "$@" ${sqlite_option:+"$sqlite_option"}
	fi
	say "make -j$(build_jobs) ${targets:-all} ($dir)"
	run_make "$dir/make.log" "${words[@]}"
}

# The files of this source tree, each ended by a NUL: neither what git ignores nor what was built.
source_files() {
	local git=(git -C "$top_dir" -c "safe.directory=*")
	if "${git[@]}" rev-parse >/dev/null 2>&1; then
		comm -z -23 <("${git[@]}" ls-files -coz --exclude-standard | sort -zu) <("${git[@]}" ls-files -dz | sort -zu)
	else
		(cd "$top_dir" && find . \( -path './build*' -o -path ./data \) -prune -o -type f -print0)
	fi
}

# copy_tree DIRECTORY: there is this source tree afterwards, and what was built from the one before.
copy_tree() {
	local dir=$1 name
	rm -rf "$dir.new"
	mkdir -p "$dir.new"
	source_files | tar -C "$top_dir" --null -T - -cf - | tar -C "$dir.new" --no-same-owner -xf -
	for name in "$dir"/build-* "$dir"/{autom4te.cache,aclocal.m4,config.h.in,configure,Makefile.in}; do
		[ ! -e "$name" ] || mv -t "$dir.new" "$name"
	done
	rm -rf "$dir"
	mv "$dir.new" "$dir"
}

# Where the programs are built that people use: among the sources, when somebody called ./configure there.
own_build_dir() {
	if [ -f "$top_dir/config.status" ]; then
		printf '%s' "$top_dir"
	else
		printf '%s' "$top_dir/build"
	fi
}

# Sets programs_dir to where grizzly-supervisor is, building it first unless GRIZZLY_BUILD_DIR names a finished build.
# The arguments are options of configure, for the first build.
ensure_programs() {
	if [ -n "${GRIZZLY_BUILD_DIR:-}" ]; then
		programs_dir=$(cd "$GRIZZLY_BUILD_DIR" && pwd)
		[ -x "$programs_dir/grizzly-supervisor" ] || die "no grizzly-supervisor in GRIZZLY_BUILD_DIR, $programs_dir"
		return 0
	fi
	check_place "$top_dir"
	install_packages "${build_packages[@]}"
	programs_dir=$(own_build_dir)
	build "$programs_dir" "" "$@"
}

# partition_dirs DIRECTORY: the names of the data directories partition2, partition3, … in it.
partition_dirs() {
	local dir
	for dir in "$1"/partition{[2-9],[1-9][0-9],1[0-9][0-9]}/cluster.json; do
		[ ! -f "$dir" ] || basename "$(dirname "$dir")"
	done
}

# Like ensure_programs, but only looks: 1 when nothing has been built.
find_programs() {
	programs_dir=${GRIZZLY_BUILD_DIR:-$(own_build_dir)}
	[ -x "$programs_dir/grizzly-supervisor" ]
}

# json_text KEY: the first string value of that key in the JSON on stdin.
json_text() {
	sed -n 's/.*"'"$1"'"[[:space:]]*:[[:space:]]*"\([^"]*\)".*/\1/p' | head -n 1
}
