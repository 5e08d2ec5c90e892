# shellcheck shell=sh
# check-system.sh - stops on a system that cannot run Grizzly, before anything is installed, and otherwise continues the
# calling script in bash. The scripts that a new user runs start in /bin/sh and source this file first, because Alpine
# has no bash and macOS has an old one.

# Prints a line for each unmet requirement.
unmet_requirements() {
	if [ "$(uname -s)" != Linux ]; then
		echo "  Linux is needed; found: $(uname -s)"
	elif command -v getconf >/dev/null; then
		libc=$(getconf GNU_LIBC_VERSION 2>/dev/null) || libc=
		case $libc in
		'' | 'glibc 2.'[0-2][0-9] | 'glibc 2.3'[0-5])
			echo "  glibc 2.36 or later is needed; found: ${libc:-another C library, such as musl}"
			;;
		esac
	fi
	# shellcheck disable=SC2016 # bash expands it
	version=${BASH_VERSION:-$(bash -c 'echo "$BASH_VERSION"' 2>/dev/null)}
	case $version in
	'' | [0-3].* | 4.[0-3].*) echo "  bash 4.4 or later is needed; found: ${version:-none}" ;;
	esac
}

unmet=$(unmet_requirements)
if [ -n "$unmet" ]; then
	printf '%s: Grizzly cannot be built on this system:\n%s\n' "${0##*/}" "$unmet" >&2
	cat "$(dirname "$0")/container.txt" >&2
	exit 1
fi
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@"
# shellcheck disable=SC3040 # this is bash, perhaps under the name sh
set +o posix
