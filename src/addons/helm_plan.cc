#include "addons/helm_plan.h"

#include <fmt/format.h>

#include "base/base64.h"
#include "base/duration.h"
#include "base/text.h"
#include "linux/file.h"
#include "net/digest.h"

namespace trireme::addons {
namespace {

class HelmPlanner {
 public:
  HelmPlanner(const api::Value& chart, const api::Value& config, const ReadData& read)
      : chart_(chart), config_(config), read_(read) {}

  Result<HelmPlan> run() {
    plan_.upgrade = {"upgrade", "--install", namespace_argument(chart_), "--history-max=10"};
    TRY(add_options());
    TRY(add_values(chart_));
    TRY(add_values(config_));
    add_set();
    TRY(add_trust());
    TRY_ASSIGN(const std::string source, add_source());
    // Behind "--", so that no name is taken for a flag.
    plan_.upgrade.insert(plan_.upgrade.end(), {"--", std::string(chart_.text_at({"metadata", "name"})), source});
    for (const char* name : {"jobImage", "backOffLimit", "securityContext", "podSecurityContext"}) {
      if (chart_.at_path({"spec", name}) != nullptr) plan_.unused_fields.emplace_back(name);
    }
    std::string inputs = fmt::format("{} {} {}", join_texts(plan_.upgrade, "\n"),
                                     join_texts(plan_.add_repository, "\n"), plan_.repository_password);
    for (const auto& [name, content] : plan_.files) inputs += name + (name.starts_with("untracked") ? "" : content);
    plan_.digest = net::sha256_hex(inputs);
    return std::move(plan_);
  }

 private:
  /// A field of the HelmChartConfig overrides that of the chart.
  const api::Value& field(std::string_view name) const {
    static const api::Value kAbsent;
    const api::Value* found = config_.at_path({"spec", name});
    if (found == nullptr) found = chart_.at_path({"spec", name});
    return found != nullptr ? *found : kAbsent;
  }
  std::string text(std::string_view name) const { return std::string(field(name).string_or_empty()); }

  /// The data of the object that a field refers to; empty without the field.
  Result<std::map<std::string, std::string>> referenced(std::string_view kind, std::string_view name) {
    if (name.empty()) return std::map<std::string, std::string>();
    plan_.reads_objects = true;
    return read_(kind, name);
  }

  Status add_options() {
    for (const auto& [name, flag] : {std::pair("createNamespace", "--create-namespace"),
                                     {"takeOwnership", "--take-ownership"},
                                     {"forceConflicts", "--force-conflicts"},
                                     {"plainHTTP", "--plain-http"}}) {
      if (field(name) == api::Value(true)) plan_.upgrade.emplace_back(flag);
    }
    for (const auto& [name, flag] :
         {std::pair("version", "--version="), {"timeout", "--timeout="}, {"serverSide", "--server-side="}}) {
      if (!text(name).empty()) plan_.upgrade.push_back(flag + text(name));
    }
    plan_.retries = text("failurePolicy") != "abort";
    const auto timeout = text("timeout").empty() ? plan_.timeout : parse_duration(text("timeout"));
    if (timeout.ok()) plan_.timeout = *timeout;
    return timeout.status().with_context("spec.timeout");
  }

  void add_values_file(std::string content, bool is_tracked = true) {
    if (content.empty()) return;
    const std::string name = fmt::format("{}values-{}.yaml", is_tracked ? "" : "untracked-", plan_.files.size());
    plan_.files[name] = std::move(content);
    plan_.upgrade.push_back("--values=" + name);
  }

  /// Later files override earlier ones.
  Status add_values(const api::Value& object) {
    add_values_file(std::string(object.text_at({"spec", "valuesContent"})));
    if (const api::Value* values = object.at_path({"spec", "values"})) add_values_file(api::to_json(*values));
    const api::Value* secrets = object.at_path({"spec", "valuesSecrets"});
    for (const api::Value& secret :
         secrets != nullptr && secrets->is_array() ? secrets->as_array() : api::Value::Array()) {
      const api::Value* keys = secret.find("keys");
      const api::Value* ignores_updates = secret.find("ignoreUpdates");
      const bool is_optional = ignores_updates != nullptr && *ignores_updates == api::Value(true);
      auto data = referenced("Secret", secret.text_at({"name"}));
      if (keys == nullptr || !keys->is_array() || (is_optional && data.status().is(Reason::kNotFound))) continue;
      TRY(data.status());
      for (const api::Value& key : keys->as_array()) {
        const auto found = data->find(std::string(key.string_or_empty()));
        if (found != data->end()) add_values_file(found->second, !is_optional);
        if (found == data->end() && !is_optional)
          return Status::bad_request(
              fmt::format("secret {} has no key {}", secret.text_at({"name"}), key.string_or_empty()));
      }
    }
    return {};
  }

