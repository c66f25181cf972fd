#!/usr/bin/env python3
"""Takes over clusters of upstream's real programs, compares them object by object, and gives them back.

    takeover_test.py --trireme PATH kubeadm|k3s|servers|stores|workloads
    OLDER=PATH takeover_test.py --trireme PATH older

Exits 77, which ctest counts as skipped, when the machine lacks what this needs.
"""

import argparse
import concurrent.futures
import json
import os
import re
import shutil
import time

import k3s_cluster
import stores
from harness import nodes
from harness.differential.clusters import upstream_programs
from harness.processes import SKIPPED, conclude, exit_on_sigterm
from harness.takeover import kubeadm_cluster
from harness.takeover.testbed import IMAGES, UPSTREAM, Testbed, check, expect
from harness.takeover.workloads import LOCAL_IMAGE, Shop, all_objects, compare, deployment, named, template, webhook

RECORD = "/var/lib/trireme/takeover/record.json"


def rehearse(host, words="", code=0):
    """The subjects of the findings, by their kind."""
    done = host.run(f"trireme takeover {words} --dry-run -o json", check=False)
    check(done.returncode == code and done.stdout, f"{done.returncode}: {done.stdout}{done.stderr}")
    return {kind: {each["subject"] for each in findings} for kind, findings in json.loads(done.stdout).items()}


def take_over(host, words=""):
    print(f"--- {host.name}: trireme takeover {words}\n{host.run(f'trireme takeover {words}').stdout}", flush=True)


def kill_at_each_step(host, words=""):
    """Each run is killed at a later rename or start of a program than the last, from the first one in each phase, or when the phase ends."""
    def phase():
        return json.loads(host.path(RECORD).read_text())["phase"] if host.path(RECORD).exists() else ""

    calls, count, phases = "rename,renameat,renameat2,clone,clone3,vfork", 0, set()
    while True:
        before = phase()
        count += 1 if before not in ("", "preparing") else 4
        strace = f"strace -o /dev/null -e trace={calls} -e inject={calls}:signal=KILL:when={count}"
        with concurrent.futures.ThreadPoolExecutor() as pool:
            run = pool.submit(host.run, f"echo $$ >/run/strace.pid; exec {strace} trireme takeover {words}", check=False)
            # Earlier runs have done part of this phase's work, so this one could get through all of the next before its call.
            while not concurrent.futures.wait([run], 0.05).done:
                if phase() != before:
                    host.run("pkill -KILL --parent $(cat /run/strace.pid)", check=False)
        done = run.result()
        if done.returncode == 0:
            return phases
        check(done.returncode in (-9, 137), f"in the phase {before}: {done.returncode} {done.stdout}{done.stderr}")
        phases.add(phase())
        count = count if phase() == before else 0


def runs_trireme(bed, host):
    return "trireme" in bed.field("{.status.nodeInfo.kubeletVersion}", "node", host.name)


def own_containerd(host):
    return host.output("pgrep -ax containerd | grep /var/lib/trireme")


