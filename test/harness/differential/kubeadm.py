"""kubeadm writes certificates, kubeconfigs and the command lines of a control plane; our programs run by them."""

import os
import pathlib
import socket
import subprocess

from .clusters import Upstream, free_ports, release_of

COMPONENTS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")


def own_address():
    """The machine's address: kubeadm takes none of loopback. Nothing is sent."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect(("192.0.2.1", 9))
            return probe.getsockname()[0]
        except OSError:
            return None


def why_not(programs):
    if not os.access(programs / "kubeadm", os.X_OK):
        return "needs kubeadm"
    if os.geteuid() != 0:
        return "needs root, since kubeadm changes its root folder"
    return None if own_address() else "needs an address beside loopback"


class KubeadmCluster(Upstream):
    """Our programs by kubeadm's command lines, over an etcd of their own."""

    def __init__(self, folder, programs, trireme):
        super().__init__(folder, programs)
        self.trireme = pathlib.Path(trireme).resolve()
        self.root = folder / "root"

    def write_files(self):
        import yaml

        self.port, = free_ports(1)
        self.root.mkdir()
        (self.root / "kubeadm.yaml").write_text(yaml.safe_dump_all([
            {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "InitConfiguration", "nodeRegistration": {"name": "n1", "criSocket": "unix:///none"},
             "localAPIEndpoint": {"advertiseAddress": own_address(), "bindPort": self.port}},
            {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "ClusterConfiguration", "kubernetesVersion": f"v{release_of(self.programs)}.0",
             "etcd": {"external": {"endpoints": [self.etcd]}}}]))
        for phase in ("certs", "kubeconfig", "control-plane"):
            subprocess.run([self.programs / "kubeadm", "init", "phase", phase, "all", "--config=/kubeadm.yaml", f"--rootfs={self.root}"],
                           check=True, capture_output=True)

    def command(self, component):
        import yaml

        manifest = yaml.safe_load((self.root / f"etc/kubernetes/manifests/{component}.yaml").read_text())
        words = manifest["spec"]["containers"][0]["command"]
        return [word.replace("/etc/kubernetes", f"{self.root}/etc/kubernetes") for word in words]

    def start(self, controllers=True):
        self.start_etcd()
        self.write_files()
        for component in COMPONENTS:
            link = self.folder / component
            link.symlink_to(self.trireme)
            name, *words = self.command(component)
            assert name == component
            # Other programs of the machine may have the usual ports of these two.
            extra = [] if component == "kube-apiserver" else [f"--secure-port={free_ports(1)[0]}"]
            process = self.spawn(component, link, *words, *extra)
            if component == "kube-apiserver":
                self._await(component, process, self.is_ready)

    def kubectl(self, *words):
        kubeconfig = self.root / "etc/kubernetes/super-admin.conf"
        return subprocess.run([self.programs / "kubectl", f"--kubeconfig={kubeconfig}", *words], capture_output=True, text=True, check=False)

    def is_ready(self):
        return self.kubectl("get", "--raw=/readyz").stdout == "ok"


def run(trireme, programs, folder):
    """Whether a Deployment gets its pods, and the scheduler looks at them."""
    cluster = KubeadmCluster(folder, programs, trireme)
    try:
        cluster.start()
        for words in (("create", "deployment", "web", "--image=nginx", "--replicas=2"),
                      ("wait", "deployment/web", "--for=jsonpath={.status.replicas}=2", "--timeout=60s"),
                      ("wait", "pods", "-l", "app=web", "--for=condition=PodScheduled=false", "--timeout=60s")):
            done = cluster.kubectl(*words)
            if done.returncode != 0:
                print(f"kubectl {' '.join(words)}: {done.stderr}{cluster.logs()}")
                return False
        return True
    finally:
        cluster.stop()
