#include "offsite/secret.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cctype>
#include <optional>
#include <utility>

#include "base/text.h"
#include "base/word_list.h"
#include "linux/file.h"
#include "net/hmac.h"

namespace trireme::offsite {
namespace {

constexpr const char* kPassword = "RESTIC_PASSWORD";
constexpr std::string_view kNodePrefix = "NODE_";
/// A node could guess a short password from the one of its volume.
constexpr size_t kMinPasswordLength = 20;
constexpr size_t kMaxSecretBytes = 64 << 10;

bool is_variable_name(std::string_view name) {
  return !name.empty() && !is_digit(name.front()) &&
         std::ranges::all_of(name, [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; });
}

/// Nothing if a quote is not closed.
std::optional<std::string_view> without_quotes(std::string_view value) {
  if (!value.starts_with('"') && !value.starts_with('\'')) return trimmed(value.substr(0, value.find(" #")));
  const size_t end = value.find(value.front(), 1);
  if (end == std::string_view::npos) return std::nullopt;
  const std::string_view rest = trimmed(value.substr(end + 1));
  return rest.empty() || rest.starts_with('#') ? std::optional(value.substr(1, end - 1)) : std::nullopt;
}

}  // namespace

bool is_remote_address(std::string_view text) {
  const size_t colon = text.find(':');
  return colon != std::string_view::npos && is_among("s3 rest sftp b2 gs rclone", text.substr(0, colon));
}

Status check_address(const std::string& address) {
  if (address.starts_with("rest:") && address.contains('@'))
    return Status::bad_request("put the login into the secret file, as RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD");
  const size_t scheme = address.find("//");
  const std::string rest = address.substr(scheme == std::string::npos ? 0 : scheme + 2);
  const bool lacks_bucket = address.starts_with("s3:") && split_list(rest, '/').size() < 2;
  if (address.starts_with('/') || (is_remote_address(address) && !lacks_bucket)) return {};
  return Status::bad_request(
      fmt::format("\"{}\" is not an address of restic's (example: s3:https://s3.example.com/BUCKET/cluster)", address));
}

Result<Variables> parse_variables(std::string_view text) {
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
  Variables variables;
  int number = 0;
  for (const std::string_view whole : split(text, '\n')) {
    ++number;
    std::string_view line = trimmed(whole);
    if (line.empty() || line.starts_with('#')) continue;
    if (line.starts_with("export ")) line = trimmed(line.substr(line.find(' ')));
    const size_t equals = line.find('=');
    const std::string_view name = trimmed(line.substr(0, equals));
    const auto value = without_quotes(trimmed(line.substr(equals + 1)));
    if (equals == std::string_view::npos || !is_variable_name(name) || !value || line.find('\0') != line.npos)
      return Status::bad_request(fmt::format("line {} is not NAME=VALUE", number));
    variables[std::string(name)] = *value;
  }
  return variables;
}

Result<Secret> Secret::read(const Settings& settings) {
  const std::string& file = settings.secret_file;
  TRY_ASSIGN(const std::string text, linux::read_file(file, kMaxSecretBytes));
  if (struct stat info = {}; ::stat(file.c_str(), &info) == 0 && (info.st_mode & (S_IRGRP | S_IROTH)) != 0)
    return Status(Reason::kForbidden, fmt::format("other users can read {0}: run `chmod 600 {0}`", file));
  auto variables = parse_variables(text);
  auto secret = variables.ok() ? of(settings.address, *std::move(variables)) : variables.status();
  TRY(secret.status().with_context(file));
  if (const auto authority = secret->base_.variables.extract("RESTIC_CACERT")) {
    TRY_ASSIGN(secret->base_.authority_pem, linux::read_file(authority.mapped(), size_t{1} << 20));
  }
  return secret;
}

Result<Secret> Secret::of(std::string address, Variables variables) {
  if (variables[kPassword].size() < kMinPasswordLength) {
    return Status::bad_request(fmt::format("{} must have at least {} characters; `openssl rand -hex 32` makes one",
                                           kPassword, kMinPasswordLength));
  }
  // Without keys, restic would ask the cloud's metadata service for some.
  if (address.starts_with("s3:") &&
      (variables["AWS_ACCESS_KEY_ID"].empty() || variables["AWS_SECRET_ACCESS_KEY"].empty()))
    return Status::bad_request("S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  while (address.ends_with('/')) address.pop_back();
  Secret secret;
  secret.base_.address = std::move(address);
  for (auto& [name, value] : variables) {
    if (!name.starts_with(kNodePrefix)) {
      secret.base_.variables[name] = std::move(value);
    } else if (!value.empty() && !name.ends_with(kPassword)) {
      secret.node_variables_[name.substr(kNodePrefix.size())] = std::move(value);
    }
  }
  return secret;
}

Repository Secret::of_state() const { return {base_.address + "/state", base_.variables, base_.authority_pem}; }

Repository Secret::of_volume(const std::string& volume) const {
  Repository repository{base_.address + "/volumes/" + volume, base_.variables, base_.authority_pem};
  std::string& password = repository.variables[kPassword];
  password = net::hmac_sha256_hex(password, volume);
  return repository;
}

Repository Secret::for_node(const std::string& volume) const {
  Repository repository = of_volume(volume);
  for (const auto& [name, value] : node_variables_) repository.variables[name] = value;
  return repository;
}

}  // namespace trireme::offsite
