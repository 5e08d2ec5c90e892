#!/bin/sh
# shellcheck shell=bash
# build-jdbc.sh - builds the JDBC driver. Exit codes: 0 built, 1 failed, 2 bad options.
# shellcheck source=scripts/check-system.sh
. "$(dirname "$0")/check-system.sh"
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

out=$top_dir/build
while [ $# -gt 0 ]; do
	case $1 in
	--out)
		take_value "$1" $#
		out=$2
		shift 2
		;;
	--help | -h)
		say "Usage: scripts/build-jdbc.sh [--out DIR]"
		say "Builds grizzly-jdbc.jar in DIR (build/). It installs Debian's JDK if there is none."
		exit 0
		;;
	*) usage_error "unknown option: $1" ;;
	esac
done

ensure_jdk
mkdir -p "$out"
work=$(mktemp -d "$out/jdbc.XXXXXX")
trap 'rm -rf "$work"' EXIT

# clients/java/pom.xml builds the same jar.
mapfile -t sources < <(find "$top_dir/clients/java/src/main/java" -name '*.java')
javac --release 17 -encoding UTF-8 -g -Xlint:all -d "$work/classes" "${sources[@]}" ||
	die "javac failed; the driver needs JDK 17 or later"
install -D -m 644 "$top_dir/LICENSE" "$work/classes/META-INF/LICENSE"
cat >"$work/manifest" <<-END
	Automatic-Module-Name: org.grizzlydb.jdbc
	Implementation-Title: Grizzly JDBC driver
	Implementation-Version: $(sed -n 's/^AC_INIT(.*\[\(.*\)\])$/\1/p' "$top_dir/configure.ac")
END
jar --create --file "$work/new.jar" --manifest "$work/manifest" -C "$work/classes" . \
	-C "$top_dir/clients/java/src/main/resources" META-INF/services
mv "$work/new.jar" "$out/grizzly-jdbc.jar"
say "built $(realpath "$out/grizzly-jdbc.jar")"
