#include "api/ingress_class.h"
#include "api/ingress_guards.h"
#include "apiserver/admission/plugins.h"

namespace trireme::apiserver::admission {
namespace {

class DefaultIngressClassPlugin final : public Plugin {
 public:
  explicit DefaultIngressClassPlugin(std::shared_ptr<Caches> caches) : caches_(std::move(caches)) {}
  std::string_view name() const override { return "DefaultIngressClass"; }

  Status admit(Attributes& attributes) override {
    auto* ingress = created<api::networkingv1::Ingress>(attributes);
    if (ingress == nullptr || ingress->spec.ingress_class_name) return {};
    if (ingress->metadata.annotations.contains(api::kIngressClass)) return {};
    TRY_ASSIGN(auto classes, caches_->list<api::networkingv1::IngressClass>());
    if (const auto found = api::default_class(classes)) ingress->spec.ingress_class_name = found->metadata.name;
    return {};
  }

  /// Warns of an Ingress that Trireme's controller will not serve. Those of other controllers get no warning.
  Status validate(const Attributes& attributes) override {
    const auto* ingress = written<api::networkingv1::Ingress>(attributes);
    if (ingress == nullptr) return {};
    const std::vector<std::string> guards = api::ingress_guards(ingress->metadata.annotations);
    if (guards.empty()) return {};
    TRY_ASSIGN(const auto classes, caches_->list<api::networkingv1::IngressClass>());
    if (api::is_own_ingress(*ingress, classes)) attributes.warn(api::unenforced_guards_message(guards));
    return {};
  }

 private:
  std::shared_ptr<Caches> caches_;
};

}  // namespace

std::shared_ptr<Plugin> default_ingress_class_plugin(std::shared_ptr<Caches> caches) {
  return std::make_shared<DefaultIngressClassPlugin>(std::move(caches));
}

}  // namespace trireme::apiserver::admission
