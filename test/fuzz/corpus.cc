// Gives libFuzzer the target's seeds: writes them into the folder that TRIREME_FUZZ_CORPUS names.

#include <fstream>
#include <string>

#include "fuzz.h"

extern "C" int LLVMFuzzerInitialize(int*, char***) {
  const char* folder = std::getenv("TRIREME_FUZZ_CORPUS");
  for (size_t i = 0; folder != nullptr && trireme::fuzz::kSeeds[i] != nullptr; ++i) {
    std::ofstream(std::string(folder) + "/seed-" + std::to_string(i), std::ios::binary) << trireme::fuzz::kSeeds[i];
  }
  return 0;
}
