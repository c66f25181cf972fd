#include "diagnosis/doctor.h"

#include <fmt/format.h>
#include <sys/timex.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "api/conditions.h"
#include "api/tunnel_end.h"
#include "base/text.h"
#include "client/client.h"
#include "config/api_level.h"
#include "config/folder_access.h"
#include "diagnosis/addon_needs.h"
#include "diagnosis/exposure.h"
#include "diagnosis/listeners.h"
#include "diagnosis/problems.h"
#include "diagnosis/programs.h"
#include "diagnosis/running_machines.h"
#include "health/part_name.h"
#include "host/programs.h"
#include "join/discovery.h"
#include "join/membership.h"
#include "kubelet/node/amounts.h"
#include "kubelet/node/machine.h"
#include "kubelet/node/runtime_check.h"
#include "linux/capabilities.h"
#include "linux/cgroup.h"
#include "linux/file.h"
#include "linux/process.h"
#include "linux/reach.h"
#include "linux/selinux.h"
#include "node/containerd.h"
#include "node/labelling.h"
#include "node/network.h"
#include "node/range_conflicts.h"
#include "node/trial_socket.h"
#include "pki/certificates.h"
#include "process/connect.h"
#include "process/user_access.h"

namespace trireme::diagnosis {
namespace {

using Level = Finding::Level;

constexpr std::pair kOldestKernel{5, 6};  // The first with openat2.
constexpr std::chrono::seconds kApiPatience{5};

std::string setting(const std::string& path) { return std::string(trimmed(linux::read_file(path).value_or(""))); }
bool mentions(const std::string& path, std::string_view word) { return setting(path).contains(word); }

bool is_running(std::string_view program) {
  return std::ranges::any_of(linux::all_processes(),
                             [&](pid_t pid) { return setting(fmt::format("/proc/{}/comm", pid)) == program; });
}

class Doctor {
 public:
  Doctor(const settings::Settings& settings, WallTime now) : settings_(settings), now_(now) {}

  std::vector<Finding> run(bool starts_test_pod) {
    check_rights();
    check_folder();
    check_kernel();
    check_cgroups();
    check_forwarding();
    check_ranges();
    check_localhost();
    check_selinux();
    check_disk(node_ ? node_->kubelet.options : kubelet::KubeletOptions());
    check_clock();
    check_ports();
    check_exposure();
    check_certificates();
    check_programs();
    check_runtime();
    if (std::string advice = config::api_upgrade_advice(data_.data_dir); !advice.empty())
      add("API version", Level::kWarning, std::move(advice));
    const std::optional<client::Client> cluster = started_ ? check_cluster() : std::nullopt;
    // The trial would only repeat, and slowly, what these have found.
    has_trial_result_ = starts_test_pod && started_ && node_ && readable_.ok() && !has_problem("runtime") &&
                        !has_problem("cluster") && try_node();
    if (!has_trial_result_) check_firewalls();
    if (started_) check_parts(cluster);
    return std::move(findings_);
  }

 private:
  void add(std::string subject, Level level, std::string text) {
    findings_.push_back({std::move(subject), level, std::move(text)});
  }

  /// Adds `text` as fine unless there is a finding about `subject` already.
  void otherwise(const std::string& subject, std::string text) {
    if (std::ranges::count(findings_, subject, &Finding::subject) == 0) add(subject, Level::kOk, std::move(text));
  }

  bool has_problem(const std::string& subject) const {
    return std::ranges::any_of(
        findings_, [&](const Finding& each) { return each.subject == subject && each.level == Level::kProblem; });
  }

  bool has_module(const std::string& name) const {
    const std::string folder = "/lib/modules/" + machine_.kernel_version;
    const std::string file = "/" + name + ".ko";
    return linux::exists("/sys/module/" + name) || mentions(folder + "/modules.dep", file) ||
           mentions(folder + "/modules.builtin", file);
  }

  void check_rights() {
    if (::geteuid() != 0)
      return add("user", Level::kWarning, "not root: a node needs root, and some checks see less without it");
    if (const Status rights = linux::check_may_run_containers(); node_ && !rights.ok())
      add("user", Level::kProblem, rights.message() + ", or with --no-node");
  }

