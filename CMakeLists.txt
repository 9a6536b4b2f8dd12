cmake_minimum_required(VERSION 4.4)
project(keel VERSION 0.3.0 LANGUAGES CXX)

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "keel needs GCC 16 or later, and ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and a scanned source cannot be in a unity file
set(KEEL_SANITIZE "" CACHE STRING "sanitizers to build with, e.g. address,undefined")
set(KEEL_SANITIZE_LEVEL -O1 CACHE STRING "optimization level of a build with sanitizers")
option(KEEL_LTO "link-time optimisation in release builds: as many instructions a request, and a longer build" OFF)
option(KEEL_UNITY "compile each folder's sources as one file" ON)
option(KEEL_FUZZ "build the fuzz targets (clang only)" OFF)
option(KEEL_FUZZ_COVERAGE "instrument for coverage, which fuzzing needs and replaying a corpus does not" ON)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
# GCC collects no garbage below 1 GB. It then compiles faster, and generates the same code.
set(KEEL_GCC_HEAP --param=ggc-min-heapsize=1000000)
find_program(CCACHE ccache)
if(CCACHE)
  # Paths are hashed relative to the clone, so that all clones share one cache. tools/lib.sh reads the hit rate from the log.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1
      CCACHE_IGNOREOPTIONS=${KEEL_GCC_HEAP} CCACHE_STATSLOG=${PROJECT_BINARY_DIR}/ccache.log ${CCACHE})
endif()

find_package(Boost 1.81 CONFIG REQUIRED)
find_package(Threads REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(URING REQUIRED IMPORTED_TARGET liburing>=2.2)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd>=1.4.0)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash>=0.8.0)
find_package(absl REQUIRED)
find_library(LZF lzf REQUIRED)
find_library(RE2 re2 REQUIRED)
find_library(STEMMER stemmer REQUIRED)
find_library(UTF8PROC utf8proc REQUIRED)
# Lua 5.1 built as C++: its errors are exceptions, which end our frames in order. It is linked statically, so that the
# linker can redirect some of its internal calls to server/script (see lua_internals.h).
pkg_check_modules(LUA REQUIRED lua5.1-c++)
find_library(LUA_ARCHIVE liblua5.1-c++.a REQUIRED)
pkg_check_modules(JEMALLOC IMPORTED_TARGET jemalloc)

# What every target of ours is compiled with.
add_library(keel_options INTERFACE)
target_include_directories(keel_options INTERFACE ${PROJECT_SOURCE_DIR})
target_compile_options(keel_options INTERFACE -Wall -Wextra -Wpedantic -Wconversion -fno-omit-frame-pointer)
# Unity files include their sources by absolute path, which __FILE__ would otherwise put into every object file.
target_compile_options(keel_options INTERFACE -ffile-prefix-map=${PROJECT_SOURCE_DIR}/=)
if(CMAKE_BUILD_TYPE STREQUAL "Debug" AND NOT KEEL_SANITIZE)
  target_compile_options(keel_options INTERFACE -g)
elseif(KEEL_SANITIZE OR NOT CMAKE_BUILD_TYPE STREQUAL "Release")
  # Functions and lines, for reports and profiles: a quarter of the time to build less than with all of it.
  target_compile_options(keel_options INTERFACE -g1)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC warns of every coroutine frame that holds a local type, unless its source is the main file: never in a unity build.
  target_compile_options(keel_options INTERFACE -Wno-subobject-linkage)
  target_compile_options(keel_options INTERFACE ${KEEL_GCC_HEAP})
endif()
# The Abseil of Debian 12 includes <ciso646>, which has a #warning.
target_compile_options(keel_options INTERFACE -Wno-cpp)
target_compile_definitions(keel_options INTERFACE XXH_INLINE_ALL)
# Code of others: their warnings are not ours to fix.
get_target_property(KEEL_ABSL_DIRS absl::btree INTERFACE_INCLUDE_DIRECTORIES)
target_link_libraries(keel_options INTERFACE keel_fmt_and_spdlog Threads::Threads PkgConfig::XXHASH absl::btree)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  target_compile_options(keel_options INTERFACE -march=x86-64-v2 -mtune=generic)
else()
  target_compile_options(keel_options INTERFACE -fsigned-char)  # as on x86-64, so that all nodes compute the same results
endif()
if(KEEL_FUZZ AND KEEL_FUZZ_COVERAGE)
  target_compile_options(keel_options INTERFACE -fsanitize=fuzzer-no-link)
