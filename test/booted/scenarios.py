"""The scenarios, in the order in which they run. The first line of each docstring is shown by --help."""

import gzip
import json
import tarfile
import time

from bench import COMPONENTS, CURL, DATA, JOURNAL, KEEPER
from harness.manual import commands_of
from harness.processes import ROOT
from inputs import archive_of
from machine import ADDRESS
from power_cuts import power_cuts

UNREACHABLE = "ip route show type unreachable"


def guide(bench):
    """both packages: the steps of the 2014 guide end with an answer of the redis pod; purge"""
    machine = bench.machine
    bench.state = None
    for package in (bench.packages.trireme, bench.packages.components):
        machine.put(package)
    machine.run("apt install ./trireme_*.deb ./trireme-components_*.deb")
    sandbox = machine.run("containerd config default | grep sandbox_image").split('"')[1]
    bench.add_images({sandbox: bench.images["pause"], "docker.io/dockerfile/redis:latest": bench.images["redis"]})
    machine.run("mkdir -p kubernetes-coreos/pods")
    machine.put(ROOT / "deploy/examples/redis.json", "kubernetes-coreos/pods/redis.json")
    bench.say("both packages are installed")

    for unit in ("etcd", "apiserver", "controller-manager", "kubelet", "proxy"):
        machine.run(f"sudo systemctl start {unit}")
    bench.wait("the guide's five units start all components", " && ".join(f"systemctl is-active {unit}" for unit in COMPONENTS))
    bench.wait("the default namespace takes pods", "kubectl get serviceaccount default")
    machine.run("kubecfg -h http://127.0.0.1:8080 -c kubernetes-coreos/pods/redis.json create /pods")
    bench.wait("kubecfg lists the redis pod as Running", "kubecfg -h http://127.0.0.1:8080 list /pods | tee /dev/stderr | grep -q '^redis .*Running'")
    # The guide runs redis-cli in Docker, which the machine does not have.
    bench.wait("redis answers at its host port",
               f"exec 3<>/dev/tcp/{ADDRESS}/6379 && printf 'PING\\r\\n' >&3 && read -t 10 -u 3 answer && [[ $answer == +PONG* ]]")
    timeout = machine.run("cat /proc/sys/net/netfilter/nf_conntrack_tcp_timeout_established")
    bench.check("kube-proxy has set up connection tracking", timeout == "86400", timeout)
    machine.run("/opt/kubernetes/bin/kubecfg -h http://127.0.0.1:8080 delete /pods/redis")
    bench.wait("kubecfg deletes the pod", "pods=$(kubecfg list /pods) && ! grep ^redis <<<$pods")
    machine.run("trireme doctor")
    bench.say("trireme doctor finds no problem")

    machine.run("apt purge trireme trireme-components; systemctl stop etcd")
    machine.run("sysctl net.ipv4.ip_forward=0")  # docs/components.md says that forwarding stays on.
    bench.check_blank()


def install_tarball(bench, flags="", file=None):
    """Runs the README's first commands with the small tarball. The machine has the programs that it needs."""
    bench.state = None
    bench.machine.put(file or bench.packages.tarball)
    bench.add_images({"docker.io/library/nginx:latest": bench.images["nginx"], "docker.io/library/busybox:latest": bench.images["busybox"]})
    for command in commands_of("../README.md", "tar -C /opt/kubernetes/bin"):
        bench.machine.run(command.replace("trireme-full_", "trireme_") + (flags if "trireme install" in command else ""))
        bench.say(command)
    bench.connect()


