#include "api/declared_features.h"
#include "scheduler/plugins/plugins.h"

namespace trireme::scheduler::plugins {
namespace {

class DeclaredFeaturesFilter final : public NodeFilter {
 public:
  explicit DeclaredFeaturesFilter(const api::corev1::PodSpec& pod) : pod_(pod) {}
  Fit check(const NodeInfo& node, Reasons& reasons) const override {
    if (api::features_missing_to_run(pod_, *node.node).empty()) return Fit::kFits;
    reasons.emplace_back("node(s) didn't match Pod's required features");
    return Fit::kUnresolvable;
  }

 private:
  const api::corev1::PodSpec& pod_;
};

class NodeDeclaredFeatures final : public Plugin {
 public:
  std::string_view name() const override { return "NodeDeclaredFeatures"; }
  uint32_t points() const override { return point_bit(Point::kFilter); }
  FilterPlan plan_filter(const PodInfo& pod, const Cache&) const override {
    if (api::features_missing_to_run(pod.pod->spec, without_features_).empty()) return {};
    return {std::make_unique<DeclaredFeaturesFilter>(pod.pod->spec), {}};
  }
  uint32_t changes() const override { return kNodeAdded | kNodeFeatures; }

 private:
  const api::corev1::Node without_features_{};
};

}  // namespace

std::shared_ptr<Plugin> node_declared_features() { return std::make_shared<NodeDeclaredFeatures>(); }

}  // namespace trireme::scheduler::plugins
