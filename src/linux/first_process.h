#pragma once

namespace trireme::linux {

/// Does nothing unless this is process 1, as in a container. Then it prepares the container for pods, forks, and
/// returns in the child. Call it before any thread starts.
///
/// Process 1 reaps orphans and passes SIGTERM and SIGINT on. When the child has exited, remaining containers get
/// SIGTERM and five seconds, because the kernel kills them with process 1. It exits with the child's code.
void continue_below_first_process();

/// Whether this is that child, whose exit ends the machine and its containers.
bool machine_ends_with_process();

/// The exit code by which a shell reports a status of waitpid.
int exit_code_of(int wait_status);

}  // namespace trireme::linux
