#!/usr/bin/env bash
# Builds a machine for vm.sh that has only a kernel, glibc, systemd, ssh and a shell's tools: no package manager, no iptables
# and no container programs. Its /usr is read-only. Debian 13's packages are unpacked without their scripts, so any host can build it.
#
#   build_bare.sh DIR amd64|arm64       arm64 gets the kernel with pages of 16K
#
# DIR/root.tar has the same files without the kernel's, for a container.
set -euo pipefail
[ $# = 2 ] || { echo "usage: $0 DIR amd64|arm64" >&2; exit 2; }
mkdir -p "$1"
dir=$(cd "$1" && pwd)
arch=$2
root=$dir/root
kernel=linux-image-$arch
[ "$arch" = amd64 ] || kernel+=-16k
packages=(base-files bash dash coreutils findutils grep sed tar gzip util-linux mount systemd systemd-sysv udev kmod openssh-server
  openssl curl tzdata busybox-static "$kernel")
mmdebstrap --quiet --variant=extract --architectures="$arch" --skip=check/qemu --include="${packages[*]}" trixie "$root"

cd "$root"
rm -rf etc/apt var/cache/apt var/lib/{apt,dpkg} usr/bin/{dpkg*,apt*,perl*} usr/share/{doc,man,locale}
version=$(basename usr/lib/modules/*)
depmod -b . "$version"
cp boot/vmlinuz-* "$dir/kernel"
printf 'root:x:0:0::/root:/bin/bash\nsshd:x:100:65534::/run/sshd:/bin/false\nnobody:x:65534:65534::/:/bin/false\n' >etc/passwd
printf 'root:x:0:\nnogroup:x:65534:\n' >etc/group
printf 'root:*:1::::::\n' >etc/shadow
echo machine >etc/hostname
printf '127.0.0.1 localhost\n127.0.1.1 machine\n' >etc/hosts
echo 'nameserver 10.0.2.3' >etc/resolv.conf
mkdir -p opt usr/local/{bin,share} var/tmp etc/systemd/system/multi-user.target.wants
systemd-machine-id-setup --root=.
ssh-keygen -q -t ed25519 -N '' -f etc/ssh/ssh_host_ed25519_key
ssh-keygen -q -t ed25519 -N '' -C test -f "$dir/key"
install -D -m 600 "$dir/key.pub" root/.ssh/authorized_keys
echo "machine $(cat etc/ssh/ssh_host_ed25519_key.pub)" >"$dir/known_hosts"
# /opt/bin is on the PATH, as on Flatcar.
printf 'HostKey /etc/ssh/ssh_host_ed25519_key\nSetEnv PATH=/usr/local/bin:/usr/sbin:/usr/bin:/opt/bin\n' >etc/ssh/sshd_config
# qemu's restricted network has a router that does not answer.
cat >etc/systemd/system/uplink.service <<'UNIT'
[Unit]
Before=network-online.target
[Service]
Type=oneshot
RemainAfterExit=yes
Environment=ADDRESS=10.0.2.15/24 ROUTER=10.0.2.2
EnvironmentFile=-/etc/uplink
ExecStart=busybox ip address replace ${ADDRESS} dev eth0
ExecStart=busybox ip link set eth0 up
ExecStart=busybox ip route replace default via ${ROUTER}
UNIT
printf '[Service]\nRuntimeDirectory=sshd\nExecStart=/usr/sbin/sshd -D\nKillMode=process\n' >etc/systemd/system/ssh.service
ln -s ../uplink.service ../ssh.service etc/systemd/system/multi-user.target.wants/
# The rest only shortens the boot.
for unit in getty@tty1 getty-static serial-getty@{ttyS0,ttyAMA0} console-getty systemd-{udevd,udev-trigger,logind,hwdb-update,firstboot,journal-catalog-update} \
  ldconfig modprobe@{drm,dm_mod,fuse,loop,efi_pstore,configfs}; do
  ln -s /dev/null "etc/systemd/system/$unit.service"
done
ln -s /dev/null etc/systemd/system/systemd-udevd-control.socket
ln -s /dev/null etc/systemd/system/systemd-udevd-kernel.socket
tar --create --file "$dir/root.tar" --exclude=./boot --exclude=./usr/lib/modules .

mkdir -p "$dir"/initramfs/{dev,new}
cp usr/bin/busybox "$dir/initramfs/"
number=10
for module in $(modprobe --dirname . --set-version "$version" --show-depends --all crc32c_generic virtio_pci virtio_blk virtio_net virtio_rng ext4 |
  awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
  xz -dcf "$module" >"$dir/initramfs/$number.ko"
  number=$((number + 1))
done
cat >"$dir/initramfs/init" <<'INIT'
#!/busybox sh
/busybox mount -t devtmpfs devtmpfs /dev
for module in /*.ko; do /busybox insmod $module; done
/busybox mount -t ext4 /dev/vda /new
/busybox mount -o bind /new/usr /new/usr
/busybox mount -o remount,bind,ro /new/usr /new/usr
exec /busybox switch_root /new /usr/lib/systemd/systemd
INIT
chmod +x "$dir/initramfs/init"
cd "$dir"
(cd initramfs && find . | cpio --quiet --create --format=newc) >initrd
echo "$arch" >arch
mke2fs -q -F -t ext4 -d root base.raw 10G
rm -rf --one-file-system root initramfs
