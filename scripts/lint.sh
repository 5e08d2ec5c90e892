#!/usr/bin/env bash
# lint.sh - runs clang-format, cppcheck, shellcheck, flake8, mypy, checkstyle and javac over the files that are newer
# than this check, and checks that Debian's GCC accepts the sources with compile_flags.txt.
# The last line is "N passed, N failed" (tools). Exit codes: 0 nothing was found, 1 something was.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

cppcheck_commits=
case ${1:-} in
'') ;;
--gate) cppcheck_commits=100 ;;
--help | -h)
	say "Usage: scripts/lint.sh [--gate]"
	say "Runs clang-format, cppcheck, shellcheck, flake8, mypy, checkstyle and javac, and installs those that are missing."
	say "With --gate, cppcheck omits the files that the last 100 commits have not changed."
	exit 0
	;;
*) usage_error "unknown option: $1" ;;
esac

last_unchecked=b312b91 # the files of this commit are not checked
passed=0
failed=0
checks=() # names by process id

# checked_files PATHSPEC…: the files that were added after $last_unchecked. A file that moves keeps its status.
checked_files() {
	{
		git log --reverse --format= --name-status --find-renames=30% "$last_unchecked..HEAD"
		git diff --name-status --find-renames=30% HEAD
	} | awk '$1 == "A" || ($1 ~ /^R/ && $2 in added) { added[$NF] } END { for (f in added) print f }' |
		grep -Fxf - <(git ls-files -- "$@")
}

# cppcheck_pathspecs: in one line. cppcheck takes minutes for all files, and a changed header selects its own module.
cppcheck_pathspecs() {
	local changed=
	if [ -n "$cppcheck_commits" ] && git cat-file -e "HEAD~$cppcheck_commits" 2>/dev/null; then
		changed=$(git diff --name-only "HEAD~$cppcheck_commits" -- '*.[ch]' | sed 's/h$/c/' | tr '\n' ' ')
	fi
	say "${changed:-*.c}"
}

# start NAME COMMAND…: runs one check in the background, because most tools use only one core.
start() {
	PATH=/usr/bin:$PATH "${@:2}" &
	checks[$!]=$1
}

# compile_flags.txt must have the build's dialect, macros and warnings, and must find every header once SQLite is fetched.
# Debian's own GCC then reads the sources: a first start uses that one, while the tests may have a newer one.
check_compile_flags() {
	local flags='(^|[" ])\K(-std=\w+|-D\w+|-W(?!error)[a-z-]+(?![\w,]))'
	diff <(grep -ohP "$flags" configure.ac Makefile.am - <<<-DHAVE_CONFIG_H | sort -u) \
		<(grep -oP "$flags" compile_flags.txt | sort) &&
		git grep -h '^#include <' -- '*.c' | sort -u |
		gcc @compile_flags.txt -DPCRE2_CODE_UNIT_WIDTH=8 -E - >/dev/null &&
		{ git ls-files -- '*.c' ':!tests' && git ls-files -- 'tests/unit/*.c'; } |
		xargs gcc @compile_flags.txt -fsyntax-only
}

# Debian's jars name optional ones that may be missing, so javac does not warn about the class path.
check_java_warnings() (
	jars=$(awk '!/^#/ { for (i = 2; i <= NF; i++) printf "/usr/share/java/%s.jar:", $i }' tests/support/java-libraries.txt)
	classes=$(mktemp -d)
	trap 'rm -rf "$classes"' EXIT
	git ls-files -- '*.java' |
		xargs javac --release 17 -encoding UTF-8 -proc:none -Xlint:all,-path -Werror -cp "$jars$classes" -d "$classes"
)

# check 'PATHSPEC…' PROGRAM OPTIONS…: PROGRAM is also the name of its Debian package.
check() {
	local patterns files
	read -r -a patterns <<<"$1"
	shift
	mapfile -t files < <(checked_files "${patterns[@]}")
	[ "${#files[@]}" -gt 0 ] || return 0
	install_packages "$1"
	start "$1" "$@" "${files[@]}"
}

cd "$top_dir"
install_packages "${build_packages[@]}"
if git cat-file -e "$last_unchecked" 2>/dev/null; then
	if [[ $(cat /etc/debian_version 2>/dev/null) == 12* ]]; then
		check '*.c *.h' clang-format --dry-run --Werror
		check "$(cppcheck_pathspecs)" cppcheck -j 2 --quiet --error-exitcode=1 --enable=warning,portability \
			--inline-suppr -D__GNUC__ -I . --include="/usr/include/$(gcc -print-multiarch)/sys/queue.h"
		check '*.java' checkstyle -c clients/java/checkstyle.xml
		install_java_libraries
		start javac check_java_warnings
	else
		say "SKIP clang-format, cppcheck, checkstyle, javac: the sources follow Debian 12's versions"
	fi
	check '*.sh *.bash' shellcheck --external-sources
	check '*.py' flake8
	check '*.py :!tests' mypy --strict
	[ -d build-plain/sqlite ] || scripts/sqlite/fetch.sh "$(own_build_dir)/sqlite"
	start compile_flags.txt check_compile_flags
else
	say "SKIP lint: it needs the git history"
fi
for pid in "${!checks[@]}"; do
	if wait "$pid"; then
		passed=$((passed + 1))
	else
		say "FAIL ${checks[pid]}; repeat with: scripts/lint.sh"
		failed=$((failed + 1))
	fi
done
say "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
