#include "controllers/certificates/serving_approver.h"

#include <algorithm>
#include <optional>

#include "base/ip_address.h"
#include "base/log.h"

namespace trireme::controllers {

using namespace api::certificatesv1;  // NOLINT: the constants of conditions and signers
using api::corev1::Node;

namespace {

constexpr std::string_view kNodeUser = "system:node:";
constexpr std::string_view kNodeGroup = "system:nodes";

bool is_ip_type(std::string_view type) { return type == "InternalIP" || type == "ExternalIP"; }

/// As clients compare them: to many ::ffff:10.96.0.1 is 10.96.0.1.
std::optional<IpAddress> address_in(std::string_view text) {
  static const IpPrefix mapped = *IpPrefix::parse("::ffff:0:0/96");
  const auto address = IpAddress::parse(text);
  return address && mapped.contains(*address) ? IpAddress::from_bytes(&address->bytes[12], 4) : address;
}

bool has_address(const Node& node, const IpAddress& address) {
  return std::ranges::any_of(node.status.addresses,
                             [&](const auto& each) { return address_in(each.address) == address; });
}

/// Names in the API server's certificate wherever it runs.
bool is_api_server(std::string_view name) {
  return name == "localhost" || name == "kubernetes" || name == "kubernetes.default" ||
         name.starts_with("kubernetes.default.");
}

bool contains(const std::vector<std::string>& all, std::string_view one) {
  return std::ranges::find(all, one) != all.end();
}

bool is_waiting(const CertificateSigningRequest& request) {
  return request.spec.signer_name == kKubeletServingSignerName && request.status.certificate.empty() &&
         !is_decided(request);
}

}  // namespace

Status check_serving_names(const net::CertificateInfo& info, const Node& node,
                           const std::vector<std::shared_ptr<const Node>>& nodes,
                           const std::vector<std::string>& reserved) {
  for (const std::string& name : info.dns_names) {
    if (name != node.metadata.name) return Status::bad_request("the DNS name " + name + " is not the node's");
    if (is_api_server(name)) return Status::bad_request("the DNS name " + name + " is the API server's");
  }
  for (const std::string& text : info.ip_addresses) {
    const auto address = address_in(text);
    const bool own = address && std::ranges::any_of(node.status.addresses, [&](const auto& each) {
                       return is_ip_type(each.type) && address_in(each.address) == address;
                     });
    if (!own) return Status::bad_request("the address " + text + " is not in the node's status");
    if (!address->is_global_unicast()) return Status::bad_request("the address " + text + " is no node's alone");
    if (std::ranges::any_of(reserved, [&](const auto& each) { return address_in(each) == address; })) {
      return Status::bad_request("the address " + text + " is the cluster's own");
    }
    for (const auto& other : nodes) {
      if (other->metadata.name != node.metadata.name && has_address(*other, *address)) {
        return Status::bad_request("the address " + text + " is also that of node " + other->metadata.name);
      }
    }
  }
  return {};
}

ServingApprovingController::ServingApprovingController(const ControllerContext& context)
    : Controller(context, "kubelet-serving-approving-controller"),
      requests_(context.informers->informer<CertificateSigningRequest>()),
      nodes_(context.informers->informer<Node>()),
      services_(context.informers->informer<api::corev1::Service>()) {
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
    for (const auto& request : requests_.list()) {
      if (is_waiting(*request) && (gives_up || request->spec.username == user)) enqueue(request->metadata.name);
    }
  });
}

Result<std::vector<std::string>> ServingApprovingController::reserved_addresses() {
  std::vector<std::string> out;
  for (const auto& service : services_.list()) {
    for (const std::string& address : service->spec.cluster_ips) out.push_back(address);
  }
  auto endpoints = client().get<api::corev1::Endpoints>("default", "kubernetes");
  if (!endpoints.ok()) {
    return endpoints.status().is(Reason::kNotFound) ? Result<std::vector<std::string>>(std::move(out))
                                                    : endpoints.status();
  }
  for (const auto& subset : endpoints->subsets) {
    for (const auto& address : subset.addresses) out.push_back(address.ip);
  }
  return out;
}

Result<Outcome> ServingApprovingController::reconcile(const std::string& key) {
  const auto request = requests_.get(key);
  if (!request || !is_waiting(*request)) return Outcome::done();
  const auto info = net::parse_request(request->spec.request);
  if (!info.ok() || !check_kubelet_serving(*info, request->spec).ok()) return Outcome::done();
  const std::string& user = request->spec.username;
  if (user != info->common_name || !contains(request->spec.groups, kNodeGroup)) return Outcome::done();
  const auto node = nodes_.get(user.substr(kNodeUser.size()));
  if (!node) return Outcome::done();
  TRY_ASSIGN(const std::vector<std::string> reserved, reserved_addresses());
  if (Status fits = check_serving_names(*info, *node, nodes_.list(), reserved); !fits.ok()) {
    log::info("A node's serving certificate request needs manual approval",
              {{"request", key}, {"node", node->metadata.name}, {"reason", fits}});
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
