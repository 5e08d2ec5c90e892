#!/bin/bash
# make-certs.sh - makes a private CA and certificates to try TLS. Not for production: the CA's key lies beside them.
#
# Writes to DIR (mode 0700, keys 0600): ca.pem and ca.key, made once and used again; node.pem and node.key for the
# cluster's nodes; client.pem and client.key for clients that must show a certificate; cluster-tls.json, the line for
# cluster.json when DIR lies in the data directory. Existing files stay; --renew replaces certificates and keys, but
# never the CA. With --for ADDRESS also DIR/ADDRESS/, the three files for that host of a cluster over several hosts.
set -euo pipefail

# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

usage() {
	cat <<-END
		Usage: make-certs.sh [--host NAME]... [--for ADDRESS]... [--days N] [--renew] DIR
		Makes a private CA and certificates in DIR, to try Grizzly with TLS.
		  --host NAME  a name or an IP address that clients use for the nodes, besides localhost, 127.0.0.1 and ::1
		  --for ADDRESS  a host of the cluster: DIR/ADDRESS gets ca.pem, and a node.pem and node.key of its own
		  --days N     how long the certificates are valid (365)
		  --renew      replace certificates and keys, with the same CA
	END
}

hosts=(localhost 127.0.0.1 ::1)
members=()
days=365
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

# names [NAME]: the names of --host, and NAME.
names() {
	local host list=
	for host in "${hosts[@]}" "$@"; do
		case $host in
		*[!0-9a-zA-Z.:*-]* | '') die "--host \"$host\" is neither a name nor an address" ;;
		*:* | *[0-9].[0-9]*.[0-9]*.[0-9]*) list+=,IP:$host ;;
		*) list+=,DNS:$host ;;
		esac
	done
	printf '%s' "${list#,}"
}

# sign NAME COMMON-NAME EXTENSION…
sign() {
	local name=$1 common_name=$2
	shift 2
	if [ -e "$dir/$name.pem" ] && [ "$renew" -eq 0 ]; then
		say "$dir/$name.pem is there already"
		return
	fi
	new_key "$work/$name.key"
	quietly openssl req -new -key "$work/$name.key" -subj "/CN=$common_name" -out "$work/$name.csr"
	printf '%s\n' "basicConstraints=critical,CA:FALSE" "keyUsage=critical,digitalSignature" \
		"subjectKeyIdentifier=hash" "authorityKeyIdentifier=keyid" "$@" >"$work/$name.ext"
	quietly openssl x509 -req -in "$work/$name.csr" -CA "$dir/ca.pem" -CAkey "$dir/ca.key" -sha256 -days "$days" \
		-set_serial "0x$(openssl rand -hex 16)" -extfile "$work/$name.ext" -out "$work/$name.pem"
	mv "$work/$name.key" "$dir/$name.key"
	mv "$work/$name.pem" "$dir/$name.pem"
	say "made $dir/$name.pem and $dir/$name.key"
}

if [ ! -e "$dir/ca.pem" ]; then
	new_key "$work/ca.key"
	quietly openssl req -x509 -new -key "$work/ca.key" -sha256 -days 3650 -subj "/CN=Grizzly trial CA" \
		-addext "basicConstraints=critical,CA:TRUE,pathlen:0" -addext "keyUsage=critical,keyCertSign,cRLSign" \
		-out "$work/ca.pem"
	mv "$work/ca.key" "$dir/ca.key"
	mv "$work/ca.pem" "$dir/ca.pem"
	say "made $dir/ca.pem and $dir/ca.key"
fi
sign node "Grizzly nodes" "extendedKeyUsage=serverAuth,clientAuth" "subjectAltName=$(names)"
sign client "Grizzly client" "extendedKeyUsage=clientAuth"
for member in "${members[@]}"; do
	mkdir -p "$work/$member" "$dir/$member"
	sign "$member/node" "Grizzly host" "extendedKeyUsage=serverAuth,clientAuth" "subjectAltName=$(names "$member")"
	cp "$dir/ca.pem" "$dir/$member/ca.pem"
done
name=$(basename "$dir")
printf '"tls": {"cert_file": "%s/node.pem", "key_file": "%s/node.key", "ca_file": "%s/ca.pem"}\n' "$name" "$name" "$name" \
	>"$dir/cluster-tls.json"