  void check_folder() {
    if (started_) add("data folder", Level::kOk, fmt::format("{} is in use by process {}", data_.data_dir, process_));
    if (!readable_.ok())
      add("data folder", Level::kWarning, "certificates and containerd are not checked: " + readable_.message());
  }

  void check_kernel() {
    std::pair version{0, 0};
    if (std::sscanf(machine_.kernel_version.c_str(), "%d.%d", &version.first, &version.second) == 2 &&
        version < kOldestKernel) {
      add("kernel", Level::kProblem, fmt::format("{} is too old: install 5.6 or newer", machine_.kernel_version));
    }
    if (node::copies_images(data_.containerd_folder())) {
      add("kernel", Level::kWarning,
          "no overlay could be mounted in the data folder, so each container gets a slow copy of its image: a local "
          "ext4, XFS or btrfs avoids that");
    } else if (!mentions("/proc/filesystems", "overlay") && !has_module("overlay")) {
      add("kernel", Level::kWarning,
          "there is no overlay file system, so each container gets a slow copy of its image: install the kernel's "
          "modules, or reboot after a kernel upgrade");
    }
    if (!linux::exists("/proc/sys/net/bridge") && !has_module("br_netfilter")) {
      add("kernel", Level::kProblem,
          "there is no br_netfilter, which services and policies need between pods of one node: install the kernel's "
          "modules");
    }
    otherwise("kernel", machine_.kernel_version);
  }

  void check_cgroups() {
    const auto cgroups = linux::Cgroups::detect();
    if (!cgroups.ok() || (cgroups->v2() && !mentions("/sys/fs/cgroup/cgroup.controllers", "memory"))) {
      return add("cgroups", Level::kProblem,
                 "the memory controller is missing: add cgroup_enable=memory to the kernel's command line (Raspberry "
                 "Pi: /boot/firmware/cmdline.txt) and reboot");
    }
    add("cgroups", Level::kOk, cgroups->v2() ? "version 2" : "version 1");
  }

  void check_forwarding() {
    if (setting("/proc/sys/net/ipv4/ip_forward") == "1") return add("forwarding", Level::kOk, "on");
    if (!started_ || !node_) return add("forwarding", Level::kOk, "off; a node switches it on when it starts");
    add("forwarding", Level::kProblem,
        "another program has switched it off, so pods reach nothing until Trireme switches it on within a minute; or "
        "now: sysctl -w net.ipv4.ip_forward=1");
  }

  void check_ranges() {
    // A node learns the ranges when it joins.
    if (!node_ || (!settings_.server && node::is_about_to_take_ranges(data_))) return;
    for (std::string& conflict : node::range_conflicts(*node_)) add("ranges", Level::kProblem, std::move(conflict));
  }

  /// containerd connects to "localhost" in the pod, and asks only this file and DNS. systemd-resolved knows the name.
  void check_localhost() {
    if (node_ && !mentions("/etc/hosts", "localhost") && !mentions("/etc/resolv.conf", "127.0.0.53")) {
      add("names", Level::kWarning,
          "/etc/hosts lacks localhost, which `kubectl port-forward` needs: echo 127.0.0.1 localhost >>/etc/hosts");
    }
  }

  void check_selinux() {
    if (!node_ || !node_->runtime.endpoint.empty() || ::geteuid() != 0) return;
    const Result<bool> confines = node::confines_pods(*node_);
    if (!confines.ok()) return add("SELinux", Level::kProblem, confines.status().message());
    if (!linux::selinux_enabled()) return;
    if (*confines) {
      const bool enforces = setting("/sys/fs/selinux/enforce") == "1";
      return add("SELinux", enforces ? Level::kOk : Level::kWarning,
                 enforces ? "it confines pods" : "it is permissive, so it does not confine pods");
    }
    add("SELinux", Level::kWarning,
        node::has_container_policy()
            ? "it does not confine pods: set `selinux: confined`"
            : "its policy has no types for containers, so it does not confine pods: install container-selinux");
  }

