# What ctest runs, and against which binaries (docs/testing.md). tools/test sets the variables; a plain `ctest` in a
# build folder runs that folder's own unit tests and black-box suite.
#
# KEEL_TEST_MODE     quick, normal or long
# KEEL_PYTHON        the Python that has the distribution's pytest and redis modules
# KEEL_PEER_SERVER   a redis-server 7.0 to compare with; empty: no comparing
# KEEL_NEWEST_PEERS  a folder that tools/newest_peers filled; tests with a peer that is not there are skipped
# KEEL_ASAN_DIR      the build folder of the asan preset, whose programs are run as well; empty: none
# KEEL_TSAN_DIR      the same of the tsan preset, for what threads do
# KEEL_FUZZ_DIR      the same for the fuzz preset
set(KEEL_TEST_MODE normal CACHE STRING "how much ctest runs: quick, normal, long")
set(KEEL_PYTHON /usr/bin/python3 CACHE FILEPATH "the Python with pytest and redis")
set(KEEL_PEER_SERVER /usr/bin/redis-server CACHE FILEPATH "the redis-server 7.0 to compare with")
set(KEEL_NEWEST_PEERS "" CACHE PATH "folder of the newest Redis and Valkey")
set(KEEL_ASAN_DIR "" CACHE PATH "build folder of the asan preset")
set(KEEL_TSAN_DIR "" CACHE PATH "build folder of the tsan preset")
set(KEEL_FUZZ_DIR "" CACHE PATH "build folder of the fuzz preset")

add_test(NAME unit COMMAND keel_unit_tests)
set_tests_properties(unit PROPERTIES LABELS unit TIMEOUT 600)
# What works with keys, once more with the keys by slot, as in cluster mode (support/keys_with_slots.h).
add_test(NAME unit.slots COMMAND keel_unit_tests "compactor*,hash*,key sizes*,keyspace*,memory limit*,snapshot*,sort*,string*,zset*")
set_tests_properties(unit.slots PROPERTIES LABELS unit TIMEOUT 600 ENVIRONMENT "KEEL_TEST_SLOTS=1")
if(KEEL_ASAN_DIR)
  add_test(NAME asan.unit COMMAND ${KEEL_ASAN_DIR}/tests/keel_unit_tests)
  set_tests_properties(asan.unit PROPERTIES LABELS "unit;asan" TIMEOUT 900)
endif()
# A report does not end the program, whose exit status tells of it, nor does the fork of a program with threads.
# A child that slept before its exit would keep the lock of a killed server.
set(tsan_options "TSAN_OPTIONS=halt_on_error=0:die_after_fork=0:atexit_sleep_ms=0:second_deadlock_stack=1")
if(KEEL_TSAN_DIR)
  # Those with threads: where there is one, nothing can be found, and all of them take ten minutes and gigabytes.
  add_test(NAME tsan.unit COMMAND ${KEEL_TSAN_DIR}/tests/keel_unit_tests
           "background*,block*,child process*,cpu lists*,io threads*,keyspace*,line heap*,log:*,rewrite*,signals*,small heap*")
  set_tests_properties(tsan.unit PROPERTIES LABELS "unit;tsan" TIMEOUT 1800 ENVIRONMENT "${tsan_options}")
endif()

# Groups of simulated servers under faults (tests/sim).
set(sim_seeds 400)
if(KEEL_TEST_MODE STREQUAL "long")
  set(sim_seeds 20000)