def tarball(bench):
    """the README leads from the tarball to an application behind HTTPS with a password; reinstall, reboot, uninstall"""
    machine = bench.machine
    install_tarball(bench)
    machine.run("\n".join(commands_of("../README.md", "kubectl create deployment hello")[:4]))
    *setup, request = commands_of("../README.md", "auth-type=basic")
    machine.run("\n".join(setup))
    bench.wait("the page answers with the password", f"{request} --fail")
    codes = machine.run(f"""{request.replace("-u alice:", "-u alice:not")} --no-fail -s -o /dev/null -w '%{{http_code}} '
        curl -s -o /dev/null -w '%{{http_code}}' -H 'Host: hello.example.com' http://127.0.0.1/""")
    bench.check("a wrong password is refused, and HTTP is redirected", codes == "401 308", codes)
    machine.run("\n".join(commands_of("install.md", "tar -C /opt/kubernetes/bin")).replace("trireme-full_", "trireme_") + f"\n{request} --fail")
    bench.say("it answers after the steps of an upgrade")
    machine.reboot()
    bench.wait("it answers after a reboot", f"{request} --fail")
    bench.wait("trireme status finds no problem", "trireme status")
    machine.run("\n".join(commands_of("install.md", "trireme uninstall")))
    bench.check_blank()


WIREGUARD_PEER = """
ip netns add far; ip link add near type veth peer name eth0 netns far
ip address add 198.51.100.1/24 dev near; ip link set near up
ip -n far address add 198.51.100.2/24 dev eth0; ip -n far link set eth0 up; ip -n far link set lo up
ip -n far route add default via 198.51.100.1
ip netns exec far nft 'add table ip wire; add chain ip wire in { type filter hook input priority 0; };
  add rule ip wire in iifname eth0 tcp sport != 6443 drop'
echo '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "far"}}' | kubectl create -f -
trireme kubeconfig --output-file far.kubeconfig
systemd-run --unit=far --setenv=NODE_NAME=far --setenv=WIREGUARD_KEY_FILE=/run/far.key ip netns exec far /opt/kubernetes/bin/overlay \\
  --kube-subnet-mgr --kubeconfig-file=/root/far.kubeconfig --net-config-path=/var/lib/trireme/cni/net-conf.json --subnet-file=/run/far.env
"""
# It has the far node as its router, which lets nothing in unasked.
WIREGUARD_PEER_AT_HOME = """
ip netns add home; ip -n far link add lan type veth peer name eth0 netns home
ip -n far address add 192.168.1.1/24 dev lan; ip -n far link set lan up
ip -n home address add 192.168.1.10/24 dev eth0; ip -n home link set eth0 up; ip -n home link set lo up
ip -n home route add default via 192.168.1.1
ip netns exec far sysctl -q net.ipv4.ip_forward=1
ip netns exec far nft 'add chain ip wire out { type nat hook postrouting priority 100; }; add rule ip wire out ip saddr 192.168.1.10 masquerade random'
echo '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "home"}}' | kubectl create -f -
systemd-run --unit=home --setenv=NODE_NAME=home --setenv=WIREGUARD_KEY_FILE=/run/home.key ip netns exec home /opt/kubernetes/bin/overlay \\
  --kube-subnet-mgr --kubeconfig-file=/root/far.kubeconfig --net-config-path=/var/lib/trireme/cni/net-conf.json --subnet-file=/run/home.env
"""


def wireguard(bench):
    """two more nodes in network namespaces, one with a link that drops plain TCP and one behind NAT, reach a pod through WireGuard"""
    machine = bench.machine
    install_tarball(bench, " --network wireguard")
    bench.wait("the default namespace takes pods", lambda: bench.api.get("serviceaccounts/default"))
    bench.run_pod("web", "head -c 300000 /dev/zero >/tmp/index.html; exec httpd -f -p 80 -h /tmp", grace=1)
    machine.run(WIREGUARD_PEER)
    fetch = f"[ $(ip netns exec far {CURL} http://{bench.api.get('pods/web')['status']['podIP']}/ | wc -c) = 300000 ]"
    bench.wait("the other node fetches a large page from the pod", fetch)
    device = machine.run("ip -details link show flannel-wg")
    bench.check("the device is WireGuard's, with room for its header", "wireguard" in device and "mtu 1420" in device, device)
    machine.run(f"systemctl restart trireme; {fetch}")
    bench.say("the tunnel outlasts a restart")
    machine.run("ip link delete flannel-wg")
    bench.wait("a deleted device is restored", fetch)
    machine.run(WIREGUARD_PEER_AT_HOME)
    knock = "kubectl exec web -- timeout 5 nc 10.244.2.0 81 2>&1 | grep refused"
    bench.wait("the pod reaches the node behind NAT, which has sent only keep-alives", knock)
    bench.wait("that node fetches the large page", fetch.replace("exec far", "exec home"))
    machine.run("systemctl restart trireme")
    bench.wait("the pod reaches it after a restart", knock)
    machine.run("systemctl stop far home; kubectl delete node far home")
    bench.wait("the route to a deleted node is removed", "! ip route show proto 116 | grep 10.244.1.0")
    machine.run("systemctl stop trireme; trireme reset; ! ip link show flannel-wg")
    bench.say("trireme reset removes the device")


