# shellcheck shell=bash
# Completion of grizzly for bash. The options are taken from its --help.

_grizzly() {
	local word=$2 previous=$3 subcommand=() choices typed
	for typed in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
		case $typed in
		import | export | dump) subcommand=("$typed") ;;
		esac
	done
	case $previous,$word in
	--consistency,*) choices='linearizable session stale' ;;
	--format,*) choices='csv tsv json jsonl sql sqlite' ;;
	-f,* | -o,* | --*-file,* | --data-dir,*) return ;;
	*,-*) choices=$("$1" "${subcommand[@]}" --help 2>/dev/null | grep -oE -- '--[a-z][a-z-]+' | sort -u) ;;
	*) [ ${#subcommand[@]} -gt 0 ] || choices='import export dump' ;;
	esac
	mapfile -t COMPREPLY < <(compgen -W "$choices" -- "$word")
}

complete -o default -F _grizzly grizzly
