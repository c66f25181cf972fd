#include <utility>

#include "apiserver/audit/auditor.h"

namespace trireme::apiserver::audit {
namespace {

/// The body of the answer is never recorded, because it may hold the cluster's keys.
class RecordedExchange final : public net::Exchange {
 public:
  RecordedExchange(std::shared_ptr<net::Exchange> inner, std::shared_ptr<Record> record,
                   Record::Annotations annotations)
      : inner_(std::move(inner)), record_(std::move(record)), annotations_(std::move(annotations)) {}

  void respond(int status, net::Headers headers, std::vector<SharedBytes> body) override {
    record_->complete(status, annotations_, {}, {});
    inner_->respond(status, std::move(headers), std::move(body));
  }
  void start(int status, net::Headers headers) override {
    record_->start(status, annotations_);
    inner_->start(status, std::move(headers));
  }

  const net::Request& request() const override { return inner_->request(); }
  std::string take_body() override { return inner_->take_body(); }
  size_t write(SharedBytes bytes) override { return inner_->write(std::move(bytes)); }
  void finish() override { inner_->finish(); }
  void abort() override { inner_->abort(); }
  void follow_client() override { inner_->follow_client(); }
  bool closed() const override { return inner_->closed(); }
  void on_closed(std::function<void()> callback) override { inner_->on_closed(std::move(callback)); }
  void on_drained(std::function<void()> callback) override { inner_->on_drained(std::move(callback)); }

 private:
  const std::shared_ptr<net::Exchange> inner_;
  const std::shared_ptr<Record> record_;
  const Record::Annotations annotations_;
};

}  // namespace

std::shared_ptr<net::Exchange> recorded_exchange(std::shared_ptr<net::Exchange> exchange,
                                                 std::shared_ptr<Record> record, Record::Annotations annotations) {
  return std::make_shared<RecordedExchange>(std::move(exchange), std::move(record), std::move(annotations));
}

}  // namespace trireme::apiserver::audit
