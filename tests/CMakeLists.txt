# Unit tests: every *_test.cpp below tests/ goes into one Catch2 program.
#
# Debian 12 has Catch2 2; where only version 3 is to be had, support/catch3 gives it the old header's name.
find_package(Catch2 REQUIRED)
file(GLOB_RECURSE unit_sources CONFIGURE_DEPENDS *_test.cpp support/*.cpp)
set(tool_sources reference/commands_page.cpp reference/configuration_page.cpp reference/metrics_page.cpp check_aof/checker.cpp
                 cluster_tool/layout.cpp cluster_tool/options.cpp cluster_tool/plan_file.cpp cluster_tool/planner.cpp
                 cluster_tool/watch_policy.cpp)
set(tool_libraries keel_client keel_rdb_checker)
if(TARGET keel_backup)
  list(PREPEND tool_libraries keel_backup)
else()
  list(FILTER unit_sources EXCLUDE REGEX "/tests/tools/backup/")
endif()
if(TARGET keel_store)
  list(PREPEND tool_libraries keel_store)
else()
  list(FILTER unit_sources EXCLUDE REGEX "/tests/tools/store/")
endif()
list(TRANSFORM tool_sources PREPEND ${PROJECT_SOURCE_DIR}/tools/)
add_executable(keel_unit_tests unit_main.cpp sim/model_data.cpp ${unit_sources} ${tool_sources})
target_link_libraries(keel_unit_tests PRIVATE ${tool_libraries} ${KEEL_LEFT})
if(Catch2_VERSION VERSION_LESS 3)
  target_link_libraries(keel_unit_tests PRIVATE Catch2::Catch2)
else()
  target_include_directories(keel_unit_tests PRIVATE support/catch3)
  target_link_libraries(keel_unit_tests PRIVATE Catch2::Catch2WithMain)
endif()
set_source_files_properties(support/source_path.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
                            COMPILE_DEFINITIONS KEEL_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
set_target_properties(keel_unit_tests PROPERTIES INTERPROCEDURAL_OPTIMIZATION OFF)
target_link_libraries(keel_unit_tests PRIVATE keel_unoptimized)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  target_compile_options(keel_unit_tests PRIVATE -Wno-stringop-overflow -Wno-maybe-uninitialized -Wno-array-bounds)  # GCC bug 105651, too
endif()
keel_join_sources(keel_unit_tests)
# At -O0 these would run for about ten minutes, and for much longer with sanitizers.
keel_set_optimization(keel_unit_tests -O1 tests tests_sim tests_server tests_protocol_base tests_persistence_aof tools_cluster_tool
                      tests_datatypes_encodings tests_datatypes_keyspace tests_datatypes_zset tests_datatypes_string)
# The linker keeps the first copy of an inline function. Link options precede the objects, so this selects the product's
# optimized copies instead of the tests' unoptimized ones, with which some tests take four times as long.
if(KEEL_SANITIZE)
  set(product protocol datatypes persistence replication sentinel cluster server)
  list(TRANSFORM product REPLACE ".+" "$<TARGET_FILE:keel_\\0>")
  target_link_options(keel_unit_tests PRIVATE LINKER:--whole-archive ${product} LINKER:--no-whole-archive)
endif()
# Catch2 itself, which nobody debugs: it takes long enough as it is.
set_source_files_properties(unit_main.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON COMPILE_OPTIONS -g0)

# Fuzz targets: one program for each fuzz/*_fuzz.cpp.
file(GLOB fuzz_sources CONFIGURE_DEPENDS fuzz/*_fuzz.cpp)
if(NOT TARGET keel_backup)
  list(FILTER fuzz_sources EXCLUDE REGEX "/backup_[^/]*$")
endif()
if(KEEL_FUZZ)
  add_custom_target(keel_fuzz_targets)
  foreach(source ${fuzz_sources})
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} EXCLUDE_FROM_ALL ${source})
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    target_link_libraries(${name} PRIVATE ${KEEL_LEFT} keel_unoptimized)
    if(name MATCHES "^backup_")
      target_link_libraries(${name} PRIVATE keel_backup)
    endif()
    add_dependencies(keel_fuzz_targets ${name})
  endforeach()
  target_sources(aof_fuzz PRIVATE support/fake_disk.cpp)
  target_sources(aof_encryption_fuzz PRIVATE support/fake_disk.cpp)
  target_sources(replica_link_fuzz PRIVATE sim/model_data.cpp)
  target_sources(voter_group_fuzz PRIVATE sim/model_data.cpp)
endif()

# Writes and reads log folders with the server's own code, for tests against redis-server's.
add_executable(keel_log_files programs/log_files_main.cpp)
target_link_libraries(keel_log_files PRIVATE keel_persistence keel_unoptimized)

# Microbenchmarks: bench/<name>_bench.cpp is the program <name>_bench, built only when asked for by name.
file(GLOB bench_sources CONFIGURE_DEPENDS bench/*_bench.cpp)
foreach(source ${bench_sources})
  get_filename_component(name ${source} NAME_WE)
  add_executable(${name} EXCLUDE_FROM_ALL ${source})
  target_link_libraries(${name} PRIVATE ${KEEL_LEFT})
endforeach()
if(TARGET table_bench)
  target_link_libraries(table_bench PRIVATE absl::flat_hash_set)  # to compare with
endif()

include(ctest_list.cmake)

# The replication simulator: tests/sim/group.h.
file(GLOB sim_sources CONFIGURE_DEPENDS sim/*.cpp)
file(GLOB cluster_sim_sources CONFIGURE_DEPENDS sim/cluster_*.cpp)
list(REMOVE_ITEM sim_sources ${cluster_sim_sources})
add_executable(keel_sim ${sim_sources})
target_link_libraries(keel_sim PRIVATE keel_sentinel)
keel_join_sources(keel_sim)

# That of clusters: tests/sim/cluster_world.h.
add_executable(keel_cluster_sim ${cluster_sim_sources})
target_link_libraries(keel_cluster_sim PRIVATE keel_cluster)
keel_join_sources(keel_cluster_sim)

# That of large clusters: tests/sim/scale/cluster_scale.h.
add_executable(keel_cluster_scale sim/scale/cluster_scale.cpp sim/scale/main.cpp)
target_link_libraries(keel_cluster_scale PRIVATE keel_cluster)
keel_join_sources(keel_cluster_scale)

# That of active-active sites: tests/sim/sites/world.h.
file(GLOB sites_sim_sources CONFIGURE_DEPENDS sim/sites/*.cpp)
add_executable(keel_sites_sim ${sites_sim_sources})
target_link_libraries(keel_sites_sim PRIVATE keel_replication)
keel_join_sources(keel_sites_sim)
