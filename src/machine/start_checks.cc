#include "machine/start_checks.h"

#include <fmt/format.h>

#include "config/cluster_record.h"
#include "controlplane/etcd_member.h"
#include "linux/file.h"
#include "recovery/cluster_state.h"
#include "recovery/store_move.h"

namespace trireme::machine {
namespace {

config::ClusterRecord record_of(const config::ClusterOptions& options) {
  return {options.cluster_cidr, options.service_cidr, options.cluster_domain};
}

Status objects_are_in_file(std::string_view flag, const config::ClusterOptions& options) {
  return {Reason::kConflict, fmt::format("flag --{}: the objects of this cluster are in {}; without the flag the "
                                         "server uses them, and `trireme store migrate` moves them",
                                         flag, options.database_file())};
}

}  // namespace

Status choose_store(config::ClusterOptions& options) {
  TRY(recovery::settle_move(options).status());
  const bool has_member = controlplane::EtcdMember::exists(options.etcd_folder());
  const bool has_file = linux::exists(options.database_file());
  const std::vector<std::string> last_etcd = recovery::last_etcd(options);
  if (options.etcd && !has_member && has_file) return objects_are_in_file("etcd", options);
  options.etcd = options.etcd || has_member;
  if (options.etcd) return {};
  if (!options.etcd_servers.empty()) {
    return has_file && last_etcd.empty() ? objects_are_in_file("etcd-servers", options) : Status();
  }
  if (has_file || last_etcd.empty()) return {};
  return {Reason::kConflict,
          fmt::format("the objects of this cluster are in etcd: start the server with {} and its other etcd flags, or "
                      "move them into a file with `trireme store migrate --to=embedded`",
                      last_etcd.front())};
}

Status check_recorded_settings(const config::ClusterOptions& options) {
  const auto recorded = config::read_cluster_record(options.data_dir);
  if (recorded.status().is(Reason::kNotFound)) return {};
  TRY(recorded.status());
  return config::check_compatible(*recorded, record_of(options));
}

Status record_settings(const config::ClusterOptions& options) {
  TRY(config::write_cluster_record(options.data_dir, record_of(options)));
  // A control plane alone may have a host name that no node can have.
  const bool is_node_name = config::check_node_name(options.node_name).ok();
  return is_node_name ? config::record_node_name(options.data_dir, options.node_name) : Status();
}

}  // namespace trireme::machine
