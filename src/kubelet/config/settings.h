#pragma once

#include <map>
#include <string>
#include <variant>
#include <vector>

#include "kubelet/options.h"

namespace trireme::kubelet {

/// One option of the kubelet, from which its flag, its field in a KubeletConfiguration and its entry in /configz are
/// made.
struct Setting {
  /// In a flag "name=amount,…", with `separator` in place of the equals sign.
  struct Pairs {
    Amounts* amounts;
    char separator = '=';
  };
  /// A quantity such as "10Mi".
  struct Size {
    uint64_t* bytes;
  };
  using Target = std::variant<std::string*, bool*, int*, int64_t*, Duration*, std::vector<std::string>*, Pairs, Size>;

  const char* field;  ///< Dots separate nested fields. Empty: there is only a flag.
  const char* flag;   ///< Empty: there is only a field.
  Target target;
  const char* help;
};

struct SettingGroup {
  const char* title;
  std::vector<Setting> settings;
};

/// All settings; they point into `options`.
std::vector<SettingGroup> settings_of(KubeletOptions& options);

}  // namespace trireme::kubelet
