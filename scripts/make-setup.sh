#!/bin/bash
# make-setup.sh - writes everything that the hosts of a cluster need into DIR/host, with an install.sh that installs it.
#
# DIR/certs is a directory of make-certs.sh, and has the CA's key. A repeated run changes only what its options name.
# With --instance NAME, the two directories are DIR/host-NAME and DIR/certs-NAME.
# Exit codes: 0 written, 1 failed, 2 bad options.
set -euo pipefail

# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=scripts/cert-names.sh
. "$top_dir/scripts/cert-names.sh"

export LC_ALL=C # Ranges in patterns have only ASCII.

print_help() {
	cat <<-END
		Usage: make-setup.sh --peers LIST [--bucket URL --credentials FILE] [OPTION]... DIR

		Writes the package, certificates, keys and settings of a cluster to DIR/host. Copy that directory to each
		host, and run its install.sh there as root. DIR/certs has the CA's key: copy it to no host.
		A later run needs only the options that change. It keeps the keys, and your edits of settings.json.

		  --peers LIST        the hosts' names or addresses, with commas; each may end in :PORT
		  --instance NAME     a further database on the same hosts, in DIR/host-NAME; later runs need it too.
		                      It gets its own ports, keys and service, and -NAME after the bucket's prefix
		  --bucket URL        s3://BUCKET/PREFIX for the backups; without it, nothing is backed up
		  --credentials FILE  the bucket's key, in the section [default] of a file in AWS's format
		  --endpoint URL      the address of a store other than AWS
		  --region NAME       the bucket's region (us-east-1)
		  --host NAME         a further name for the certificate, such as a load balancer's; may be repeated
		  --renew             issue a new certificate, with the same CA, that also has every earlier name
		  --days N            how long a new certificate is valid (365), at most until its CA ends
		  --package FILE      the Debian package; by default one that is built or downloaded already, or else a new one
		  --no-package        for hosts that get the package in another way
	END
}

instance='' peers='' bucket='' credentials='' endpoint='' region='' package='' days='' dir=''
names=()
renew=no
wants_package=yes
while [ $# -gt 0 ]; do
	[[ $1 != --*=* ]] || set -- "${1%%=*}" "${1#*=}" "${@:2}"
	case $1 in
	--instance | --peers | --bucket | --credentials | --endpoint | --region | --package | --days | --host)
		take_value "$1" $#
		[ -n "$2" ] || usage_error "$1 needs a value"
		if [ "$1" = --host ]; then
			names+=("${2,,}")
		else
			printf -v "${1#--}" %s "$2"
		fi
		shift
		;;
	--renew) renew=yes ;;
	--no-package) wants_package=no ;;
	--help | -h)
		print_help
		exit 0
		;;
	-*) usage_error "unknown option $1" ;;
	*)
		[ -z "$dir" ] || usage_error "only one directory can be given"
		dir=$1
		;;
	esac
	shift
done
[ -n "$dir" ] || usage_error "the directory for the files is missing"
suffix=${instance:+-$instance}
out=$dir/host$suffix certs=$dir/certs$suffix etc=/etc/grizzly$suffix

warn() {
	say "make-setup.sh: warning: $*" >&2
}

# ---- the options
# The patterns admit no character that has a meaning in JSON, to sed, to a shell or to systemd.

label='[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?'
octet='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])'
ipv6='[0-9a-f]*:[0-9a-f]*:[0-9a-f:.]*'

