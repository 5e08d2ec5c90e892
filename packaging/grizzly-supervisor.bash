# bash completion for grizzly-supervisor: commands, their options, node ids.
_grizzly_supervisor()
{
	local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]} command=${COMP_WORDS[1]} i kind dir='' ids=''
	local commands="run status switchover add-replica remove-replica replicas backup restore stop reload restart
		check-config selftest events salvage scrub rebuild reinstate recover set-address token archive
		list temporary --help --version"
	COMPREPLY=()
	if [ "$COMP_CWORD" -eq 1 ]; then
		mapfile -t COMPREPLY < <(compgen -W "$commands" -- "$cur")
		return
	fi
	for ((i = 2; i < COMP_CWORD; i++)); do
		[ "${COMP_WORDS[i]}" != --data-dir ] || dir=${COMP_WORDS[i + 1]}
		if [ "$command:${COMP_WORDS[i]}" = temporary:-- ]; then # another program, and its arguments
			[ $((i + 1)) -eq "$COMP_CWORD" ] && kind=-c || kind=-f
			mapfile -t COMPREPLY < <(compgen "$kind" -- "$cur")
			return
		fi
	done
	case $command:$prev in
	*:--data-dir | restore:--archive | temporary:--archive)
		mapfile -t COMPREPLY < <(compgen -d -- "$cur")
		return
		;;
	*:--config | *:--settings | *:--ca-file | *:--token-file | backup:--to | restore:--from | temporary:--from | *:--from-*-file)
		mapfile -t COMPREPLY < <(compgen -f -- "$cur")
		return
		;;
	restart:restart)
		mapfile -t COMPREPLY < <(compgen -W "all supervisor node1 node2 node3 --data-dir" -- "$cur")
		return
		;;
	set-address:--to)
		return
		;;
	switchover:--to | backup:--node)
		[ -z "$dir" ] || ids=$(cd -- "$dir" 2>/dev/null && printf '%s\n' node[0-9]* | grep -x 'node[0-9]*')
		[ "$command" != switchover ] || ids+=" $("${COMP_WORDS[0]}" status ${dir:+--data-dir "$dir"} 2>/dev/null |
			awk '$1 ~ /^node[0-9]+$/ && ($2 == "master" || $2 == "replica") && $NF ~ /^[[:alnum:].:_-]+$/ { print $1, $NF }')"
		mapfile -t COMPREPLY < <(compgen -W "$ids" -- "$cur")
		return
		;;
	*:--replicas | *:--http-port | *:--name | *:--bind | *:--join | *:--peers | *:--last | *:--to-lsn | *:--to-time | *:--seconds | *:--partition*)
		return
		;;
	esac
	local options=--data-dir
	if [ "$command" = token ]; then
		if [ "$COMP_CWORD" -eq 2 ]; then
			mapfile -t COMPREPLY < <(compgen -W "add list revoke --data-dir --role --expires --json" -- "$cur")
			return
		fi
		[ "$prev" != --role ] || options="read write admin monitor backup migrate"
		[ "$prev" = --role ] || options+=" --role --expires --json"
	fi
	case $command in
	run) options+=" --config --settings --replicas --http-port --name --bind --insecure --ca-file --token-file --peers --join --bootstrap --standby --restore-from --daemon" ;;
	list) options=--json ;;
	status) options+=" --json --watch" ;;
	switchover | set-address) options+=" --to" ;;
	add-replica) options+=" --readonly" ;;
	replicas | salvage) options+=" --json" ;;
	backup) options+=" --to --all-partitions --partition --settings --node --offline --force --progress" ;;
	restore) options+=" --from --from-token-file --from-ca-file --archive --to-lsn --to-time --to-end --partitions-at --partition --token-file --config --settings --replicas --http-port --name --bind --insecure --ca-file" ;;
	archive) options+=" list verify backup cut --from --settings --json --if-needed" ;;
	stop) options+=" --all" ;;
	check-config) options+=" --config --settings" ;;
	selftest) options+=" --seconds --replicas --json --keep" ;;
	temporary) options="--replicas --settings --from --from-token-file --from-ca-file --archive --to-lsn --to-time --to-end --" ;;
	events) options+=" --json --last --follow" ;;
	rebuild) options+=" node1 node2 node3" ;;
	reinstate) options+=" node1 node2 node3 --force" ;;
	recover) options+=" --accept-loss" ;;
	esac
	mapfile -t COMPREPLY < <(compgen -W "$options" -- "$cur")
}
complete -F _grizzly_supervisor grizzly-supervisor
