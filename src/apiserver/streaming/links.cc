#include "apiserver/streaming/links.h"

#include <re2/re2.h>

#include <algorithm>
#include <array>

#include "base/text.h"

namespace trireme::apiserver {

namespace {

/// The attributes of a tag whose values are URLs (HTML living standard, index of attributes), space-separated.
struct UrlAttributes {
  std::string_view tag;
  std::string_view attributes;
};
constexpr std::array<UrlAttributes, 26> kUrlAttributes = {{
    {"a", "href"},
    {"applet", "codebase"},
    {"area", "href"},
    {"audio", "src"},
    {"base", "href"},
    {"blockquote", "cite"},
    {"body", "background"},
    {"button", "formaction"},
    {"del", "cite"},
    {"embed", "src"},
    {"form", "action"},
    {"frame", "longdesc src"},
    {"head", "profile"},
    {"html", "manifest"},
    {"iframe", "longdesc src"},
    {"img", "longdesc src usemap"},
    {"input", "formaction src usemap"},
    {"ins", "cite"},
    {"link", "href"},
    {"object", "classid codebase data usemap"},
    {"q", "cite"},
    {"script", "src"},
    {"source", "src"},
    {"track", "src"},
    {"video", "poster src"},
    {"command", "icon"},
}};

bool holds_url(std::string_view tag, std::string_view attribute) {
  const auto* found = std::find_if(kUrlAttributes.begin(), kUrlAttributes.end(),
                                   [name = lowered(tag)](const UrlAttributes& each) { return each.tag == name; });
  if (found == kUrlAttributes.end()) return false;
  return (" " + std::string(found->attributes) + " ").contains(" " + lowered(attribute) + " ");
}

/// Compiled once; `pattern` is a constant that is known to be good.
const re2::RE2& expression(const char* pattern) {
  struct Options : re2::RE2::Options {
    Options() {
      set_case_sensitive(false);
      set_dot_nl(true);
      set_encoding(EncodingLatin1);  // bytes: the page may be in any encoding that has ASCII
    }
  };
  return *new re2::RE2(pattern, Options());
}

}  // namespace

std::string LinkPrefix::rewrite(std::string_view url) const {
  std::string_view rest = url;
  std::string_view origin;  // "http://host" or "//host"
  std::string_view host;
  const size_t slashes = url.starts_with("//") ? 0 : url.find("://");
  if (slashes != std::string_view::npos && url.find_first_of("/?#") >= slashes) {
    const size_t start = slashes + (slashes == 0 ? 2 : 3);
    const size_t end = std::min(url.find_first_of("/?#", start), url.size());
    origin = url.substr(0, end);
    host = url.substr(start, end - start);
    rest = url.substr(end);
  }
  const bool elsewhere = !host.empty() && host != target_host && host != request_host;
  if (elsewhere || !rest.starts_with('/') || rest.starts_with(path)) return std::string(url);
  // The client's own name for this server is as good as none, and the other server's is of no use to it.
  std::string rewritten(host == request_host ? origin : std::string_view());
  return rewritten.append(path).append(rest);
}

std::string rewrite_links(std::string_view html, const LinkPrefix& prefix) {
  static const re2::RE2& tags = expression(R"re(<(?:(!--)|([a-z][a-z0-9]*)((?:[^>"']|"[^"]*"|'[^']*')*)>))re");
  static const re2::RE2& attributes = expression(R"re(([a-z-]+)\s*=\s*(?:"([^"]*)"|'([^']*)'|([^\s"'>]+)))re");
  // What looks like a tag in a comment, a script or a style is none. One without an end lasts to that of the page.
  static const re2::RE2& comment_end = expression("-->");
  static const re2::RE2& script_end = expression("</script");
  static const re2::RE2& style_end = expression("</style");
  std::string out;
  out.reserve(html.size() + 256);
  const char* copied = html.data();
  const char* const end = html.data() + html.size();
  const auto copy_until = [&](const char* until) {
    out.append(copied, static_cast<size_t>(until - copied));
    copied = until;
  };
  re2::StringPiece rest(html.data(), html.size());
  re2::StringPiece comment;
  re2::StringPiece tag;
  re2::StringPiece inside;
  while (re2::RE2::FindAndConsume(&rest, tags, &comment, &tag, &inside)) {
    if (!comment.empty()) {
      if (!re2::RE2::FindAndConsume(&rest, comment_end)) break;
      continue;
    }
    const std::string_view name(tag.data(), tag.size());
    re2::StringPiece name_of;
    std::array<re2::StringPiece, 3> values;
    while (re2::RE2::FindAndConsume(&inside, attributes, &name_of, &values[0], &values[1], &values[2])) {
      const auto* value = std::find_if(values.begin(), values.end(), [](const auto& each) { return !each.empty(); });
      if (value == values.end() || !holds_url(name, {name_of.data(), name_of.size()})) continue;
      copy_until(value->data());
      out += prefix.rewrite({value->data(), value->size()});
      copied = value->data() + value->size();
    }
    const std::string tag = lowered(name);
    if (tag == "script" && !re2::RE2::FindAndConsume(&rest, script_end)) break;
    if (tag == "style" && !re2::RE2::FindAndConsume(&rest, style_end)) break;
  }
  copy_until(end);
  return out;
}

}  // namespace trireme::apiserver