  /// False if nothing was tried.
  bool try_node() {
    const node::TrialResult trial = node::request_trial(data_, node::TrialDepth::kCluster);
    if (trial.verdict == node::TrialResult::Verdict::kNotTried) {
      add("pods", Level::kWarning, "not tried: " + trial.text);
      return false;
    }
    const Status status = trial.status();
    add("pods", status.ok() ? Level::kOk : Level::kProblem, status.ok() ? trial.text : status.message());
    return true;
  }

  /// Without a trial, the files of the two usual firewalls give a hint.
  void check_firewalls() {
    const std::string pods = settings_.machine.network.pod_ranges.front().to_string();
    if (mentions("/etc/ufw/ufw.conf", "\nENABLED=yes") && !mentions("/etc/ufw/user.rules", pods)) {
      add("firewall", Level::kWarning, fmt::format("ufw is enabled and has no rule for pods: ufw allow from {}", pods));
    }
    if (is_running("firewalld") && !mentions("/etc/firewalld/zones/trusted.xml", pods)) {
      add("firewall", Level::kWarning,
          fmt::format("firewalld runs and does not trust pods: firewall-cmd --permanent --zone=trusted --add-source={} "
                      "&& firewall-cmd --reload",
                      pods));
    }
  }

  void check_disk(const kubelet::KubeletOptions& kubelet) {
    std::string path = data_.data_dir;
    while (!linux::exists(path + "/")) path.resize(path.rfind('/'));
    const kubelet::FilesystemSpace space = kubelet::filesystem_space(path + "/");
    const uint64_t threshold = kubelet::amount_of(kubelet.eviction_hard, "nodefs.available", space.capacity_bytes);
    const std::string free =
        fmt::format("{:.1f} of {:.1f} GB free for {}", static_cast<double>(space.available_bytes) / 1e9,
                    static_cast<double>(space.capacity_bytes) / 1e9, data_.data_dir);
    if (space.available_bytes < threshold + threshold / 2) {
      add("disk", space.available_bytes < threshold ? Level::kProblem : Level::kWarning,
          fmt::format("{}, and pods are evicted below {:.1f} GB: free some, or lower --kubelet-arg eviction-hard", free,
                      static_cast<double>(threshold) / 1e9));
    }
    if (space.inodes_free < kubelet::amount_of(kubelet.eviction_hard, "nodefs.inodesFree", space.inodes)) {
      add("disk", Level::kProblem,
          fmt::format("only {} inodes are free, so pods are evicted: delete small files", space.inodes_free));
    }
    otherwise("disk", free);
  }

  void check_clock() {
    const auto is_from_the_future = [&](const pki::KeptCertificate& each) { return each.info.not_before > now_; };
    timex state{};
    if (std::ranges::any_of(certificates_, is_from_the_future)) {
      add("clock", Level::kProblem,
          "it is behind the time at which this machine's certificates were made: set it. If it is right, stop the "
          "server, "
          "and run `trireme certs rotate ca`");
    } else if (::adjtimex(&state) == TIME_ERROR) {
      add("clock", Level::kWarning,
          "it is not synchronized, and certificates and tokens depend on it: run systemd-timesyncd or chrony");
    }
    otherwise("clock", "synchronized");
  }

  void check_ports() {
    std::vector<std::pair<int, const char*>> ports;
    if (settings_.server) ports.emplace_back(settings_.server->api.port, "--https-port");
    if (node_) ports.emplace_back(node_->kubelet.options.port, "--kubelet-port");
    // The cluster's own nginx keeps its ports while the cluster is stopped.
    if (node_ && node_->ingress && !linux::executable_of(linux::read_pid_file(data_.ingress_folder() + "/nginx.pid")))
      ports.insert(ports.end(), {{node_->ingress->http_port, "--ingress-http-port"},
                                 {node_->ingress->https_port, "--ingress-https-port"}});
    for (const auto& [port, flag] : started_ ? decltype(ports)() : ports) {
      const std::string listener = port == 0 ? "" : listener_on(port);
      if (listener.empty()) continue;
      if (readable_.ok()) {
        add("ports", Level::kProblem,
            fmt::format("{} is taken by {}: stop that, or choose another with {}", port, listener, flag));
      } else {
        add("ports", Level::kWarning,
            fmt::format("{} is taken by {}, which may belong to this cluster", port, listener));
      }
    }
    otherwise("ports", started_ ? "held by the running Trireme" : "free");
  }