endif()
if(KEEL_SANITIZE)
  target_compile_options(keel_options INTERFACE -fsanitize=${KEEL_SANITIZE} -fno-sanitize-recover=all ${KEEL_SANITIZE_LEVEL})
  target_link_options(keel_options INTERFACE -fsanitize=${KEEL_SANITIZE})
  target_compile_definitions(keel_options INTERFACE KEEL_SANITIZED)
elseif(JEMALLOC_FOUND)
  target_link_libraries(keel_options INTERFACE PkgConfig::JEMALLOC)
  target_compile_definitions(keel_options INTERFACE KEEL_JEMALLOC)
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  target_compile_options(keel_options INTERFACE -O3)
  include(CheckIPOSupported)
  check_ipo_supported(RESULT KEEL_IPO OUTPUT KEEL_IPO_WHY LANGUAGES CXX)
  if(KEEL_LTO)
    set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ${KEEL_IPO})
  endif()
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Debug")
  target_compile_definitions(keel_options INTERFACE KEEL_DEBUG)
endif()

# Levels for code that need not be fast, to save build time. A target links them after keel_options, because an option of the
# target itself would come before the -O3 or -O1 of keel_options and have no effect.
add_library(keel_unoptimized INTERFACE)
if(NOT (KEEL_FUZZ AND KEEL_FUZZ_COVERAGE))  # a fuzzer tries half as many inputs at -O0
  target_compile_options(keel_unoptimized INTERFACE -O0)
endif()
add_library(keel_unoptimized_if_sanitized INTERFACE)
if(KEEL_SANITIZE)
  target_link_libraries(keel_unoptimized_if_sanitized INTERFACE keel_unoptimized)
endif()

# fmt and spdlog, compiled into the programs from their headers. Nothing links to the distribution's libraries, whose targets
# say what the headers need.
function(keel_use_headers target scope library)
  target_include_directories(${target} SYSTEM ${scope} $<TARGET_PROPERTY:${library},INTERFACE_INCLUDE_DIRECTORIES>)
  target_compile_definitions(${target} ${scope} $<TARGET_PROPERTY:${library},INTERFACE_COMPILE_DEFINITIONS>)
endfunction()
add_library(keel_fmt_and_spdlog STATIC protocol/base/fmt_and_spdlog.cpp)
target_compile_options(keel_fmt_and_spdlog PRIVATE $<TARGET_PROPERTY:keel_options,INTERFACE_COMPILE_OPTIONS>)
keel_use_headers(keel_fmt_and_spdlog PUBLIC fmt::fmt)
keel_use_headers(keel_fmt_and_spdlog PRIVATE spdlog::spdlog)

# What is built: looked at with every build, so that a commit needs no new configuring.
set(KEEL_BUILD_FACTS ${PROJECT_BINARY_DIR}/build_facts.cpp)
add_custom_target(keel_build_facts BYPRODUCTS ${KEEL_BUILD_FACTS}
  COMMAND ${CMAKE_COMMAND} -D SOURCE=${PROJECT_SOURCE_DIR} -D OUT=${KEEL_BUILD_FACTS}
          -D "TOOLS=${CMAKE_CXX_COMPILER_ID}-${CMAKE_CXX_COMPILER_VERSION}-${CMAKE_BUILD_TYPE}-${KEEL_SANITIZE}"
          -P ${PROJECT_SOURCE_DIR}/tools/build_facts.cmake
  VERBATIM)

