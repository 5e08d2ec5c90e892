#!/bin/sh
# install-package.sh PACKAGE.deb [NAME…] - installs Grizzly, and the Debian packages NAME, into a minimal Debian system
# without a service manager.
# The Dockerfile makes its image with this script, and tests/package/run.sh its chroot.
set -eu

usage="usage: install-package.sh PACKAGE.deb [NAME...]"
case ${1:-} in
--help | -h) exec echo "$usage" ;;
esac
package=$(realpath "${1:?$usage}")
shift
export DEBIAN_FRONTEND=noninteractive
apt-get update -qq
apt-get install -y -qq --no-install-recommends "$@" "$package"
apt-get clean
