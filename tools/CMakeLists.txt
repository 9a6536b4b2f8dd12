# Programs for those who measure keel. Built only when asked for by name: tools/bench does.
add_executable(keel_bench_load EXCLUDE_FROM_ALL bench_load/load_main.cpp bench_load/latency_histogram.cpp)
add_executable(keel_bench_floor EXCLUDE_FROM_ALL bench_load/floor_main.cpp)
add_executable(keel_bench_closed_loop EXCLUDE_FROM_ALL bench_load/closed_loop_main.cpp bench_load/latency_histogram.cpp)
foreach(program keel_bench_load keel_bench_floor keel_bench_closed_loop)
  target_link_libraries(${program} PRIVATE keel_options)
endforeach()

add_library(keel_bench_slow_disk MODULE EXCLUDE_FROM_ALL bench_load/slow_disk.cpp)
target_link_libraries(keel_bench_slow_disk PRIVATE ${CMAKE_DL_LIBS})

# Generates commands.md, configuration.md and info.md in docs/reference. Built only when asked for by name.
add_executable(keel-reference EXCLUDE_FROM_ALL reference_main.cpp commands_page.cpp configuration_page.cpp metrics_page.cpp)
target_link_libraries(keel-reference PRIVATE ${KEEL_LEFT})

# Checks append-only logs, and cuts a bad end off; checks snapshots, and says what is in them.
set(check_rdb check_rdb/checker.cpp check_rdb/inventory.cpp)
add_executable(keel-check-aof check_aof/check_aof_main.cpp check_aof/checker.cpp check_aof/dry_run.cpp ${check_rdb})
add_executable(keel-check-rdb check_rdb/check_rdb_main.cpp ${check_rdb})
target_link_libraries(keel-check-aof PRIVATE ${KEEL_LEFT})  # which knows the commands
target_link_libraries(keel-check-rdb PRIVATE keel_persistence)

# Creates, inspects and rebalances clusters. It mostly waits for servers, so -O1 saves build time at no cost.
# An option of the target itself would come before the -O3 of keel_options and have no effect.
add_library(keel_tool_options INTERFACE)
target_compile_options(keel_tool_options INTERFACE -O1)
file(GLOB cluster_tool CONFIGURE_DEPENDS client/*.cpp cluster_tool/*.cpp)
add_executable(keel-cluster ${cluster_tool})
target_link_libraries(keel-cluster PRIVATE keel_protocol keel_options keel_tool_options OpenSSL::SSL)
keel_join_sources(keel-cluster)

# Continuous backup and point-in-time restore. It is optional, so that the server can be built without these libraries.
pkg_check_modules(BACKUP_LIBRARIES IMPORTED_TARGET GLOBAL libcurl libzstd>=1.4.0 pugixml)
if(BACKUP_LIBRARIES_FOUND)
  add_library(keel_backup_options INTERFACE)
  target_compile_options(keel_backup_options INTERFACE $<$<CONFIG:Release>:-O2>)
  file(GLOB_RECURSE backup CONFIGURE_DEPENDS backup/*.cpp client/*.cpp)
  list(FILTER backup EXCLUDE REGEX "_main\\.cpp$")
  add_library(keel_backup STATIC ${backup} cluster_tool/slots.cpp cluster_tool/view.cpp)
  target_link_libraries(keel_backup PUBLIC keel_cluster keel_options OpenSSL::SSL PRIVATE keel_backup_options PkgConfig::BACKUP_LIBRARIES)
  keel_join_sources(keel_backup)
  add_executable(keel-backup backup/backup_main.cpp)
  target_link_libraries(keel-backup PRIVATE keel_backup keel_options keel_backup_options)
else()
  message(STATUS "keel-backup is not built: it needs libcurl, libzstd and pugixml")
endif()

# The connector of backing stores. It is optional for the same reason.
pkg_check_modules(STORE_LIBRARIES IMPORTED_TARGET libpq>=14 sqlite3)
if(STORE_LIBRARIES_FOUND)
  file(GLOB store CONFIGURE_DEPENDS store/*.cpp client/*.cpp)
  add_executable(keel-store ${store})
  target_link_libraries(keel-store PRIVATE keel_protocol keel_options keel_tool_options OpenSSL::SSL PkgConfig::STORE_LIBRARIES)
  keel_join_sources(keel-store)
else()
  message(STATUS "keel-store is not built: it needs libpq 14 or later and SQLite")
endif()