endif()
math(EXPR voter_seeds "${sim_seeds} / 2")
add_test(NAME sim COMMAND keel_sim --seeds ${sim_seeds} --steps 2000)
add_test(NAME sim.voters COMMAND keel_sim --voters 3 --seeds ${voter_seeds} --steps 1500)
add_test(NAME sim.voters.disks COMMAND keel_sim --voters 3 --disks 1 --seeds ${voter_seeds} --steps 1500)
add_test(NAME sim.voters.five COMMAND keel_sim --voters 5 --seeds ${voter_seeds} --steps 1500)
add_test(NAME sim.sentinels COMMAND keel_sim --sentinels 3 --seeds ${voter_seeds} --steps 2000)
add_test(NAME sim.sentinels.voters COMMAND keel_sim --sentinels 3 --voters 3 --seeds ${voter_seeds} --steps 1500)
set(sim_tests sim sim.voters sim.voters.disks sim.voters.five sim.sentinels sim.sentinels.voters)
# A group that lacks one of its rules has to lose a confirmed write.
foreach(rule epochs-compared old-primary-cut own-record one-change recovering promise-on-disk only-keel)
  add_test(NAME sim.without.${rule} COMMAND keel_sim --voters 3 --seeds 20000 --steps 1500 --without ${rule})
  list(APPEND sim_tests sim.without.${rule})
endforeach()
foreach(rule own-record one-change)
  add_test(NAME sim.rule.${rule} COMMAND keel_sim --voters 3 --seeds ${voter_seeds} --rule ${rule})
  list(APPEND sim_tests sim.rule.${rule})
endforeach()
# Clusters: with all faults at any time, and with one at a time. One that lacks a rule has to fail.
math(EXPR single_seeds "${sim_seeds} / 8")
add_test(NAME sim.cluster COMMAND keel_cluster_sim --seeds ${sim_seeds})
add_test(NAME sim.cluster.nine COMMAND keel_cluster_sim --nodes 9 --seeds ${single_seeds})
add_test(NAME sim.cluster.single_faults COMMAND keel_cluster_sim --single 1 --steps 10 --seeds ${single_seeds})
list(APPEND sim_tests sim.cluster sim.cluster.nine sim.cluster.single_faults)
foreach(rule votes-on-disk whole-data pauses-forgiven steady-clock greater-epoch)
  add_test(NAME sim.cluster.without.${rule} COMMAND keel_cluster_sim --seeds 20000 --without ${rule})
  list(APPEND sim_tests sim.cluster.without.${rule})
endforeach()
set_tests_properties(${sim_tests} PROPERTIES LABELS sim TIMEOUT 7200)

# The black-box suite, one test per file, against one server program. Files whose facts are times run alone.
file(GLOB e2e_files CONFIGURE_DEPENDS e2e/test_*.py)
set(e2e_alone test_expiry_timing test_clients test_memory_kept test_startup)
# Files about how a process starts, or with programs that are not told of certificates: test_tls has its own.
set(e2e_plain test_bullmq test_client_features test_client_types test_clients test_cluster test_cluster_clients
              test_cluster_failover test_cluster_peers test_cluster_tools test_config test_config_sources
              test_process test_redis_cli_hints test_replication test_replication_data test_replication_links
              test_replication_peers test_startup
              test_sentinel test_sentinel_choice test_sentinel_failover test_unix_socket)
# Files about how clients are read and written: with I/O threads always, the others in the long form.
set(e2e_threads test_busy_scripts test_fair_turns test_limits test_many_at_once test_pubsub test_slow_readers test_tls
                test_unauthenticated)
