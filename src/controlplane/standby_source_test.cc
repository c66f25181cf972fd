#include "controlplane/standby_source.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "linux/file.h"
#include "pki/pki.h"
#include "support/raw_listener.h"
#include "support/temp_folder.h"

namespace trireme::controlplane {
namespace {

TEST(StandbySourceTest, NeitherAnUnreachableStandbyNorAnUnreadableCaCountsAsAPromotion) {
  const test::TempFolder temporary;
  const config::DataFolder folder{temporary.path()};
  const std::string closed = fmt::format("https://127.0.0.1:{}\n", test::RawListener().port());
  ASSERT_TRUE(linux::write_file(folder.data_dir + "/standbys", closed).ok());
  const StandbySource source(folder, {}, {}, real_clock());
  EXPECT_TRUE(source.check_not_replaced().is(Reason::kNotFound));

  const std::string authority = folder.pki_folder() + "/ca";
  ASSERT_TRUE(linux::make_dirs(folder.pki_folder()).ok());
  ASSERT_TRUE(pki::ensure_authority(authority, "test", folder.pki_folder() + "/server.crt", real_clock()->now()).ok());
  EXPECT_TRUE(source.check_not_replaced().ok());
}

}  // namespace
}  // namespace trireme::controlplane