def install(bench):
    """the commands of docs/install.md give a cluster under systemd, cgroup v2 and AppArmor, with closed volumes"""
    machine = bench.machine
    bench.install(bench.packages.trireme)
    system = machine.run("cat /proc/1/comm; stat -fc %T /sys/fs/cgroup; systemctl is-enabled trireme").split()
    bench.check("systemd runs the enabled service under cgroup v2", system == ["systemd", "cgroup2fs", "enabled"], system)
    limits = bench.keeper("limits").splitlines()
    bench.check("a container has the AppArmor profile and its memory limit",
                limits == ["cri-containerd.apparmor.d (enforce)", str(64 << 20)], limits)
    answers = machine.run("kubectl logs keeper; kubectl exec keeper -- cat /data/notes").split()
    bench.check("Debian's kubectl shows logs and runs a command", answers == ["serving", "installed"], answers)
    notes = machine.run(f"stat -c %a {DATA}; ls {DATA}/volumes/*/notes").split()
    bench.check("the data folder is root's alone", notes[0] == "700", notes)
    # The volumes stay closed also where the data folder is the root of a disk, with the usual mode.
    read = machine.run(f"chmod 755 {DATA}; setpriv --reuid 65534 --regid 65534 --clear-groups cat {notes[1]} || true; chmod 700 {DATA}")
    bench.check("another user cannot read a volume", "Permission denied" in read, read)
    machine.run("trireme doctor")
    bench.say("trireme doctor finds no problem")


def restart(bench):
    """systemctl restart trireme restarts no container"""
    bench.machine.run("systemctl restart trireme")
    bench.check_same_containers()


def watchdog(bench):
    """systemd replaces a frozen server, and restarts no container"""
    machine = bench.machine
    show = "systemctl show --value trireme --property"
    fed = machine.run(f"{show} WatchdogTimestampMonotonic")
    bench.wait("the server feeds the watchdog", f"[ $({show} WatchdogTimestampMonotonic) -gt {fed} ]")
    bench.check("the watchdog has left the healthy server alone", machine.run(f"{show} NRestarts") == "0")
    bench.check_no_crash()
    machine.run(f"kill -STOP $({show} MainPID); sleep 90")
    bench.wait("systemd has restarted the service", f"[ $({show} NRestarts) = 1 ] && systemctl is-active trireme")
    reports = machine.run(f"{JOURNAL} --grep 'Fatal signal|Failed with result'").splitlines()
    bench.check("the watchdog's abort is the only failure", all("SIGABRT" in line or "'watchdog'" in line for line in reports), reports)
    # systemd ends the process with SIGABRT, whose report later scenarios would take for a crash.
    machine.run("journalctl --unit trireme --grep 'Watchdog timeout'; journalctl --rotate; journalctl --vacuum-size=1")
    bench.check_same_containers()


def names(bench):
    """a pod resolves and reaches a service all through systemctl restart trireme"""
    answers = bench.machine.run(f"""systemctl restart trireme &
        while kill -0 $! 2>/dev/null; do {CURL} {KEEPER}/fetch?web || true; sleep 0.1; done
        wait $!""").splitlines()
    bench.check(f"all {len(answers)} requests by name were answered", set(answers) == {"hello"}, answers)
    bench.connect()