is_host() {
	if is_address "$1"; then
		[[ $1 =~ ^(($octet\.){3}$octet|$ipv6)$ ]]
	else
		[[ $1 =~ ^($label\.)*$label$ && ${#1} -le 253 ]]
	fi
}

# Adds the hosts of --peers to the names of the certificate. Sets addresses to their forms before a :PORT.
take_peers() {
	local entries=() entry host seen=,
	addresses=()
	[[ $peers != *[[:space:]]* && $peers != *, ]] || usage_error "--peers takes hosts with commas between them, and no spaces"
	peers=${peers,,}
	IFS=, read -r -a entries <<<"$peers"
	for entry in "${entries[@]}"; do
		host=$entry
		if [[ $entry =~ ^\[($ipv6)\](:([0-9]+))?$ || $entry =~ ^([^:]+)(:([0-9]+))$ ]]; then
			host=${BASH_REMATCH[1]}
			[ -z "${BASH_REMATCH[3]}" ] || whole_number "--peers: the port of $host" "${BASH_REMATCH[3]}" 1 65204
		fi
		is_host "$host" || usage_error "--peers: \"$entry\" is neither a host name nor an address"
		[[ $seen != *",$host,"* ]] || usage_error "--peers lists $host twice"
		seen+=$host,
		names+=("$host")
		[[ $host != *:* ]] || host=[$host]
		addresses+=("$host")
	done
	[ "${#entries[@]}" -le 31 ] || usage_error "--peers lists more than 31 hosts"
	[ "${#entries[@]}" -ge 3 ] || warn "with fewer than three hosts, the loss of one stops the cluster"
}

# Prints the ports of the lists of peers in its input, each once.
listed_ports() {
	tr , '\n' | sed -nE 's/^([^:]+|\[.*\]):0*([0-9]+)$/\2/p' | sort -u
}

# The hosts must agree on the port, in whichever order they get their instances, so the name chooses it. The candidates
# lie above the ports of common servers, and below those of outgoing connections. Those of nearby setups are left out.
free_port() {
	local first=12080 distance=400 count=50 taken sum step port other file
	taken=$(for file in "$dir"/host*/peers "$(dirname -- "$dir")"/*/host*/peers; do
		[ ! -r "$file" ] || listed_ports <"$file"
	done)
	sum=$(cksum <<<"$instance")
	for ((step = 0; step < count; step++)); do
		port=$((first + (${sum% *} + step) % count * distance))
		for other in $taken; do
			((port - other >= distance || other - port >= distance)) || continue 2
		done
		say "$port"
		return
	done
	die "other setups have all of the usual ports: give one with --peers HOST:PORT,..."
}

# Gives all peers the instance's port: that of the list, or that of the earlier run, or a new one.
place_instance() {
	port=$(listed_ports <<<"$peers")
	[[ -n $port || ! -e $out/peers ]] || port=$(listed_ports <"$out/peers")
	[[ $port != *$'\n'* ]] || usage_error "--peers: an instance has the same port on every host"
	[ -n "$port" ] || port=$(free_port)
	peers=$(IFS=, && say "${addresses[*]/%/:$port}")
}

# Appends the instance's name to --bucket, unless that is the result of an earlier run, which would move the archive.
name_prefix() {
	bucket=${bucket%/}
	[[ $bucket != *[-/]"$instance" ]] || ! has_setting archive.url "$bucket" || return 0
	case $bucket in
	s3://*/*) bucket+=$suffix ;;
	s3://*) bucket+=/$instance ;;
	esac
}

# The value is not shown, because a mistyped URL may have a secret in it.
check_pattern() {
	local option=$1 value=$2 pattern=$3 form=$4
	[[ -z $value || $value =~ ^($pattern)$ ]] || usage_error "$option must be $form"
}

# The service grizzly@NAME takes no other characters.
check_instance() {
	check_pattern --instance "$instance" '[A-Za-z0-9][A-Za-z0-9_-]{0,31}' \
		"a name of up to 32 letters, digits, hyphens and underscores that begins with a letter or digit"
	[ "$instance" != proxy ] || usage_error "--instance cannot be proxy, because /etc/default/grizzly-proxy is the proxy's"
}

refuse_bucket_options() {
	[ -z "$credentials$endpoint$region" ] || usage_error "--credentials, --endpoint and --region need --bucket"
}

check_bucket() {
	check_pattern --bucket "$bucket" 's3://[a-z0-9][a-z0-9._-]*(/[A-Za-z0-9._-]+)*/?' \
		"s3://BUCKET/PREFIX, with BUCKET in lower case, and PREFIX of letters, digits and -_./"
	[[ $bucket/ != */./* && $bucket/ != */../* ]] || usage_error "--bucket must not have . or .. in its prefix"
	check_pattern --endpoint "$endpoint" 'https?://(\{bucket\}\.)?([A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\])(:[0-9]+)?/?' \
		"https://HOST[:PORT] or http://HOST[:PORT]"
	check_pattern --region "$region" '[A-Za-z0-9_-]+' "a name of letters, digits and -_"
	[[ -n $bucket || -e $out/settings.json ]] || refuse_bucket_options
}

# Takes only the key of the section [default], because the rest may have those of other accounts. The file may be a pipe.
# Without its zeros and byte order mark, UTF-16 is ASCII.
read_credentials() {
	local key
	[[ -r $credentials && ! -d $credentials ]] || usage_error "--credentials must name a file that you can read"
	profile=$(tr -d '\0' <"$credentials" | tr '\r' '\n' | sed -E '1s/^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)//' | awk '
		BEGIN { print "[default]" }
		/^[ \t]*\[/ { inside = tolower($0) ~ /^[ \t]*\[[ \t]*default[ \t]*\]/ }
		inside && tolower($0) ~ /^[ \t]*aws_(access_key_id|secret_access_key|session_token)[ \t]*=/')
	for key in aws_access_key_id aws_secret_access_key; do
		[[ ${profile,,} =~ ${key}[[:blank:]]*=[[:blank:]]*[^[:space:]] ]] ||
			usage_error "--credentials: the file has no $key in a section [default]"
	done
	[[ ! $profile =~ =[[:blank:]]*[\"\']|[[:blank:]][\#\;]|[^[:print:][:space:]] ]] ||
		usage_error "--credentials: a value has quotes, a comment or a character outside ASCII, which would be part of it"
}

# ---- the files

# put NAME: replaces that file of DIR/host with the input, atomically.
put() {
	cat >"$work/file"
	cmp -s "$work/file" "$out/$1" || {
		mv "$work/file" "$out/$1"
		say "wrote $out/$1"
	}
}

# put_key NAME BYTES
put_key() {
	[ ! -s "$out/$1" ] || return 0
	openssl rand -hex "$2" >"$work/key"
	put "$1" <"$work/key"
}

# require_key NAME BYTES: after the first run, hosts and backups may depend on it, so a lost one is not made anew.
require_key() {
	[[ -s $out/$1 || ! -e $out/peers ]] || die "$out/$1 is missing: restore it from your secret store, or from" \
		"$etc on a host. If the cluster has never had one, write one with: openssl rand -hex $2"
}

# locate NAME: finds that setting, such as archive.url, in the JSON of $settings. The empty name is the whole object.
# Sets token to the first token of its value, and before and after to the text around that.
locate() {
	local path='' key='' last=: outer=()
	local blank=$'[[:space:]]+|\xef\xbb\xbf|//[^\r\n]*|/\\*([^*]|\\*+[^*/])*\\*+/'
	local word='"([^"\\]|\\.)*"|[][{}:,]|[[:alnum:].+-]+'
	after=$settings
	while [[ $after =~ ^(($blank)|$word) ]]; do
		token=${BASH_REMATCH[0]}
		after=${after:${#token}}
		[ -z "${BASH_REMATCH[2]}" ] || continue
		if [[ $last == : && $path$key == "$1" ]]; then
			before=${settings%"$token$after"}
			return 0
		fi
		case $token in
		:) key=${last//\"/} ;;
		'{' | '[')
			outer+=("$path")
			path+=${key:+$key.}${token#'{'}
			;;
		'}' | ']')
			[ "${#outer[@]}" -gt 0 ] || die "$out/settings.json has a $token too many"
			path=${outer[-1]}
			unset 'outer[-1]'
			;;
		esac
		last=$token
	done
	[[ -z $after && ${#outer[@]} -eq 0 && $last == '}' ]] || die "$out/settings.json is not a JSON object"
	return 1
}

# has_setting NAME PATTERN: whether its value is a string that matches.
has_setting() {
	locate "$1" && [[ $token == \"$2\" ]]
}

# add_member OBJECT INDENT MEMBER
add_member() {
	local comma=,
	locate "$1"
	[ "$token" = '{' ] || die "$out/settings.json: $1 is not an object"
	[[ ! $after =~ ^[[:space:]]*\} ]] || comma=
	settings=$before$'{\n'$2$3$comma$after
}

# set_archive KEY VALUE: changes one setting, and leaves the rest as the user has written it.
set_archive() {
	[ -n "$2" ] || return 0
	if locate "archive.$1"; then
		[[ $token == \"* || $token == null ]] || die "$out/settings.json: archive.$1 is not a string"
		settings=$before\"$2\"$after
	else
		locate archive || add_member '' $'\t' $'"archive": {\n\t}'
		add_member archive $'\t\t' "\"$1\": \"$2\""
	fi
}

# Sets settings to the new text of settings.json. A key file that the user has named stays.
draft_settings() {
	settings=$'{\n\t"drain_ms": 5000\n}\n'
	if [ -e "$out/settings.json" ]; then
		[ -r "$out/settings.json" ] || die "cannot read $out/settings.json"
		! IFS= read -r -d '' settings <"$out/settings.json" || die "$out/settings.json must be saved as UTF-8"
	fi
	! has_setting archive.key_file "$etc/archive.key" || require_key archive.key 32
	if [ -n "$bucket" ]; then
		[ -z "$instance" ] || name_prefix
		locate archive.key_file || set_archive key_file "$etc/archive.key"
		[ -n "$credentials" ] || has_setting archive.credentials_file '?*' ||
			warn "without --credentials, each host needs AWS's variables in /etc/default/grizzly$suffix"
	elif ! has_setting archive.url '?*'; then
		refuse_bucket_options
	fi
	set_archive credentials_file "${credentials:+$etc/s3-credentials}"
	set_archive region "$region"
	set_archive endpoint "$endpoint"
	set_archive url "$bucket"
}

issue_certificate() {
	local options=() previous=() name
	[ -z "$days" ] || options=(--days "$days")
	if [ -e "$certs/node.pem" ]; then
		mapfile -t previous < <(names_in "$certs/node.pem")
		[ "${#previous[@]}" -gt 0 ] || die "cannot read the names of $certs/node.pem"
		options+=(--renew)
	fi
	while read -r name; do
		[[ $name =~ ^(localhost|127\.0\.0\.1|0:0:0:0:0:0:0:1)$ ]] || options+=(--host "$name") # make-certs.sh adds these
	done < <(printf '%s\n' "${previous[@]}" "${names[@]}" | sort -u)
	"$top_dir/scripts/make-certs.sh" "${options[@]}" "$certs" >/dev/null
}

check_files_match() {
	local key said
	key=$(openssl pkey -in "$certs/node.key" -passin pass: -pubout 2>/dev/null) ||
		die "$certs/node.key is not a private key in PEM form without a passphrase"
	[ "$key" = "$(openssl x509 -in "$certs/node.pem" -noout -pubkey)" ] ||
		die "$certs/node.key is not the key of the first certificate in $certs/node.pem"
	said=$(openssl verify -no_check_time -partial_chain -trusted "$certs/ca.pem" -untrusted "$certs/node.pem" \
		"$certs/node.pem" 2>&1) || die "$certs/node.pem is not signed by a CA of $certs/ca.pem: $said"
}

# DIR/certs may have the certificates of another CA, without its key.
provide_certificates() {
	local name
	if [ -e "$out/ca.pem" ] && [ ! -e "$certs/ca.pem" ]; then
		die "$certs/ca.pem is missing, and the hosts would trust no new CA: restore $certs"
	fi
	if [[ ! -e $certs/ca.key && (-e $certs/ca.pem || -e $certs/node.pem || -e $certs/node.key) ]]; then
		[[ $renew == no && -s $certs/ca.pem && -s $certs/node.pem && -s $certs/node.key ]] ||
			die "$certs has no ca.key: put ca.pem, node.pem and node.key from your CA there, and leave out --renew"
	elif [ "$renew" = yes ] || [ ! -e "$certs/node.pem" ]; then
		issue_certificate
	fi
	! grep -q 'PRIVATE KEY' "$certs/ca.pem" || die "$certs/ca.pem has a private key, and everybody on a host can read that file"
	check_files_match
	for name in "${names[@]}"; do
		is_valid_for "$certs/node.pem" "${name/#\*/any}" || die "the certificate is not valid for $name: add --renew"
	done
	openssl x509 -in "$certs/node.pem" -noout -checkend $((14 * 86400)) >/dev/null ||
		warn "the certificate has expired, or will within 14 days: add --renew"
	for name in ca.pem node.key node.pem; do
		put "$name" <"$certs/$name"
	done
}

# newest_in PATTERN DIRECTORY…: prints the path of the file with the highest version in its name, if any.
newest_in() {
	local place
	for place in "${@:2}"; do
		[ ! -d "$place" ] || find "$place/" -maxdepth 1 -name "$1" -printf '%f/%p\n'
	done | sort -V | tail -n 1 | cut -d/ -f2-
}

# Prints the newest package that is at hand, if any. In a checkout, only one of the checkout's version counts.
find_package() {
	local pattern='grizzly_*.deb' places=(. /var/cache/apt/archives)
	if [ -f "$top_dir/configure.ac" ]; then
		pattern="grizzly_$(sed -nE 's/^AC_INIT\([^,]*, *\[?([0-9.]+).*/\1/p' "$top_dir/configure.ac")-*.deb"
		places=("${GRIZZLY_BUILD_DIR:-$top_dir/build}" "$top_dir" .)
	fi
	newest_in "$pattern" "${places[@]}"
}

provide_package() {
	local name old
	if [ -z "$package" ]; then
		! compgen -G "$(printf %q "$out")/grizzly_*.deb" >/dev/null || return 0 # An upgrade needs --package.
		package=$(newest_in 'grizzly_*.deb' "$dir"/host*) # A further database does not upgrade the others.
		[ -n "$package" ] || package=$(find_package)
	fi
	if [ -z "$package" ] && [ -x "$top_dir/scripts/build-deb.sh" ]; then
		say "building the package, which takes some minutes"
		(umask 022 && "$top_dir/scripts/build-deb.sh" --out "${GRIZZLY_BUILD_DIR:-$top_dir/build}")
		package=$(find_package)
	fi
	if [ -z "$package" ]; then
		warn "there is no package here: repeat with --package FILE, unless the hosts have it installed"
		return
	fi
	# shellcheck disable=SC2016 # dpkg-deb expands them
	name=$(dpkg-deb --show --showformat '${Package}_${Version}_${Architecture}.deb' -- "$package")
	[[ $name == grizzly_* ]] || die "$package is not the package grizzly"
	dpkg-deb --contents -- "$package" >/dev/null || die "$package is damaged"
	put "$name" <"$package"
	for old in "$out"/grizzly_*.deb; do
		[ "$old" = "$out/$name" ] || rm "$old"
	done
}

check_instance
if [ -z "$peers" ]; then
	[ -s "$out/peers" ] || usage_error "--peers is missing, and $out has no list from an earlier run"
	peers=$(<"$out/peers")
fi
for name in "${names[@]}"; do
	is_host "${name#\*.}" || usage_error "--host \"$name\" is neither a host name nor an address"
done
take_peers
check_bucket
[ -z "$instance" ] || place_instance
[ -z "$days" ] || whole_number --days "$days" 1 36500
[[ -z $days || $renew == yes || ! -e $certs/node.pem ]] ||
	usage_error "--days is for a new certificate, but $certs has one: add --renew, or leave out --days"
[ -z "$credentials" ] || read_credentials
[[ -z $package || -f $package ]] || usage_error "--package: there is no file \"$package\""
[[ -z $package || $wants_package == yes ]] || usage_error "--package and --no-package contradict each other"
command -v openssl >/dev/null || die "openssl is missing; Debian package: openssl"

umask 077
mkdir -p "$out" "$certs"
chmod 700 "$out" "$certs"
exec 9<"$dir"
flock 9 # Two first runs would each make keys.
work=$(mktemp -d "$dir/.new.XXXXXX")
trap 'rm -rf "$work"' EXIT

require_key token 24
draft_settings
provide_certificates
put_key token 24
! has_setting archive.key_file "$etc/archive.key" || put_key archive.key 32
[ -z "$credentials" ] || printf '%s\n' "$profile" | put s3-credentials
printf %s "$settings" | put settings.json
say "$peers" | put peers
[ -z "$instance" ] || say "$instance" | put instance
[ "$wants_package" = no ] || provide_package
put install.sh <"$top_dir/scripts/install-host.sh"
chmod -R go= "$out" # An archive or a secret store may have lost the modes.
chmod u+x "$out/install.sh"
sync --file-system "$out"

if [ -n "$instance" ]; then
	say "$instance has the URL https://${peers//,/,https://}"
	say "Its hosts must reach each other on the TCP ports $port to $((port + 331))."
	! has_setting archive.url '?*' || say "Its backups go to ${token//\"/}"
fi
say "Copy $out to each host, and run \"sudo host$suffix/install.sh\" there, on one host at a time."
if has_setting archive.key_file "$etc/archive.key"; then
	say "Keep $dir in your secret store: no backup can be restored without host$suffix/archive.key."
elif has_setting archive.url '?*' || has_setting archive.dir '?*'; then
	say "Keep $dir in your secret store."
else
	say "Keep $dir in your secret store. This cluster has no backups; --bucket adds them."
fi
