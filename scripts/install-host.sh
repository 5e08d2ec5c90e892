#!/bin/bash
# Makes this machine a host of the cluster whose files lie beside this script. make-setup.sh copies it there as install.sh.
#
# Each step compares what is with what should be, so a later run completes an interrupted one.
# Exit codes: 0 the service runs with these files, 1 failed or refused, 2 bad options.
set -euo pipefail
shopt -s nullglob
export LC_ALL=C
unset CDPATH # With it, cd prints the directory, and may choose another one.

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
name=
named_instance=
selftest_seconds=

# choose_instance NAME: the functions below work on the service grizzly@NAME. The empty name is the service grizzly.
choose_instance() {
	instance=$1
	unit=grizzly${1:+@$1}
	etc=/etc/grizzly${1:+-$1}
	data=/var/lib/grizzly${1:+-$1}
	defaults=/etc/default/grizzly${1:+-$1}
	stage=$etc/.new
	written_options=$etc/.options # what this script last wrote to $defaults
}

# for_instance NAME COMMAND…
for_instance() (
	choose_instance "$1"
	"${@:2}"
)

print_help() {
	cat <<-END
		Usage: install.sh [--name NAME] [--instance NAME] [--selftest-seconds N]

		Installs the package and the files of this directory, starts the service, and prints its status.
		Run it again to install changed settings, a renewed certificate or a newer package, on one host at a time.

		  --name NAME           this host's entry of the peers, if the machine has another host name; later runs keep it
		  --instance NAME       refuse unless these files are those of make-setup.sh --instance NAME
		  --selftest-seconds N  how long the first run tests the machine (60, or 0 beside another database)
	END
}

say() {
	printf '%s\n' "$*"
}

warn() {
	say "install.sh: warning: $*" >&2
}

# die LINE…
die() {
	printf 'install.sh: ' >&2
	printf '%s\n' "$@" >&2
	exit 1
}

usage_error() {
	printf 'install.sh: %s\nTry --help.\n' "$*" >&2
	exit 2
}

supervisor() {
	grizzly-supervisor "$@" --data-dir "$data"
}

# ---- what this host has

# certificates_in FILE: one per line.
certificates_in() {
	[ ! -e "$1" ] || tr -d '\r\n' <"$1" | sed 's/-----END CERTIFICATE-----/\n/g' | sed -n 's/.*-----BEGIN CERTIFICATE-----//p'
}

# secrets_in FILE: its tokens or keys, one per line.
secrets_in() {
	[ ! -e "$1" ] || tr -d ' \t\r' <"$1" | sed '/^$/d'
}

# Prints the names of the installed files that may have the archive's keys. Those of TLS can be among them.
key_files() {
	say archive.key
	grep -soE "key_file\"\\s*:\\s*\"$etc/[^\"/]+\"" "$etc/settings.json" | sed 's|.*/||; s/"$//' || true
}

# has_same_token FILE FILE
has_same_token() {
	[[ -s $1 && $(secrets_in "$1") == "$(secrets_in "$2")" ]]
}

