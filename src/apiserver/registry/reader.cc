#include "apiserver/registry/reader.h"

#include <fmt/format.h>

#include <charconv>
#include <optional>

#include "api/codec.h"
#include "api/names.h"
#include "api/status_convert.h"
#include "api/types/metav1.h"
#include "api/validation/field.h"
#include "apiserver/http/websocket.h"
#include "apiserver/watch/watcher.h"
#include "base/text.h"

namespace trireme::apiserver {

namespace {

constexpr std::string_view kExpiredContinue =
    "The provided continue parameter is too old to display a consistent list result. You can start a new list without "
    "the continue parameter, or use the continue token in this response to retrieve the remainder of the results. "
    "Continuing with the provided token results in an inconsistent list - objects that were created, modified, or "
    "deleted between the time the first chunk was returned and now may show up in the list.";

/// What speaks against the options of a list, or of a watch, taken together.
std::vector<StatusCause> option_problems(const Query& query, bool watching) {
  constexpr std::string_view kMatch = "resourceVersionMatch";
  const std::string& match = query.get(kMatch);
  const bool initial_events = query.has("sendInitialEvents");
  const bool not_older = match == api::metav1::kResourceVersionMatchNotOlderThan;
  const bool exact = match == api::metav1::kResourceVersionMatchExact;
  const bool continues = !query.get("continue").empty();
  api::validation::ErrorList errors;
  const auto forbid = [&](std::string_view why) { errors.forbidden(api::validation::Path(kMatch), why); };
  if (watching) {
    if (initial_events && !not_older) forbid("sendInitialEvents requires setting resourceVersionMatch to NotOlderThan");
    if (!initial_events && !match.empty()) {
      forbid("resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided");
    }
    if (!match.empty() && !not_older) {
      errors.not_supported(api::validation::Path(kMatch), match, {"NotOlderThan"});
    }
    const bool complete = !initial_events || !match.empty();
    if (complete && continues) forbid("resourceVersionMatch is forbidden when continue is provided");
    return errors.take();
  }
  if (!match.empty()) {
    if (query.get("resourceVersion").empty())
      forbid("resourceVersionMatch is forbidden unless resourceVersion is provided");
    if (continues) forbid("resourceVersionMatch is forbidden when continue is provided");
    if (!exact && !not_older) {
      errors.not_supported(api::validation::Path(kMatch), match, {"Exact", "NotOlderThan", ""});
    }
    if (exact && query.get("resourceVersion") == "0") {
      forbid("resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"");
    }
  }
  if (initial_events) {
    errors.forbidden(api::validation::Path("sendInitialEvents"), "sendInitialEvents is forbidden for list");
  }
  return errors.take();
}

Status check_options(const Query& query, bool watching) {
  TRY(query.number("limit").status());
  TRY(query.number("timeoutSeconds").status());
  std::vector<StatusCause> causes = option_problems(query, watching);
  return causes.empty() ? Status() : api::invalid("meta.k8s.io", "ListOptions", "", std::move(causes));
}

}  // namespace

Result<store::Revision> parse_revision(std::string_view text) {
  if (text.empty()) return store::Revision{0};
  store::Revision revision = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), revision);
  if (error != std::errc() || end != text.data() + text.size() || revision < 0) {
    return Status::bad_request(fmt::format(
        "resourceVersion: Invalid value: {0}: strconv.ParseUint: parsing {0}: invalid syntax", api::go_quote(text)));
  }
  return revision;
}

struct Reader::ListRequest {
  std::string ns;
  const Query* query = nullptr;
  extensions::CustomVersionPointer custom;
  std::optional<store::Revision> revision;  ///< As given.
  std::string match;
  int64_t limit = 0;
  std::optional<ContinueToken> token;

  /// The revision that the list must show, if not a fresh one.
  std::optional<store::Revision> exact() const {
    if (token) return token->revision > 0 ? std::optional(token->revision) : std::nullopt;
    if (!revision || *revision == 0) return std::nullopt;
    // An old version with a limit and no match means exactly that version, for compatibility with old clients.
    const bool exactly = match == api::metav1::kResourceVersionMatchExact || (match.empty() && limit > 0);
    return exactly ? revision : std::nullopt;
  }