  /// As in k3s, only numbers, booleans and null have a type, and a comma does not begin another value.
  void add_set() {
    if (!field("set").is_object()) return;
    for (const auto& [key, value] : field("set").as_object()) {
      const std::string given = value.is_string() ? value.as_string() : api::to_json(value);
      const std::string word = lowered(given);
      if (!value.is_string() || word == "true" || word == "false" || word == "null") {
        plan_.upgrade.push_back(fmt::format("--set={}={}", key, given));
      } else {
        plan_.upgrade.push_back(
            fmt::format("--set-string={}={}", key, replace_all(replace_all(given, "\\,", ","), ",", "\\,")));
      }
    }
  }

  Status add_trust() {
    std::string authorities = text("repoCA");
    TRY_ASSIGN(const auto more, referenced("ConfigMap", field("repoCAConfigMap").text_at({"name"})));
    for (const auto& [key, pem] : more) authorities += "\n" + pem;
    if (!authorities.empty()) {
      plan_.files["ca.pem"] = authorities;
      trust_.emplace_back("--ca-file=ca.pem");
    }
    if (field("insecureSkipTLSVerify") == api::Value(true)) trust_.emplace_back("--insecure-skip-tls-verify");
    if (field("authPassCredentials") == api::Value(true)) trust_.emplace_back("--pass-credentials");
    plan_.upgrade.insert(plan_.upgrade.end(), trust_.begin(), trust_.end());
    TRY_ASSIGN(auto logins, referenced("Secret", field("dockerRegistrySecret").text_at({"name"})));
    if (!logins.empty()) plan_.files["registries.json"] = logins[".dockerconfigjson"];
    return {};
  }

  Result<std::string> add_static_chart(std::string_view chart) {
    constexpr std::string_view kFolder = "https://%{KUBERNETES_API}%/static/";
    if (!chart.starts_with(kFolder) || chart.contains(".."))
      return Status::bad_request(fmt::format("spec.chart: expected {}PATH", kFolder));
    TRY_ASSIGN(auto file, read_(kStaticFile, chart.substr(kFolder.size())));
    plan_.files["chart.tgz"] = std::move(file[""]);
    return std::string("./chart.tgz");
  }

  /// helm's argument for the chart. It is never a path of this machine.
  Result<std::string> add_source() {
    if (!text("chartContent").empty()) {
      auto archive = base64_decode(replace_all(text("chartContent"), " ", ""));
      if (!archive.ok()) return archive.status().with_context("spec.chartContent");
      plan_.files["chart.tgz"] = std::move(*archive);
      return std::string("./chart.tgz");
    }
    const std::string chart = text("chart");
    if (chart.contains("%{")) return add_static_chart(chart);
    // k3s adds this retired repository to every run.
    const std::string repository =
        text("repo").empty() && chart.starts_with("stable/") ? "https://charts.helm.sh/stable" : text("repo");
    const auto is_url = [](std::string_view url) {
      return url.starts_with("https://") || url.starts_with("http://") || url.starts_with("oci://");
    };
    const std::string name = chart.substr(chart.rfind('/') + 1);
    if (!is_url(chart) && (!is_url(repository) || name.empty() || name.starts_with('.')))
      return Status::bad_request("spec.chart: expected a URL, or a chart's name together with spec.repo");
    TRY_ASSIGN(auto login, referenced("Secret", field("authSecret").text_at({"name"})));
    if (is_url(chart) || repository.starts_with("oci://")) {
      if (!login.empty())
        return Status::bad_request(
            "spec.authSecret needs an HTTP repository in spec.repo; for OCI use spec.dockerRegistrySecret");
      return is_url(chart) ? chart : repository + "/" + name;
    }
    plan_.add_repository = {"repo", "add"};
    plan_.add_repository.insert(plan_.add_repository.end(), trust_.begin(), trust_.end());
    if (!login.empty())
      plan_.add_repository.insert(plan_.add_repository.end(), {"--username=" + login["username"], "--password-stdin"});
    plan_.repository_password = login["password"];
    plan_.add_repository.insert(plan_.add_repository.end(), {"--", "source", repository});
    return "source/" + name;
  }

  const api::Value& chart_;
  const api::Value& config_;
  const ReadData& read_;
  std::vector<std::string> trust_;
  HelmPlan plan_;
};

}  // namespace

Result<std::map<std::string, std::string>> read_static_file(const std::string& folder, std::string_view path) {
  TRY_ASSIGN(std::string content, linux::read_file(fmt::format("{}/{}", folder, path)));
  return std::map<std::string, std::string>{{"", std::move(content)}};
}

std::string namespace_argument(const api::Value& chart) {
  const std::string_view target = chart.text_at({"spec", "targetNamespace"});
  return fmt::format("--namespace={}", target.empty() ? chart.text_at({"metadata", "namespace"}) : target);
}

Result<HelmPlan> plan_helm(const api::Value& chart, const api::Value& config, const ReadData& read) {
  return HelmPlanner(chart, config, read).run();
}

}  // namespace trireme::addons