def switch_and_return(bed, shop):
    """Returns the objects of the former cluster."""
    server, agent = bed.hosts
    shop.check_works([1, 1])
    before = all_objects(bed)
    check(rehearse(agent, code=1)["obstacles"] == {f"https://{server.address}:6443"}, "the agent must wait for its server")
    announced = rehearse(server)["changes"]
    compared = re.search(r"(\d+) were compared", " ".join(server.output("trireme takeover --dry-run").split()))
    check(compared and int(compared[1]) > 150, "the objects were not compared with the running server's")
    check(not any(each.startswith(("PersistentVolume", "Deployment", "DaemonSet")) for each in announced), announced)
    check(not server.path("/var/lib/trireme").exists() and not server.path("/etc/trireme").exists(), "the rehearsal has left files")

    take_over(server)
    shop.check_works([2, 1])
    bed.apply([named("v1", "Pod", "late", "default", spec=template({}, restartPolicy="Never", nodeName=agent.name)["spec"])])
    expect(lambda: bed.field("{.status.phase}", "pod/late"), "Running")
    check(rehearse(agent, code=1)["losses"] == {"Pod default/late"}, "the pod would fail")
    bed.kubectl("delete", "pod/late")
    take_over(agent)
    shop.check_works([2, 2])
    for host in bed.hosts:
        check(runs_trireme(bed, host) and bed.field("{.status.capacity.pods}", "node", host.name) == "77", f"{host.name} lacks the kubelet's settings")
        has_own_proxy = host.path("/usr/local/bin/k3s").exists()
        check(("KUBE-SVC" in host.output("iptables-save")) != has_own_proxy, "only kubeadm's kube-proxy keeps running")
        check(has_own_proxy == (host.run("curl -sk https://127.0.0.1:6444/version", check=False).returncode == 0), "k3s's local port")
    expect(lambda: bed.kubectl("-n", "shop", "exec", "db-1", "--", "echo", "hello", check=False), "hello")
    compare(before, all_objects(bed), announced)

    bed.kubectl("upgrade", "app", shop.chart, "-n", "shop", "--set=text=second", program="helm")
    bed.kubectl("-n", "shop", "delete", "widget/one")
    bed.kubectl("label", "node", agent.name, "disk=ssd")
    lost = rehearse(server, "undo", code=1)["losses"]
    check(lost == {f"Node {agent.name}", "ConfigMap shop/app", "Secret shop/sh.helm.release.v1.app.v1", "Secret shop/sh.helm.release.v1.app.v2", "Widget shop/one"}, lost)
    take_over(server, "undo --accept-losses")
    take_over(agent, "undo")
    expect(lambda: [runs_trireme(bed, host) or bed.field("{.kind}", "node", host.name) for host in bed.hosts], ["Node", "Node"])
    shop.check_works([3, 3])
    returned = all_objects(bed)
    compare(before, returned)
    return returned


def finish(bed, shop, before, announced):
    server, agent = bed.hosts
    check(rehearse(server, "finish", code=1)["losses"] == {f"Node {agent.name}"}, "the agent has not followed")
    take_over(agent)
    for host in bed.hosts:
        take_over(host, "finish")
    check(bed.field("{.status.readyReplicas}", "-n", "kube-system", "deployment/coredns") == "1", "CoreDNS must keep running")
    shop.check_works([4, 4])
    compare(before, all_objects(bed), announced)
    check("has removed" in server.run("trireme takeover undo", check=False).stderr, "there is no way back after the end")


def kubeadm(bed):
    server, _ = bed.hosts
    kubeadm_cluster.create(bed)
    backup = template({}, restartPolicy="Never", volumes=[{"name": "keys", "hostPath": {"path": "/etc/kubernetes/pki/etcd"}}])
    bed.apply([named("batch/v1", "CronJob", "backup", "kube-system", spec={"schedule": "@daily", "suspend": True, "jobTemplate": {"spec": {"template": backup}}})])
    bed.apply([named("v1", "Service", "etcd", "kube-system", spec={"selector": {"component": "etcd"}, "ports": [{"port": 2381}]})])
    check(rehearse(server, code=1)["losses"] == {"CronJob kube-system/backup", "Service kube-system/etcd"}, "a backup and a scrape of etcd would fail")
    bed.kubectl("-n", "kube-system", "delete", "cronjob/backup", "service/etcd")
    with webhook(bed):
        shop = Shop(bed, "/var/lib/disks")
        before = switch_and_return(bed, shop)
        announced = rehearse(server)["changes"]
        take_over(server)
        check("refused" in server.run("systemctl start kubelet", check=False).stderr, "the former kubelet can be started")
        finish(bed, shop, before, announced)
        check(not server.path("/var/lib/etcd/member").exists() and not server.path("/etc/kubernetes/pki").exists(), "kubeadm's files are left")
        server.run("systemctl restart trireme")
        expect(lambda: bed.field("{.kind}", "-n", "shop", "secret/password"), "Secret")


