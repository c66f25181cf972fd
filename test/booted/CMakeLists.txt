# A Debian that boots in qemu. A package belongs to the release on which it was built, so the test for the other release is
# skipped unless TRIREME_PACKAGES names a folder with packages for it (docs/testing.md).
foreach(release bookworm trixie)
  add_test(NAME booted.${release}
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/booted_test.py" --release ${release} --trireme $<TARGET_FILE:trireme>
            --images "${CMAKE_SOURCE_DIR}/build/images")
  set_tests_properties(booted.${release} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 21600 LABELS long-booted RESOURCE_LOCK booted)
endforeach()
