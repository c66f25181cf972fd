#include "cel/signatures.h"

#include <algorithm>
#include <map>
#include <string>

#include "base/text.h"

namespace trireme::cel {
namespace {

/// `FUNCTIONS | (PARAMETERS) RESULT | TYPES`. A dot before the parameters marks a method. The line counts once for each
/// of its types, which takes the place of $.
constexpr std::string_view kOverloads = R"(
!_ | (bool) bool
_?_:_ | (bool, A, A) A
_==_ _!=_ | (A, A) bool
-_ | ($) $ | int double
_+_ | ($, $) $ | int uint double string bytes duration list(A)
_-_ | ($, $) $ | int uint double duration
_+_ _-_ | (timestamp, duration) timestamp
_+_ | (duration, timestamp) timestamp
_-_ | (timestamp, timestamp) duration
_*_ _/_ | ($, $) $ | int uint double
_%_ | ($, $) $ | int uint
_<_ _<=_ _>_ _>=_ | ($, $) bool | bool string bytes timestamp duration
_<_ _<=_ _>_ _>=_ | (int, $) bool | int uint double
_<_ _<=_ _>_ _>=_ | (uint, $) bool | int uint double
_<_ _<=_ _>_ _>=_ | (double, $) bool | int uint double
@in | (A, $) bool | list(A) map(A,B)
_[_] | (list(A), int) A
_[_] | (map(A, B), A) B
_[?_] | (list(A), int) optional_type(A)
_[?_] | (map(A, B), A) optional_type(B)
_[_] _[?_] | (optional_type(list(A)), int) optional_type(A)
_[_] _[?_] | (optional_type(map(A, B)), A) optional_type(B)
size | ($) int | string bytes list(A) map(A,B)
size | .($) int | string bytes list(A) map(A,B)
type | (A) type(A)
dyn | (A) dyn
bool | ($) bool | bool string
bytes | ($) bytes | bytes string
double | ($) double | double int uint string
int | ($) int | int uint double string timestamp duration
uint | ($) uint | int uint double string
string | ($) string | string bool bytes int uint double timestamp duration net.IP net.CIDR
duration | ($) duration | duration string
timestamp | ($) timestamp | timestamp int string
getFullYear getMonth getDayOfYear getDayOfMonth getDate getDayOfWeek | .($) int | timestamp timestamp,string
getHours getMinutes getSeconds getMilliseconds | .($) int | timestamp timestamp,string duration
contains startsWith endsWith matches | .(string, string) bool
matches | (string, string) bool
charAt | .(string, int) string
indexOf lastIndexOf | .(string, $) int | string string,int
lowerAscii upperAscii trim | .(string) string
replace | .(string, string, $) string | string string,int
split findAll | .(string, $) list(string) | string string,int
substring | .(string, $) string | int int,int
join | .($) string | list(string) list(string),string
format | .(string, list(dyn)) string
strings.quote | (string) string
find | .(string, string) string
isSorted | .(list($)) bool | int uint double bool duration timestamp string bytes
min max | .(list($)) $ | int uint double bool duration timestamp string bytes
sum | .(list($)) $ | int uint double duration
indexOf lastIndexOf | .(list(A), A) int
lists.range | (int) list(int)
slice | .(list(A), int, int) list(A)
flatten | .(list(list(A))) list(A)
flatten | .(list(dyn), int) list(dyn)
reverse distinct | .(list(A)) list(A)
sort | .(list($)) list($) | int uint double bool duration timestamp string bytes
sets.contains sets.equivalent sets.intersects | (list(A), list(A)) bool
optional.of optional.ofNonZeroValue | (A) optional_type(A)
optional.none | () optional_type(A)
optional.unwrap | (list(optional_type(A))) list(A)
unwrapOpt | .(list(optional_type(A))) list(A)
value | .(optional_type(A)) A
hasValue | .(optional_type(A)) bool
or | .(optional_type(A), optional_type(A)) optional_type(A)
orValue | .(optional_type(A), A) A
first last | .(list(A)) optional_type(A)
isURL isQuantity isIP isCIDR ip.isCanonical | (string) bool
url | (string) kubernetes.URL
getScheme getHost getHostname getPort getEscapedPath | .(kubernetes.URL) string
getQuery | .(kubernetes.URL) map(string, list(string))
quantity | (string) kubernetes.Quantity
isInteger | .(kubernetes.Quantity) bool
asInteger sign | .(kubernetes.Quantity) int
sign | (kubernetes.Quantity) int
asApproximateFloat | .(kubernetes.Quantity) double
add sub | .(kubernetes.Quantity, $) kubernetes.Quantity | kubernetes.Quantity int
isGreaterThan isLessThan | .($, $) bool | kubernetes.Quantity kubernetes.Semver
compareTo | .($, $) int | kubernetes.Quantity kubernetes.Semver
semver | ($) kubernetes.Semver | string string,bool
isSemver | ($) bool | string string,bool
major minor patch | .(kubernetes.Semver) int
ip | (string) net.IP
family | .(net.IP) int
isUnspecified isLoopback isLinkLocalMulticast isLinkLocalUnicast isGlobalUnicast | .(net.IP) bool
cidr | (string) net.CIDR
containsIP | .(net.CIDR, $) bool | string net.IP
containsCIDR | .(net.CIDR, $) bool | string net.CIDR
ip | .(net.CIDR) net.IP
masked | .(net.CIDR) net.CIDR
prefixLength | .(net.CIDR) int
jsonpatch.escapeKey | (string) string
format.named | (string) optional_type(kubernetes.NamedFormat)
format.dns1123Label format.dns1123Subdomain format.dns1035Label format.qualifiedName | () kubernetes.NamedFormat
format.dns1123LabelPrefix format.dns1123SubdomainPrefix format.dns1035LabelPrefix | () kubernetes.NamedFormat
format.labelValue format.uri format.uuid format.byte format.date format.datetime | () kubernetes.NamedFormat
validate | .(kubernetes.NamedFormat, string) optional_type(list(string))
path | .(kubernetes.authorization.Authorizer, string) kubernetes.authorization.PathCheck
group | .(kubernetes.authorization.Authorizer, string) kubernetes.authorization.GroupCheck
serviceAccount | .($, string, string) $ | kubernetes.authorization.Authorizer
resource | .(kubernetes.authorization.GroupCheck, string) kubernetes.authorization.ResourceCheck
subresource namespace name fieldSelector labelSelector | .($, string) $ | kubernetes.authorization.ResourceCheck
check | .(kubernetes.authorization.$, string) kubernetes.authorization.Decision | PathCheck ResourceCheck
allowed errored | .(kubernetes.authorization.Decision) bool
reason error | .(kubernetes.authorization.Decision) string
)";

Signature read_signature(std::string_view pattern, std::string_view type) {
  std::string text;
  for (const char c : pattern) text += c == '$' ? type : std::string_view(&c, 1);
  const size_t end = text.rfind(") ") + 1;
  Signature signature{.method = text.starts_with('.'),
                      .generic = text.contains("(A") || text.contains(" A"),
                      .result = Type::parse(text.substr(end + 1))};
  if (!text.starts_with("()")) signature.parameters = Type::parse(text.substr(0, end)).parameters;
  return signature;
}

std::map<std::string_view, std::vector<Signature>> read_overloads() {
  std::map<std::string_view, std::vector<Signature>> functions;
  for (const std::string_view line : split_list(kOverloads, '\n')) {
    const auto columns = split_list(line, '|');
    for (const std::string_view type : split_list(columns.size() > 2 ? columns[2] : "-", ' ')) {
      const Signature signature = read_signature(columns[1], type);
      for (const std::string_view name : split_list(columns[0], ' ')) functions[name].push_back(signature);
    }
  }
  return functions;
}

}  // namespace

std::span<const Signature> signatures_of(std::string_view function) {
  static const auto kFunctions = read_overloads();
  const auto found = kFunctions.find(function);
  return found == kFunctions.end() ? std::span<const Signature>() : found->second;
}

bool is_type_name(std::string_view name) {
  constexpr std::string_view kTypes[] = {"bool",
                                         "int",
                                         "uint",
                                         "double",
                                         "string",
                                         "bytes",
                                         "list",
                                         "map",
                                         "null_type",
                                         "type",
                                         "optional_type",
                                         "google.protobuf.Timestamp",
                                         "google.protobuf.Duration",
                                         "net.IP",
                                         "net.CIDR"};
  return std::ranges::count(kTypes, name) > 0;
}

}  // namespace trireme::cel
