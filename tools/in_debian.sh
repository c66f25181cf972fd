#!/usr/bin/env bash
# Runs a command in a copy of this checkout, inside a clean Debian of any release. Needs root.
#
#   tools/in_debian.sh RELEASE FOLDER COMMAND...        tools/in_debian.sh trixie build/roots/trixie tools/package.sh
#
# The Debian is made in FOLDER the first time. It keeps the packages that commands install and the build folders in its
# /trireme, so a second run compiles only what has changed. The caches of ccache and Go are in FOLDER.cache, so that they
# outlast the Debian. This machine's own packages stay as they are.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# -ge 3 ] || { echo "usage: $0 RELEASE FOLDER COMMAND..." >&2; exit 2; }
[ "$(id -u)" = 0 ] || { echo "A Debian of another release or processor can only be made by root" >&2; exit 1; }
release=$1
root=$2
shift 2

tools/install_deps.sh roots >&2
if [ ! -d "$root" ]; then
  echo "Making a Debian $release in $root" >&2
  rm -rf "$root.new"
  mkdir -p "$root.new"
  # A machine whose mirror is a snapshot has told its own apt to accept an old index.
  age=$(apt-config dump Acquire::Check-Valid-Until)
  # In a namespace of its own, so that an interrupted run leaves no mounts in the folder.
  unshare --mount --propagation private mmdebstrap --quiet --variant=apt --include=git,ca-certificates --dpkgopt=force-unsafe-io \
    ${age:+"--aptopt=$age"} "$release" "$root.new" >&2
  mv "$root.new" "$root"
fi
rsync --archive --no-owner --no-group --delete --exclude=/build ./ "$root/trireme/"
# A worktree or a shared clone has its history elsewhere. The copy needs its own, or the program would not name its commit.
if [ -f .git ] || [ -e .git/objects/info/alternates ]; then
  rm -rf "$root/trireme/.git"
  git clone --quiet --bare --no-local . "$root/trireme/.git"
  git -C "$root/trireme" config core.bare false
  git -C "$root/trireme" reset --quiet
fi
# The API's type packages are the same for every release, so they need no second download.
[ ! -d build/upstream ] || rsync --archive --mkpath build/upstream "$root/trireme/build/"
# The shipped programs need a newer Go than a Debian release has.
if command -v go >/dev/null; then rsync --archive --copy-links --delete "$(go env GOROOT)/" "$root/usr/local/go/"; fi
cp --dereference /etc/resolv.conf /etc/hosts "$root/etc/"
# Behind a company's proxy, npm and Go need this machine's CAs.
cat "${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}" >"$root/etc/host-cas.crt" || true
mkdir -p "$root.cache" "$root/root/.cache"
# The mounts end with the command, because they are in a namespace of its own.
# shellcheck disable=SC2016  # for the inner shell
exec unshare --mount --propagation private sh -ec '
  root=$1
  shift
  mount --rbind /dev "$root/dev"
  mount -t proc proc "$root/proc"
  mount --bind "$root.cache" "$root/root/.cache"
  exec chroot "$root" env --chdir=/trireme HOME=/root LC_ALL=C.UTF-8 TRIREME_IN_DEBIAN=1 PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/go/bin \
    NODE_EXTRA_CA_CERTS=/etc/host-cas.crt SSL_CERT_FILE=/etc/host-cas.crt "$@"' - "$root" "$@"
