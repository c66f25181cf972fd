# The budgets of resident memory, in MB.
set(cluster "${CMAKE_SOURCE_DIR}/test/scripts/with_cluster.py" --trireme $<TARGET_FILE:trireme>)
set(budget "${CMAKE_CURRENT_SOURCE_DIR}/budget.py")

# jemalloc has 2.6 KB of them.
add_test(NAME memory.thread_local COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/thread_local_size.py" $<TARGET_FILE:trireme> 4096)
set_tests_properties(memory.thread_local PROPERTIES LABELS memory)

# With Debian 13's libraries, such as OpenSSL 3.5, the files of an idle process take 3 MB more.
if(OPENSSL_VERSION VERSION_GREATER_EQUAL 3.5)
  list(APPEND budget --more 3.5)
endif()

# A debug build's code is larger; sanitizers keep shadows.
if(CMAKE_CXX_FLAGS MATCHES "-O2")
  add_test(NAME memory.control_plane COMMAND ${cluster} ${budget} 36 --threads 15)
  add_test(NAME memory.load COMMAND ${cluster} ${budget} 70 --load)
  set_tests_properties(memory.control_plane memory.load PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 300 COST 20 LABELS memory)
  # The one test whose node runs on the host itself, as the node of ./run does.
  add_test(NAME memory.node
    COMMAND ${cluster} --node --images "${CMAKE_SOURCE_DIR}/build/images" ${budget} 50.5 --threads 50 --pods 10)
  set_tests_properties(memory.node PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 300 COST 30 LABELS "memory;node" RESOURCE_LOCK node)
endif()
