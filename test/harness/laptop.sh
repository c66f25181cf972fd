#!/usr/bin/env bash
# Gives the machine of host.py what a developer's laptop has. All of it ends with that machine.
#
#   laptop own-folders          hides the real host's /run and its clusters, as each of the following does too
#   laptop user                 the user dev with real sudo, whose ~/bin has trireme and the link kind
#   laptop as-user COMMAND...   runs it in that user's environment
#   laptop guest COMMAND...     runs it as the user guest, who has no sudo
#   laptop docker               Docker's daemon
#   laptop firewall             drops what arrives or is forwarded, as ufw does
#   laptop neighbour NAME NET   the machine NET.2 behind the link NAME, which runs outside.py
#   laptop vpn RANGE...         a neighbour 203.0.113.2 that gets these ranges by a table of its own, as with Tailscale
set -euo pipefail
[[ $(hostname) == node-1 && -n ${HOST_STATE:-} ]] || { echo "laptop: runs only on the machine of host.py" >&2; exit 2; }
home=$NODES/home

await() { for _ in $(seq 600); do "$@" >/dev/null 2>&1 && return; sleep 0.1; done; "$@"; }

# sudo and Docker write to these folders, which the machine shares with the real host.
cover_shared_folders() {
  [ ! -e /run/laptop ] || return 0
  mount -t tmpfs -o mode=755 tmpfs /run
  mkdir -p /run/laptop/{var/lib,opt}/{upper,work}
  ln -s "$TRIREME_CLUSTERS_DIR" /run/laptop/var/lib/upper/trireme-clusters # Hides the real host's clusters.
  for path in /var/lib /opt; do
    mount -t overlay overlay -o "lowerdir=$path,upperdir=/run/laptop$path/upper,workdir=/run/laptop$path/work" $path
  done
}

cover_shared_folders
case $1 in
  own-folders) ;;
  user)
    sed -i '/^dev:/d' /etc/{passwd,group,shadow}
    echo "dev:x:4242:4242::$home:/bin/bash" >>/etc/passwd
    echo 'dev:x:4242:' >>/etc/group
    echo 'dev:*:::::::' >>/etc/shadow
    printf 'Defaults env_reset, use_pty, !syslog, logfile=%s, secure_path=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\ndev ALL=NOPASSWD: ALL\n' \
      "$NODES/sudo.log" >/etc/sudoers
    mkdir -p "$home/bin" "$TRIREME_CLUSTERS_DIR"
    cp "$(command -v trireme)" "$(command -v kubectl)" "$home/bin"
    ln -s trireme "$home/bin/kind"
    chown -hR dev:dev "$home"
    ;;
  as-user)
    # No child may outlive the exec: when a child that it has not started ends, `script` spins for ever.
    sanitizers=()
    for name in {A,L,T,UB}SAN_OPTIONS; do [[ ! -v $name ]] || sanitizers+=("$name=${!name}"); done
    exec setpriv --reuid dev --regid dev --init-groups env -i --chdir="$home" HOME="$home" PATH="$home/bin:/usr/local/bin:/usr/bin:/bin" \
      "${sanitizers[@]}" "${@:2}"
    ;;
  guest)
    grep -q '^guest:x:4245:' /etc/passwd || { sed -i '/^guest:/d' /etc/passwd; echo 'guest:x:4245:4245::/nonexistent:/bin/sh' >>/etc/passwd; }
    exec setpriv --reuid 4245 --regid 4245 --clear-groups env -i --chdir="$home" PATH="$home/bin:/usr/bin:/bin" setsid -w "${@:2}"
    ;;
  docker)
    echo '{}' >/run/laptop/daemon.json
    env -i PATH="$PATH:/usr/sbin" dockerd --config-file /run/laptop/daemon.json --data-root "$NODES/docker" --storage-driver vfs --group 4242 \
      --bip 198.18.8.1/24 --exec-opt native.cgroupdriver=cgroupfs </dev/null >"$NODES/docker.log" 2>&1 &
    await docker version
    ;;
  firewall)
    iptables -A INPUT -i lo -j ACCEPT
    iptables -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
    iptables -P INPUT DROP
    iptables -P FORWARD DROP
    ;;
  neighbour)
    ip netns add "$2"
    ip link add "$2" up type veth peer name eth0 netns "$2"
    ip address add "$3.1/24" dev "$2"
    printf 'address add %s.2/24 dev eth0\nlink set eth0 up\nroute add default via %s.1\n' "$3" "$3" | ip -n "$2" -batch -
    ip netns exec "$2" sysctl -qw net.ipv4.ip_forward=0
    ip netns exec "$2" "$OUTSIDE" "$3.2" </dev/null >"$NODES/$2.log" 2>&1 &
    await test -s "$NODES/$2.log"
    ;;
  vpn)
    "$0" neighbour vpn 203.0.113
    for range in "${@:2}"; do ip route add "$range" via 203.0.113.2 table 52; done
    ip rule add pref 5270 lookup 52
    ;;
  *) echo "laptop: unknown part $1" >&2; exit 2 ;;
esac
