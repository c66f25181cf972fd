"""Routed networks for the machines of machines.py. `Machine.address` stays the public address, at which the switch sees a machine.

Each router is a network namespace that the switch holds, so it ends with the switch, and no packet leaves.
"""

import subprocess
from collections.abc import Callable

from .machines import IPV4_LENGTH, Machine

FORGETS_AFTER = 20  # The seconds for which a home router remembers an idle connection.


def _namespace(machine: Machine) -> str:
    return f"/proc/{machine.pid}/ns/net"


def _configure(namespace: str, *commands: str) -> None:
    subprocess.run(["nsenter", f"--net={namespace}", "sh", "-ec", "\n".join(commands)], check=True)


def _add_router(switch: Machine, machine: Machine, prefix: str, chains: str) -> str:
    """Moves the machine behind a router that takes its address, and returns the router's namespace. The machine gets PREFIX.10."""
    switch.run("ip", "netns", "add", f"router-{machine.number}")
    router = f"/proc/{switch.pid}/root/run/netns/router-{machine.number}"
    _configure(_namespace(machine), f"ip link set eth0 netns {router}")
    _configure(router, "ip link set eth0 name wan up", f"ip address add {machine.address}/{IPV4_LENGTH} dev wan",
               f"ip route add default via {switch.address}", f"ip link add lan up type veth peer name eth0 netns {machine.pid}",
               f"ip address add {prefix}.1/24 dev lan", "sysctl -qw net.ipv4.ip_forward=1", f"nft 'table ip router {{ {chains} }}'")
    _configure(_namespace(machine), "ip link set eth0 up", f"ip address add {prefix}.10/24 dev eth0", f"ip route add default via {prefix}.1")
    (machine.folder / "hosts").write_text(f"127.0.0.1 localhost\n::1 localhost\n{prefix}.10 {machine.name}\n")
    return router


def add_private_interface(switch: Machine, machine: Machine) -> None:
    """As at Hetzner: eth0 is public, and eth1 has 10.0.0.NUMBER/32 in a routed network with a smaller MTU."""
    link, address = f"private-{machine.number}", f"10.0.0.{machine.number}"
    _configure(_namespace(switch), f"ip link add {link} up mtu 1450 type veth peer name eth1 mtu 1450 netns {machine.pid}",
               f"ip address add 10.0.0.254/32 dev {link}", f"ip route add {address} dev {link}")
    _configure(_namespace(machine), "ip link set eth1 up", f"ip address add {address}/32 dev eth1", "ip route add 10.0.0.254 dev eth1",
               "ip route add 10.0.0.0/16 via 10.0.0.254")


def put_behind_nat(switch: Machine, machine: Machine) -> None:
    """As at EC2: the machine has only 172.31.NUMBER.10, which no other machine reaches. All ports of its public address lead there."""
    private = f"172.31.{machine.number}.10"
    _add_router(switch, machine, f"172.31.{machine.number}", f"""
        chain in {{ type nat hook prerouting priority dstnat; ip daddr {machine.address} dnat to {private}; }}
        chain out {{ type nat hook postrouting priority srcnat; ip saddr {private} snat to {machine.address}; }}
        chain spoofed {{ type filter hook forward priority filter; iifname lan ip saddr != {private} drop; }}
        """)


def put_at_home(switch: Machine, machine: Machine) -> None:
    """Every home has 192.168.1.10. Its router forwards only VXLAN's port, drops all else that comes unasked, and forgets idle connections."""
    router = _add_router(switch, machine, "192.168.1", """
        chain in { type nat hook prerouting priority dstnat; iifname wan udp dport 8472 dnat to 192.168.1.10; }
        chain out { type nat hook postrouting priority srcnat; oifname wan masquerade; }
        chain closed { type filter hook input priority filter; iifname wan drop; }
        chain forgotten { type filter hook forward priority filter; ct state invalid drop; }
        """)
    _configure(router, f"sysctl -qw net.netfilter.nf_conntrack_tcp_loose=0 net.netfilter.nf_conntrack_tcp_timeout_established={FORGETS_AFTER}")


def close_ports(_: Machine, machine: Machine) -> None:
    """The machine stays on the LAN, and silently drops every TCP connection that another machine opens to it."""
    machine.run("nft", "table inet closed { chain in { type filter hook prerouting priority raw; iifname eth0 tcp flags syn / syn,ack drop; }; }")


NETWORKS: dict[str, Callable[[Machine, Machine], None]] = {
    "private": add_private_interface, "nat": put_behind_nat, "home": put_at_home, "closed": close_ports}
