#include "apiserver/admission/dynamic/authorizer_library.h"

#include <map>

#include "apiserver/admission/dynamic/matcher.h"
#include "apiserver/authn/service_account.h"

namespace trireme::apiserver::admission {
namespace {

cel::Optional some(cel::Value value) { return {std::make_shared<const cel::Value>(std::move(value))}; }

/// An object that has functions only.
class Opaque : public cel::LazyMap {
 public:
  Result<cel::Optional> find(const cel::Value&) const override { return cel::Optional(); }
  std::vector<cel::Value> keys() const override { return {}; }
};

class Verdict final : public Opaque {
 public:
  explicit Verdict(authz::Decision decision) : decision_(std::move(decision)) {}

  Result<cel::Optional> call(std::string_view function, std::span<const cel::Value>) const override {
    if (function == "allowed") return some(decision_.allowed());
    if (function == "reason") return some(decision_.reason);
    if (function == "errored") return some(false);
    return function == "error" ? some(std::string()) : cel::Optional();
  }

 private:
  const authz::Decision decision_;
};

/// A question that each call makes more precise, until `check` asks it.
class Question final : public Opaque {
 public:
  Question(const Attributes& request, authz::Authorizer& authorizer) : request_(request), authorizer_(authorizer) {
    asked_.user = *request.user;
    asked_.version = "*";
  }

  Result<cel::Optional> find(const cel::Value& key) const override {
    if (key != cel::Value(std::string("requestResource"))) return cel::Optional();
    auto next = std::make_shared<Question>(*this);
    next->asked_.is_resource = true;
    next->asked_.group = request_.resource->group;
    next->asked_.resource = request_.resource->resource;
    next->asked_.subresource = request_.subresource;
    next->asked_.namespace_ = request_.ns;
    next->asked_.name = request_name(request_);
    return some(cel::LazyMapPointer(next));
  }

  Result<cel::Optional> call(std::string_view function, std::span<const cel::Value> arguments) const override {
    using Asked = authz::Attributes;
    static const std::map<std::string_view, std::string Asked::*> kMembers = {{"path", &Asked::path},
                                                                              {"group", &Asked::group},
                                                                              {"resource", &Asked::resource},
                                                                              {"subresource", &Asked::subresource},
                                                                              {"namespace", &Asked::namespace_},
                                                                              {"name", &Asked::name},
                                                                              {"fieldSelector", &Asked::field_selector},
                                                                              {"labelSelector", &Asked::label_selector},
                                                                              {"check", &Asked::verb}};
    const std::string* first = arguments.empty() ? nullptr : arguments.front().as<std::string>();
    if (first == nullptr) return cel::Optional();
    auto next = std::make_shared<Question>(*this);
    if (const auto member = kMembers.find(function); member != kMembers.end()) {
      next->asked_.*member->second = *first;
      next->asked_.is_resource |= function == "group";
    } else if (const auto* name = arguments.back().as<std::string>(); function == "serviceAccount" && name != nullptr) {
      next->asked_.user = authn::account_user(*first, *name, /*uid=*/"");
    } else {
      return cel::Optional();
    }
    if (function != "check") return some(cel::LazyMapPointer(next));
    return some(cel::LazyMapPointer(std::make_shared<Verdict>(authorizer_.authorize(next->asked_))));
  }

 private:
  const Attributes& request_;
  authz::Authorizer& authorizer_;
  authz::Attributes asked_;
};

}  // namespace

cel::Value authorizer_variable(const Attributes& attributes, authz::Authorizer& authorizer) {
  return cel::LazyMapPointer(std::make_shared<Question>(attributes, authorizer));
}

}  // namespace trireme::apiserver::admission