  static Result<ListRequest> parse(const RequestContext& context) {
    const Query& query = context.query;
    ListRequest request;
    request.ns = context.info.ns;
    request.query = &query;
    request.custom = context.custom;
    TRY(check_options(query, /*watching=*/false));
    request.match = query.get("resourceVersionMatch");
    TRY_ASSIGN(std::optional<int64_t> limit, query.number("limit"));
    request.limit = std::max<int64_t>(limit.value_or(0), 0);
    const std::string& version = query.get("resourceVersion");
    const std::string& token = query.get("continue");
    if (!token.empty()) {
      TRY_ASSIGN(request.token, ContinueToken::decode(token));
      if (!version.empty() && version != "0") {
        return Status::bad_request("specifying resource version is not allowed when using continue");
      }
    }
    if (!version.empty()) {
      TRY_ASSIGN(request.revision, parse_revision(version));
    }
    // A request for any version gets the whole cached list, as from upstream's watch cache, which has no events.
    const bool of_events = !context.custom && context.info.resource == "events";
    if (request.revision == 0 && !request.token && !of_events) request.limit = 0;
    return request;
  }
};

Reader::Reader(std::shared_ptr<Caches> caches, std::shared_ptr<Clock> clock, std::shared_ptr<Metrics> metrics,
               api::RandomSource random)
    : caches_(std::move(caches)), clock_(std::move(clock)), metrics_(std::move(metrics)), random_(std::move(random)) {}

void Reader::get(RequestContext& context, const api::ResourceInfo& resource) {
  auto found = [&]() -> Result<CachedPointer> {
    if (context.query.flag("export"))
      return Status::bad_request("the export parameter, deprecated since v1.14, is no longer supported");
    const std::string& version = context.query.get("resourceVersion");
    if (version.empty()) return caches_->get_current(resource, context.info.ns, context.info.name);
    TRY_ASSIGN(store::Revision revision, parse_revision(version));
    return caches_->read(resource, [&](const auto& cache) -> Result<CachedPointer> {
      TRY_ASSIGN(const auto snapshot, revision == 0 ? Result(cache->latest()) : cache->not_older_than(revision));
      CachedPointer object =
          snapshot.tree.find(object_key(cache->prefix(), resource, context.info.ns, context.info.name));
      if (!object) return api::not_found(resource, context.info.name);
      return object;
    });
  }();
  if (!found.ok()) return context.fail(found.status());
  respond_cached(context, 200, resource, *found, *clock_);
}

Result<ResourceCache::Snapshot> Reader::read_store(const api::ResourceInfo& resource, const Selection& selection,
                                                   store::Revision revision) {
  TRY_ASSIGN(const auto cache, caches_->of(resource));
  TRY_ASSIGN(store::RangeResult range,
             cache->store().range(selection.start(), selection.end(), {.revision = revision}));
  std::vector<CachedPointer> objects;
  objects.reserve(range.entries.size());
  for (store::KeyValue& entry : range.entries) {
    TRY_ASSIGN(api::Object object, decode_stored(resource, entry));
    cache->refine(object);
    objects.push_back(std::make_shared<const CachedObject>(std::move(entry.key), entry.mod_revision, object));
  }
  return ResourceCache::Snapshot{ObjectTree::of_sorted(std::move(objects)), revision};
}

Result<ResourceCache::Snapshot> Reader::snapshot_for(const api::ResourceInfo& resource, ResourceCache& cache,
                                                     const ListRequest& request, const Selection& selection) {
  if (const auto exact = request.exact()) {
    if (caches_->is_compacted(*exact)) return api::expired("the revision has been compacted");
    TRY(cache.not_older_than(*exact).status());
    if (auto known = cache.at(*exact)) return *known;
    return read_store(resource, selection, *exact);
  }
  if (!request.revision || request.token) return cache.current();
  // The client accepts an older state, but a continue token must outlast the next compaction, and so must a revision
  // of events, whose cache may end. If the store does not answer, the cache's own revision has to do.
  if (request.limit > 0 || api::is_event(resource)) static_cast<void>(cache.current());
  if (*request.revision == 0) return cache.latest();
  return cache.not_older_than(*request.revision);
}

