#include <utility>

#include "apiserver/audit/auditor.h"
#include "net/forwarding_exchange.h"

namespace trireme::apiserver::audit {
namespace {

/// The body of the answer is never recorded, because it may hold the cluster's keys.
class RecordedExchange final : public net::ForwardingExchange {
 public:
  RecordedExchange(std::shared_ptr<net::Exchange> inner, std::shared_ptr<Record> record,
                   Record::Annotations annotations)
      : ForwardingExchange(std::move(inner)), record_(std::move(record)), annotations_(std::move(annotations)) {}

  void respond(int status, net::Headers headers, std::vector<SharedBytes> body) override {
    record_->complete(status, annotations_, {}, {});
    wrapped()->respond(status, std::move(headers), std::move(body));
  }
  void start(int status, net::Headers headers) override {
    record_->start(status, annotations_);
    wrapped()->start(status, std::move(headers));
  }
  bool upgrade(net::Headers headers, Input input) override {
    if (!wrapped()->upgrade(std::move(headers), std::move(input))) return false;
    record_->start(101, annotations_);
    return true;
  }
  void resume_input() override { wrapped()->resume_input(); }

 private:
  const std::shared_ptr<Record> record_;
  const Record::Annotations annotations_;
};

}  // namespace

std::shared_ptr<net::Exchange> recorded_exchange(std::shared_ptr<net::Exchange> exchange,
                                                 std::shared_ptr<Record> record, Record::Annotations annotations) {
  return std::make_shared<RecordedExchange>(std::move(exchange), std::move(record), std::move(annotations));
}

}  // namespace trireme::apiserver::audit
