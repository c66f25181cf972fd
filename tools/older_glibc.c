// What Debian's static libraries call in a glibc after 2.34, in terms of 2.34. Linked into the portable program, so
// that it runs on Ubuntu 22.04 and RHEL 9. tools/package.sh names any further function that belongs here.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <link.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/random.h>

#define HIDDEN __attribute__((visibility("hidden")))

// C23's versions differ only in accepting the prefix "0b".
#define BEFORE_C23(type, name)                                \
  type older_##name(const char*, char**, int) __asm__(#name); \
  HIDDEN type __isoc23_##name(const char* text, char** end, int base) { return older_##name(text, end, base); }
BEFORE_C23(long, strtol)
BEFORE_C23(long long, strtoll)
BEFORE_C23(unsigned long, strtoul)
BEFORE_C23(unsigned long long, strtoull)

int __isoc99_vsscanf(const char*, const char*, va_list);
HIDDEN int __isoc23_sscanf(const char* text, const char* format, ...) {
  va_list arguments;
  va_start(arguments, format);
  const int count = __isoc99_vsscanf(text, format, arguments);
  va_end(arguments);
  return count;
}

// The linker's --wrap=fmod leads here.
double older_fmod(double, double);
#ifdef __x86_64__
__asm__(".symver older_fmod, fmod@GLIBC_2.2.5");
#else
__asm__(".symver older_fmod, fmod@GLIBC_2.17");
#endif
HIDDEN double __wrap_fmod(double x, double y) { return older_fmod(x, y); }

// As in glibc, these are the kernel's generator.
HIDDEN void arc4random_buf(void* buffer, size_t size) {
  for (size_t filled = 0; filled < size;) {
    const ssize_t count = getrandom((char*)buffer + filled, size - filled, 0);
    if (count < 0 && errno != EINTR) abort();
    if (count > 0) filled += (size_t)count;
  }
}

HIDDEN uint32_t arc4random(void) {
  uint32_t value = 0;
  arc4random_buf(&value, sizeof value);
  return value;
}

struct frame_search {
  uintptr_t address;
  void* table;
};

static int find_frame_table(struct dl_phdr_info* object, size_t size, void* data) {
  (void)size;
  struct frame_search* search = data;
  int contains = 0;
  search->table = NULL;
  for (const ElfW(Phdr)* header = object->dlpi_phdr; header < object->dlpi_phdr + object->dlpi_phnum; ++header) {
    const uintptr_t start = object->dlpi_addr + header->p_vaddr;
    if (header->p_type == PT_LOAD && search->address - start < header->p_memsz) contains = 1;
    if (header->p_type == PT_GNU_EH_FRAME) search->table = (void*)start;
  }
  return contains;
}

// For libgcc's unwinder, which reads only dlfo_eh_frame.
HIDDEN int _dl_find_object(void* address, struct dl_find_object* result) {
  struct frame_search search = {.address = (uintptr_t)address};
  if (!dl_iterate_phdr(find_frame_table, &search)) return -1;
  *result = (struct dl_find_object){.dlfo_eh_frame = search.table};
  return 0;
}
