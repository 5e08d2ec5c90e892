#!/bin/sh
# check.sh - checks that folders include each other in one direction only, that nothing bypasses the shared helpers,
# and that each header compiles alone.
# `make check` sets srcdir, and COMPILE to the compiler with its flags.
set -eu
cd "${srcdir:-.}"

# Each line names a folder, then the folders that its files may include. A file may always include its own folder, and
# the first five folders of the list, up to its own. A folder must be listed after those that it names, so there is no
# cycle. A line that begins with a file makes an exception for that file.
folders='
common/base
common/json
common/file                    common/json
common/config                  common/json common/file
common/auth
common/sql
common/sql/plain               common/sql
common/api                     common/auth common/sql
common/wal
common/store                   common/wal
common/store/adoption          common/store
common/http                    common/auth common/sql common/api
common/client                  common/auth common/api common/http
common/bucket                  common/client
common/archive                 common/auth common/wal common/store common/bucket
common/feed                    common/auth common/sql common/api
common/partition               common/auth common/sql common/api common/feed
common/zone
common/wire                    common/auth common/wal
engine/probe                   common/sql common/api
engine/query/functions         common/sql common/api common/zone
common/wire                    common/auth common/wal
engine/probe                   common/sql common/api
engine/query                   common/auth common/sql common/api common/feed engine/query/functions
engine/query                   common/partition common/sql/plain
engine/query/adoption          common/sql common/store common/store/adoption engine/query engine/query/functions
engine/query/diagnostics       common/sql common/api engine/query
engine/query/dump              common/sql common/api common/partition engine/query
engine/query/index_check       common/sql common/store engine/query
engine/rows                    common/sql common/api common/partition engine/query
engine/hrana                   common/sql common/api engine/query
engine/claims/rules            common/api
engine/claims                  common/api engine/claims/rules
engine/claims/finder           common/sql common/api engine/probe engine/query/functions engine/query
engine/claims/finder           engine/claims/rules engine/claims engine/query/index_check
engine/locks                   common/api common/sql engine/probe engine/query engine/claims engine/claims/finder
engine/locks                   common/partition common/store engine/query/functions
engine/rights                  common/auth common/sql common/api engine/probe engine/query engine/query/functions
engine/rights                  common/store
engine/transaction             common/partition common/store/adoption
engine/transaction             engine/claims/finder engine/claims/rules engine/locks engine/query/functions
engine/transaction             common/sql common/api common/store engine/query engine/rows engine/hrana
console                        common/http
federation/plan                common/sql common/api
federation/remote              common/api common/client common/partition engine/rows federation/plan
federation/schema              common/sql common/api common/client engine/query/functions engine/query engine/rows
federation/schema              common/partition federation/plan federation/remote
federation/select              common/sql engine/probe federation/schema
federation/scan                common/sql common/api common/partition engine/query engine/rows federation/remote
federation/scan                federation/schema
federation/pushdown            common/sql common/api engine/probe engine/query engine/query/functions
federation/pushdown            federation/schema federation/select federation/scan common/sql/plain
federation                     federation/pushdown
federation                     common/sql common/api common/client engine/query engine/rows federation/plan
federation                     federation/remote federation/schema federation/scan engine/query/functions engine/probe
federation/reads               common/sql common/api common/store engine/query engine/probe federation/plan
federation/reads               federation/scan federation federation/pushdown
partition/plan                 common/sql common/api common/partition engine/query engine/query/functions
partition/plan                 engine/probe common/sql/plain
partition/read                 common/sql common/api common/partition engine/query federation/schema federation/scan
partition/read                 federation partition/plan engine/probe engine/query/functions engine/rows
partition/read                 federation/select
partition/write                common/sql common/api common/partition engine/query engine/rows federation/remote
partition/write                partition/plan partition/read engine/probe common/sql/plain
partition/locks                common/sql common/api common/partition engine/query engine/rows engine/locks
partition/locks                engine/probe partition/plan
partition/participant          common/sql common/api common/partition engine/query engine/query/dump engine/rows
partition/participant          engine/transaction engine/claims engine/claims/finder partition/plan
master/snapshot                common/wire
master/replication             common/wal common/store common/wire master/snapshot
master/index                   common/sql common/store common/store/adoption engine/query engine/query/index_check
master/writer                  common/store/adoption
master/writer                  common/sql common/api common/store engine/query engine/query/dump engine/rows
master/writer                  common/feed engine/locks engine/transaction master/index
master/writer                  engine/claims engine/claims/rules engine/claims/finder engine/query/adoption
master/writer                  common/partition partition/participant
replica/salvage                common/sql common/api common/wal common/store engine/query/functions engine/query
replica/salvage                common/store/adoption
replica                        common/api common/wal common/store engine/query common/wire replica/salvage
gateway                        common/api common/store common/client common/http engine/query engine/query/diagnostics
gateway                        engine/query/dump engine/rows engine/transaction common/wire federation/plan federation
gateway                        common/feed master/replication master/writer replica
gateway                        common/partition partition/plan replica/salvage federation/remote common/sql federation/reads
gateway                        engine/query/functions engine/claims engine/hrana engine/rights
partition                      common/feed common/partition gateway
partition/claims               common/partition engine/claims engine/query/functions engine/transaction gateway
partition/claims               partition/participant
partition/router               partition/claims partition/plan
partition/router               common/sql common/api common/partition engine/query partition/read gateway
partition/router               common/client common/store engine/transaction federation/remote partition/participant
partition/snapshot             common/sql common/api common/partition engine/query common/store engine/query/functions
partition/snapshot             engine/rows federation/remote partition/read partition/participant gateway
partition/snapshot             partition/router
partition/transaction          common/sql common/api common/partition engine/query common/http engine/rows
partition/transaction          engine/transaction federation/remote partition/plan partition/write gateway
partition/transaction          partition/router partition/snapshot engine/probe partition/claims
partition/transaction          partition/locks partition/read
partition/rebalance            common/sql common/api common/partition engine/query common/feed partition/participant
partition/rebalance            gateway partition/router partition/transaction
partition/feed                 common/sql common/api common/partition engine/query partition/router partition/transaction
master                         common/sql common/store engine/query common/wire master/replication master/writer
gateway/dialects               common/auth common/sql common/api common/http engine/rows gateway master
gateway/dialects               engine/query engine/query/functions
gateway/live                   common/auth common/api common/store common/http engine/query common/feed gateway
gateway/live                   common/client engine/rights gateway/dialects federation/plan
node/health                    common/store engine/query common/wire
node/sinks                     common/sql common/api common/store common/feed engine/query master/writer
node                           common/auth common/api common/wal common/store common/client common/http
node                           engine/query/functions engine/query/diagnostics common/wire master/replication replica
node                           common/feed gateway master node/health node/sinks
node                           common/sql engine/query partition partition/plan replica/salvage
node                           engine/query/index_check master/writer
node/backup                    common/api common/store common/archive common/http engine/query/dump gateway/dialects
node/backup                    common/partition gateway partition/router partition/snapshot engine/query engine/rows node
node/monitoring                common/auth common/api common/client common/http engine/query engine/query/diagnostics
node/monitoring                common/wire common/archive common/partition gateway node node/backup
node/monitoring                node/sinks partition common/sql
node/routes                    common/http common/wire console gateway gateway/dialects node/health node node/backup
node/routes                    node/monitoring gateway/live partition
proxy/rules                    common/auth common/sql common/api engine/hrana engine/transaction
proxy                          common/api common/client common/http common/wire engine/hrana engine/transaction
proxy                          common/auth proxy/rules
shell/base                     common/api
shell/client                   common/auth common/sql common/client engine/rows shell/base
shell/client                   common/api engine/hrana engine/transaction proxy
shell/transfer                 common/sql shell/client
shell/import/read              common/sql engine/query/functions engine/query shell/base shell/transfer
shell/import/types             common/sql engine/query/functions common/api shell/base shell/import/read
shell/output                   common/sql common/api engine/query shell/base
shell/export                   common/sql engine/query/functions engine/query shell/base shell/client shell/transfer
shell/export                   common/api shell/import/read shell/import/types shell/output
shell/session                  common/sql engine/query shell/base shell/client shell/transfer shell/output shell/export
shell                          shell/base shell/client shell/session
shell/import/load              common/sql common/api engine/query shell/transfer shell/import/read
shell/import/load              shell/import/types
shell/import                   common/sql shell/base shell/client shell/transfer shell/import/read shell/import/types
shell/import                   engine/query/functions common/api shell/import/load
shell/prompt                   common/sql shell/base shell/client shell/transfer shell/output shell/session
sink                           common/api common/client common/wire
supervisor/cluster             common/wal common/wire
supervisor/process
supervisor/datadir             common/auth common/wal common/wire supervisor/cluster supervisor/process common/archive
supervisor/datadir             common/store
supervisor                     supervisor/cluster supervisor/process supervisor/datadir
supervisor/setup               common/api common/auth common/archive common/bucket supervisor/datadir supervisor
supervisor/etcd                common/client supervisor/process supervisor
supervisor/net                 common/auth common/wire supervisor/cluster supervisor/process supervisor/datadir
supervisor/net                 engine/query/functions supervisor/setup supervisor
supervisor/daemon              engine/query/functions supervisor
supervisor/daemon              common/auth common/api common/http engine/query engine/query/diagnostics common/wire
supervisor/daemon              console supervisor/cluster supervisor/process supervisor/datadir supervisor/etcd
supervisor/daemon              common/archive supervisor/net supervisor/setup
supervisor/join                common/api common/client supervisor/process supervisor/datadir supervisor/net
supervisor/join                supervisor/daemon
supervisor/commands            common/auth common/wal common/store common/archive common/client engine/query common/wire
supervisor/commands            supervisor/cluster supervisor/process supervisor/datadir supervisor/etcd supervisor/net
supervisor/commands            common/api common/partition supervisor/daemon supervisor/join
supervisor/backup              common/api common/auth common/store common/archive engine/query/functions engine/query
supervisor/backup              common/client supervisor/process supervisor/datadir supervisor/commands
supervisor/backup              common/sql common/bucket common/partition supervisor/join engine/query/index_check
common/base/planted.h          tests/sim
federation/volatile_values.c   common/store
gateway/destinations.h         partition
gateway/hrana/streams.c        partition
master/main.c                  node
node/checkpointer.c            node/backup
node/control.c                 node/backup
node/disk_use.c                node/backup
node/node.c                    common/archive
node/parts.c                   node/backup node/monitoring node/routes gateway/live common/archive
node/token_group.c             engine/query
replica/main.c                 node
shell/main.c                   common/sql shell/export shell/import shell/prompt shell/session
supervisor/commands/command_line.c common/sql
supervisor/commands/other_partitions.c supervisor/backup
supervisor/main.c              supervisor/commands
'
# The cores only decide and do no I/O, so they may include only these system headers.
core='^(supervisor/cluster|engine/claims/rules)$'
core_system='assert.h inttypes.h limits.h signal.h stdarg.h stdbool.h stddef.h stdint.h stdio.h stdlib.h string.h'
core_system="$core_system sys/param.h sys/queue.h xxhash.h"