  void check_exposure() {
    if (!started_) return;
    if (auto found = find_exposure(settings_, Sockets::of_this_machine()))
      add("public", found->is_risky ? Level::kWarning : Level::kOk, std::move(found->text));
  }

  void check_certificates() {
    if (!readable_.ok()) return;
    for (const pki::KeptCertificate& each : certificates_) {
      const bool expired = each.info.not_after < now_;
      if (!expired && pki::ending_certificates({each}, now_).empty()) continue;
      add("certificates", expired ? Level::kProblem : Level::kWarning,
          fmt::format("{} {} on {}: {}", each.name, expired ? "has expired" : "expires",
                      api::Time(each.info.not_after).to_string(), pki::remedy_for(each)));
    }
    otherwise("certificates",
              certificates_.empty() ? "none yet" : fmt::format("{}, none about to expire", certificates_.size()));
  }

  void check_programs() {
    for (std::string& line : outdated_programs(settings_)) add("programs", Level::kProblem, std::move(line));
    if (const Status fits = check_programs_fit_data(settings_); !fits.ok())
      add("programs", Level::kProblem, fits.message());
    if (const auto shipped = host::shipped_folder_in_use()) {
      const std::string versions = setting(*shipped + "/versions");
      otherwise("programs", "shipped: " + join_texts(split_list(versions, '\n'), ", "));
    } else if (host::own_shipped_folder() && readable_.ok()) {
      otherwise("programs", "the host's; the setting `programs: shipped` changes to those of the release");
    }
  }

  void check_runtime() {
    if (!node_) return;
    std::string endpoint = node_->runtime.endpoint;
    if (endpoint.empty()) {
      for (const char* program : {"containerd", "runc"}) {
        if (!linux::find_program(program, {"/usr/sbin"}))
          add("runtime", Level::kProblem, fmt::format("{0} is not installed: apt-get install {0}", program));
      }
      if (const auto plugins = node::cni_program_folder(node_->runtime.cni_bin_dir); !plugins.ok())
        add("runtime", Level::kProblem, plugins.status().message());
      if (!started_ || !readable_.ok())
        return otherwise("runtime", "containerd, runc and the CNI plugins are installed");
      // The units of the single components use the machine's own containerd.
      const bool has_own = linux::exists(data_.containerd_folder());
      endpoint = has_own ? "unix://" + data_.containerd_folder() + "/containerd.sock"
                         : "unix:///run/containerd/containerd.sock";
    }
    if (!readable_.ok()) return;
    const auto runtime = kubelet::check_runtime(*kubelet::cri::grpc_runtime(endpoint), endpoint);
    if (!runtime.ok()) return add("runtime", Level::kProblem, runtime.status().message());
    otherwise("runtime", fmt::format("{} {}", runtime->version.runtime_name, runtime->version.runtime_version));
  }

  void check_parts(const std::optional<client::Client>& cluster) {
    for (const health::Problem& problem : find_problems(settings_.machine, cluster, now_)) {
      const bool is_own_trial =
          problem.part == text_of(health::PartName::kPods) && problem.machine == settings_.machine.node_name;
      if (!is_own_trial || !has_trial_result_) add("parts", Level::kProblem, problem.text());
    }
    if ((cluster || readable_.ok()) && !has_problem("pods")) otherwise("parts", "all are healthy");
    if (!cluster) return;
    for (std::string& lack : what_addons_lack(*cluster, settings_.machine.network.pod_ranges))
      add("add-ons", Level::kWarning, std::move(lack));
  }

  void check_way_to_server() {
    const auto membership = join::read_membership(data_.membership_file());
    if (!membership.ok()) return;
    const std::string authority = linux::read_file(data_.pki_folder() + "/ca.crt").value_or("");
    const auto answers = [&](const std::string& url) { return join::is_api_server(url, authority); };
    if (answers(membership->server) || std::ranges::any_of(membership->known_servers, answers))
      return otherwise("cluster", "the API server answers");
    add("cluster", Level::kProblem,
        fmt::format("this node does not reach its server {}: check that it runs, and the firewalls between them",
                    membership->server));
  }

