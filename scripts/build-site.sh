#!/usr/bin/env bash
# build-site.sh - the manual as a searchable web site; `make site` calls it.
# Exit codes: 0 built, 1 failed, 2 bad options.
set -euo pipefail
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

out=$top_dir/build/site

print_help() {
	cat <<-END
	Usage: scripts/build-site.sh [--out DIR]

	Installs missing packages, and builds the manual as a web site. A broken link or anchor fails the build.

	  --out DIR  where the site goes (build/site); an earlier site there is replaced
	END
}

while [ $# -gt 0 ]; do
	case $1 in
	--out)
		take_value "$1" $#
		out=$(realpath -m -- "$2")
		shift 2
		;;
	--help | -h)
		print_help
		exit 0
		;;
	*) usage_error "unknown option: $1" ;;
	esac
done

# MkDocs empties the directory, except for hidden files such as this mark.
mark=$out/.grizzly-site
mkdir -p "$out"
[[ -e $mark || -z $(ls -A "$out") ]] || die "$out has other files than an earlier site"
touch "$mark"

install_packages "${site_packages[@]}"
export PATH=/usr/bin:$PATH PYTHONDONTWRITEBYTECODE=1 # A virtual environment's MkDocs may lack the theme.
require_programs mkdocs dot mscgen
mkdocs build --strict --config-file "$top_dir/scripts/site/mkdocs.yml" --site-dir "$out"
say "The search needs a web server: python3 -m http.server --bind 127.0.0.1 --directory $(shell_word "$out")"