function(add_e2e prefix server label)
  foreach(file ${e2e_files})
    get_filename_component(name ${file} NAME_WE)
    if(prefix STREQUAL "tls.e2e" AND name IN_LIST e2e_plain)
      continue()
    endif()
    if(prefix STREQUAL "threads.e2e" AND NOT name IN_LIST e2e_threads AND NOT KEEL_TEST_MODE STREQUAL "long")
      continue()
    endif()
    if(prefix STREQUAL "tsan.e2e" AND name IN_LIST e2e_alone)
      continue()
    endif()
    # Times and sizes say little of a program with sanitizers, and keep the other tests waiting.
    if(prefix STREQUAL "asan.e2e" AND name IN_LIST e2e_alone AND NOT KEEL_TEST_MODE STREQUAL "long")
      continue()
    endif()
    string(REGEX REPLACE "^test_" "" short ${name})
    add_test(NAME ${prefix}.${short}
             COMMAND ${KEEL_PYTHON} -m pytest -q -p no:cacheprovider --durations=3 -rfEs ${file}
             WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
    set(seconds 300)
    if(prefix STREQUAL "tsan.e2e" OR name STREQUAL "test_replication_peers")
      set(seconds 900)
    endif()
    set_tests_properties(${prefix}.${short} PROPERTIES LABELS "${label}" TIMEOUT ${seconds}
      ENVIRONMENT "KEEL_SERVER=${server};KEEL_PEER_SERVER=${KEEL_PEER_SERVER};PYTHONDONTWRITEBYTECODE=1;${ARGN}")
    # Clusters with the newest peers run in the long form only, where tools/test exports the variable.
    if(prefix STREQUAL "e2e" AND KEEL_NEWEST_PEERS AND NOT name MATCHES "^test_cluster_(peers|tools|clients)$")
      set_property(TEST ${prefix}.${short} APPEND PROPERTY ENVIRONMENT "KEEL_NEWEST_PEERS=${KEEL_NEWEST_PEERS}")
    endif()
    if(name IN_LIST e2e_alone)
      set_tests_properties(${prefix}.${short} PROPERTIES RUN_SERIAL ON)
    endif()
  endforeach()
endfunction()
if(TARGET keel-server)
  add_e2e(e2e $<TARGET_FILE:keel-server> e2e)
endif()
if(TARGET keel-server AND NOT KEEL_TEST_MODE STREQUAL "quick")
  add_e2e(threads.e2e $<TARGET_FILE:keel-server> e2e "KEEL_TEST_THREADS=4")
endif()
if(KEEL_ASAN_DIR AND EXISTS ${KEEL_ASAN_DIR}/keel-server)
  add_e2e(asan.e2e ${KEEL_ASAN_DIR}/keel-server "e2e;asan")
endif()
if(KEEL_TSAN_DIR AND EXISTS ${KEEL_TSAN_DIR}/keel-server)
  add_e2e(tsan.e2e ${KEEL_TSAN_DIR}/keel-server "e2e;tsan" "${tsan_options};KEEL_TEST_THREADS=4")
endif()
# kill -9 at random moments: nine times in e2e.append_log, here for long.
if(KEEL_TEST_MODE STREQUAL "long" AND TARGET keel-server)
  add_test(NAME crashes COMMAND ${KEEL_PYTHON} -m pytest -q -p no:cacheprovider test_append_log.py -k kill_at_any_moment
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(crashes PROPERTIES LABELS e2e TIMEOUT 3600
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_CRASHES=300;PYTHONDONTWRITEBYTECODE=1")
endif()
# Servers killed, stopped and cut off under confirmed writes: four times in e2e.voters, here a hundred times.
if(KEEL_TEST_MODE STREQUAL "long" AND TARGET keel-server)
  add_test(NAME voters COMMAND ${KEEL_PYTHON} -m pytest -q -p no:cacheprovider test_voters.py
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(voters PROPERTIES LABELS e2e TIMEOUT 3600
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_ROUNDS=100;PYTHONDONTWRITEBYTECODE=1")
endif()
# The same with Sentinels that find the new primary: once for each mix and fault in e2e.sentinel_failover.
if(KEEL_TEST_MODE STREQUAL "long" AND TARGET keel-server)
  add_test(NAME sentinels COMMAND ${KEEL_PYTHON} -m pytest -q -p no:cacheprovider test_sentinel_failover.py -k replaced
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(sentinels PROPERTIES LABELS e2e TIMEOUT 7200
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_PEER_SERVER=${KEEL_PEER_SERVER};KEEL_ROUNDS=10;PYTHONDONTWRITEBYTECODE=1")
endif()
# Primaries of a cluster fail, also while slots move: once for each fault in e2e.cluster_failover.
if(KEEL_TEST_MODE STREQUAL "long" AND TARGET keel-server)
  add_test(NAME clusters COMMAND ${KEEL_PYTHON} -m pytest -q -p no:cacheprovider test_cluster_failover.py -k "replaced or planned or move"
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(clusters PROPERTIES LABELS e2e TIMEOUT 7200
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_ROUNDS=10;PYTHONDONTWRITEBYTECODE=1")
endif()
if(KEEL_TEST_MODE STREQUAL "long" AND TARGET keel-server)
  add_e2e(tls.e2e $<TARGET_FILE:keel-server> "e2e;tls" "KEEL_TEST_TLS=1")
endif()
if(KEEL_TEST_MODE STREQUAL "long" AND KEEL_PEER_SERVER)
  add_e2e(peer.e2e ${KEEL_PEER_SERVER} "e2e;peer")   # the suite's facts are facts about redis-server, too
endif()

# Libraries that are too old are refused when CMake configures.
add_test(NAME package.old_libraries COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/packaging/old_libraries)
set_tests_properties(package.old_libraries PROPERTIES LABELS package TIMEOUT 120)

# Installed files, and in the long form the Debian package in a clean root.
if(TARGET keel-server AND CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT KEEL_SANITIZE)
  add_test(NAME package.installed COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/packaging/installed ${PROJECT_BINARY_DIR})
  set_tests_properties(package.installed PROPERTIES LABELS package TIMEOUT 120)
  if(KEEL_TEST_MODE STREQUAL "long")
    add_test(NAME package.debian COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/packaging/debian)
    set_tests_properties(package.debian PROPERTIES LABELS package TIMEOUT 1800 SKIP_RETURN_CODE 77)
  endif()
endif()

# The same commands to keel and to redis-server, every reply compared.
if(KEEL_PEER_SERVER AND EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/differential/run.py AND NOT KEEL_TEST_MODE STREQUAL "quick")
  set(differential ${KEEL_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/differential/run.py)
  # Every family in one stream: in CI always the same, in the long form a longer one.
  set(stream --replies 240000 --seed 14)
  set(newest_stream --replies 120000 --seed 13)
  if(KEEL_TEST_MODE STREQUAL "long")
    set(stream --replies 1200000)
    set(newest_stream ${stream})
  endif()
  add_test(NAME differential.self_test COMMAND ${differential} --peer ${KEEL_PEER_SERVER} --self-test)
  set_tests_properties(differential.self_test PROPERTIES LABELS differential TIMEOUT 300)
  if(TARGET keel-server)
    # A peer of a version that accepted.py knows nothing of fails nothing (77): the test is shown as skipped.
    function(add_differential name peer)
      add_test(NAME ${name} COMMAND ${differential} --peer ${peer} --server $<TARGET_FILE:keel-server> ${ARGN}
               --failures ${CMAKE_CURRENT_BINARY_DIR}/${name}_failures)
      set_tests_properties(${name} PROPERTIES LABELS differential TIMEOUT 3600 SKIP_RETURN_CODE 77)
    endfunction()
    add_differential(differential ${KEEL_PEER_SERVER} ${stream})
    if(KEEL_NEWEST_PEERS)
      add_differential(differential.newest_redis ${KEEL_NEWEST_PEERS}/redis8-server ${newest_stream})
      add_differential(differential.newest_valkey ${KEEL_NEWEST_PEERS}/valkey-server ${newest_stream})
    endif()
    if(EXISTS ${KEEL_NEWEST_PEERS}/redis88-server)
      add_differential(differential.redis_8_8 ${KEEL_NEWEST_PEERS}/redis88-server ${newest_stream})
    else()
      add_test(NAME differential.redis_8_8 COMMAND ${CMAKE_COMMAND} -E echo "Redis 8.8 is not installed (tools/newest_peers)")
      set_tests_properties(differential.redis_8_8 PROPERTIES LABELS differential SKIP_REGULAR_EXPRESSION "not installed")
    endif()
  endif()
endif()

# Data moves between keel and each peer by AOF, RDB and replication (tests/replay).
if(TARGET keel-server AND NOT KEEL_TEST_MODE STREQUAL "quick")
  file(GLOB replay_files CONFIGURE_DEPENDS replay/test_*.py)
  foreach(file ${replay_files})
    get_filename_component(name ${file} NAME_WE)
    string(REGEX REPLACE "^test_" "replay." name ${name})
    add_test(NAME ${name} COMMAND ${KEEL_PYTHON} -B -m pytest -q -p no:cacheprovider -rfEs ${file}
             WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/replay)
    set_tests_properties(${name} PROPERTIES LABELS replay TIMEOUT 3600
      ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_PEER_SERVER=${KEEL_PEER_SERVER};KEEL_NEWEST_PEERS=${KEEL_NEWEST_PEERS}")
    if(KEEL_TEST_MODE STREQUAL "long")
      set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT KEEL_ROUNDS=10)
    endif()
  endforeach()
endif()

# Log folders of ours loaded by redis-server, and the other way round.
if(KEEL_PEER_SERVER AND NOT KEEL_TEST_MODE STREQUAL "quick")
  set(log_rounds 4)
  if(KEEL_TEST_MODE STREQUAL "long")
    set(log_rounds 40)
  endif()
  add_test(NAME log_peer COMMAND ${KEEL_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/persistence/aof/peer_test.py
           --program $<TARGET_FILE:keel_log_files> --check $<TARGET_FILE:keel-check-aof> --peer ${KEEL_PEER_SERVER}
           --rounds ${log_rounds})
  set_tests_properties(log_peer PROPERTIES LABELS persistence TIMEOUT 900 ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")
endif()

# Format, linters and types of new code; instructions that a request takes, against a baseline.
if(NOT KEEL_TEST_MODE STREQUAL "quick")
  add_test(NAME check COMMAND ${PROJECT_SOURCE_DIR}/tools/check)
  set_tests_properties(check PROPERTIES LABELS check TIMEOUT 1800 SKIP_RETURN_CODE 77)
  add_test(NAME dead_code COMMAND ${KEEL_PYTHON} ${PROJECT_SOURCE_DIR}/tools/dead_code.py --compiler ${CMAKE_CXX_COMPILER})
  set_tests_properties(dead_code PROPERTIES LABELS check TIMEOUT 1800 PROCESSORS 2)
  if(TARGET keel-server AND CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT KEEL_SANITIZE)
    add_test(NAME gate COMMAND ${PROJECT_SOURCE_DIR}/tools/bench --gate --server $<TARGET_FILE:keel-server>)
    set_tests_properties(gate PROPERTIES LABELS bench TIMEOUT 1800 SKIP_RETURN_CODE 77 ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")
  endif()
endif()

# Each fuzz target for a while, from the committed corpus; what it finds new goes to the build folder.
if(KEEL_FUZZ_DIR)
  set(fuzz_seconds 15)
  if(KEEL_TEST_MODE STREQUAL "long")
    set(fuzz_seconds 300)
  endif()
  foreach(source ${fuzz_sources})
    get_filename_component(name ${source} NAME_WE)
    set(found ${KEEL_FUZZ_DIR}/corpus/${name})
    set(committed ${CMAKE_CURRENT_SOURCE_DIR}/fuzz/corpus/${name})
    file(MAKE_DIRECTORY ${found})
    if(NOT EXISTS ${committed})
      set(committed)
    endif()
    add_test(NAME fuzz.${name} COMMAND ${KEEL_FUZZ_DIR}/tests/${name} -max_total_time=${fuzz_seconds} -print_final_stats=1
             -verbosity=0 -timeout=10 -artifact_prefix=${KEEL_FUZZ_DIR}/${name}- ${found} ${committed})
    set_tests_properties(fuzz.${name} PROPERTIES LABELS fuzz TIMEOUT 600)
  endforeach()
endif()