def k3s(bed):
    server, agent = bed.hosts
    agent.run("truncate -s 2G /var/lib/disk; mkfs.ext4 -q /var/lib/disk; mkdir /var/lib/rancher; mount -o loop /var/lib/disk /var/lib/rancher")
    kept = {server: f"{k3s_cluster.DATA}/server/db/snapshots/one", agent: f"{k3s_cluster.DATA}/agent/images/airgap.txt"}
    for host, file in kept.items():
        host.write(file, "the user's")
    k3s_cluster.create(bed)
    k3s_cluster.add_packaged_objects(bed)
    with webhook(bed):
        shop = Shop(bed, f"{k3s_cluster.DATA}/storage", "rancher.io/local-path")
        before = switch_and_return(bed, shop)
        announced = rehearse(server)["changes"]
        phases = kill_at_each_step(server)
        check(phases >= {"preparing", "stopping", "serving", "starting"}, phases)
        check(server.run("k3s-uninstall.sh", check=False).returncode == 1, "k3s's script must refuse")
        finish(bed, shop, before, announced)
        for number, (host, file) in enumerate(kept.items()):
            left = set(host.output(f"find {k3s_cluster.DATA} /usr/local/bin/k3s* /etc/systemd/system/k3s* -type f").split())
            check(left == {file, f"{k3s_cluster.DATA}/storage/pvc-{number}_shop_data-db-{number}/log"}, left)
        check(agent.output("realpath /var/lib/trireme/containerd") == "/var/lib/rancher/trireme/containerd", "the images have left their disk")

        # The packaged chart has not been touched, and follows its configuration.
        check(json.loads(bed.kubectl("list", "-n", "kube-system", "-o", "json", program="helm"))[0]["revision"] == "1", "helm has run")
        bed.apply([named("helm.cattle.io/v1", "HelmChartConfig", "traefik", "kube-system", spec={"valuesContent": "text: changed"})])
        expect(lambda: bed.field("{.data.text}", "-n", "kube-system", "configmap/traefik"), "changed")


def servers(bed):
    first, second = bed.hosts
    k3s_cluster.create(bed, servers=2, words="server --disable coredns")
    bed.apply([named("v1", "Secret", "password", "default", stringData={"word": "swordfish"})])
    for host in bed.hosts:
        expect(lambda host=host: bed.field("{.kind}", "node", host.name), "Node")
        bed.kubectl("label", "node", host.name, "node-role.kubernetes.io/control-plane=true")  # as k3s labels its servers
    before = all_objects(bed)
    volume = f"{k3s_cluster.DATA}/storage/db"
    first.write(f"{volume}/rows", "precious")
    first.write("/etc/rancher/k3s/config.yaml.d/public.yaml", f"node-ip: {first.address}\nflannel-iface: eth0\nnode-external-ip: 203.0.113.1\n")
    first.write("/etc/rancher/k3s/config.yaml.d/unknown.yaml", "new-guard: true\n")
    check(rehearse(first, "--accept-losses", code=1)["obstacles"] == {"new-guard"}, "an unknown flag must stop the takeover")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(take_over, first, "--accept new-guard")
        expect(first.path("/etc/systemd/system/trireme.service").exists, True)
        time.sleep(3)
        bed.kubectl(f"--server=https://{second.address}:6443", "create", "configmap", "written-last")
        expect(lambda: own_containerd(first), "")
        check(not runs_trireme(bed, first), "the first server must wait for the second")
        take_over(second, f"--first-server {first.address}")
        waiting.result()
    for host in bed.hosts:
        expect(lambda host=host: runs_trireme(bed, host), True)
        bed.kubectl(f"--server=https://{host.address}:6443", "get", "configmap/written-last", "secret/password")
    expect(lambda: first.output("trireme server list | grep -c 'node-[12]'"), "2")
    compare(before, all_objects(bed))
    check(bed.get("node", first.name)["metadata"]["annotations"]["flannel.alpha.coreos.com/public-ip"] == first.address, "the overlay has moved")
    check({"type": "ExternalIP", "address": "203.0.113.1"} in bed.get("node", first.name)["status"]["addresses"], "the Node has no external address")
    check(first.output("cat /var/lib/trireme/volumes/db/rows") == "precious", "backups would not find the volume")
    take_over(first, "undo --accept-losses")
    check(first.output(f"cat {volume}/rows") == "precious", "the volume has moved")
    take_over(second, "undo")
    check(not any(map(own_containerd, bed.hosts)), "Trireme's containerd still runs")
    expect(lambda: bed.field("{.kind}", "configmap/written-last"), "ConfigMap")
    check("trireme" not in bed.kubectl("get", "--raw=/version"), "the former servers answer")


