#include "dialback/paths.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include "base/virtual_clock.h"

namespace trireme::dialback {
namespace {

class PathsTest : public testing::Test {
 protected:
  static Result<Paths::Connection> works(const net::Patience&) {
    return net::ClientConnection::over(Descriptor(::socket(AF_UNIX, SOCK_STREAM, 0)));
  }
  static Result<Paths::Connection> hangs(const net::Patience& patience) {
    real_clock()->sleep_for(std::chrono::hours(1), patience.stop);
    return Status::timeout("stopped");
  }
  static Paths::Attempt fails(const Status& status) {
    return [status](const net::Patience&) -> Result<Paths::Connection> { return status; };
  }
  Status connect(const Paths::Attempt& direct, const Paths::Attempt& dial_back) {
    return paths_.connect("a", direct, dial_back, {}).status();
  }

  std::shared_ptr<VirtualClock> clock_ = std::make_shared<VirtualClock>();
  Paths paths_{clock_};
};

TEST_F(PathsTest, ADirectPathIsKept) {
  EXPECT_TRUE(connect(works, hangs).ok());
  EXPECT_FALSE(paths_.is_dialled_back("a"));
}

TEST_F(PathsTest, DialBackWinsOverSilenceAndIsForgottenWhenTheDirectPathReturns) {
  EXPECT_TRUE(connect(hangs, works).ok());
  EXPECT_EQ(paths_.dialled_back(), std::vector<std::string>{"a"});
  clock_->advance(std::chrono::minutes(2));
  EXPECT_TRUE(connect(works, hangs).ok());
  EXPECT_FALSE(paths_.is_dialled_back("a"));
}

TEST_F(PathsTest, ANodeThatIsGoneIsForgotten) {
  EXPECT_TRUE(connect(fails(Status::unavailable("refused")), works).ok());
  clock_->advance(std::chrono::minutes(11));
  EXPECT_TRUE(paths_.dialled_back().empty());
}

TEST_F(PathsTest, TheNodesOwnFailureEndsTheWaitAndOtherFailuresAreBothNamed) {
  EXPECT_EQ(connect(hangs, fails(Status::not_found("refused"))).message(), "refused");
  EXPECT_EQ(connect(fails(Status::unavailable("no route")), fails(Status::unavailable("offline"))).message(),
            "no route; by dial-back: offline");
}

}  // namespace
}  // namespace trireme::dialback
