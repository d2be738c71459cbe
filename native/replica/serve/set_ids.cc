#include "replica/serve/set_ids.h"

#include <grp.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <string>
#include <vector>

#include "common/caller.h"
#include "replica/serve/thread_status.h"

namespace holdfast::replica {
namespace {

using Groups = std::vector<gid_t>;

Groups groups_in(const std::string& status) {
  Groups groups;
  const char* at = status_field(status, "Groups");
  while (at != nullptr && *at >= '0' && *at <= '9') {
    char* end = nullptr;
    groups.push_back(static_cast<gid_t>(std::strtoul(at, &end, 10)));
    at = *end == ' ' ? end + 1 : end;
  }
  return groups;
}

bool has_fsetid(const std::string& status) {
  const char* effective = status_field(status, "CapEff");
  return effective != nullptr && (std::strtoull(effective, nullptr, 16) >> CAP_FSETID & 1) != 0;
}

/** Sets the groups of this thread only. The library function changes all threads. */
void set_groups(const Groups& groups) {
  syscall(SYS_setgroups, groups.size(), groups.data());
}

}  // namespace

int change_owner(const fuse_in_header& request, int fd, uid_t uid, gid_t gid, bool lacks_fsetid) {
  const std::string status = status_of(request.pid);
  Groups own(static_cast<size_t>(std::max(0, getgroups(0, nullptr))));
  if (getgroups(static_cast<int>(own.size()), own.data()) < 0) return errno;
  const Caller before = caller_detail::current;
  act_for({request.uid, request.gid});
  set_groups(groups_in(status));
  const uint32_t bound = caller_detail::without_room(request.uid);
  const bool keeps = !lacks_fsetid && has_fsetid(status);
  caller_detail::set_capabilities(bound | (keeps ? 0 : 1u << CAP_FSETID));
  const int error = fchownat(fd, "", uid, gid, AT_EMPTY_PATH) == 0 ? 0 : errno;
  caller_detail::set_capabilities(bound);
  set_groups(own);
  act_for(before);
  return error;
}

}  // namespace holdfast::replica