def workloads(bed):
    """Pods stop by their own rules in both directions, and one that does not come back keeps the takeover open."""
    server = bed.hosts[0]
    bed.hosts = [server]
    k3s_cluster.create(bed, words="server --disable coredns")

    def noting(name, script, **spec):
        each = deployment(name, "default", ["sh", "-c", f"{script}; touch /notes/{name}; sleep 9999 & wait"])
        pod = each["spec"]["template"]["spec"]
        pod |= {"volumes": [{"name": "notes", "hostPath": {"path": "/var/lib/notes", "type": "DirectoryOrCreate"}}], **spec}
        pod["containers"][0]["volumeMounts"] = [{"name": "notes", "mountPath": "/notes"}]
        return each

    database = noting("db", "trap 'sleep 3; echo flushed >>/notes/log; exit' TERM")
    # The hook of the main container ends only after the sidecar's has run.
    main = database["spec"]["template"]["spec"]["containers"][0]
    database["spec"]["template"]["spec"]["initContainers"] = [main | {
        "name": "sidecar", "restartPolicy": "Always", "command": ["sh", "-c", "trap 'echo sidecar >>/notes/log; exit' TERM; sleep 9999 & wait"],
        "lifecycle": {"preStop": {"exec": {"command": ["touch", "/notes/draining"]}}}}]
    main["lifecycle"] = {"preStop": {"exec": {"command": ["sh", "-c", "until rm /notes/draining; do sleep 0.1; done; echo hook >>/notes/log"]}}}
    fragile = noting("once", "trap exit TERM; [ -e /notes/once ] || touch /ready")
    fragile["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = {"exec": {"command": ["test", "-e", "/ready"]}, "periodSeconds": 1}
    bed.apply([database, fragile, noting("crashing", "trap exit TERM; [ ! -e /notes/crashing ] || { sleep 4; exit 1; }"),
               noting("storage", "trap 'echo storage >>/notes/log; exit' TERM", priorityClassName="system-node-critical")])
    bed.kubectl("wait", "--for=condition=Available", "deployment", "--all", "--timeout=180s")
    once, crashing = ("Pod default/" + bed.field("{.items[0].metadata.name}", "pods", "-l", f"app={name}") for name in ("once", "crashing"))

    drop_in = "/etc/containerd/conf.d/gpu.toml"
    server.write(drop_in, 'version = 2\n[plugins."io.containerd.grpc.v1.cri".containerd]\ndefault_runtime_name = "absent"\n')
    scraper = deployment("scraper", "default", ["--kubelet-preferred-address-types=ExternalIP,InternalIP"])
    scraper["spec"]["replicas"] = 0
    bed.apply([scraper, named("v1", "Service", "scraper", "default", spec={"type": "NodePort", "ports": [{"port": 80}]})])
    bed.apply([named("v1", "Service", "local", "default", spec={
        "type": "LoadBalancer", "externalTrafficPolicy": "Local", "healthCheckNodePort": 30001, "ports": [{"port": 80}]})])
    router = deployment("router", "default", ["--run-firewall=true"], kind="DaemonSet")
    router["spec"]["template"]["spec"]["nodeSelector"] = {"no": "node"}
    bed.apply([router, named("networking.k8s.io/v1", "NetworkPolicy", "deny", "default", spec={"podSelector": {}})])
    server.run("iptables -A INPUT -j ACCEPT; iptables -P INPUT DROP")
    server.write("/etc/cron.d/backup", f"@daily root tar -cf /root/state.tar {k3s_cluster.DATA}/server/db\n")
    server.write("/root/linked.yaml", named("v1", "ConfigMap", "linked", "default"))
    server.run(f"mkdir -p {k3s_cluster.DATA}/server/manifests; ln -s /root/linked.yaml {k3s_cluster.DATA}/server/manifests")
    found = rehearse(server, code=1)
    check(found["obstacles"] == {drop_in}, found)
    check(found["losses"] == {"DaemonSet default/router", "Deployment default/scraper", "localhost", "port 30001", "/etc/cron.d/backup", "linked.yaml"}, found)
    bed.kubectl("delete", "deployment/scraper", "service/scraper", "service/local", "daemonset/router", "networkpolicy/deny")
    server.run(f"rm /etc/cron.d/backup {k3s_cluster.DATA}/server/manifests/linked.yaml")
    server.run(f"/usr/bin/ctr -a /run/k3s/containerd/containerd.sock -n k8s.io images label {LOCAL_IMAGE} io.cri-containerd.pinned=pinned")
    refused = server.run(f"trireme takeover --accept {drop_in}", check=False)
    check("containerd" in refused.stderr and server.output("systemctl is-active k3s") == "active", refused.stdout + refused.stderr)
    server.path(drop_in).unlink()

    jobs = {"done": ("OnFailure", 0, "Succeeded"), "failed": ("Never", 3, "Failed")}
    for name, (policy, code, _) in jobs.items():
        job = noting(name, f"trap 'exit {code}' TERM; echo started >>/notes/{name}", restartPolicy=policy)
        bed.apply([named("v1", "Pod", name, "default", spec=job["spec"]["template"]["spec"])])
        expect(server.path(f"/var/lib/notes/{name}").exists, True)
    stopped = server.run("trireme takeover --timeout=20s --accept 'Pod default/failed'", check=False)
    for name, (_, code, phase) in jobs.items():
        end = bed.field("{.status.phase} {.status.containerStatuses[0].state.terminated.exitCode}", "pod", name)
        check(end == f"{phase} {code}" and server.output(f"cat /var/lib/notes/{name}") == "started", f"{name}: {end}\n{stopped.stdout}{stopped.stderr}")
    check(stopped.returncode == 1 and all(each in " ".join(stopped.stdout.split()) for each in (once, crashing, "no longer is ready")),
          stopped.stdout + stopped.stderr)
    check(server.run("trireme takeover finish", check=False).returncode == 1, "finish must wait for the workloads")
    take_over(server, f"--accept '{once}' --accept '{crashing}'")
    check(once in rehearse(server, "finish", code=1)["losses"], "finish must look at the pods again")
    check(server.output("cat /var/lib/notes/log").split() == ["hook", "flushed", "sidecar", "storage"], server.output("cat /var/lib/notes/log"))
    check("pinned=pinned" in server.output(f"/usr/bin/ctr -a /var/lib/trireme/containerd/containerd.sock -n k8s.io images list name=={LOCAL_IMAGE}"), "the pin is lost")
    expect(lambda: bed.kubectl("exec", "deployment/storage", "--", "cat", "/proc/sys/net/ipv4/ip_unprivileged_port_start", check=False), "0")
    take_over(server, "undo")
    check(server.output("cat /var/lib/notes/log").split() == ["hook", "flushed", "sidecar", "storage"] * 2, server.output("cat /var/lib/notes/log"))


def older(bed):
    """The program in $OLDER, which moved volumes and replaced add-ons, has taken the server over. This one undoes that, or follows and finishes."""
    server, agent = bed.hosts
    k3s_cluster.create(bed)
    k3s_cluster.add_packaged_objects(bed)
    with webhook(bed):
        shop = Shop(bed, f"{k3s_cluster.DATA}/storage", "rancher.io/local-path")
        shop.check_works([1, 1])
        begin = f"{os.path.abspath(os.environ['OLDER'])} takeover"
        server.run(begin)
        check(f"Node {agent.name}" in rehearse(server, "undo", code=1)["losses"], "the agent's watches would hang")
        agent.run(begin)
        shop.check_works([2, 2])
        for host in bed.hosts:
            take_over(host, "undo --accept-losses")
        shop.check_works([3, 3])
        server.run(begin)
        take_over(agent)
        for host in bed.hosts:
            take_over(host, "finish")
        expect(lambda: bed.kubectl("-n", "kube-system", "get", "pods", "-o", "name"), "")
        shop.check_works([4, 4])


SCENARIOS = {"older": older, "kubeadm": kubeadm, "k3s": k3s, "servers": servers, "workloads": workloads, "stores": lambda bed: stores.run(bed, rehearse, take_over)}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--trireme", required=True)
    parser.add_argument("scenario", choices=SCENARIOS)
    options = parser.parse_args()
    programs, why_not = upstream_programs()
    missing = [name for name in UPSTREAM if not shutil.which(name, path=programs)] + [name for name in ("etcd", "etcdctl", "strace", "systemctl", "node") if not shutil.which(name)]
    if reason := nodes.why_no_nodes(IMAGES) or why_not or (missing and f"needs {', '.join(missing)}"):
        print(f"skipped: {reason}")
        return SKIPPED
    exit_on_sigterm()
    with Testbed(options.trireme, programs, 2) as bed:
        SCENARIOS[options.scenario](bed)
    return 0


if __name__ == "__main__":
    conclude(main)
