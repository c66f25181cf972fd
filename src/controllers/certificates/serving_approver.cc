#include "controllers/certificates/serving_approver.h"

#include <algorithm>
#include <optional>

#include "api/refused_addresses.h"
#include "api/types/networkingv1.h"
#include "base/ip_address.h"
#include "base/log.h"
#include "base/text.h"
#include "controllers/certificates/server_names.h"

namespace trireme::controllers {

using namespace api::certificatesv1;  // NOLINT: the constants of conditions and signers
using api::corev1::Node;

namespace {

constexpr const char* kByAddress = "certificate name";
constexpr std::string_view kNodeUser = "system:node:";
constexpr std::string_view kNodeGroup = "system:nodes";
// The map and the key in which servers that have left the cluster are listed (join/cluster_info.h).
constexpr std::string_view kClusterFactsMap = "trireme-cluster";
constexpr std::string_view kFormerServersKey = "formerServers";

bool is_ip_type(std::string_view type) { return type == "InternalIP" || type == "ExternalIP"; }

/// As clients compare them: to many ::ffff:10.96.0.1 is 10.96.0.1.
std::optional<IpAddress> address_in(std::string_view text) {
  static const IpPrefix mapped = *IpPrefix::parse("::ffff:0:0/96");
  const auto address = IpAddress::parse(text);
  return address && mapped.contains(*address) ? IpAddress::from_bytes(&address->bytes[12], 4) : address;
}

/// As clients compare them: in lower case, without a dot at the end.
std::string normal_name(std::string_view name) {
  while (name.ends_with('.')) name.remove_suffix(1);
  return lowered(name);
}

bool is_in_domain(std::string_view name, std::string_view domain) {
  return name == domain || (name.ends_with(domain) && name[name.size() - domain.size() - 1] == '.');
}

/// Whether the cluster's DNS may answer for the name, directly or through a pod's search path.
bool is_cluster_name(std::string_view name, const ReservedNames& reserved) {
  constexpr std::string_view kBeforeDomain = "kubernetes.default.svc.";
  if (name.ends_with(".svc") || name.ends_with(".pod") || is_in_domain(name, "cluster.local")) return true;
  const auto labels = split(name, '.');
  if (labels.size() > 2 && std::find(labels.begin() + 2, labels.end(), "svc") != labels.end()) return true;
  return std::ranges::any_of(reserved.names, [&](const std::string& each) {
    return each.starts_with(kBeforeDomain) && is_in_domain(name, normal_name(each.substr(kBeforeDomain.size())));
  });
}

std::string wildcard_for(std::string_view name) {
  const size_t dot = name.find('.');
  return dot == std::string_view::npos ? "*" : "*" + std::string(name.substr(dot));
}

bool is_reserved_name(std::string_view name, const ReservedNames& reserved) {
  if (is_in_domain(name, "localhost") || name == "kubernetes" || name == "kubernetes.default" ||
      name.starts_with("kubernetes.default.")) {
    return true;
  }
  const std::string wildcard = wildcard_for(name);
  return std::ranges::any_of(reserved.names, [&](const std::string& each) {
    const std::string normal = normal_name(each);
    return normal == name || normal == wildcard;
  });
}

bool is_reserved_address(const IpAddress& address, const ReservedNames& reserved) {
  const std::string bytes(address.bytes.begin(), address.bytes.begin() + static_cast<std::ptrdiff_t>(address.size()));
  return std::ranges::any_of(reserved.ranges, [&](const AddressRange& range) { return range.contains(bytes); }) ||
         std::ranges::any_of(reserved.names, [&](const std::string& each) {
           const auto range = IpPrefix::parse(each);
           return range ? range->contains(address) : address_in(each) == address;
         });
}

/// The same for all spellings of one name or address.
std::string index_term(std::string_view text) {
  std::string name = normal_name(text);
  const auto address = address_in(name);
  return address ? address->to_string() : name;
}

std::vector<std::string> address_terms(const Node& node) {
  std::vector<std::string> terms;
  terms.reserve(node.status.addresses.size());
  for (const auto& each : node.status.addresses) terms.push_back(index_term(each.address));
  return terms;
}

/// A wildcard stands for the Service's pods.
std::vector<std::string> service_terms(const api::corev1::Service& service) {
  const std::string name = service.metadata.name + "." + service.metadata.namespace_;
  std::vector<std::string> terms = {name, "*." + name};
  for (const std::string& address : service.spec.cluster_ips) terms.push_back(index_term(address));
  return terms;
}

/// The nodes or Services that have one of the certificate's names or addresses, or a wildcard for one.
template <typename T>
std::vector<std::shared_ptr<const T>> holders_of(const net::CertificateInfo& info, const client::Informer<T>& objects) {
  std::vector<std::shared_ptr<const T>> holders;
  for (const auto* texts : {&info.dns_names, &info.ip_addresses}) {
    for (const std::string& text : *texts) {
      for (const std::string& term : {index_term(text), wildcard_for(normal_name(text))})
        std::ranges::move(objects.by_index(kByAddress, term), std::back_inserter(holders));
    }
  }
  return holders;
}

/// A node besides `node` that has the name or address in its status; null when there is none.
const Node* other_holder(std::string_view text, const Node& node, const NodePointers& nodes) {
  const auto address = address_in(text);
  const auto same = [&](const auto& each) {
    return address ? address_in(each.address) == address : normal_name(each.address) == text;
  };
  const auto found = std::ranges::find_if(nodes, [&](const auto& other) {
    return other->metadata.name != node.metadata.name && std::ranges::any_of(other->status.addresses, same);
  });
  return found == nodes.end() ? nullptr : found->get();
}

Status check_serving_address(const std::string& text, const Node& node, const NodePointers& nodes,
                             const ReservedNames& reserved) {
  const auto address = address_in(text);
  const bool own = address && std::ranges::any_of(node.status.addresses, [&](const auto& each) {
                     return is_ip_type(each.type) && address_in(each.address) == address;
                   });
  if (!own) return Status::bad_request("the address " + text + " is not in the node's status");
  if (!address->is_global_unicast()) return Status::bad_request("the address " + text + " is no node's alone");
  if (is_reserved_address(*address, reserved))
    return Status::bad_request("the address " + text + " is the cluster's own");
  if (const Node* other = other_holder(text, node, nodes))
    return Status::bad_request("the address " + text + " is also that of node " + other->metadata.name);
  return {};
}

Status check_serving_name(const std::string& text, const Node& node, const NodePointers& nodes,
                          const ReservedNames& reserved) {
  const auto refusal = [&](const std::string& why) { return Status::bad_request("the DNS name " + text + " " + why); };
  if (text != node.metadata.name) return refusal("is not the node's");
  if (text.contains('*')) return refusal("is a wildcard");
  const std::string name = normal_name(text);
  // Some clients compare an address with the DNS names of a certificate, too.
  if (address_in(name)) return check_serving_address(name, node, nodes, reserved);
  if (is_reserved_name(name, reserved)) return refusal("is an API server's or a service's");
  if (is_cluster_name(name, reserved)) return refusal("belongs to the cluster's DNS");
  if (const Node* other = other_holder(name, node, nodes))
    return refusal("is also that of node " + other->metadata.name);
  return {};
}

bool contains(const std::vector<std::string>& all, std::string_view one) {
  return std::ranges::find(all, one) != all.end();
}

bool is_waiting(const CertificateSigningRequest& request) {
  return request.spec.signer_name == kKubeletServingSignerName && request.status.certificate.empty() &&
         !is_decided(request);
}

}  // namespace

Status check_serving_names(const net::CertificateInfo& info, const Node& node, const NodePointers& nodes,
                           const ReservedNames& reserved) {
  for (const std::string& name : info.dns_names) TRY(check_serving_name(name, node, nodes, reserved));
  for (const std::string& address : info.ip_addresses) TRY(check_serving_address(address, node, nodes, reserved));
  return {};
}

ServingApprovingController::ServingApprovingController(const ControllerContext& context)
    : Controller(context, "kubelet-serving-approving-controller"),
      requests_(context.informers->informer<CertificateSigningRequest>()),
      waiting_(requests_, "waiting-for-serving", is_waiting),
      nodes_(context.informers->informer<Node>()),
      services_(context.informers->informer<api::corev1::Service>()) {
  nodes_.add_index(kByAddress, address_terms);
  services_.add_index(kByAddress, service_terms);
  requests_.add_handler([this](const auto&, const auto& after) {
    if (after && is_waiting(*after)) enqueue(after->metadata.name);
  });
  nodes_.add_handler([this](const auto& before, const auto& after) {
    const auto same = [](const auto& a, const auto& b) { return a.type == b.type && a.address == b.address; };
    if (before && after && std::ranges::equal(before->status.addresses, after->status.addresses, same)) return;
    // A request may come before the node's status tells the addresses it is for, or while another node, perhaps the
    // same machine's under an old name, still has them.
    const bool gives_up = before && !before->status.addresses.empty();
    const std::string user = std::string(kNodeUser) + (after ? after : before)->metadata.name;
    for (const auto& request : waiting_.list()) {
      if (gives_up || request->spec.username == user) enqueue(request->metadata.name);
    }
  });
  context.informers->informer<api::corev1::ConfigMap>().add_handler([this](const auto&, const auto& after) {
    if (!after || after->metadata.namespace_ != kServerNamesNamespace) return;
    if (after->metadata.name == kServerNamesMap || after->metadata.name == kClusterFactsMap) enqueue_waiting();
  });
  context.informers->informer<api::corev1::Endpoints>().add_handler([this](const auto&, const auto& after) {
    if (after && after->metadata.namespace_ == "default" && after->metadata.name == "kubernetes") enqueue_waiting();
  });
}

void ServingApprovingController::enqueue_waiting() {
  for (const auto& request : waiting_.list()) enqueue(request->metadata.name);
}

Result<std::vector<std::string>> ServingApprovingController::server_names() {
  // Not from the caches, which may not yet show a name that a server has already.
  TRY_ASSIGN(const auto map, client().get<api::corev1::ConfigMap>(kServerNamesNamespace, kServerNamesMap));
  const auto facts = client().get<api::corev1::ConfigMap>(kServerNamesNamespace, kClusterFactsMap);
  if (!facts.ok() && !facts.status().is(Reason::kNotFound)) return facts.status();
  const std::string former = facts.ok() ? facts->data.get(kFormerServersKey) : "";
  std::vector<std::string> names = read_server_names(map, split_list(former));
  const auto endpoints = client().get<api::corev1::Endpoints>("default", "kubernetes");
  if (endpoints.status().is(Reason::kNotFound)) return names;
  TRY(endpoints.status());
  for (const auto& subset : endpoints->subsets) {
    for (const auto& server : subset.addresses) {
      if (std::ranges::count(names, address_in(server.ip), address_in) == 0)
        return Status::not_found("the API server at " + server.ip + " has not published its names");
    }
  }
  return names;
}

Result<ReservedNames> ServingApprovingController::reserved_names(const net::CertificateInfo& info) {
  ReservedNames reserved;
  TRY_ASSIGN(reserved.names, server_names());
  TRY_ASSIGN(reserved.ranges, parse_ranges(context().options.load_balancer_ip_ranges));
  const auto add = [&](const auto& more) { reserved.names.insert(reserved.names.end(), more.begin(), more.end()); };
  for (const auto& service : holders_of(info, services_)) add(service_terms(*service));
  const auto ranges = client().list<api::networkingv1::ServiceCIDR, api::networkingv1::ServiceCIDRList>("");
  if (ranges.status().is(Reason::kNotFound)) return reserved;  // An emulated version has no such kind.
  TRY(ranges.status());
  for (const auto& range : ranges->items) add(range.spec.cidrs);
  return reserved;
}

Status ServingApprovingController::note_refused_addresses(const CertificateSigningRequest& request,
                                                          const net::CertificateInfo& info, const Node& node,
                                                          const ReservedNames& reserved) {
  const NodePointers holders = holders_of(info, nodes_);
  if (info.dns_names.empty() || !check_serving_names({.dns_names = info.dns_names}, node, holders, reserved).ok())
    return {};
  std::vector<std::string> addresses;
  std::vector<std::string> reasons;
  for (const std::string& address : info.ip_addresses) {
    const Status fits = check_serving_address(address, node, holders, reserved);
    if (fits.ok()) continue;
    addresses.push_back(address);
    reasons.push_back(fits.message());
  }
  CertificateSigningRequest noted = request;
  noted.metadata.annotations[api::kRefusedAddresses] = join_texts(addresses, ",");
  noted.metadata.annotations[api::kRefusalReason] = join_texts(reasons, "; ");
  if (noted.metadata.annotations == request.metadata.annotations) return {};
  return client().update_subresource(noted, "approval").status();
}

Status ServingApprovingController::delete_request(const CertificateSigningRequest& request) {
  client::DeleteOptions options;
  options.uid = request.metadata.uid;
  const Status status = client().remove<CertificateSigningRequest>({}, request.metadata.name, options);
  return status.is(Reason::kNotFound) ? Status() : status;
}

Result<Outcome> ServingApprovingController::reconcile(const std::string& key) {
  const auto request = requests_.get(key);
  if (!request || !is_waiting(*request)) return Outcome::done();
  const auto info = net::parse_request(request->spec.request);
  if (!info.ok() || !check_kubelet_serving(*info, request->spec).ok()) return Outcome::done();
  const std::string& user = request->spec.username;
  if (user != info->common_name || !contains(request->spec.groups, kNodeGroup)) return Outcome::done();
  const auto node = nodes_.get(user.substr(kNodeUser.size()));
  if (!node) {
    // Without the annotation, the request may only be earlier than its Node.
    if (!request->metadata.annotations.get(api::kRefusedAddresses).empty()) TRY(delete_request(*request));
    return Outcome::done();
  }
  const auto reserved = reserved_names(*info);
  if (!reserved.ok() && !reserved.status().is(Reason::kNotFound)) return reserved.status();
  const Status fits =
      reserved.ok() ? check_serving_names(*info, *node, holders_of(*info, nodes_), *reserved) : reserved.status();
  if (!fits.ok()) {
    log::info("A node's serving certificate request needs manual approval",
              {{"request", key}, {"node", node->metadata.name}, {"reason", fits}});
    if (reserved.ok()) TRY(note_refused_addresses(*request, *info, *node, *reserved));
    return Outcome::done();
  }
  CertificateSigningRequest approved = *request;
  auto& condition = approved.status.conditions.emplace_back();
  condition.type = kCertificateApproved;
  condition.status = "True";
  condition.reason = "AutoApproved";
  condition.message = "Auto approving kubelet serving certificate: its name and addresses are the node's.";
  condition.last_update_time = api::Time(clock().now());
  condition.last_transition_time = api::Time(clock().now());
  TRY(client().update_subresource(approved, "approval").status());
  return Outcome::done();
}

}  // namespace trireme::controllers
