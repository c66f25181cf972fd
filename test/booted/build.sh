#!/usr/bin/env bash
# Builds a bootable Debian for vm.sh: systemd, cgroup v2, Debian's kernel, AppArmor, journald, networkd and resolved.
#
#   build.sh DIR RELEASE [PACKAGE...]      RELEASE is bookworm or trixie; the packages are installed from Debian
#
# Needs root and the packages of `tools/install_deps.sh booted`. The machine has no package sources.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: $0 DIR RELEASE [PACKAGE...]" >&2; exit 2; }
mkdir -p "$1"
dir=$(cd "$1" && pwd)
release=$2
shift 2
packages=(linux-image-amd64 systemd-sysv systemd-resolved libpam-systemd udev dbus apparmor openssh-server nftables iproute2
  procps curl e2fsprogs sudo nginx-light "$@")
root=$dir/root
[ ! -e "$root" ] || { echo "$root exists" >&2; exit 1; }

# The initramfs is small, because each boot unpacks it under emulation.
# shellcheck disable=SC2016  # for the hook's shell
mmdebstrap --variant=minbase --include="${packages[*]}" --dpkgopt=force-unsafe-io \
  --setup-hook='mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/usr/share/initramfs-tools/modules.d"
    printf "MODULES=list\nRESUME=none\nFSTYPE=ext4\n" >"$1/etc/initramfs-tools/conf.d/test"
    printf "virtio_pci\nvirtio_blk\next4\ncrc32c_generic\n" >"$1/usr/share/initramfs-tools/modules.d/test"' \
  "$release" "$root"

cd "$root"
rm -f etc/apt/apt.conf.d/99mmdebstrap etc/dpkg/dpkg.cfg.d/99mmdebstrap etc/apt/sources.list etc/apt/sources.list.d/*
echo 'APT::Get::Assume-Yes "true";' >etc/apt/apt.conf.d/90yes
echo machine >etc/hostname
printf '127.0.0.1 localhost\n127.0.1.1 machine\n::1 localhost\n' >etc/hosts
echo '/dev/vda / ext4 errors=remount-ro 0 1' >etc/fstab
ln -sf ../run/systemd/resolve/stub-resolv.conf etc/resolv.conf
# qemu's restricted network announces no router and no name server, so both are set here. Neither answers.
cat >etc/systemd/network/10-uplink.network <<'NETWORK'
[Match]
Name=en*
[Network]
Address=10.0.2.15/24
Gateway=10.0.2.2
DNS=10.0.2.3
IPv6AcceptRA=no
NETWORK
systemd-machine-id-setup --root=.
chroot . systemctl enable systemd-networkd systemd-resolved
chroot . systemctl mask systemd-timesyncd apt-daily.timer apt-daily-upgrade.timer
# The rest only shortens the boot.
chroot . systemctl disable nginx
[ ! -e usr/bin/etcd ] || chroot . systemctl disable etcd
chroot . systemctl mask e2scrub_reap e2scrub_all.timer fstrim.timer dpkg-db-backup.timer getty@tty1 getty-static \
  serial-getty@ttyS0 user@0 modprobe@{drm,dm_mod,fuse,loop,efi_pstore,configfs}
ssh-keygen -q -t ed25519 -N '' -C test -f "$dir/key"
install -D -m 600 "$dir/key.pub" root/.ssh/authorized_keys
echo "machine $(cat etc/ssh/ssh_host_ed25519_key.pub)" >"$dir/known_hosts"
if [ -e etc/selinux/default ]; then
  # The scenario that needs one of these services enables it.
  chroot . systemctl disable NetworkManager firewalld lxc lxc-net
  # Debian's policy does not let the administrator's firewall-cmd talk to firewalld.
  echo '(typepermissive firewalld_t)' >tmp/firewalld-permissive.cil
  chroot . semodule --noreload --install /tmp/firewalld-permissive.cil
  chroot . setfiles -F -m /etc/selinux/default/contexts/files/file_contexts /
fi
cp boot/vmlinuz-* "$dir/kernel"
zstd -dcf boot/initrd.img-* >"$dir/initrd"
cd "$dir"
mke2fs -q -F -t ext4 -E lazy_itable_init=0 -d root base.raw 10G
rm -rf --one-file-system root
