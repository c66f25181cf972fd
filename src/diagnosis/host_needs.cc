#include "diagnosis/host_needs.h"

#include <fmt/format.h>
#include <unistd.h>

#include <set>

#include "base/text.h"
#include "diagnosis/doctor.h"
#include "host/host.h"
#include "linux/file.h"
#include "linux/process.h"
#include "node/network.h"

namespace trireme::diagnosis {
namespace {

/// A line for each program that is missing, and the command that installs them where apt is.
std::vector<std::string> missing_programs(const settings::Settings& settings) {
  struct Need {
    bool is_needed;
    const char* program;
    const char* debian_package;
    const char* purpose;
  };
  const bool starts_containerd = settings.node && settings.node->runtime.endpoint.empty();
  const Need needs[] = {
      {starts_containerd, "containerd", "containerd", "runs the containers"},
      {starts_containerd, "ctr", "containerd", "imports images"},
      {starts_containerd, "runc", "runc", "starts a container"},
      {settings.node.has_value(), "iptables", "iptables", "serves host ports"},
      {settings.node.has_value(), "modprobe", "kmod", "loads the kernel's modules"},
      {settings.node && settings.node->ingress, "nginx", "nginx-light", "serves Ingresses"},
      {settings.server && settings.server->store.runs_member, "etcd", "etcd-server", "keeps the cluster's objects"}};
  std::vector<std::string> lines;
  std::set<std::string_view> packages;
  for (const Need& need : needs) {
    if (!need.is_needed || linux::find_program(need.program, {"/usr/sbin", "/sbin"})) continue;
    lines.push_back(fmt::format("{}, which {}", need.program, need.purpose));
    packages.insert(need.debian_package);
  }
  if (starts_containerd && !node::cni_program_folder(settings.node->runtime.cni_bin_dir).ok()) {
    lines.emplace_back("the CNI plugins, which connect the pods");
    packages.insert("containernetworking-plugins");
  }
  if (packages.empty() || !linux::find_program("apt-get")) return lines;
  lines.push_back(fmt::format("to install them: apt-get install {} --no-remove", join_texts(packages, " ")));
  // Their packages start services that would take Trireme's ports.
  if (packages.contains("nginx-light")) lines.back() += " && systemctl disable --now nginx";
  if (packages.contains("etcd-server")) lines.back() += " && systemctl disable --now etcd";
  return lines;
}

}  // namespace

std::vector<std::string> what_host_lacks(const settings::Settings& settings, HostUse use) {
  const bool is_takeover = use == HostUse::kTakeover;
  std::vector<std::string> lacks = missing_programs(settings);
  if (use != HostUse::kEnabled && !linux::is_directory("/run/systemd/system"))
    lacks.emplace_back("a running systemd; without it, have your init system run `trireme server`");
  for (const Finding& finding : examine(settings, real_clock()->now())) {
    // A cluster that is unwell must not keep its upgrade from being installed.
    if (finding.subject == "runtime" || finding.subject == "cluster" || finding.subject == "parts" ||
        finding.subject == "user" || (is_takeover && finding.subject == "ports"))
      continue;
    const bool stops = finding.level == Finding::Level::kProblem && host::Host{settings.machine}.running_process() == 0;
    if (stops) lacks.push_back(finding.subject + ": " + finding.text);
    if (!stops && finding.level != Finding::Level::kOk)
      fmt::print(is_takeover ? stderr : stdout, "Warning: {}: {}\n", finding.subject, finding.text);
  }
  const std::string program = linux::executable_of(::getpid()).value_or("");
  if (program.find_first_of(" \t\"'\\%$") != std::string::npos || !program.ends_with("/trireme"))
    lacks.push_back(
        fmt::format("a place from which a unit can run {}: move it to /opt/kubernetes/bin/trireme", program));
  return lacks;
}

}  // namespace trireme::diagnosis