def networkd(bench):
    """the routes come back after systemctl restart systemd-networkd"""
    routes = bench.machine.run(UNREACHABLE)
    bench.check("the ranges of pods and services have unreachable routes", len(routes.splitlines()) == 2, routes)
    bench.machine.run("systemctl restart systemd-networkd; /lib/systemd/systemd-networkd-wait-online")
    bench.wait("the unreachable routes are back", f"{UNREACHABLE}; [ $({UNREACHABLE} | wc -l) = 2 ]")
    bench.wait_for_answers()


def nftables(bench):
    """the service and the host port come back after systemctl restart nftables, which flushes all rules"""
    bench.machine.run("systemctl restart nftables")
    bench.wait_for_answers()
    now = bench.ready_containers()
    bench.check("no container was restarted", now == bench.containers, now)


def shutdown(bench):
    """systemctl poweroff runs preStop, then sends SIGTERM, and does not hang; the pods return"""
    bench.run_pod("deaf", "exec sleep 99999", grace=5)  # As process 1 without a handler it ignores SIGTERM.
    bench.containers = bench.ready_containers()
    earlier = len(bench.keeper("events").split())
    bench.check_no_crash()
    seconds = bench.machine.power_off()
    waits = [line for line in bench.machine.console().splitlines() if "Waiting for process" in line]
    bench.check(f"the machine is off after {seconds:.0f} s, and systemd had no process to wait for", seconds < 60 and not waits, waits)
    bench.machine.boot()
    bench.check_pods_return()
    events = bench.keeper("events").split()[earlier:]
    bench.check("the preStop hook ran before SIGTERM", events == ["preStop", "SIGTERM", "start"], events)
    bench.delete_pod("deaf")


def reboot(bench):
    """the pods return after systemctl reboot"""
    bench.machine.reboot()
    bench.check_pods_return()


def hostname(bench):
    """after a reboot with another host name, the node keeps its name and its volumes"""
    nodes = list(bench.api.items("/api/v1/nodes"))
    bench.machine.run("echo renamed >/etc/hostname; echo 127.0.1.1 renamed >>/etc/hosts")
    bench.machine.reboot()
    bench.check("the host has its new name", bench.machine.run("uname -n") == "renamed")
    bench.check_pods_return()
    now = list(bench.api.items("/api/v1/nodes"))
    bench.check("there is still one node", now == nodes, now)


def clock(bench):
    """with the clock set back at boot, the pods start once and answer"""
    machine = bench.machine
    starts = bench.keeper("events").split().count("start")
    machine.power_off()
    machine.boot(clock="2020-01-01")
    # systemd advances the clock to the day on which it was built.
    behind = time.time() - int(machine.run("date +%s"))
    bench.check(f"the clock is {behind / 86400:.0f} days behind", behind > 86400)
    bench.wait_for_answers()  # The API refuses the administrator, whose certificate is not valid yet.
    machine.run("sleep 15")  # A kubelet that takes the old sandbox for the newer one replaces it several times in this period.
    events = bench.keeper("events").split()
    bench.check("the pod was started once", events.count("start") == starts + 1, events)
    machine.run(f"date --set=@{time.time():.0f}")
    bench.check_pods_return()


def purge(bench):
    """apt purge trireme ends the pods and leaves nothing"""
    bench.state = None
    bench.machine.run("apt purge trireme")
    bench.check_blank()


