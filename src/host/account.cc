#include "host/account.h"

#include <grp.h>
#include <pwd.h>
#include <sys/fsuid.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <vector>

#include "base/environment.h"

namespace trireme::host {
namespace {

std::vector<gid_t> groups_of(const Account& account) {
  int count = 1;
  std::vector<gid_t> groups(1, account.gid);
  while (::getgrouplist(account.name.c_str(), account.gid, groups.data(), &count) < 0 && count > std::ssize(groups))
    groups.resize(static_cast<size_t>(count), account.gid);
  return groups;
}

std::vector<gid_t> thread_groups() {
  std::vector<gid_t> groups(static_cast<size_t>(std::max(::getgroups(0, nullptr), 0)));
  if (::getgroups(static_cast<int>(groups.size()), groups.data()) < 0) groups.clear();
  return groups;
}

/// The C library's setgroups would change all threads.
void set_thread_groups(const std::vector<gid_t>& groups) { ::syscall(SYS_setgroups, groups.size(), groups.data()); }

}  // namespace

Account Account::of(uid_t uid) {
  Account account{uid, ::getegid(), std::to_string(uid), std::string(environment_value("HOME"))};
  if (const passwd* entry = ::getpwuid(uid)) {
    account.gid = entry->pw_gid;
    account.name = entry->pw_name;
    if (uid != ::geteuid() || account.home.empty()) account.home = entry->pw_dir;
  }
  return account;
}

Account Account::of_caller() {
  uid_t uid = ::geteuid();
  const std::string_view by_sudo = environment_value("SUDO_UID");
  if (uid == 0) std::from_chars(by_sudo.data(), by_sudo.data() + by_sudo.size(), uid);
  return of(uid);
}

Status Account::with_file_rights(const std::function<Status()>& work) const {
  if (uid == ::geteuid()) return work();
  const std::vector<gid_t> former_groups = thread_groups();
  set_thread_groups(groups_of(*this));
  ::setfsgid(gid);
  ::setfsuid(uid);
  Status status = work();
  ::setfsuid(::geteuid());
  ::setfsgid(::getegid());
  set_thread_groups(former_groups);
  return status;
}

}  // namespace trireme::host
