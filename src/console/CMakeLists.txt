trireme_module(console SMALL DEPS trireme_controlplane trireme_explain trireme_history)
if(TARGET console_test)
  target_link_libraries(console_test PRIVATE trireme_test_support)
endif()

# Runs at every build, so that a build without npm is made up for. It leaves a bundle alone that is up to date.
set(bundle "${CMAKE_CURRENT_BINARY_DIR}/bundle")
add_custom_target(console_bundle BYPRODUCTS "${bundle}" VERBATIM COMMAND "${CMAKE_SOURCE_DIR}/tools/build_console.sh" "${bundle}")
trireme_embed(trireme_console console_bundle "${bundle}")
add_dependencies(trireme_console console_bundle)