def upgrade(bench):
    """an upgrade from the package of commit 8c3618a, and the rollback to it, restart no container"""
    machine = bench.machine

    def write(name):
        bench.api.call("POST", "configmaps", f"metadata: {{name: {name}}}")
        bench.note(name)

    def running_build():
        return machine.run("/proc/$(systemctl show --property=MainPID --value trireme)/exe version --build")

    bench.install(bench.old_package)
    old_build = running_build()
    write("before")
    machine.put(bench.packages.trireme, "trireme_NEWER.deb")
    machine.run("apt install ./trireme_NEWER.deb")
    bench.check("the upgrade has restarted the service with the new program", running_build() != old_build)
    bench.check_same_containers()
    bench.check("the objects are kept", bench.api.get("configmaps/before"))
    write("after")

    machine.run("systemctl stop trireme; trireme rollback")
    machine.run(f"apt install --allow-downgrades ./{bench.old_package.name}; systemctl start trireme")
    bench.check("after the rollback the old program runs", running_build() == old_build)
    bench.check_same_containers()
    maps = set(bench.api.items("configmaps"))
    bench.check("the objects are those from before the upgrade", "before" in maps and "after" not in maps, maps)
    bench.state = None  # No other scenario is about the old program.


BROKEN_RELEASE = """mkdir broken; cd broken; cat >trireme <<'END'
#!/bin/sh
[ "$1" = version ] && echo '{"version": "99.0.0", "build": "broken"}'
END
tar -czf ../broken.tar.gz trireme"""


def self_upgrade(bench):
    """trireme upgrade from the tarball of commit 071f9cad; a broken release is taken back although the power fails in its trial"""
    machine = bench.machine
    running_build = "/proc/$(systemctl show --property=MainPID --value trireme)/exe version --build"
    install_tarball(bench, file=bench.old_tarball)
    bench.start_workload()
    bench.state = None
    old_build = machine.run(running_build)
    machine.run("rm trireme_*.tar.gz")
    machine.put(bench.packages.tarball)
    machine.run("\n".join(commands_of("upgrading.md", "./trireme upgrade")))
    new_build = machine.run(running_build)
    bench.check("the new program runs, from a unit that it has written", new_build != old_build and
                "WatchdogSec" in machine.run("systemctl cat trireme"))
    bench.check_same_containers()

    machine.run(BROKEN_RELEASE)
    machine.run("systemd-run --unit=operator trireme upgrade --timeout=30s /root/broken.tar.gz")
    bench.wait("the broken program is in place", "head -c 2 /opt/kubernetes/bin/trireme | grep '#!'")
    machine.cut_power()
    machine.boot()
    bench.wait("the machine goes back by itself", f"grep 'earlier program runs again' {DATA}/upgrade/record.json")
    left = machine.run("ls /opt/kubernetes/bin/trireme.* /etc/systemd/system/trireme-upgrade.service 2>/dev/null", check=False)
    bench.check("it runs the program of before, and no file of the trial is left",
                machine.run(running_build) == new_build and left == "/opt/kubernetes/bin/trireme.previous", left)
    bench.check("the first upgrade's earlier program is kept", machine.run(f"{left} version --build") == old_build)
    bench.check_pods_return(restarts=None)
    machine.run("journalctl --rotate; journalctl --vacuum-size=1")  # The broken program's failures were expected.


def throw_away(bench):
    """`trireme cluster` with control groups v2: a pod with limits, the end of the login, a reboot, delete"""
    machine = bench.machine
    bench.state = None
    machine.put(bench.packages.tarball)
    machine.run("tar -C /usr/local/bin -xf trireme_*.tar.gz trireme; trireme cluster create --nodes 2 --publish 8080:80")
    machine.run("trireme cluster load -", data=archive_of({"docker.io/library/nginx:latest": bench.images["nginx"]}))
    machine.run("""kubectl create deployment web --image nginx --dry-run=client -o yaml |
        kubectl set resources --local -f - --limits memory=64Mi -o yaml | kubectl create -f -
        kubectl expose deployment web --port 80 --type LoadBalancer""")
    page = f"{CURL} http://127.0.0.1:8080/"
    bench.wait("the published port answers, after the login that made the cluster has ended", page)
    limit = machine.run("kubectl exec deployment/web -- cat /sys/fs/cgroup/memory.max")
    bench.check("the container has its memory limit", limit == str(64 << 20), limit)
    machine.reboot()
    bench.wait("it answers after a reboot", page)
    bench.wait("the cluster is deleted", "trireme cluster delete")
    machine.run("trireme cluster clear-cache; rm /var/lib/trireme-clusters/.lock; rmdir /var/lib/trireme-clusters")
    machine.run("rm -r /root/.kube; ! ls -d /sys/fs/cgroup/trireme-*")
    bench.check_blank()