set(KEEL_DASHBOARD_SOURCE ${PROJECT_BINARY_DIR}/dashboard_files.cpp)
file(GLOB KEEL_DASHBOARD_FILES CONFIGURE_DEPENDS
  server/http/dashboard/*.html server/http/dashboard/*.js server/http/dashboard/*.css server/http/dashboard/*.svg)
add_custom_command(OUTPUT ${KEEL_DASHBOARD_SOURCE}
  COMMAND ${CMAKE_COMMAND} "-DFILES=${KEEL_DASHBOARD_FILES}" -D OUT=${KEEL_DASHBOARD_SOURCE}
          -P ${PROJECT_SOURCE_DIR}/tools/embed_files.cmake
  DEPENDS ${KEEL_DASHBOARD_FILES} tools/embed_files.cmake
  VERBATIM)

# Compiles the sources of each folder as one file, so that headers are read once for a folder and not once for a source.
# Directories on one line here share such a file, because each file costs several seconds for the same headers and templates.
# The limits: the compiler should need at most 2 GB for a file, and joining the core data types makes GCC inline less in them.
set(KEEL_JOINED_FOLDERS
  "protocol/base protocol/resp"
  "datatypes datatypes/core datatypes/encodings datatypes/keyspace datatypes/command"
  "datatypes/generic datatypes/set"
  "datatypes/hash datatypes/list"
  "datatypes/extension datatypes/digest datatypes/cold datatypes/array datatypes/json datatypes/json/commands datatypes/json/path datatypes/bloom datatypes/cuckoo datatypes/count_min datatypes/top_k datatypes/tdigest"
  "datatypes/timeseries datatypes/timeseries/rdb datatypes/timeseries/rules datatypes/timeseries/query datatypes/timeseries/aggregation"
  "datatypes/search datatypes/search/commands datatypes/search/replies datatypes/search/migration datatypes/search/distributed datatypes/search/suggestions datatypes/search/parsing"
  "datatypes/search/index datatypes/search/text datatypes/search/versions datatypes/vector_set datatypes/hnsw"
  "datatypes/search/execution datatypes/search/aggregation datatypes/search/expression"
  "persistence persistence/rdb persistence/forkless persistence/aof persistence/encryption persistence/tier"
  "replication replication/sites replication/verify"
  "cluster cluster/atomic cluster/fanout"
  "server/cluster server/sentinel server/fanout server/search server/otlp"
  "server server/replication server/storage"
  "server/commands server/info server/http"
  "server/request server/memory server/metrics server/observers server/debug"
  "server/net server/clients server/acl server/audit server/core server/process server/session server/script"
  "server/tier server/stores server/namespaces server/sites server/relay"
  "tests tests/support tests/tools/reference tests/replication tests/sentinel tests/persistence tests/persistence/rdb tests/persistence/forkless tests/persistence/tier"
  "tests/persistence/aof tests/persistence/encryption"
  "tests/protocol/base tests/protocol/resp"
  "tests/datatypes/bloom tests/datatypes/cuckoo"
  "tests/datatypes/hnsw tests/datatypes/vector_set"
  "tests/datatypes/search tests/datatypes/search/index tests/datatypes/search/execution tests/datatypes/search/commands"
  "tests/datatypes/search/text tests/datatypes/search/parsing tests/datatypes/search/versions"
  "tests/datatypes/search/expression tests/datatypes/search/aggregation tests/datatypes/search/distributed"
  "tests/datatypes/count_min tests/datatypes/top_k tests/datatypes/tdigest"
  "tests/datatypes/command tests/datatypes/generic"
  "tests/server tests/server/acl tests/server/clients tests/server/core tests/server/net tests/server/process tests/server/relay tests/server/script tests/server/storage tests/server/tier tests/server/stores"
  "tests/server/commands tests/server/debug tests/server/http tests/server/info tests/server/memory tests/server/metrics tests/server/observers tests/server/request tests/server/session"
  "tests/tools/cluster_tool tests/tools/client"
  "tools/reference tools/check_aof")
function(keel_join_sources target)
  if(NOT KEEL_UNITY)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  get_target_property(sources ${target} SOURCES)
  foreach(source ${sources})
    get_filename_component(folder ${source} ABSOLUTE)
    get_filename_component(folder ${folder} DIRECTORY)
    file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR} ${folder})
    foreach(joined ${KEEL_JOINED_FOLDERS})
      if(" ${joined} " MATCHES " ${folder} ")
        string(REGEX REPLACE " .*" "" folder "${joined}")
      endif()
    endforeach()
    string(REPLACE "/" "_" group "${folder}")
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP "${group}")
  endforeach()
endfunction()

# Sets the level of some unity files of a target. A source with options of its own would leave its unity file.
function(keel_set_optimization target level)
  foreach(group ${ARGN})
    set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${target}.dir/Unity/unity_${group}_cxx.cxx
                                PROPERTIES COMPILE_OPTIONS ${level})
  endforeach()
endfunction()

# The houses' folders, in their order: each links only to folders on its left (docs/internals/architecture.md).
set(KEEL_LEFT keel_options)
foreach(folder protocol conf datatypes persistence replication sentinel cluster server)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${folder}/*.cpp)
  list(FILTER sources EXCLUDE REGEX "(_main|/fmt_and_spdlog)\\.cpp$")
  if(sources)
    add_library(keel_${folder} STATIC ${sources})
    keel_join_sources(keel_${folder})
    target_link_libraries(keel_${folder} PUBLIC ${KEEL_LEFT})
    if(folder MATCHES "^(protocol|datatypes)$" AND CMAKE_BUILD_TYPE STREQUAL "Release" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
      # GCC inlines less the more a file has, and these have many short functions: 4 % fewer instructions a request.
      # It then takes copy_short() of 20 digits for one of 32.
      target_compile_options(keel_${folder} PRIVATE "SHELL:--param inline-unit-growth=100" -Wno-array-bounds -Wno-stringop-overread)
    endif()
    if(folder STREQUAL "protocol")
      keel_use_headers(keel_protocol PRIVATE spdlog::spdlog)
    endif()
    if(folder STREQUAL "conf")
      target_link_libraries(keel_conf PRIVATE keel_unoptimized_if_sanitized)
    endif()
    if(folder STREQUAL "datatypes")
      # GCC sees an uninitialized read in a constructor of Boost.JSON that nothing calls.
      set_source_files_properties(datatypes/json/parser.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON COMPILE_OPTIONS -Wno-uninitialized)
      # Boost.Geometry is slow to compile.
      if(KEEL_SANITIZE)
        keel_set_optimization(keel_datatypes -O0 datatypes_search_geometry)
      else()
        keel_set_optimization(keel_datatypes -O1 datatypes_search_geometry)
      endif()
      # A fused multiply-add rounds once instead of twice, so replicas on AArch64 would store other values than on x86-64.
      target_compile_options(keel_datatypes PRIVATE -ffp-contract=off)
      target_link_libraries(keel_datatypes PUBLIC ${LZF})
      target_link_libraries(keel_datatypes INTERFACE $<LINK_ONLY:absl::time>)
      target_link_libraries(keel_datatypes PRIVATE ${RE2} ${STEMMER} ${UTF8PROC})
    endif()
    if(folder STREQUAL "persistence")
      if(KEEL_SANITIZE MATCHES "thread")
        target_compile_definitions(keel_persistence PRIVATE KEEL_THREAD_SANITIZED)
      endif()
      target_link_libraries(keel_persistence PRIVATE OpenSSL::Crypto PkgConfig::ZSTD PkgConfig::URING)
    endif()
    if(folder STREQUAL "replication")
      target_link_libraries(keel_replication PRIVATE PkgConfig::ZSTD)
    endif()
    if(folder STREQUAL "server")
      target_link_libraries(keel_server PUBLIC OpenSSL::SSL PkgConfig::URING)
      target_include_directories(keel_server SYSTEM PUBLIC ${LUA_INCLUDE_DIRS})
      target_link_libraries(keel_server PUBLIC ${LUA_ARCHIVE} ${CMAKE_DL_LIBS} m)
      foreach(function _Z12luaS_newlstrP9lua_StatePKcm _Z13luaM_realloc_P9lua_StatePvmm _Z9luaC_stepP9lua_State
                       _Z11luaC_fullgcP9lua_State)
        target_link_options(keel_server INTERFACE LINKER:--wrap=${function})
      endforeach()
      if(KEEL_SANITIZE MATCHES "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
        target_compile_options(keel_server PRIVATE -Wno-tsan)  # fences of Asio's, which also locks
      endif()
      # Beast is slow to compile and not on the request path. Alone, it need not be recompiled when server.h changes.
      # The build type None keeps its flags: tools/dead_code.py needs a build without inlining.
      set_source_files_properties(server/http/http_server_io.cpp server/otlp/http_client_io.cpp
                                  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON COMPILE_OPTIONS $<$<NOT:$<CONFIG:None>>:-O1>)
      if(KEEL_SANITIZE)
        keel_set_optimization(keel_server -O0 server_commands)  # administration
        set_source_files_properties(server/http/http_server_io.cpp server/otlp/http_client_io.cpp PROPERTIES COMPILE_OPTIONS -O0)
      endif()
      target_sources(keel_server PRIVATE ${KEEL_BUILD_FACTS} ${KEEL_DASHBOARD_SOURCE})
      add_dependencies(keel_server keel_build_facts)
    endif()
    set(KEEL_LEFT keel_${folder})
  endif()
endforeach()

# Code that takes little of a request's time is optimized less, which shortens the build.
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT KEEL_SANITIZE)
  keel_set_optimization(keel_conf -O1 conf)
  keel_set_optimization(keel_datatypes -O2 datatypes_search)
  keel_set_optimization(keel_replication -O2 replication)
  keel_set_optimization(keel_sentinel -O1 sentinel)
  keel_set_optimization(keel_cluster -O2 cluster)
  keel_set_optimization(keel_server -O2 server server_commands server_cluster server_tier)
endif()

if(EXISTS ${PROJECT_SOURCE_DIR}/server/server_main.cpp)
  add_executable(keel-server server/server_main.cpp)
  target_link_libraries(keel-server PRIVATE ${KEEL_LEFT} ${CMAKE_DL_LIBS})
  set_target_properties(keel-server PROPERTIES ENABLE_EXPORTS ON)
  add_custom_command(TARGET keel-server POST_BUILD COMMAND ${CMAKE_COMMAND} -E create_symlink keel-server keel-sentinel)
endif()

enable_testing()
add_subdirectory(tools)
add_subdirectory(tests)
add_subdirectory(packaging)
