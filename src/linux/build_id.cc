#include "linux/build_id.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <link.h>

#include <cstring>
#include <span>

namespace trireme::linux {
namespace {

size_t padded(size_t size) { return (size + 3) / 4 * 4; }

int read_notes(dl_phdr_info* program, size_t, void* result) {
  for (const ElfW(Phdr) & segment : std::span(program->dlpi_phdr, program->dlpi_phnum)) {
    if (segment.p_type != PT_NOTE) continue;
    const auto* notes = reinterpret_cast<const unsigned char*>(program->dlpi_addr + segment.p_vaddr);
    ElfW(Nhdr) note;
    for (size_t at = 0; at + sizeof note <= segment.p_memsz;) {
      std::memcpy(&note, notes + at, sizeof note);
      const size_t content = at + sizeof note + padded(note.n_namesz);
      at = content + padded(note.n_descsz);
      if (note.n_type != NT_GNU_BUILD_ID || at > segment.p_memsz) continue;
      *static_cast<std::string*>(result) =
          fmt::format("{:02x}", fmt::join(notes + content, notes + content + note.n_descsz, ""));
    }
  }
  return 1;  // The first object is the program; its libraries follow.
}

}  // namespace

std::string build_id() {
  std::string id;
  ::dl_iterate_phdr(read_notes, &id);
  return id;
}

}  // namespace trireme::linux
