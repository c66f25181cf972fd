#include "linux/loader_pages.h"

#include <link.h>
#include <sys/mman.h>
#include <unistd.h>

#include <span>

#include "base/sanitizers.h"

namespace trireme::linux {
namespace {

#ifdef TRIREME_TSAN
constexpr bool kHasThreadSanitizer = true;
#else
constexpr bool kHasThreadSanitizer = false;
#endif

/// The tables are in the first segment. Only one that is read-only is the same as its file, and may be dropped.
int release_tables(dl_phdr_info* object, size_t, void*) {
  const auto page = static_cast<size_t>(::sysconf(_SC_PAGESIZE));
  for (const ElfW(Phdr) & segment : std::span(object->dlpi_phdr, object->dlpi_phnum)) {
    if (segment.p_type != PT_LOAD || segment.p_offset != 0 || segment.p_flags != PF_R) continue;
    ::madvise(reinterpret_cast<void*>(object->dlpi_addr + segment.p_vaddr), segment.p_filesz / page * page,
              MADV_DONTNEED);
  }
  return 0;
}

}  // namespace

void release_loader_pages() {
  // The callback runs under the loader's lock, which the thread sanitizer takes while it holds up all threads.
  if (!kHasThreadSanitizer) ::dl_iterate_phdr(release_tables, nullptr);
}

}  // namespace trireme::linux