def container(bench):
    """the container image with control groups v2, privileged by runc: a pod with limits, no zombie, a stop"""
    machine = bench.machine
    bench.state = None
    with tarfile.open(bench.packages.container_image()) as archive:
        layer, = json.load(archive.extractfile("manifest.json"))[0]["Layers"]
        machine.run("mkdir rootfs && tar -C rootfs -xf -", data=gzip.decompress(archive.extractfile(layer).read()))
    config = json.loads(machine.run("runc spec && cat config.json"))
    capabilities = [name.upper() for name in machine.run("setpriv --list-caps | sed s/^/cap_/").split()]
    config["root"]["readonly"] = False
    config["process"] = {"cwd": "/", "args": ["/entrypoint"], "env": ["PATH=/usr/sbin:/usr/bin", f"KUBECONFIG={DATA}/admin.kubeconfig"],
                         "capabilities": dict.fromkeys(("bounding", "effective", "permitted"), capabilities)}
    config["linux"] = {"namespaces": [{"type": kind} for kind in ("pid", "ipc", "uts", "mount", "cgroup")],
                       "resources": {"devices": [{"allow": True, "access": "rwm"}]}}
    for mount in config["mounts"]:
        mount["options"] = [option for option in mount.get("options", []) if option != "ro"]
    machine.run(f"mkdir -p rootfs{DATA}/images; touch rootfs/etc/resolv.conf rootfs/etc/hosts; cat >config.json", data=json.dumps(config).encode())
    machine.run(f"cat >rootfs{DATA}/images/nginx.tar.gz", data=archive_of({"docker.io/library/nginx:latest": bench.images["nginx"]}))
    machine.run("systemd-run --unit image --same-dir --remain-after-exit runc run image")
    kubectl = "runc exec image kubectl"
    limited = '{"spec": {"containers": [{"name": "web", "image": "nginx", "resources": {"limits": {"memory": "64Mi"}}}]}}'
    bench.wait("the container's API takes a pod", f"{kubectl} run web --image nginx --overrides '{limited}'")
    bench.wait("the pod has its memory limit", f"{kubectl} exec web -- grep -x {64 << 20} /sys/fs/cgroup/memory.max")
    machine.run(f"{kubectl} delete pod web")
    bench.wait("process 1 has reaped the shim", "! pgrep containerd-shim")
    machine.run("runc kill image TERM")
    bench.wait("the container exits with 0", "test $(systemctl show --value -p SubState image) = exited")


# What each needs: a machine that has just "booted" for the first time, a "blank" one, or the "cluster" that `install` makes.
SCENARIOS = {
    "guide": ("booted", guide),
    "tarball": ("booted", tarball),
    "wireguard": ("booted", wireguard),
    "self-upgrade": ("booted", self_upgrade),
    "throw-away": ("booted", throw_away),
    "container": ("booted", container),
    "install": ("booted", install),
    "restart": ("cluster", restart),
    "watchdog": ("cluster", watchdog),
    "names": ("cluster", names),
    "networkd": ("cluster", networkd),
    "nftables": ("cluster", nftables),
    "shutdown": ("cluster", shutdown),
    "reboot": ("cluster", reboot),
    "hostname": ("cluster", hostname),
    "clock": ("cluster", clock),  # The hardware clock stays behind until qemu restarts, so no reboot may follow.
    "power-cuts": ("cluster", power_cuts),
    "purge": ("cluster", purge),
    "upgrade": ("blank", upgrade),
}
