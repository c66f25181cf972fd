#include "pki/key_set.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <vector>

#include "base/text.h"
#include "linux/file.h"
#include "net/x509.h"
#include "process/instance_lock.h"

namespace trireme::pki {
namespace {

/// In the order of writing: what is trusted comes before the key that signs.
std::vector<std::string> files_of(const KeyKind& kind) {
  if (kind.type == KeyKind::Type::kEncryptionKey) return {};
  if (kind.type == KeyKind::Type::kAccountKey) return {"sa-next.key", "sa.pub", "sa.key"};
  std::vector<std::string> names;
  for (const char* end : {"-next.key", "-next.crt", "-next-cross.crt", "-old.crt", "-cross.crt", ".crt", ".key"})
    names.push_back(fmt::format("{}{}", kind.name, end));
  return names;
}

/// Its name does not match `ca*` or `sa*`, which scripts for earlier releases copy between servers during a rotation.
std::string generation_file(const std::string& folder, const KeyKind& kind) {
  std::filesystem::path path = std::filesystem::path(folder) / kind.name;
  return path.replace_filename("generation-" + path.filename().string());
}

Status check_key_set(const KeyKind& kind, const KeySet& set) {
  if (kind.type == KeyKind::Type::kEncryptionKey) return {};
  const std::vector<std::string> known = files_of(kind);
  for (const auto& [name, content] : set.files) {
    if (std::ranges::count(known, name) == 0)
      return Status::bad_request(fmt::format("\"{}\" is not a file of the {}", name, kind.word));
  }
  const auto text = [&](std::string_view end) {
    const auto found = set.files.find(fmt::format("{}{}", kind.name, end));
    return found == set.files.end() ? std::string() : found->second;
  };
  if (kind.type == KeyKind::Type::kAuthority)
    return net::with_owner_first(text(".crt"), text(".key")).status().with_context(kind.name);
  TRY(net::public_key(text(".key")).status().with_context("sa.key"));
  return net::public_keys(text(".pub")).status().with_context("sa.pub");
}

}  // namespace

Result<KeyKind> find_key_kind(std::string_view word) {
  std::vector<std::string_view> words;
  for (const KeyKind& kind : kKeyKinds) {
    if (kind.word == word || kind.path == word) return kind;
    words.push_back(kind.word);
  }
  return Status::bad_request(fmt::format("name what to rotate: {}", join_texts(words, ", ")));
}

KeySet read_key_set(const std::string& folder, const KeyKind& kind) {
  KeySet set;
  const std::string number = linux::read_file(generation_file(folder, kind)).value_or("");
  std::from_chars(number.data(), number.data() + number.size(), set.generation);
  for (const std::string& name : files_of(kind)) {
    if (auto content = linux::read_file(fmt::format("{}/{}", folder, name)); content.ok()) set.files[name] = *content;
  }
  return set;
}

Status write_key_set(const std::string& folder, const KeyKind& kind, const KeySet& set) {
  TRY(check_key_set(kind, set));
  TRY_ASSIGN(const process::InstanceLock lock, process::InstanceLock::take(folder));
  std::vector<std::string> absent;
  for (const std::string& name : files_of(kind)) {
    const std::string path = fmt::format("{}/{}", folder, name);
    const auto found = set.files.find(name);
    if (found == set.files.end()) {
      absent.push_back(path);
    } else {
      TRY(linux::update_file(path, found->second, name.ends_with(".key") ? 0600 : 0644));
    }
  }
  for (const std::string& path : absent) TRY(linux::remove_tree(path));
  return linux::update_file(generation_file(folder, kind), fmt::format("{}\n", set.generation), 0644);
}

Status raise_generation(const std::string& folder, const KeyKind& kind) {
  const int64_t next = read_key_set(folder, kind).generation + 1;
  return linux::replace_file(generation_file(folder, kind), fmt::format("{}\n", next), 0644);
}

}  // namespace trireme::pki