Result<ListPage> Reader::page(const api::ResourceInfo& resource, const std::shared_ptr<ResourceCache>& cache,
                              const ListRequest& request, std::string& expired_continue) {
  TRY_ASSIGN(Selection selection,
             Selection::parse(resource, request.ns, *request.query, cache->prefix(), request.custom));
  auto snapshot = snapshot_for(resource, *cache, request, selection);
  if (!snapshot.ok()) {
    if (request.token && snapshot.status().is(Reason::kExpired)) {
      expired_continue = ContinueToken{-1, request.token->start}.encode();
      return api::expired(kExpiredContinue);
    }
    if (snapshot.status().is(Reason::kExpired)) {
      return api::expired("The resourceVersion for the provided list is too old.");
    }
    return snapshot.status();
  }
  std::string start = selection.start();
  std::string end = selection.end();
  if (request.token) start = std::max(start, cache->prefix() + request.token->start);
  // What is newer than the snapshot will do as well, unless that had to be of one revision.
  std::optional<ResourceCache::Candidates> candidates;
  if (selection.needs_conversion()) {
    // The index knows only the stored labels.
    TRY_ASSIGN(auto picked,
               selection.pick(ObjectTree::Cursor(snapshot->tree, start, end), static_cast<size_t>(request.limit)));
    candidates = ResourceCache::Candidates{*snapshot, std::move(picked)};
  } else if (!request.exact()) {
    candidates = cache->candidates(selection.conditions(), start, end);
  }
  if (candidates) snapshot = candidates->snapshot;
  // Candidates meet one condition; where that is the only one they need not be looked at.
  const bool matched = selection.needs_conversion() || (candidates && selection.size() == 1);
  const ObjectTree& tree = snapshot->tree;
  ListPage page;
  page.resource_version = std::to_string(snapshot->revision);
  if (selection.selects_all()) {
    size_t count = tree.count(start, end);
    page.items.reserve(request.limit > 0 ? std::min(count, static_cast<size_t>(request.limit)) : count);
  }
  ObjectTree::Cursor cursor(tree, start, end);
  size_t looked_at = 0;
  const auto next_object = [&]() -> const CachedPointer* {
    if (!candidates) return cursor.next();
    return looked_at < candidates->objects.size() ? &candidates->objects[looked_at++] : nullptr;
  };
  while (const CachedPointer* object = next_object()) {
    if (!matched && !selection.matches((*object)->outline())) continue;
    if (selection.scope().node && node_of((*object)->outline()) != *selection.scope().node) continue;
    page.items.push_back(*object);
    if (request.limit <= 0 || page.items.size() < static_cast<size_t>(request.limit)) continue;
    std::string next = (*object)->key() + '\0';
    size_t remaining = tree.count(next, end);
    if (remaining > 0) {
      page.continue_token = ContinueToken{snapshot->revision, next.substr(cache->prefix().size())}.encode();
      // With selectors the rest would have to be looked at to be counted.
      if (selection.selects_all()) page.remaining = static_cast<int64_t>(remaining);
    }
    break;
  }
  return page;
}

void Reader::list(RequestContext& context, const api::ResourceInfo& resource) {
  const bool is_reduced = NetworkView::is_asked(context, resource);
  // Each node that starts asks exactly this.
  if (is_reduced && context.query.pairs().size() == 1 && context.accepted.media == Media::kProto) {
    const auto cache = caches_->current(resource);
    if (!cache.ok()) return context.fail(cache.status());
    return context.respond(200, content_type(Media::kProto), network_view_->proto_list(*cache));
  }
  std::string expired_continue;
  auto page = [&]() -> Result<ListPage> {
    TRY_ASSIGN(ListRequest request, ListRequest::parse(context));
    return caches_->read(resource,
                         [&](const auto& cache) { return this->page(resource, cache, request, expired_continue); });
  }();
  if (page.ok() && is_reduced) network_view_->reduce(page->items);
  if (page.ok()) return respond_list(context, resource, std::move(*page), *clock_);
  if (expired_continue.empty()) return context.fail(page.status());
  api::metav1::Status status = api::to_metav1(page.status());
  status.metadata.continue_ = expired_continue;
  context.respond_kind(page.status().code(), status);
}

namespace {

/// `snapshot`, or a newer one without most of the objects that `selection` does not select.
ResourceCache::Snapshot narrowed(ResourceCache::Snapshot snapshot, ResourceCache& cache, const Selection& selection) {
  if (selection.needs_conversion()) return snapshot;
  const auto candidates = cache.candidates(selection.conditions(), selection.start(), selection.end());
  if (!candidates) return snapshot;
  // Adding an object to a tree costs as much as passing over dozens.
  constexpr size_t kCostOfAdding = 32;
  if (candidates->objects.size() * kCostOfAdding > snapshot.tree.count(selection.start(), selection.end())) {
    return snapshot;
  }
  ObjectTree tree;
  for (const CachedPointer& object : candidates->objects) tree = tree.with(object);
  return {std::move(tree), candidates->snapshot.revision};
}

}  // namespace

