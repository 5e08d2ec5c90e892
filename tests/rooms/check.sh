#!/bin/sh
# check.sh - that rooms include each other in one direction only, and that each header compiles alone.
# `make check` sets srcdir, and COMPILE to the compiler with its flags.
set -eu
cd "${srcdir:-.}"

# A room, and the rooms that its files may include, besides itself and common/base. Each room stands below those that it
# names. A line about a single file adds to those of its room.
rooms='
common/base
common/auth
common/wal
common/wire            common/auth common/wal
common/store           common/wal
common/archive         common/store common/wal
common/client          common/auth
common/query           common/auth
common/rows            common/query
common/stream          common/query common/rows common/store
common/federation      common/client common/query common/rows
common/http            common/auth common/query
replica                common/query common/store common/wal common/wire
master                 common/federation common/query common/store common/stream common/wal common/wire
gateway                common/client common/federation common/http common/query common/rows common/store common/wire
gateway                common/stream master replica
gateway/dialects       common/auth common/http common/query common/rows gateway master
console                common/http common/query common/wire
node                   console
node                   common/archive common/auth common/client common/http common/query common/store common/wal common/wire
node                   gateway gateway/dialects master replica
supervisor/cluster     common/wal common/wire
supervisor/etcd        common/client common/query supervisor/cluster
supervisor/daemon      supervisor/etcd
supervisor/daemon      common/auth common/http common/query common/store common/wal common/wire supervisor/cluster
supervisor/daemon      console
supervisor/commands    common/archive common/auth common/client common/store common/wal common/wire
supervisor/commands    common/query supervisor/cluster supervisor/daemon supervisor/etcd
shell/base             common/query
shell/client           common/client common/query common/rows shell/base
shell/output           common/query shell/base
shell/transfer         shell/client
shell/import/read      common/query shell/base shell/transfer
shell/import/types     common/query shell/base shell/import/read
shell/import/load      common/query shell/import/read shell/import/types shell/transfer
shell/import           common/query shell/base shell/client shell/import/load shell/import/read shell/import/types shell/transfer
shell/export           common/query shell/base shell/client shell/import/read shell/output shell/transfer
shell/main.c           shell/export shell/import
shell/session          common/query shell/base shell/client shell/export shell/output
shell/prompt           shell/base shell/client shell/output shell/session
shell                  shell/prompt shell/session
supervisor/main.c      supervisor/commands
master/main.c          node
replica/main.c         node
common/base/planted.h  tests/sim
'
# The core decides and does nothing: of the system it may include only what can do no I/O and knows no time.
core=supervisor/cluster
core_system='assert.h inttypes.h limits.h signal.h stdarg.h stdbool.h stddef.h stdint.h stdio.h stdlib.h string.h'

sources=$(find common master replica gateway node supervisor shell console -name '*.[ch]')

# shellcheck disable=SC2086 # words: names of files, without spaces
grep '^#include' $sources | awk -F '["<>]' -v rooms="$rooms" -v core="$core" -v core_system="$core_system" '
	function room_of(path) {
		sub(/\/[^\/]*$/, "", path)
		return path
	}
	function complain(text) {
		print text
		bad = 1
	}
	BEGIN {
		count = split(rooms, lines, "\n")
		for (i = 1; i <= count; i++) {
			words = split(lines[i], word, " ")
			for (w = 2; w <= words; w++) {
				allowed[word[1], word[w]] = 1
				if (!(word[w] in known) && word[1] !~ /\./)
					complain("the list is out of order: " word[1] " may include " word[w] ", which stands below it")
			}
			known[word[1]] = 1
		}
		split(core_system, word, " ")
		for (w in word)
			harmless[word[w]] = 1
	}
	{
		file = $1
		sub(/:.*/, "", file)
		from = room_of(file)
		to = room_of($2)
	}
	from == core && /</ && !($2 in harmless) {
		complain(file " includes " $2 ": the core does no I/O")
	}
	/"/ && to != from && to != "common/base" && $2 != "config.h" && !((from, to) in allowed) && !((file, to) in allowed) {
		complain(file " includes " $2 ": " from " may not know " to " (tests/rooms/check.sh)")
	}
	{
		used[file, to] = 1
	}
	END {
		for (pair in allowed) {
			split(pair, part, SUBSEP)
			if (part[1] ~ /\./ && !(pair in used))
				complain(part[1] " does not include " part[2] " any more: take that out of the list")
		}
		exit bad
	}'

# A header that its own .c includes first has been compiled alone already.
for header in $sources; do
	case $header in
	*.h) [ "$(sed -n '/^#include/{p;q;}' "${header%.h}.c" 2>/dev/null)" = "#include \"$header\"" ] || set -- "$@" "$header" ;;
	esac
done
if [ -n "${COMPILE:-}" ]; then
	# shellcheck disable=SC2086 # words: the compiler and its flags
	$COMPILE -I. -fsyntax-only -x c "$@"
fi
