#include "kubelet/static/manifest.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec.h"
#include "api/defaults/defaults.h"
#include "api/object.h"
#include "api/pod_references.h"
#include "api/validation/validation.h"
#include "api/yaml.h"
#include "base/text.h"
#include "kubelet/cri/labels.h"
#include "net/digest.h"

namespace trireme::kubelet {
namespace {

constexpr size_t kStaticUidDigits = 32;

/// A manifest that a kubelet of 1.34 or later has accepted stays valid, so that an upgrade does not stop its pod.
std::vector<StatusCause> problems_at_every_level(const api::Object& pod) {
  constexpr int kFirstLevel = 34;
  for (int minor = kFirstLevel; minor < api::Level::kNewest; ++minor) {
    if (api::validation::validate_create(pod, nullptr, {minor}).empty()) return {};
  }
  return api::validation::validate_create(pod);
}

}  // namespace

Result<api::corev1::Pod> parse_static_pod(std::string_view text, const std::string& file,
                                          const std::string& node_name) {
  TRY_ASSIGN(const api::Value value, api::parse_yaml(text));
  if (value.text_at({"kind"}) != "Pod" || value.text_at({"apiVersion"}) != "v1")
    return Status::bad_request("expected kind: Pod and apiVersion: v1");
  TRY_ASSIGN(auto pod, api::decode_json<api::corev1::Pod>(api::to_json(value)));
  if (pod.metadata.name.empty()) return Status::bad_request("metadata.name: Required value");
  // What `kubectl get -o yaml` has saved of the server's is left out.
  api::metav1::ObjectMeta metadata;
  metadata.name = fmt::format("{}-{}", pod.metadata.name, node_name);
  metadata.namespace_ = pod.metadata.namespace_.empty() ? "default" : pod.metadata.namespace_;
  metadata.labels = std::move(pod.metadata.labels);
  metadata.annotations = std::move(pod.metadata.annotations);
  metadata.annotations.erase(api::corev1::kMirrorPodAnnotationKey);
  pod.metadata = std::move(metadata);
  pod.status = {};
  pod.spec.node_name = node_name;
  api::apply_defaults(pod);
  if (const std::string_view kind = api::object_used_by(pod); !kind.empty())
    return Status::bad_request(fmt::format("static pods may not reference {}", kind));
  std::vector<std::string> problems;
  for (const StatusCause& cause : problems_at_every_level(api::Object::of(pod)))
    problems.push_back(cause.field + ": " + cause.message);
  if (!problems.empty()) return Status::bad_request(join_texts(problems, "; "));

  // Of the manifest's own fields, so that new defaults of a later release do not restart the pod.
  pod.metadata.uid =
      net::sha256_hex(fmt::format("{}\n{}\n{}", node_name, file, api::to_json(value))).substr(0, kStaticUidDigits);
  pod.metadata.annotations[labels::kConfigSource] = "file";
  pod.metadata.annotations[labels::kConfigHash] = pod.metadata.uid;
  auto& toleration = pod.spec.tolerations.emplace_back();
  toleration.operator_ = "Exists";
  toleration.effect = api::corev1::kTaintEffectNoExecute;
  return pod;
}

api::corev1::Pod mirror_of(const api::corev1::Pod& pod, const api::corev1::Node& node) {
  api::corev1::Pod mirror = pod;
  mirror.metadata.uid.clear();
  mirror.metadata.annotations[api::corev1::kMirrorPodAnnotationKey] = pod.metadata.uid;
  auto& owner = mirror.metadata.owner_references.emplace_back();
  owner.api_version = "v1";
  owner.kind = "Node";
  owner.name = node.metadata.name;
  owner.uid = node.metadata.uid;
  owner.controller = true;
  return mirror;
}

}  // namespace trireme::kubelet
