trireme_module(node SMALL DEPS trireme_host trireme_pki trireme_process trireme_join trireme_kubelet trireme_proxy trireme_policy
                         trireme_overlay trireme_dns trireme_dialback trireme_ingress)

# The built-in sandbox image.
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)
set(pause "${CMAKE_CURRENT_BINARY_DIR}/pause-program")
add_custom_command(OUTPUT "${pause}.tar" DEPENDS pause/pause.c pause/write_image.py VERBATIM
  COMMAND "${CMAKE_CXX_COMPILER}" -x c -Os -static -s -Wl,--gc-sections -o "${pause}" "${CMAKE_CURRENT_SOURCE_DIR}/pause/pause.c"
  COMMAND "${Python3_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/pause/write_image.py" "${pause}" "${CMAKE_SYSTEM_PROCESSOR}" "${pause}.tar")
trireme_embed(trireme_node pause_image "${pause}.tar")

if(TARGET node_test)
  target_link_libraries(node_test PRIVATE trireme_test_support)
endif()
