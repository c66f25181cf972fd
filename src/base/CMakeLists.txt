trireme_module(base FAST DEPS fmt::fmt Threads::Threads)
if(TARGET base_test)
  target_include_directories(base_test PRIVATE "${PROJECT_SOURCE_DIR}/test")
endif()
