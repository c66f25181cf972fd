# CRI's api.proto comes from the Debian package golang-github-kubernetes-cri-api-dev (installed, or unpacked for the
# build); its Go-only gogo options are dropped, and the lite runtime keeps the executable small. Mount gets
# the field image_sub_path, which is newer than that package.
find_file(CRI_PROTO api.proto NO_DEFAULT_PATH REQUIRED
  PATHS "${CMAKE_SOURCE_DIR}/build/upstream/usr/share/gocode/src/k8s.io/cri-api/pkg/apis/runtime/v1"
        "/usr/share/gocode/src/k8s.io/cri-api/pkg/apis/runtime/v1")

set(proto_dir "${CMAKE_CURRENT_BINARY_DIR}/proto")
file(MAKE_DIRECTORY "${proto_dir}")
add_custom_command(
  OUTPUT "${proto_dir}/cri.proto"
  COMMAND sed -e "/gogo/d" -e "s/^package runtime.v1;/&\\noption optimize_for = LITE_RUNTIME;/"
          -e "/string image_sub_path = 10/d" -e "s/ImageSpec image = 9;/&\\nstring image_sub_path = 10;/" "${CRI_PROTO}"
          > "${proto_dir}/cri.proto"
  DEPENDS "${CRI_PROTO}" VERBATIM)
foreach(own cri/containerd_events.proto probes/health.proto plugins/registration.proto csi/csi.proto
            resources/device_plugin.proto resources/pod_resources.proto resources/dra.proto)
  get_filename_component(file "${own}" NAME)
  add_custom_command(
    OUTPUT "${proto_dir}/${file}"
    COMMAND ${CMAKE_COMMAND} -E copy "${CMAKE_CURRENT_SOURCE_DIR}/${own}" "${proto_dir}"
    DEPENDS "${own}")
endforeach()

trireme_grpc_library(trireme_cri_proto "${proto_dir}" cri containerd_events health)
trireme_grpc_library(trireme_plugin_proto "${proto_dir}" registration csi device_plugin pod_resources dra)
find_package(ZLIB REQUIRED)

# Older runtimes read fields that newer ones no longer do.
set_source_files_properties(cri/grpc_convert.cc cri/grpc_convert_test.cc PROPERTIES
                            COMPILE_OPTIONS -Wno-deprecated-declarations)
trireme_module(kubelet SMALL DEPS trireme_client trireme_linux trireme_net trireme_api trireme_base
               PRIVATE_DEPS trireme_cri_proto trireme_plugin_proto ZLIB::ZLIB)
if(TARGET kubelet_test)
  # Volumes are looked up on the real API server.
  target_link_libraries(kubelet_test PRIVATE trireme_apiserver trireme_store trireme_test_support)
endif()
