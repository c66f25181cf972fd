#pragma once

#include <sys/types.h>

#include <functional>
#include <string>
#include <vector>

#include "base/descriptor.h"
#include "base/result.h"

namespace trireme::cluster {

/// A child process whose standard input and output are pipes, for streams of any size. It has this process's standard
/// error and terminal, on which sudo may ask for a password.
struct PipedProgram {
  pid_t pid = 0;
  Descriptor input;
  Descriptor output;

  /// `is_silent` discards the standard error.
  static Result<PipedProgram> start(std::vector<std::string> words, bool is_silent = false);
  /// Closes the pipes, waits, and returns whether the program has succeeded. Call it once.
  bool finish();
};

/// Reads a descriptor to its end, or until `take` fails.
Status read_pieces(int descriptor, const std::function<Status(std::string_view piece)>& take);

}  // namespace trireme::cluster