sources=$(find common engine federation partition master replica gateway node supervisor shell sink proxy console -name '*.[ch]')

# shellcheck disable=SC2086 # words: names of files, without spaces
grep '^#include' $sources | awk -F '["<>]' -v folders="$folders" -v core="$core" -v core_system="$core_system" '
	function folder_of(path) {
		sub(/\/[^\/]*$/, "", path)
		# These subfolders and their parent include each other, so they count as one folder.
		if (path ~ /^engine\/query\/(ddl|feed|idempotency|partition_rules|stale_indexes|statistics)$|^gateway\/(forward|hrana)$/ ||
		    path == "engine/query/functions/django")
			sub(/\/[^\/]*$/, "", path)
		return path
	}
	function complain(text) {
		print text
		bad = 1
	}
	BEGIN {
		count = split(folders, lines, "\n")
		for (i = 1; i <= count; i++) {
			words = split(lines[i], word, " ")
			for (w = 2; w <= words; w++) {
				allowed[word[1], word[w]] = 1
				if (!(word[w] in known) && word[1] !~ /\./)
					complain("the list is out of order: " word[1] " may include " word[w] ", which is listed after it")
			}
			known[word[1]] = i
		}
		split(core_system, word, " ")
		for (w in word)
			harmless[word[w]] = 1
	}
	{
		file = $1
		sub(/:.*/, "", file)
		from = folder_of(file)
		to = folder_of($2)
	}
	from ~ core && /</ && !($2 in harmless) {
		complain(file " includes " $2 ": the core does no I/O")
	}
	/"/ && to != from && !(known[to] && known[to] <= 5 && known[to] < known[from]) && $2 != "config.h" && !((from, to) in allowed) && !((file, to) in allowed) {
		complain(file " includes " $2 ": " from " may not include " to " (tests/layout/check.sh)")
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

