#!/usr/bin/env bash
# Runs the machine that build.sh or build_bare.sh has made, under software emulation. No packet leaves it.
#
#   vm.sh DIR start           runs it in the foreground; the console is in DIR/console.log
#   vm.sh DIR wait            waits until ssh answers
#   vm.sh DIR run COMMAND     runs a shell command as root in the machine, with this standard input
#   vm.sh DIR kubeconfig      prints one for the host's kubectl, which is much faster than the emulated one
#   vm.sh DIR hang-up         closes the ssh connection that the commands share
#   vm.sh DIR fresh           discards all changes to the disk
#
# Killing `start` is a power cut: what the guest has not sent to its disk is lost.
# Variables of `start`: SSH_PORT and API_PORT on the host's loopback, and CLOCK, the date of the hardware clock (2020-01-01).
# MEGABYTES is the size of the memory, KERNEL_FLAGS adds to the kernel's command line, and the guest gets the file SECOND_DISK as /dev/vdb.
# The guest's clock counts instructions while it computes, so a busy host causes no time-outs in it. It falls behind the host's.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: $0 DIR start|wait|run|kubeconfig|hang-up|fresh" >&2; exit 2; }
dir=$(cd "$1" && pwd)
verb=$2
shift 2
cd "$dir" # The path of ssh's socket is relative, because it may have only 107 characters.

alive() { [ -e pid ] && grep -qsF "$dir/pid" "/proc/$(cat pid)/cmdline"; }

client() {
  ssh -F none -i key -o "Port=$(cat ssh-port)" -o IdentitiesOnly=yes -o BatchMode=yes -o LogLevel=ERROR -o HostKeyAlias=machine \
    -o UserKnownHostsFile=known_hosts -o ConnectTimeout=20 -o KexAlgorithms=curve25519-sha256 \
    -o ControlMaster=auto -o ControlPath=ssh -o ControlPersist=600 "$@"
}

case $verb in
  start)
    if alive; then echo "The machine runs already" >&2; exit 1; fi
    echo "${SSH_PORT:=27100}" >ssh-port
    echo "${API_PORT:=27101}" >api-port
    [ -e disk.qcow2 ] || qemu-img create -q -f qcow2 -F raw -b base.raw disk.qcow2
    machine=(qemu-system-x86_64 -cpu Westmere) console=ttyS0
    if grep -qsx arm64 arch; then machine=(qemu-system-aarch64 -M virt -cpu cortex-a76) console=ttyAMA0; fi
    exec "${machine[@]}" -accel tcg,tb-size=1024 -icount shift=0 -smp 1 -m "${MEGABYTES:-2048}" -nodefaults -display none \
      -rtc "base=${CLOCK:-utc}" -kernel kernel -initrd initrd \
      -append "root=/dev/vda ro console=$console loglevel=5 mitigations=off no_timer_check cryptomgr.notests ${KERNEL_FLAGS:-}" \
      -drive file=disk.qcow2,if=virtio ${SECOND_DISK:+-drive "file=$SECOND_DISK,format=raw,if=virtio,readonly=on"} \
      -device virtio-rng-pci -serial file:console.log -pidfile "$dir/pid" \
      -device virtio-net-pci,netdev=uplink,romfile= \
      -netdev "user,id=uplink,restrict=on,hostfwd=tcp:127.0.0.1:$SSH_PORT-10.0.2.15:22,hostfwd=tcp:127.0.0.1:$API_PORT-10.0.2.15:6443"
    ;;
  wait)
    until [ -e ssh-port ] && client -n root@127.0.0.1 true 2>/dev/null; do
      sleep 2
      if ! alive || [ $SECONDS -gt 900 ]; then echo "ssh does not answer; see $dir/console.log" >&2; exit 1; fi
    done
    ;;
  run) client root@127.0.0.1 "$@" ;;
  kubeconfig) client -n root@127.0.0.1 cat /var/lib/trireme/admin.kubeconfig | sed "s/:6443/:$(cat api-port)/" ;;
  hang-up) [ ! -S ssh ] || client -O exit root@127.0.0.1 2>/dev/null || rm -f ssh ;;
  fresh)
    if alive; then echo "The machine runs" >&2; exit 1; fi
    rm -f disk.qcow2
    ;;
  *) echo "$0 has no command \"$verb\"" >&2; exit 2 ;;
esac
