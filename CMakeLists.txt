cmake_minimum_required(VERSION 3.25...4.4)
project(trireme LANGUAGES CXX)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_SOURCE_DIR}/cmake")
include(TriremeBuild)
include(TriremeGrpc)

# One folder, one module, in the order of their dependencies;
# tools/check_layers.py enforces what each may include.
foreach(module base linux net api cel store client health dialback apiserver controllers scheduler kubelet proxy policy overlay dns ingress addons kubecfg simulator process config host pki join backup offsite copier explain history controlplane console node settings recovery diagnosis setup upgrade machine operations takeover cluster cmd)
  if(EXISTS "${CMAKE_SOURCE_DIR}/src/${module}/CMakeLists.txt")
    add_subdirectory(src/${module})
  endif()
endforeach()

if(TRIREME_TESTS)
  foreach(suite support integration e2e scripts released console manual readme packages booted memory costs security differential clients takeover cloud drill robustness bench fuzz)
    if(EXISTS "${CMAKE_SOURCE_DIR}/test/${suite}/CMakeLists.txt")
      add_subdirectory(test/${suite})
    endif()
  endforeach()
endif()