Result<std::vector<CachedPointer>> Reader::select(const api::ResourceInfo& resource, const Selection& selection) {
  TRY_ASSIGN(const auto cache, caches_->current(resource));
  const ResourceCache::Snapshot snapshot = narrowed(cache->latest(), *cache, selection);
  return selection.pick(ObjectTree::Cursor(snapshot.tree, selection.start(), selection.end()), /*limit=*/0);
}

void Reader::watch(const std::shared_ptr<RequestContext>& context, const api::ResourceInfo& resource) {
  const Query& query = context->query;
  WatcherOptions options;
  std::shared_ptr<ResourceCache> cache;
  int64_t timeout_seconds = 0;
  std::shared_ptr<net::Exchange> exchange;
  Status prepared = [&]() -> Status {
    TRY(check_options(query, /*watching=*/true));
    TRY_ASSIGN(cache, caches_->of(resource));
    TRY_ASSIGN(Selection selection,
               Selection::parse(resource, context->info.ns, query, cache->prefix(), context->custom));
    TRY_ASSIGN(options.format, watch_format(*context, resource, *clock_));
    options.combines = NetworkView::is_asked(*context, resource);
    if (options.combines) options.format = network_view_->format(options.format);
    TRY_ASSIGN(std::optional<int64_t> timeout, query.number("timeoutSeconds"));
    // Spread over half an hour, so that clients do not come back all at once.
    timeout_seconds = timeout.value_or(0) > 0 ? *timeout : 1800 + random_() % 1800;
    options.bookmarks = query.flag("allowWatchBookmarks");
    TRY_ASSIGN(exchange, event_websocket_if_asked(context->exchange(), context->accepted.media == Media::kProto));
    options.exchange = exchange;
    options.pool = converting_;
    options.scope = selection.scope();
    bool one_object = !context->info.name.empty() && (!resource.namespaced || !context->info.ns.empty());
    if (one_object) {
      // /watch/…/name, and a name in the field selector, mean the same. Only the former was authorized when both are
      // there.
      std::string key = options.scope.key_prefix + context->info.name;
      if (!query.get("fieldSelector").empty() && options.scope.key != key) {
        return Status::bad_request("fieldSelector metadata.name doesn't match requested name");
      }
      options.scope.key = std::move(key);
    }
    if (selection.needs_conversion()) {
      options.convert = [selection](CachedPointer& object) { return selection.convert({&object, 1}); };
    }
    if (!selection.selects_all()) {
      options.selects = [selection](const api::Object& object) { return selection.matches(object); };
    }

    const std::string& version = query.get("resourceVersion");
    TRY_ASSIGN(store::Revision revision, parse_revision(version));
    bool send_initial = query.flag("sendInitialEvents");
    bool initial = query.has("sendInitialEvents") ? send_initial : revision == 0;
    options.after = revision;
    if (!initial && revision != 0) return {};
    return caches_->read(resource, [&](const auto& running) -> Status {
      cache = running;
      TRY_ASSIGN(auto snapshot, revision != 0                 ? cache->not_older_than(revision)
                                : version.empty() || !initial ? cache->current()
                                                              : Result(cache->latest()));
      if (initial) {
        snapshot = narrowed(std::move(snapshot), *cache, selection);
        options.initial = snapshot.tree;
        options.bookmark_after_initial = send_initial && options.bookmarks;
      }
      options.after = snapshot.revision;
      return {};
    });
  }();
  if (!prepared.ok()) return context->fail(prepared);

  options.on_end = [audited = context->audit, slot = context->watch_slot, metrics = metrics_] {
    metrics->watch_ended();
  };
  auto watcher = std::make_shared<Watcher>(std::move(options));
  if (exchange == context->exchange()) {
    context->start_stream(200,
                          context->accepted.local ? net::kLocalMediaType : content_type(context->accepted.media, true));
  } else {
    exchange->start(200, context->begin(101, {}));
  }
  metrics_->watch_started();
  if (Status status = watcher->start(cache); !status.ok()) return watcher->close(status);
  watcher->expire_after(*clock_, Seconds(timeout_seconds));
}

}  // namespace trireme::apiserver
