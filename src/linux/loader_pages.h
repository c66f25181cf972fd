#pragma once

namespace trireme::linux {

/// Unmaps the symbol and relocation tables that the dynamic loader has read at the start, which are megabytes in gRPC
/// and OpenSSL. They stay in the page cache as long as the kernel likes, and come back when they are touched.
void release_loader_pages();

}  // namespace trireme::linux