has_cluster() {
	local nodes=("$data"/node[0-9]*)
	[[ ${#nodes[@]} -gt 0 || (-e $data/cluster.json && -e $data/token) ]]
}

# Sets report to the output of `status`, and state to "member", "stopped", or "waiting" for its peers or the bucket.
# A supervisor does not answer while it turns into a member.
read_state() {
	local give_up=$((SECONDS + 30))
	until report=$(supervisor status 2>&1); do
		if [[ $report != *"does not answer"* ]]; then
			state=stopped
			return
		fi
		[ "$SECONDS" -lt "$give_up" ] || die "$report"
		sleep 0.25
	done
	state=waiting
	[[ $report != "cluster "* ]] || state=member
}

# sed_defaults OPTION…: runs sed on $defaults. An assignment that has several lines counts as one, and the last
# line gets an end.
sed_defaults() {
	local goes_on='\\\r?$|^[^=]*=\s*("([^"\\]|\\.)*|\x27[^\x27]*)$'
	[ ! -e "$defaults" ] ||
		sed -E -e '/^\s*[#;]/b' -e ':more' -e "/$goes_on/{\$!{N;b more" -e '}}' "$@" "$defaults" | awk 1
}

# Prints the service's variables as NAME=VALUE, one per line.
variables() {
	sed_defaults -n -e 's/\\?\r?\n/ /g; s/\s*$//; s/^\s*(\w+)\s*=\s*/\1=/; T' -e '/^\w+=\x27/!s/\\(["\\$`])/\1/g' \
		-e "s/^(\\w+=)([\"'])(.*)\\2\$/\\1\\3/; p"
}

# Prints the value of GRIZZLY_OPTIONS, with one space between its words.
current_options() {
	variables | sed -n 's/^GRIZZLY_OPTIONS=//p' | tail -n 1 | xargs
}

# Whether the operator has written GRIZZLY_OPTIONS.
has_own_options() {
	[ -n "$(current_options)" ] && ! grep -qsxF -e "$(current_options)" "$written_options"
}

# Prints the entry of the peers that is this member's name or address, if there is one.
joined_name() {
	grep -soE '"(name|bind)"\s*:\s*"[^"]+"' "$data/cluster.json" | cut -d '"' -f 4 |
		grep -xFf <(tr , '\n' <<<"$peers" | sed -E 's/^\[(.*)\].*|^([^:]*):[0-9]+$/\1\2/') | head -n 1 || true
}

is_instance_name() {
	[[ $1 =~ ^[A-Za-z0-9_-]+$ && $1 != proxy ]]
}

# The package has a file of options even where its service was never used.
is_in_use() {
	has_cluster || [ -n "$(current_options)" ]
}

# Sets others to the names of the other instances that are in use, also those that were set up by hand.
find_other_instances() {
	local file other
	others=()
	for file in /etc/default/grizzly /etc/default/grizzly-*; do
		other=${file#/etc/default/grizzly}
		other=${other#-}
		if [[ $other != "$instance" ]] && { [ -z "$other" ] || is_instance_name "$other"; } &&
			for_instance "$other" is_in_use; then
			others+=("$other")
		fi
	done
}

# json_in FILE: as one line, without its comments and backslashes.
json_in() {
	[ ! -e "$1" ] ||
		sed -zE 's#("([^"\\]|\\.)*")|//[^\r\n]*|/\*([^*]|\*+[^*/])*\*+/#\1#g' "$1" | tr -d '\\\r\n' | awk 1
}

# first_port LIST: the first port in a list of peers, if any.
first_port() {
	[[ ! $1 =~ (^|,)([^:,]+|\[[^,]*\]):([0-9]+)(,|$) ]] || say "$((10#${BASH_REMATCH[3]}))"
}

# read_claims SETTINGS OPTIONS: sets port, read_port and prefix to the http_port, http_read_port and archive.url that the
# service has with that file and these options. The supervisor cannot be asked, because it may not be installed yet.
read_claims() {
	local text
	text=$(variables | sed '/^GRIZZLY_SET_/!d' && json_in "$1" && say "${2//--http-port[ =]/\"http_port\":}" &&
		json_in "$data/cluster.json")
	port='' read_port=0 prefix=''
	if [[ $text =~ (GRIZZLY_SET_HTTP_PORT=|\"http_port\"[[:space:]]*:[[:space:]]*)([0-9]+) ]]; then
		port=$((10#${BASH_REMATCH[2]}))
	elif [[ $2 =~ --peers[\ =]([^ ]+) ]]; then
		port=$(first_port "${BASH_REMATCH[1]}")
	fi
	port=${port:-8080}
	if [[ $text =~ (GRIZZLY_SET_HTTP_READ_PORT=|\"http_read_port\"[[:space:]]*:[[:space:]]*)([0-9]+) ]]; then
		read_port=$((10#${BASH_REMATCH[2]}))
	fi
	if [[ $text =~ (GRIZZLY_SET_ARCHIVE_URL=|url\"[[:space:]]*:[[:space:]]*\")(s3://[A-Za-z0-9._/-]+) ]]; then
		prefix=${BASH_REMATCH[2]%/}
	fi
}

# Prints the service's name, and the ports and prefix that it has now.
installed_claims() {
	local options settings='' port read_port prefix
	options=$(current_options)
	[[ ! $options =~ --settings[\ =]([^ ]+) ]] || settings=${BASH_REMATCH[1]}
	read_claims "$settings" "$options"
	say "$unit $port $read_port $prefix"
}

# ---- refusals, which come before any change

check_instance() {
	[[ ! -e $here/instance ]] || is_instance_name "$instance" ||
		die "$here/instance has no name of an instance: run make-setup.sh --instance again"
	[[ -z $named_instance || $named_instance == "$instance" ]] ||
		die "--instance: these are the files of the service $unit. Nothing was changed." \
			"Use the directory host-$named_instance, which make-setup.sh --instance $named_instance writes."
}

check_directory() {
	local file
	for file in peers settings.json token ca.pem node.pem node.key; do
		[ -s "$here/$file" ] || die "$here/$file is missing: copy the whole directory that make-setup.sh has written"
	done
	[ ! -e "$here/ca.key" ] || die "$here has ca.key, whose holder can join the cluster: delete it on this host"
	! read -r -d '' <"$here/settings.json" || die "$here/settings.json must be saved as UTF-8"
	peers=$(secrets_in "$here/peers")
	[[ $peers =~ ^[][a-z0-9.:,-]+$ ]] || die "$here/peers is no list of hosts: run make-setup.sh --peers again"
	for file in token node.key archive.key s3-credentials; do
		[ -z "$(find "$here" -maxdepth 1 -name "$file" -type f -perm /077)" ] || chmod go= "$here/$file"
	done
}

# Clusters can share a CA. So files with another token, as before its rotation, must at least list this host.
check_cluster() {
	has_cluster || return 0
	if has_same_token "$data/token" "$here/token" ||
		{ has_same_token "$data/token" "$etc/token" && [ -n "$(joined_name)" ]; }; then
		! grep -qsF "\"$etc/ca.pem\"" "$data/cluster.json" || return 0
	fi
	die "$data has another cluster, such as the one that the package starts by itself. Nothing was changed." \
		"For a further database beside it, run make-setup.sh with --instance and a new name." \
		"If it is this cluster, and you have rotated its first token, put that token into $here/token." \
		"Otherwise stop it, set its files aside, and repeat:" \
		"  sudo systemctl stop $unit" \
		"  sudo find $data/ -mindepth 1 -maxdepth 1 ! -name log ! -name lost+found \\" \
		"    -exec mv -t \"\$(sudo mktemp -d $data-old.XXXX)\" {} +"
}

check_keys() {
	local file
	if [ -n "$(certificates_in "$etc/ca.pem")" ] &&
		! grep -qxFf <(certificates_in "$here/ca.pem") <(certificates_in "$etc/ca.pem"); then
		die "$etc/ca.pem is another cluster's CA. Nothing was changed." \
			"For a further database beside it, run make-setup.sh with --instance and a new name." \
			"Use the directory from which this host was installed. If that cluster is gone, move $etc elsewhere."
	fi
	while read -r file; do
		if [ -e "$here/$file" ] && ! grep -qs 'PRIVATE KEY' "$etc/$file" &&
			grep -qvixFf <(secrets_in "$here/$file") <(secrets_in "$etc/$file"); then
			die "$etc/$file has a key that $here/$file lacks. Nothing was changed." \
				"Backups may need that key, so add it. To retire it, delete its line on this host first."
		fi
	done < <(key_files)
}

# Options that the operator has written stay, but only if they use the installed files.
check_options() {
	local options
	options=$(current_options)
	[[ -z $options || " $options " == *" --settings $etc/settings.json "* ]] ||
		die "GRIZZLY_OPTIONS in $defaults are those of another setup. Nothing was changed. Empty them, and repeat."
}

check_name() {
	local bare=${peers//[][]/}
	if [ -z "$name" ]; then
		[[ ! $(current_options) =~ --(name|bind)\ ([^ ]+) ]] || name=${BASH_REMATCH[2]}
		[ -n "$(current_options)" ] || name=$(joined_name) # The emptied options may have had it.
	elif [[ ,$bare, != *",$name"[,:]* ]]; then
		die "--name: the peers are $peers, and $name is none of them"
	elif has_cluster && ! grep -qF "\"$name\"" "$data/cluster.json"; then
		die "--name: this host has joined the cluster under another name, which it must keep"
	fi
}

# in_range PORT HTTP_PORT: whether a cluster with that http_port may use the port.
in_range() {
	(($2 <= $1 && $1 <= $2 + 331))
}

# A port or prefix that the service has already is not refused, so that its certificates can always be renewed.
# Nodes share their read port, so a restarted one would also share that of another database without an error.
check_claims() {
	local options="--peers $peers" had_port='' had_read_port=0 had_prefix=''
	local other service its_port its_read_port its_prefix its_ports
	! has_own_options || options="$(current_options) $options"
	read_claims "$here/settings.json" "$options"
	[[ -z $instance || $port == "$(first_port "$peers")" ]] ||
		die "$unit has the port $port on this host, and must keep it. Nothing was changed." \
			"Run make-setup.sh --instance $instance with that port after each of the --peers."
	! is_in_use || read -r _ had_port had_read_port had_prefix < <(installed_claims)
	for other in "${others[@]}"; do
		read -r service its_port its_read_port its_prefix < <(for_instance "$other" installed_claims)
		its_ports="$its_port to $((its_port + 331))"
		((its_read_port == 0)) || its_ports+=" and $its_read_port"
		if ((read_port != 0 && read_port != had_read_port)) &&
			{ ((read_port == its_read_port)) || in_range "$read_port" "$its_port"; }; then
			die "http_read_port $read_port is a port of $service, which has $its_ports." \
				"Nothing was changed. Choose another one in settings.json."
		fi
		if [ "$port" != "$had_port" ] &&
			{ in_range "$port" "$its_port" || in_range "$its_port" "$port" || in_range "$its_read_port" "$port"; }; then
			die "the ports $port to $((port + 331)) collide with those of $service, $its_ports." \
				"Nothing was changed. Run make-setup.sh${instance:+ --instance $instance} with a free :PORT after each of the --peers."
		fi
		if [[ -n $prefix && $prefix != "$had_prefix" && $prefix == "$its_prefix" ]]; then
			die "the backups would mix with those of $service in $prefix." \
				"Nothing was changed. Run make-setup.sh${instance:+ --instance $instance} with another --bucket."
		fi
	done
}

# ---- the steps

# A package that is as new as the one beside this script stays.
install_package() {
	local files=("$here"/grizzly_*.deb) file version installed said
	if [ "${#files[@]}" -eq 0 ]; then
		command -v grizzly-supervisor >/dev/null ||
			die "Grizzly is not installed, and $here has no package: run make-setup.sh with --package FILE"
		return
	fi
	file=$(printf '%s\n' "${files[@]}" | sort -V | tail -n 1)
	version=$(dpkg-deb -f "$file" Version) || die "$file is damaged: copy it again"
	# shellcheck disable=SC2016 # dpkg-query expands them
	installed=$(dpkg-query -W -f '${db:Status-Status} ${Version}' grizzly 2>/dev/null) || installed=
	if [[ $installed == "installed "* ]] && dpkg --compare-versions "${installed#* }" ge "$version"; then
		[ "${installed#* }" = "$version" ] || say "keeping the package ${installed#* }, which is newer than ${file##*/}"
		return
	fi
	say "installing ${file##*/}"
	for_instance '' is_in_use || systemctl --quiet mask grizzly # The package would start a cluster of its own.
	export DEBIAN_FRONTEND=noninteractive
	dpkg --force-confold --configure --pending || warn "dpkg could not finish an earlier installation"
	apt-get update -qq || warn "apt's package lists may be outdated"
	# A success shows only the package's own messages, because debhelper calls the mask an error.
	said=$(apt-get install -qy --reinstall -o DPkg::Lock::Timeout=300 -o Dpkg::Options::=--force-confold \
		-o APT::Sandbox::User=root -o Dpkg::Use-Pty=0 "$file" 2>&1) ||
		die "the package could not be installed. It must be built for this host's release and architecture. apt says:" "$said"
	sed -n '/^grizzly: /p' <<<"$said"
}

# The supervisor knows a service's data directory by its file of options.
make_directories() {
	systemd-tmpfiles --create grizzly.conf # A new disk lacks the mode and the link to the logs.
	install -d -o grizzly -g grizzly -m 700 "$data"
	[ -e "$defaults" ] || : >"$defaults"
}

# $stage gets what $etc will have. Further files beside this script, such as a sink's token, are installed too.
stage_files() {
	local file
	rm -rf "$stage"
	install -d -m 755 "$etc" "$stage"
	trap 'rm -rf "$stage"' EXIT
	files=()
	for file in "$here"/*; do
		case ${file##*/} in
		install.sh | instance | peers | *.deb | *~) continue ;;
		token) takes_token || continue ;;
		esac
		[ -f "$file" ] || die "$file is not a file, so it cannot be installed"
		files+=("${file##*/}")
		install -o grizzly -m 600 "$file" "$stage"
	done
	chmod 644 "$stage/ca.pem" # Clients on this host need it.
	for file in "$etc"/*; do
		[ -e "$stage/${file##*/}" ] || ln -s "$file" "$stage"
	done
	sed "s|\"$etc/|\"$stage/|g" "$here/settings.json" | install -o grizzly -m 600 /dev/stdin "$stage/.settings.json"
}

# An installed token is replaced only by the one that the cluster has already taken.
takes_token() {
	if [ ! -s "$etc/token" ] || has_same_token "$here/token" "$etc/token" || has_same_token "$here/token" "$data/token"; then
		return 0
	fi
	warn "$etc/token stays, although $here/token differs. Rotate the cluster's first token before you install" \
		"the new one. If this host has lost its data since, delete $etc/token, and repeat."
	return 1
}

is_unchanged() {
	local file
	for file in "$@"; do
		[ ! -e "$stage/$file" ] || cmp -s "$stage/$file" "$etc/$file" || return 1
	done
}

# on_stage COMMAND…: a command of the supervisor with the new files, and the service's variables. Its messages name the
# originals.
on_stage() {
	local status=0 line
	while IFS= read -r line; do
		[[ ! $line =~ ^(AWS|GRIZZLY_SET)_ ]] || local -x "${line/"=$etc/"/"=$stage/"}"
	done < <(variables)
	GRIZZLY_SET_TLS_CA_FILE=$stage/ca.pem GRIZZLY_SET_TLS_CERT_FILE=$stage/node.pem GRIZZLY_SET_TLS_KEY_FILE=$stage/node.key \
		grizzly-supervisor "$@" --settings "$stage/.settings.json" 2>"$stage/.errors" || status=$?
	while IFS= read -r line; do
		line=${line//"$stage/.settings.json"/"$stage/settings.json"}
		[[ $line == *" is set by "* ]] || say "${line//"$stage"/"$here"}" >&2
	done <"$stage/.errors"
	return "$status"
}

# A waiting service reloads no options, and holds the port that check-config tests. A restore goes on if nothing changes.
stop_waiting_service() {
	read_state
	if [ "$state" = waiting ] && { [ ! -e "$data/cluster.json" ] || ! is_unchanged "${files[@]}"; }; then
		systemctl stop "$unit"
	fi
}

# Sets bucket to archive.url, as the supervisor reads it.
check_files() {
	local place=() effective status=0
	if [ -e "$data/cluster.json" ]; then
		place=(--data-dir "$data")
	else
		local -x GRIZZLY_SET_HTTP_PORT=$port # Another program may have the default port.
	fi
	# Even without a cluster, the directory tells check-config that the settings are the service's.
	effective=$(cd "$data" && on_stage check-config "${place[@]}") ||
		die "the files have an error, and were not installed"
	bucket=$(sed -n '/^  "archive": {/,/^  }/ s/^    "url": "\(.*\)",$/\1/p' <<<"$effective")
	if [ -n "$bucket" ] && ! is_unchanged settings.json s3-credentials; then
		on_stage archive list >/dev/null || status=$?
		[ "$status" -ne 2 ] || die "the bucket cannot be used, so the files were not installed"
		[ "$status" -eq 0 ] || warn "the bucket could not be checked; a new cluster waits until it responds"
	fi
}

# A test that was cut off, as by a lost connection, has left its scratch cluster running.
# The test's load would slow the other databases of the host down.
test_machine() {
	local scratch said
	[ "${#others[@]}" -eq 0 ] || : "${selftest_seconds:=0}"
	[ ! -e "$etc/settings.json" ] && ! has_cluster || return 0
	for scratch in "$data"/selftest-*; do
		said=$(grizzly-supervisor stop --data-dir "$scratch") || die "the self-test in $scratch cannot be stopped"
		[ "$said" != stopped ] || rm -r "$scratch"
	done
	if [ "${selftest_seconds:=60}" -gt 0 ]; then
		say "testing this machine for $selftest_seconds s"
		supervisor selftest --seconds "$selftest_seconds" || die "this machine has not passed the self-test"
	fi
}

# Also corrects the owner and mode of a file whose contents are right.
install_files() {
	local file
	sync --file-system "$stage"
	for file in "${files[@]}"; do
		if ! is_unchanged "$file"; then
			[[ $file != settings.json || ! -e $etc/$file ]] || cp -p "$etc/$file" "$etc/$file.old"
			say "installing $etc/$file"
		fi
		mv -T "$stage/$file" "$etc/$file"
	done
	sync --file-system "$etc"
}

# The archive is the only source of --restore-from, so that a disaster never restores one that the cluster has left.
install_options() {
	local options="--peers $peers${instance:+ --http-port $port}" current
	! grep -qsE '^\s*AWS_\w*(SECRET|TOKEN)' "$defaults" || chmod go= "$defaults"
	if [[ $name == *:* || $name =~ ^[0-9.]+$ ]]; then
		options+=" --bind $name"
	elif [ -n "$name" ]; then
		options+=" --name $name"
	fi
	options+=" --token-file $etc/token --ca-file $etc/ca.pem --settings $etc/settings.json${bucket:+ --restore-from $bucket}"
	current=$(current_options)
	if [ "$current" != "$options" ] && has_own_options; then
		warn "you have changed GRIZZLY_OPTIONS in $defaults, so they stay. Empty them to get these: $options"
		return
	fi
	# A member ignores its list, so a mistake there would show only after the loss of its disk.
	if has_cluster && [ -z "$(joined_name)" ]; then
		warn "the peers $peers lack this host's name in $data/cluster.json, so it could not rejoin with an empty disk"
	fi
	[ "$current" = "$options" ] || write_options "$options"
	say "$options" >"$written_options"
}

write_options() {
	say "installing GRIZZLY_OPTIONS in $defaults"
	say "$1" >>"$written_options"
	cp -p "$defaults" "$defaults.new"
	{
		sed_defaults -e '/^\s*GRIZZLY_OPTIONS\s*=/d'
		say "GRIZZLY_OPTIONS=\"$1\""
	} >"$defaults.new"
	sync "$defaults.new" "$written_options"
	mv "$defaults.new" "$defaults"
	sync --file-system "$defaults"
}

die_with_log() {
	journalctl --unit "$unit" --lines 8 --no-pager --output cat >&2 || true # The message below is the error.
	die "$1; \"journalctl -u $unit\" has its log"
}

# has_former_archive PID: the supervisor keeps its options through `restart all`, and would report such an archive.
has_former_archive() {
	local url
	url=$(tr '\0' '\n' <"/proc/$1/cmdline" | sed -n '/^--restore-from$/{n;p}')
	[[ -n $url && "$(current_options) " != *"--restore-from $url "* ]]
}

# `restart all` refuses while the cluster could not do without this host's node, so it also guards the service's restart.
# It restarts the supervisor last, whose program therefore tells whether an upgrade is complete.
apply_settings() {
	local said pid
	said=$(supervisor reload) || die "the files are installed, but the service has not taken them"
	pid=$(supervisor status --json | sed -n 's/^  "supervisor_pid": \([0-9]*\).*/\1/p')
	if [[ $said == *"takes effect when"* ]]; then
		said=${said#*takes effect when*: }
		say "restarting this host's processes for ${said%%;*}"
	elif [[ $(readlink "/proc/$pid/exe") == *" (deleted)" ]]; then
		say "restarting this host's processes for the new programs"
	elif ! has_former_archive "$pid"; then
		return 0
	fi
	supervisor restart all || die "the files are installed, but wait for a restart: mend the cause, and repeat"
	if has_former_archive "$pid"; then
		say "restarting the service for --restore-from"
		systemctl restart "$unit" || die_with_log "the service has not started"
	fi
}

start_service() {
	systemctl --quiet unmask "$unit"
	read_state
	[ "$state" != member ] || apply_settings
	systemctl --quiet enable --now "$unit" || die_with_log "the service has not started"
}

# Waits for the cluster to form or to settle, but hardly for hosts that have yet to be installed or started.
print_status() {
	local started last_state='' limit
	local passing='(no_master|no_quorum|members_changing|node_(starting|down|lagging))\]'
	while read_state; do
		[ "$state" != stopped ] || die_with_log "the service has stopped"
		# A host that has just joined has not yet heard from the others, however long it has waited before.
		[ "$state" = "$last_state" ] || started=$SECONDS last_state=$state
		limit=30
		[[ $state != waiting || ! $report =~ \(no\ (answer|address)\) ]] || limit=3
		[[ $report != *" host_away]"* ]] || limit=3
		[[ $state == waiting || $report =~ $passing ]] || break
		[ "$((SECONDS - started))" -lt "$limit" ] || break
		sleep 0.25
	done
	say "$report"
}

while [ $# -gt 0 ]; do
	[[ $1 != --*=* ]] || set -- "${1%%=*}" "${1#*=}" "${@:2}"
	case $1 in
	--name | --instance | --selftest-seconds)
		[ $# -ge 2 ] || usage_error "$1 needs a value"
		if [ "$1" = --name ]; then
			name=${2,,}
			[[ ! $name =~ ^(\[(.*)\](:[0-9]+)?|([^:]+):[0-9]+)$ ]] || name=${BASH_REMATCH[2]}${BASH_REMATCH[4]}
			[[ $name =~ ^[a-z0-9:][a-z0-9.:-]*$ ]] || usage_error "--name \"$2\" is neither a host name nor an address"
		elif [ "$1" = --instance ]; then
			is_instance_name "$2" || usage_error "--instance \"$2\" is no name of an instance"
			named_instance=$2
		else
			[[ $2 =~ ^(0|[1-9][0-9]{0,4})$ ]] || usage_error "$1: \"$2\" is not a number"
			selftest_seconds=$2
		fi
		shift 2
		;;
	--help | -h)
		print_help
		exit 0
		;;
	*) usage_error "unknown option $1" ;;
	esac
done
[ "$(id -u)" -eq 0 ] || die "run this as root, with sudo"
command -v systemctl >/dev/null || die "this machine has no systemd"
choose_instance "$(secrets_in "$here/instance")"
check_instance
exec 9<"${defaults%/*}"
flock --nonblock 9 || die "another install.sh is running"
umask 022
cd / # The supervisor's commands would find a cluster in the current directory.

check_directory
check_cluster
check_keys
check_options
check_name
find_other_instances
check_claims
install_package 9<&-
make_directories
stage_files
stop_waiting_service
check_files
test_machine 9<&-
install_files
install_options
start_service 9<&-
print_status
