#include "cmd/command_table.h"

#include <algorithm>

#include "cmd/commands.h"
#include "kubecfg/kubecfg.h"
#include "kubecfg/options.h"
#include "process/command_line.h"

namespace trireme::cmd {
namespace {

/// kubecfg prints its own help, because its -h names the host.
int kubecfg_command(const std::vector<std::string>& words) {
  kubecfg::Options unused;
  const bool asks = words.size() == 1 && words.front().starts_with("--help=");
  return asks && process::print_help_if_asked(kubecfg::make_flags(unused), words) ? 0 : kubecfg::run(words);
}

constexpr Command kCommands[] = {
    {"Running a cluster", "install", "set Trireme up as a service of this machine and start it", "server join",
     "trireme install --ingress\ntrireme install join 192.0.2.1:6443 --token ID.SECRET --ca-hash sha256:HASH",
     "install.md", install_command},
    {"Running a cluster", "server", "run the control plane and a node that others can join",
     "list leave remove recover", "trireme server --ingress", "joining.md", server},
    {"Running a cluster", "up", "run a whole cluster on this machine, until Ctrl-C", "",
     "trireme up --no-node --data-dir /tmp/cluster", "configuration.md", up},
    {"Running a cluster", "join", "run this machine as a node of another machine's cluster", "",
     "trireme join 192.0.2.1:6443 --token ID.SECRET --ca-hash sha256:HASH", "joining.md#adding-a-node", join},
    {"Running a cluster", "cluster", "make throw-away clusters on this machine, as kind does",
     "create list stop start set delete logs kubeconfig add-node remove-node exec publish unpublish load unload "
     "snapshot reset snapshots delete-snapshot clear-cache",
     "trireme cluster create --nodes 3 --publish 8080:80\ntrireme cluster load shop:dev\ntrireme cluster set "
     "dns-host=db.test=10.0.0.5",
     "clusters.md", cluster_command},
    {"Running a cluster", "takeover", "take over this machine's k3s or kubeadm cluster (experimental)", "undo finish",
     "trireme takeover --dry-run", "migrating.md", takeover_command},
    {"Running a cluster", "import", "convert the settings of k3s or ingress-nginx", "k3s ingress-nginx",
     "trireme import k3s --dry-run", "migrating.md", import_command},
    {"Running a cluster", "upgrade", "replace the program by a newer one, here or on all machines", "",
     "trireme upgrade trireme_0.2.0_linux_amd64.tar.gz", "upgrading.md", upgrade_command},
    {"Running a cluster", "detach", "take this machine out of its cluster, and keep its volumes", "",
     "trireme detach --dry-run", "joining.md#changing-a-machines-role", detach_command},
    {"Running a cluster", "reset", "remove every trace of a cluster from this machine", "", "trireme reset --dry-run",
     "install.md#upgrading-and-uninstalling", reset},
    {"Running a cluster", "uninstall", "remove the cluster, the service and the program from this machine", "",
     "trireme uninstall --keep-data", "install.md#upgrading-and-uninstalling", uninstall_command},
    {"Access", "kubeconfig", "make a kubeconfig for another user or machine", "",
     "trireme kubeconfig alice --groups developers --output-file alice.kubeconfig", "certificates.md#adding-a-user",
     kubeconfig_command},
    {"Access", "token", "make, list and delete the tokens by which machines join",
     "create list delete generate prepare", "trireme token create --print-join-command", "joining.md#join-tokens",
     token},
    {"Access", "certs", "list, renew and rotate certificates and keys", "list renew rotate",
     "trireme certs renew apiserver", "certificates.md", certs},
    {"Diagnosis", "status", "show what runs here and how the cluster is", "", "trireme status -o json",
     "troubleshooting.md", status_command},
    {"Diagnosis", "console", "print a login link for the web console", "", "trireme console", "console.md",
     console_command},
    {"Diagnosis", "why", "say why an object does not work, and what to do", "", "trireme why deployment/web -n shop",
     "troubleshooting.md", why},
    {"Diagnosis", "revert", "take back a change of an object", "", "trireme revert deployment/web --revision 4711",
     "troubleshooting.md", revert_command},
    {"Diagnosis", "doctor", "check this machine, before or after a start", "", "trireme doctor", "troubleshooting.md",
     doctor},
    {"Diagnosis", "policy", "show what network policies allowed and denied here", "", "trireme policy -n shop",
     "networking.md#network-policies", policy},
    {"Diagnosis", "version", "print the version", "", "trireme version -o json", "release-notes.md", version},
    {"Backup and recovery", "backup", "write the cluster's state, keys and settings into a file", "",
     "trireme backup /var/backups/cluster.backup", "backup.md", backup_command},
    {"Backup and recovery", "restore", "make this machine the control plane of a backup", "",
     "trireme restore /var/backups/cluster.backup", "backup.md#restoring-a-backup", restore_command},
    {"Backup and recovery", "offsite", "make, list and restore off-site copies of the volumes",
     "now list restore restore-node env", "trireme offsite restore shop/data --before 2027-01-03T12:00:00Z",
     "offsite-backups.md", offsite_command},
    {"Backup and recovery", "rollback", "return to the state before the last upgrade", "", "trireme rollback --dry-run",
     "upgrading.md#rolling-back", rollback_command},
    {"Backup and recovery", "history", "show the versions that an object had in the last day", "",
     "trireme history deployment/web --diff", "backup.md#undelete-and-history", history_command},
    {"Backup and recovery", "undelete", "bring back a deleted object, or list what was deleted", "",
     "trireme undelete namespace/shop --with-dependents", "backup.md#undelete-and-history", undelete_command},
    {"Backup and recovery", "promote", "make this standby the server, after the server was lost", "", "trireme promote",
     "high-availability.md#two-machines-a-warm-standby", promote_command},
    {"Backup and recovery", "store", "check, salvage or migrate the store", "check salvage migrate",
     "trireme store check", "backup.md#store-errors", store_command},
    {"Single components", "apiserver", "the API server, on the embedded store", "",
     "trireme apiserver --data-dir /var/lib/trireme", "components.md", apiserver},
    {"Single components", "kube-apiserver", "the API server, with upstream's flags and etcd", "",
     "trireme kube-apiserver --etcd-servers http://127.0.0.1:2379 \\\n  --service-account-signing-key-file sa.key",
     "components.md", kube_apiserver},
    {"Single components", "controller-manager", "the controllers", "",
     "trireme controller-manager --kubeconfig controller-manager.kubeconfig", "components.md", controller_manager},
    {"Single components", "scheduler", "the scheduler", "", "trireme scheduler --kubeconfig scheduler.kubeconfig",
     "components.md", scheduler},
    {"Single components", "kubelet", "the node's agent", "", "trireme kubelet --kubeconfig kubelet.kubeconfig",
     "components.md", kubelet},
    {"Single components", "proxy", "the service proxy", "", "trireme proxy --kubeconfig proxy.kubeconfig",
     "services.md", proxy_command},
    {"Single components", "overlay", "the network between nodes, with flanneld's flags", "",
     "trireme overlay --kube-subnet-mgr --kubeconfig kubelet.kubeconfig", "overlay.md#replacing-flanneld", overlay},
    {"Single components", "dns", "the cluster's DNS server", "", "trireme dns --kubeconfig kubelet.kubeconfig",
     "dns.md", dns},
    {"Single components", "ingress", "the ingress controller", "",
     "trireme ingress --kubeconfig ingress.kubeconfig --publish-address 192.0.2.1", "ingress.md", ingress},
    {"Other", "completion", "print the completion script of a shell", "bash zsh fish",
     "source <(trireme completion bash)", "", completion},
    {"Other", "manual", "write the man pages, or print the command reference", "", "trireme manual /usr/local/share",
     "", manual},
    {"Other", "options", "print all options of a command", "", "trireme options server --format yaml",
     "configuration.md", options_command},
    {"Other", "envtest", "make a folder for the tests of operators", "", "trireme envtest /tmp/assets",
     "components.md#testing-operators-with-envtest", envtest},
    {"Other", "simulate", "run whole clusters on a virtual clock", "", "trireme simulate --nodes 1000 --seed 7",
     "simulator.md", simulate},
    {"Other", "kubecfg", "the command line of 2014", "", "trireme kubecfg list /pods", "legacy.md#kubecfg",
     kubecfg_command},
};

/// Upstream's names of programs that have the same flags here, and ours.
constexpr std::pair<std::string_view, std::string_view> kOtherNames[] = {
    {"kube-controller-manager", "controller-manager"},
    {"kube-scheduler", "scheduler"},
    {"kube-proxy", "proxy"},
    {"flanneld", "overlay"}};

/// Only `trireme envtest` has a use for it.
constexpr Command kEtcdStandIn = {.name = "etcd", .run = etcd};

}  // namespace

std::span<const Command> commands() { return kCommands; }

const Command* find_command(std::string_view name) {
  if (name == kEtcdStandIn.name) return &kEtcdStandIn;
  for (const auto& [theirs, ours] : kOtherNames) {
    if (name == theirs) name = ours;
  }
  const Command* found = std::ranges::find(kCommands, name, &Command::name);
  return found == std::end(kCommands) ? nullptr : found;
}

}  // namespace trireme::cmd
