# Tests that compare durations, and so need an otherwise idle machine. ctest reads this file after it has listed the gtest
# programs of src/, test/integration and test/e2e; CMake itself does not know their tests' names.
set_tests_properties(
  KubeletRootTest.CostsLittleMoreThanTheRuntimeAlone
  PROPERTIES RUN_SERIAL ON COST 1000)
