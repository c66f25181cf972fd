# Real pods on a containerd of the test's own, with the API server in the same process. Needs root, containerd, the CNI
# plugins and a static busybox; skipped with a reason without them.
trireme_test(kubelet_root_test
  SOURCES kubelet_root_test.cc node_suite.cc containerd_instance.cc
  DEPS trireme_kubelet trireme_apiserver trireme_store trireme_linux trireme_test_support
  LABELS root e2e TIMEOUT 300)
target_compile_definitions(kubelet_root_test PRIVATE TEST_SOURCE_DIR="${CMAKE_CURRENT_SOURCE_DIR}")

trireme_test(storage_root_test
  SOURCES storage_root_test.cc node_suite.cc containerd_instance.cc
  DEPS trireme_kubelet trireme_controllers trireme_scheduler trireme_apiserver trireme_store trireme_linux trireme_test_support
  LABELS root e2e TIMEOUT 300)
target_compile_definitions(storage_root_test PRIVATE TEST_SOURCE_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
