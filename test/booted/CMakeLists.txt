# A Debian that boots in qemu, with the packages of this machine. Those that are built on Debian 13 do not run on Debian 12, so
# there that test is skipped unless TRIREME_PACKAGES names a folder with older ones (docs/testing.md).
foreach(release bookworm trixie)
  add_test(NAME booted.${release}
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/booted_test.py" --release ${release} --images "${CMAKE_SOURCE_DIR}/build/images")
  set_tests_properties(booted.${release} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 21600 LABELS long-booted)
endforeach()

# The full release on machines that stand for other kinds of hosts. They share folders with each other, but none with those above.
foreach(host bare pi pi-unit-tests selinux lxc)
  add_test(NAME booted.${host} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/hosts_test.py" ${host})
  set_tests_properties(booted.${host} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 14400 LABELS long-booted RESOURCE_LOCK booted-hosts)
endforeach()
