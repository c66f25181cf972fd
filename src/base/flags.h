#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

namespace trireme {

/// The options of a command: one table from which the command line and configuration files are read, and the help, the
/// reference page and a component's /configz are written.
///
///   FlagSet flags("trireme up [flags]");
///   flags.add("https-port", &port, "port of the API server").in_configz("SecurePort");
///   TRY_ASSIGN(auto arguments, flags.parse(words));
///
/// Accepts what users of Kubernetes have in their fingers and unit files: `--name value`, `--name=value`, one dash or
/// two, and underscores for dashes. Booleans take `--name` or `--name=false`.
class FlagSet {
 public:
  enum class Type : uint8_t { kText, kBool, kNumber, kDuration, kList };

  struct Flag {
    std::string name;
    std::string help;
    std::string default_text;
    Type type = Type::kText;
    bool hidden = false;
    std::function<Status(std::string_view)> set;
    std::function<std::vector<std::string>()> value;  ///< As texts; one, unless it is a list.
    std::function<void()> begin_source;               ///< Lists: the next value replaces what they hold.
    std::string section;
    std::string configz;
    std::vector<std::string> aliases;
    std::vector<std::string> choices;  ///< Empty: any value.

    /// Another name of the flag: "n" for "namespace".
    Flag& also(std::string alias) {
      aliases.push_back(std::move(alias));
      return *this;
    }

    /// "-n, --namespace TEXT"
    std::string synopsis() const;

    /// Where /configz shows the value: "HPAController.HorizontalPodAutoscalerTolerance".
    Flag& in_configz(std::string path) {
      configz = std::move(path);
      return *this;
    }
  };

  /// `usage` is the line that `help` begins with: "trireme up [flags]".
  explicit FlagSet(std::string usage) : usage_(std::move(usage)) {}

  /// The variable's value when the flag is added is the default that `help` shows. The result is valid until the next
  /// flag is added.
  Flag& add(std::string name, std::string* value, std::string help);
  Flag& add(std::string name, bool* value, std::string help);
  Flag& add(std::string name, int* value, std::string help);
  Flag& add(std::string name, int64_t* value, std::string help);
  Flag& add(std::string name, double* value, std::string help);
  Flag& add(std::string name, Duration* value, std::string help);
  /// Comma-separated; repeating the flag appends.
  Flag& add(std::string name, std::vector<std::string>* value, std::string help);
  /// May be repeated; its values may contain commas.
  Flag& add_unsplit(std::string name, std::vector<std::string>* values, std::string help);
  /// A text that must be one of `choices`.
  Flag& add_choice(std::string name, std::string* value, std::vector<std::string> choices, std::string help);
  /// Accepted and ignored, for flags of older releases.
  void add_ignored(std::string name);
  /// Flags of upstream's that change nothing here, although a user may expect it; using one is noted in `notes`.
  Flag& add_without_effect(std::string name, std::string why);
  /// Flags of upstream's without which a cluster would be less safe or complete than their user believes: refused.
  Flag& add_refused(std::string name, std::string why);

  bool has(std::string_view name) const;

  /// Flags that are added from now on belong to this section of the help.
  void section(std::string title) { section_ = std::move(title); }

  /// Parsing ends at the first word that is no flag, as Go's flag package does (kubecfg).
  void stop_at_first_argument() { stop_at_first_argument_ = true; }

  /// Returns the words that are no flags; all words after "--". BadRequest names the flag and the remedy.
  Result<std::vector<std::string>> parse(const std::vector<std::string>& words);

  /// Sets a flag by a configuration file's entry, of several values for a list. BadRequest for an unknown name.
  Status set(std::string_view name, const std::vector<std::string>& values);

  /// The short help shows only these flags, whose names are separated by blanks.
  void set_common(std::string names) { common_ = std::move(names); }
  /// Wrapped at 80 columns. Without `all` it has only the common flags, if some were named.
  std::string help(bool all = false) const;
  const std::string& usage() const { return usage_; }
  /// Without those that are only accepted.
  std::vector<const Flag*> visible() const;
  /// What `parse` has to say of flags that were given and have no effect.
  const std::vector<std::string>& notes() const { return *notes_; }

 private:
  Flag& insert(Flag flag);
  const Flag* find(std::string_view name) const;
  /// ", did you mean --NAME?" when a flag has nearly this name.
  std::string hint(std::string_view name) const;

  std::string usage_;
  std::string section_;
  std::string common_;
  std::vector<Flag> flags_;
  std::shared_ptr<std::vector<std::string>> notes_ = std::make_shared<std::vector<std::string>>();
  bool stop_at_first_argument_ = false;
};

}  // namespace trireme
