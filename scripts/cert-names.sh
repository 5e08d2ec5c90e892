# shellcheck shell=bash
# cert-names.sh - the host names and addresses in a certificate. Sourced by make-certs.sh and make-setup.sh.

# is_address NAME: whether it has the form of an IPv4 or IPv6 address.
is_address() {
	[[ $1 == *:* || $1 != *[!0-9.]* ]]
}

# names_in FILE: the names and addresses of a certificate, one per line.
names_in() {
	openssl x509 -in "$1" -noout -ext subjectAltName | tr , '\n' | sed -nE 's/^ *(DNS|IP Address)://p'
}

# is_valid_for FILE NAME
is_valid_for() {
	local check=-checkhost
	! is_address "$2" || check=-checkip
	[[ $(openssl x509 -in "$1" -noout "$check" "$2") == *"does match"* ]]
}
