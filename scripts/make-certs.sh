#!/bin/bash
# make-certs.sh - makes a private CA and certificates. Keep ca.key off the hosts: its holder can join the cluster.
#
# Writes to DIR (mode 0700, keys 0600): ca.pem and ca.key, made once and used again; node.pem and node.key for the
# cluster's nodes; client.pem and client.key for clients that must show a certificate; cluster-tls.json, the line for
# cluster.json when DIR lies in the data directory. Existing files stay; --renew replaces certificates and keys, but
# never the CA. With --for ADDRESS also DIR/ADDRESS/, the three files for that host of a cluster over several hosts.
set -euo pipefail

# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=scripts/cert-names.sh
. "$top_dir/scripts/cert-names.sh"

usage() {
	cat <<-END
		Usage: make-certs.sh [--host NAME]... [--for ADDRESS]... [--days N] [--renew] DIR
		Makes a private CA and certificates in DIR. Keep DIR/ca.key secret, and copy it to no host.
		  --host NAME  a name or an IP address that clients use for the nodes, besides localhost, 127.0.0.1 and ::1
		  --for ADDRESS  a host of the cluster: DIR/ADDRESS gets ca.pem, and a node.pem and node.key of its own
		  --days N     how long the certificates are valid (365), at most until their CA ends
		  --renew      replace certificates and keys, with the same CA. Without --host, each keeps its names;
		               without --for too, those in every DIR/ADDRESS are also replaced
	END
}

hosts=()
members=()
days=
end=
renew=0
dir=
while [ $# -gt 0 ]; do
	case $1 in
	--host)
		take_value "$1" $#
		hosts+=("$2")
		shift
		;;
	--for)
		take_value "$1" $#
		case $2 in
		*[!0-9a-zA-Z.:-]* | .* | '') usage_error "--for \"$2\" is neither a name nor an address" ;;
		esac
		members+=("$2")
		shift
		;;
	--days)
		take_value "$1" $#
		whole_number "$1" "$2" 1 36500
		days=$2
		shift
		;;
	--renew) renew=1 ;;
	--help | -h)
		usage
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
[ -n "$dir" ] || usage_error "the directory for the certificates is missing"
command -v openssl >/dev/null 2>&1 || die "openssl is missing; Debian package: openssl"

umask 077
mkdir -p "$dir"
work=$(mktemp -d "$dir/.new.XXXXXX")
trap 'rm -rf "$work"' EXIT

# quietly COMMAND…: openssl tells its progress on stderr; only a failure's words are wanted.
quietly() {
	"$@" 2>"$work/said" || die "$(cat "$work/said")"
}

new_key() {
	quietly openssl ecparam -name prime256v1 -genkey -noout -out "$1"
}

warn() {
	say "make-certs.sh: warning: $*" >&2
}

# names NAME…: the names as the value of subjectAltName.
names() {
	local host list=
	for host in "$@"; do
		case $host in
		*[!0-9a-zA-Z.:*-]* | '') die "--host \"$host\" is neither a name nor an address" ;;
		esac
		if is_address "$host"; then
			list+=,IP:$host
		else
			list+=,DNS:$host
		fi
	done
	printf '%s' "${list#,}"
}