  /// It ends at the first fault, because each takes seconds.
  void check_tunnels(const std::vector<api::corev1::Node>& nodes) {
    // A node makes its tunnel when there is a second one.
    const auto has_tunnel = [](const api::corev1::Node& node) { return api::tunnel_end_of(node).has_value(); };
    if (!node_ || std::ranges::count_if(nodes, has_tunnel) < 2) return;
    for (const api::corev1::Node& node : nodes) {
      const auto tunnel =
          api::is_condition_true(node.status.conditions, "Ready") ? api::tunnel_end_of(node) : std::nullopt;
      const auto sizes = tunnel ? linux::measure_path(tunnel->address) : Status::not_found("no tunnel");
      if (!sizes.ok() || (sizes->largest != 0 && sizes->largest == sizes->mtu)) continue;
      return add("cluster", Level::kProblem,
                 sizes->largest == 0
                     ? fmt::format("no packet of the pod network gets to node {} and back: open {} between the nodes",
                                   node.metadata.name, tunnel->usual_port)
                     : fmt::format("packets of more than {} bytes to node {} are lost, but the MTU is {}: lower that "
                                   "of the nodes' interfaces",
                                   sizes->largest, node.metadata.name, sizes->mtu));
    }
  }

  /// The user's own connection, provided that it leads to this machine's API server; otherwise null.
  std::shared_ptr<client::RawClient> connect_as_kubectl() const {
    if (!settings_.server) return nullptr;
    const auto connection = process::connect_as_user({}, "", kApiPatience);
    const std::string own = fmt::format("https://127.0.0.1:{}", settings_.server->api.port);
    return connection.ok() && connection->server == own ? connection->client : nullptr;
  }

  /// Returns a client, if the API server answers.
  std::optional<client::Client> check_cluster() {
    if (readable_.ok() && !linux::exists(data_.kubeconfig_file())) {  // A node that has joined has none.
      check_way_to_server();
      return std::nullopt;
    }
    const auto raw = readable_.ok()
                         ? process::connect_by_kubeconfig(data_.kubeconfig_file(), "trireme-doctor", kApiPatience)
                         : connect_as_kubectl();
    if (raw.ok() && *raw == nullptr) {
      add("cluster", Level::kWarning, "not checked: set KUBECONFIG for this cluster, or run this command with sudo");
      return std::nullopt;
    }
    const auto nodes =
        raw.ok() ? client::Client(*raw).list<api::corev1::Node, api::corev1::NodeList>("") : raw.status();
    if (!nodes.ok()) {
      add("cluster", Level::kProblem, "the API server does not answer: " + nodes.status().message());
      return std::nullopt;
    }
    for (const api::corev1::Node& node : nodes->items) {
      for (const auto& condition : node.status.conditions) {
        const bool is_bad = condition.type == "Ready"
                                ? condition.status != "True"
                                : condition.type.ends_with("Pressure") && condition.status == "True";
        if (is_bad) add("cluster", Level::kProblem, fmt::format("node {}: {}", node.metadata.name, condition.message));
      }
    }
    if (readable_.ok()) check_tunnels(nodes->items);
    otherwise("cluster", fmt::format("the API server answers; nodes ready: {}", nodes->items.size()));
    return client::Client(*raw);
  }

  const settings::Settings& settings_;
  const config::DataFolder& data_ = settings_.machine;
  const std::optional<node::NodeSettings>& node_ = settings_.node;
  const WallTime now_;
  const Status readable_ = config::check_folder_readable(data_.data_dir);
  const pid_t process_ = visible_process(data_.data_dir);
  const bool started_ = process_ != 0;
  const kubelet::MachineInfo machine_ = kubelet::read_machine_info();
  const std::vector<pki::KeptCertificate> certificates_ = pki::kept_certificates(data_.data_dir);
  std::vector<Finding> findings_;
  bool has_trial_result_ = false;
};

}  // namespace

std::vector<Finding> examine(const settings::Settings& settings, WallTime now, bool starts_test_pod) {
  return Doctor(settings, now).run(starts_test_pod);
}

}  // namespace trireme::diagnosis