# only_in CALLS PLACE HELPER [EXCEPTIONS]: each mechanism exists once, so only the files below PLACE may make these
# calls, and those whose names, without .c, match EXCEPTIONS.
only_in() {
	# shellcheck disable=SC2086 # words: names of files, without spaces
	grep -nE "\\b($1)\(" $sources | awk -F : -v place="$2" -v helper="$3" -v exceptions="/(${4:-none})[.]c$" '
		index($1, place) != 1 && $1 !~ exceptions {
			print $1 ":" $2 ": only " place " may make this call; use " helper
			bad = 1
		}
		END { exit bad }'
}
only_in pthread_create common/base/thread.c 'thread_start() of common/base/thread.h'
only_in 'realloc|reallocarray' common/base/array.c 'ARRAY_RESERVE() of common/base/array.h'
only_in curl_easy_init common/client/ 'common/client/http_blocking.h or http_client.h'
# These files prepare a client's statement. The store, with damaged_tables.c, does not depend on common/sql.
for_clients='schema_copy_prepare|statement_cache|double_quotes|dumped_tables|listings|as_query|execution|index_texts|(step_)?statements'
only_in 'sqlite3_prepare_v[23]' common/sql/cursor.c common/sql/cursor.h "$for_clients|rewrite_write|damaged_tables"
only_in 'functions_install|extensions_load' engine/query/ engine/query/schema_conn.h

