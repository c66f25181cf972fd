#!/usr/bin/env bash
# Makes the container image of a tarball of tools/package.sh, without a daemon, and prints its path. Needs root.
#
#   tools/container_image.sh trireme_VERSION_linux_ARCH.tar.gz
#
# The image is trireme_VERSION_image_ARCH.tar beside it, for `docker load`. It has Debian 13's packages, unpacked
# without their scripts, so any machine can make it for any processor.
set -euo pipefail
tarball=$(realpath -e "${1:?usage: $0 TARBALL}")
cd "$(dirname "$0")/.."
[[ ${tarball##*/} =~ ^trireme_(.+)_linux_(amd64|arm64)\.tar\.gz$ ]] || { echo "$tarball is not a tarball of tools/package.sh" >&2; exit 2; }
version=${BASH_REMATCH[1]}
arch=${BASH_REMATCH[2]}
output=${tarball%/*}/trireme_${version}_image_$arch.tar
tools/install_deps.sh roots images >&2
work=$(mktemp -d "${tarball%/*}/work.XXXXXX")
trap 'rm -rf "$work"' EXIT
chmod 755 "$work" # apt downloads as another user.
root=$work/root

# Scanners find the packages in status.d, as in the distroless images.
# shellcheck disable=SC2016  # for the hook's shell
mmdebstrap --quiet --variant=extract --architectures="$arch" --skip=check/qemu \
  --include=base-files,busybox,ca-certificates,containerd,containernetworking-plugins,iptables,kubectl,nginx,runc,tzdata,util-linux \
  --extract-hook='mkdir "$1/var/lib/dpkg/status.d"; for deb in "$1"/var/cache/apt/archives/*.deb; do
    dpkg-deb --field "$deb" >"$1/var/lib/dpkg/status.d/$(dpkg-deb --field "$deb" Package)"; done' trixie "$root" >&2

tar -xzf "$tarball" -C "$root/usr/bin" trireme
install -m 755 packaging/container/entrypoint "$root/"
for name in sh awk cat cp df du env find grep gzip head ip kill ln ls mkdir mount mv ps rm sed sleep tail tar top umount vi wget; do
  [ -e "$root/usr/bin/$name" ] || ln -s busybox "$root/usr/bin/$name"
done
for name in ip{,6}tables{,-save,-restore}; do ln -sf xtables-nft-multi "$root/usr/sbin/$name"; done
cat "$root"/usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
printf 'root:x:0:0::/root:/bin/sh\nwww-data:x:33:33::/:/bin/false\nnobody:x:65534:65534::/:/bin/false\n' >"$root/etc/passwd"
printf 'root:x:0:\nwww-data:x:33:\nnogroup:x:65534:\n' >"$root/etc/group"
ln -sfn ../run "$root/var/run"
rm -rf "${root:?}"/{dev,etc/apt,etc/hostname,etc/resolv.conf,var/cache/apt,var/lib/apt} "${root:?}"/usr/share/{man,locale,info,lintian}
rm -f "$root"/usr/bin/containerd-shim{,-runc-v1}
find "$root/usr/share/doc" -type f ! -name copyright -delete
tar -xzf "$tarball" -C "$root/usr/share/doc" trireme-doc/LICENSE trireme-doc/docs/licences

created=$(date -u -r "$root/usr/bin/trireme" +%Y-%m-%dT%H:%M:%SZ)
find "$root" -exec touch --no-dereference --date "$created" {} +
image=$work/oci:trireme
umoci init --layout "$work/oci"
umoci new --image "$image"
umoci insert --image "$image" --history.created "$created" "$root" /
umoci config --image "$image" --no-history --created "$created" --architecture "$arch" --os linux --config.entrypoint /entrypoint \
  --config.env PATH=/usr/sbin:/usr/bin --config.env KUBECONFIG=/var/lib/trireme/admin.kubeconfig --config.exposedports 6443/tcp \
  --config.volume /var/lib --config.label "org.opencontainers.image.version=$version"
umoci gc --layout "$work/oci"
# An OCI layout for podman and newer Dockers, with the manifest.json that older ones read.
cd "$work/oci"
name=docker.io/library/trireme:latest
jq -c --arg name $name '{"org.opencontainers.image.ref.name": $name, "io.containerd.image.name": $name} as $names | .manifests[0].annotations = $names' \
  index.json >../index.json
mv ../index.json .
jq -c 'def path: "blobs/" + (.digest | sub(":"; "/")); [{Config: (.config | path), RepoTags: ["trireme:latest"], Layers: [.layers[] | path]}]' \
  "blobs/$(jq -r '.manifests[0].digest | sub(":"; "/")' index.json)" >manifest.json
tar --create --sort=name --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX --mtime="$created" --file "$output" -- *
echo "$output"