# Sets end to the time at which new certificates end. Nobody accepts a certificate after the end of its CA.
choose_end() {
	local text ca_end
	text=$(quietly openssl x509 -in "$dir/ca.pem" -noout -enddate)
	text=${text#*=}
	ca_end=$(date -d "$text" +%s)
	end=$(date +%s)
	[ "$ca_end" -gt "$end" ] || die "$dir/ca.pem has expired on $text. Make a new CA in an empty directory," \
		"and see \"Certificate rotation\" in tls.md"
	end=$((end + 10#${days:-365} * 86400))
	if [ "$end" -gt "$ca_end" ]; then
		end=$ca_end
		warn "the new certificates end on $text, with their CA; replace the CA before then"
	fi
}

# sign NAME COMMON-NAME EXTENSION…
sign() {
	local name=$1 common_name=$2
	shift 2
	if [ -e "$dir/$name.pem" ] && [ "$renew" -eq 0 ]; then
		say "$dir/$name.pem is there already"
		return
	fi
	[ -n "$end" ] || choose_end
	new_key "$work/$name.key"
	quietly openssl req -new -key "$work/$name.key" -subj "/CN=$common_name" -out "$work/$name.csr"
	printf '%s\n' "basicConstraints=critical,CA:FALSE" "keyUsage=critical,digitalSignature" \
		"subjectKeyIdentifier=hash" "authorityKeyIdentifier=keyid" "$@" >"$work/$name.ext"
	# `openssl x509` could only count whole days.
	: >"$work/index"
	# shellcheck disable=SC2016 # openssl expands it
	printf '%s\n' '[ours]' 'database=${ENV::WORK}/index' 'rand_serial=yes' 'policy=any' \
		'[any]' 'commonName=supplied' >"$work/ca.conf"
	WORK=$work quietly openssl ca -batch -notext -config "$work/ca.conf" -name ours -outdir "$work" \
		-cert "$dir/ca.pem" -keyfile "$dir/ca.key" -md sha256 -enddate "$(date -ud "@$end" +%Y%m%d%H%M%SZ)" \
		-in "$work/$name.csr" -extfile "$work/$name.ext" -out "$work/$name.pem"
	mv "$work/$name.key" "$dir/$name.key"
	mv "$work/$name.pem" "$dir/$name.pem"
	say "made $dir/$name.pem and $dir/$name.key"
}

# sign_server NAME COMMON-NAME [ADDRESS]: clients refuse a certificate without their name, so none is missing silently.
sign_server() {
	local file=$dir/$1.pem wanted=(localhost 127.0.0.1 ::1 "${hosts[@]}" "${@:3}") previous=() list host
	if [ -e "$file" ] && [ "$renew" -eq 1 ]; then
		if list=$(names_in "$file") && [ -n "$list" ]; then
			mapfile -t previous <<<"$list"
		fi
		if [ ${#hosts[@]} -eq 0 ]; then
			[ ${#previous[@]} -gt 0 ] || die "cannot read the names of $file; give each with --host"
			wanted=("${previous[@]}")
		fi
	fi
	list=$(names "${wanted[@]}")
	sign "$1" "$2" "extendedKeyUsage=serverAuth,clientAuth" "subjectAltName=$list"
	for host in "${hosts[@]}"; do
		is_valid_for "$file" "$host" || warn "$file is not valid for $host; give --renew, and every name with --host"
	done
	for host in "${previous[@]}"; do
		is_valid_for "$file" "$host" || warn "$file is no longer valid for $host; repeat with --host $host to keep it"
	done
}

if [ "$renew" -eq 1 ] && [ ${#hosts[@]} -eq 0 ] && [ ${#members[@]} -eq 0 ]; then
	for file in "$dir"/*/node.pem; do
		# Other directories, such as one with a CA of its own, are not from --for.
		if [ ! -e "${file%/*}/ca.key" ] && cmp -s "${file%/*}/ca.pem" "$dir/ca.pem"; then
			members+=("$(basename "${file%/*}")")
		fi
	done
fi
if [ ! -e "$dir/ca.pem" ]; then
	[[ ! -e $dir/ca.key || ! -e $dir/node.pem ]] ||
		die "$dir/ca.pem is missing: copy it from a host. For a new CA, delete $dir/ca.key, and give --renew"
	[ "$renew" -eq 0 ] || warn "$dir has no CA to renew with; no existing host or client trusts the new one"
	new_key "$work/ca.key"
	quietly openssl req -x509 -new -key "$work/ca.key" -sha256 -days 3650 -subj "/CN=Grizzly CA" \
		-addext "basicConstraints=critical,CA:TRUE,pathlen:0" -addext "keyUsage=critical,keyCertSign,cRLSign" \
		-out "$work/ca.pem"
	mv "$work/ca.key" "$dir/ca.key"
	mv "$work/ca.pem" "$dir/ca.pem"
	say "made $dir/ca.pem and $dir/ca.key"
fi
sign_server node "Grizzly nodes"
sign client "Grizzly client" "extendedKeyUsage=clientAuth"
for member in "${members[@]}"; do
	mkdir -p "$work/$member" "$dir/$member"
	sign_server "$member/node" "Grizzly host" "$member"
	cp "$dir/ca.pem" "$dir/$member/ca.pem"
done
[[ -z $days || -n $end ]] || usage_error "--days is for new certificates, but $dir has all of them: add --renew"
name=$(basename "$dir")
printf '"tls": {"cert_file": "%s/node.pem", "key_file": "%s/node.key", "ca_file": "%s/ca.pem"}\n' "$name" "$name" "$name" \
	>"$dir/cluster-tls.json"