# Whoever opens a connection sets it up for the user's schema, directly or as a query_conn. The exceptions evaluate no
# expression or collation of that schema: they parse SQL, call SQLite's own functions, or read Grizzly's own tables.
only_parse='engine/rights/schema_copy|partition/plan/probe|shell/import/(import_database|import_script|read/statements)'
no_tables='common/sql/(library|optimizations)|engine/query/(extensions|extension_hooks|functions/functions_json)|shell/(export/copy|output/output)'
own_tables='common/store/.*|engine/query/adoption/side_effects|master/members_table|replica/salvage/lost_writes'
own_tables="$own_tables|node/(disk_use|monitoring/facts|own_store|sinks/sinks|token_sync)|supervisor/backup/partition_file"
# shellcheck disable=SC2086 # words: names of files, without spaces
if grep -lE '\b(sqlite3_open(_v2)?|store_open_(reader[a-z_]*|writer|helper|trial))\([^)]' $sources |
	xargs grep -LE '\b(schema_conn_set_up|query_conn_create|writer_connect)\(' |
	grep -vE "^($only_parse|$no_tables|$own_tables)[.][ch]$"; then
	echo "these files open a connection without engine/query/schema_conn.h"
	exit 1
fi

# The Python package needs only the standard library, so only the subpackage for a framework may import it.
only_imported_in() {
	if grep -rnE --include '*.py' --exclude-dir "$2" --exclude "$2.py" \
		"^ *(from|import) (grizzlydb[.]|[.]+)?($1)\\b" clients/python/grizzlydb; then
		echo "only clients/python/grizzlydb/$2 may import $1"
		return 1
	fi
}
only_imported_in django django
only_imported_in superset superset
only_imported_in 'sqlalchemy|alembic|greenlet' sqlalchemy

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
