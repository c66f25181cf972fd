#include "controllers/certificates/server_names.h"

#include <algorithm>
#include <cctype>

#include "base/log.h"
#include "base/text.h"

namespace trireme::controllers {
namespace {

/// "https://192.0.2.1:6443" becomes "192.0.2.1_6443".
std::string server_key(std::string_view url) {
  std::string key(url.substr(url.rfind('/') + 1));
  std::ranges::replace_if(
      key, [](unsigned char c) { return std::isalnum(c) == 0 && c != '.' && c != '-'; }, '_');
  return key;
}

}  // namespace

std::vector<std::string> read_server_names(const api::corev1::ConfigMap& map,
                                           const std::vector<std::string_view>& former) {
  std::vector<std::string> names;
  for (const auto& [key, list] : map.data) {
    if (std::ranges::count(former, key, server_key) > 0) continue;
    for (const std::string_view name : split_list(list)) names.emplace_back(name);
  }
  return names;
}

void ServerNamesPublisher::publish(client::Client client, Entry entry) {
  {
    const std::lock_guard lock(mutex_);
    client_ = std::move(client);
    entry_ = std::move(entry);
  }
  refresh();
}

void ServerNamesPublisher::refresh() {
  constexpr int kTries = 5;  // Servers that start together write the same map.
  const std::lock_guard lock(mutex_);
  if (!client_) return;
  Status status = write();
  for (int tries = 1; tries < kTries && (status.is(Reason::kConflict) || status.is(Reason::kAlreadyExists)); ++tries)
    status = write();
  if (!status.ok()) log::warning("Could not publish the API server's names; will try again", {{"error", status}});
}

Status ServerNamesPublisher::write() {
  const auto stored = client_->get<api::corev1::ConfigMap>(kServerNamesNamespace, kServerNamesMap);
  if (!stored.ok() && !stored.status().is(Reason::kNotFound)) return stored.status();
  api::corev1::ConfigMap map = stored.ok() ? *stored : api::corev1::ConfigMap();
  map.metadata.namespace_ = kServerNamesNamespace;
  map.metadata.name = kServerNamesMap;
  if (entry_.is_only_server) map.data.clear();
  map.data[server_key(entry_.url)] = join_texts(entry_.names, ",");
  if (!stored.ok()) return client_->create(map).status();
  return map.data == stored->data ? Status() : client_->update(map).status();
}

}  // namespace trireme::controllers
