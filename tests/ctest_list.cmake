# What ctest runs, and against which binaries (docs/testing.md). tools/test sets the variables; a plain `ctest` in a
# build folder runs that folder's own unit tests and black-box suite.
#
# KEEL_TEST_MODE     quick, normal, extended or long; each includes the one before.
#                    sanitizers is normal with KEEL_SANITIZED_DIR
# KEEL_TEST_AREA     an area of areas.txt, to which the unit tests are restricted; empty: all
# KEEL_PYTHON        the Python that has the distribution's pytest and redis modules
# KEEL_PEER_SERVER   a redis-server 7.0 to compare with; empty: no comparing
# KEEL_NEWEST_PEERS  a folder that tools/newest_peers filled; tests with a peer that is not there are skipped
# KEEL_SANITIZED_DIR the build folder of the sanitizers preset, for the black-box files of stage 1 and the fuzz corpora
# KEEL_ASAN_DIR      the build folder of the asan preset, whose programs are run as well; empty: none
# KEEL_TSAN_DIR      the same of the tsan preset, for what threads do
# KEEL_FUZZ_DIR      the same for the coverage preset
set(KEEL_TEST_MODE normal CACHE STRING "how much ctest runs: quick, normal, extended, sanitizers, long")
set(KEEL_TEST_AREA "" CACHE STRING "the area to which the unit tests are restricted")
set(KEEL_PYTHON /usr/bin/python3 CACHE FILEPATH "the Python with pytest and redis")
set(KEEL_PEER_SERVER /usr/bin/redis-server CACHE FILEPATH "the redis-server 7.0 to compare with")
set(KEEL_NEWEST_PEERS "" CACHE PATH "folder of the newest Redis and Valkey")
set(KEEL_SANITIZED_DIR "" CACHE PATH "build folder of the sanitizers preset")
set(KEEL_ASAN_DIR "" CACHE PATH "build folder of the asan preset")
set(KEEL_TSAN_DIR "" CACHE PATH "build folder of the tsan preset")
set(KEEL_FUZZ_DIR "" CACHE PATH "build folder of the coverage preset")

include(ctest_entries.cmake)

string(COMPARE EQUAL ${KEEL_TEST_MODE} long long)
if(long OR KEEL_TEST_MODE STREQUAL "extended")
  set(extended ON)
endif()
set(pytest ${KEEL_PYTHON} -B -m pytest -q -p no:cacheprovider -rfEs)

# tools/test gives ctest four job slots per core. A test that mostly waits takes one, and a test that keeps a core busy takes three.
set(core_slots 3)
# A test that only computes. It runs at a low priority, so that it does not delay the servers of other tests.
function(add_cpu_test name)
  add_entry(${name} nice ${ARGN})
  set_tests_properties(${name} PROPERTIES PROCESSORS ${core_slots})
endfunction()

set(unit_seed 1)
if(long)
  set(unit_seed @SEED@)
endif()
set(unit_options --rng-seed ${unit_seed} --min-duration 2)
select_unit_tests(unit_selection "${KEEL_TEST_AREA}")
add_cpu_test(unit $<TARGET_FILE:keel_unit_tests> ${unit_options} ${unit_selection})
set_tests_properties(unit PROPERTIES LABELS unit TIMEOUT 1800)
# What works with keys, once more with the keys by slot, as in cluster mode (support/keys_with_slots.h).
add_cpu_test(unit.slots $<TARGET_FILE:keel_unit_tests> ${unit_options}
             "compactor*,hash*,key sizes*,keyspace*,memory limit*,prefix report*,snapshot*,sort*,string*,zset*")
set_tests_properties(unit.slots PROPERTIES LABELS unit TIMEOUT 1800 ENVIRONMENT "KEEL_TEST_SLOTS=1")
if(long)
  add_cpu_test(unit.stores.long $<TARGET_FILE:keel_unit_tests> ${unit_options} "[store-seeds]")
  set_tests_properties(unit.stores.long PROPERTIES LABELS unit TIMEOUT 1800)
endif()
if(KEEL_ASAN_DIR)
  add_cpu_test(asan.unit ${KEEL_ASAN_DIR}/tests/keel_unit_tests ${unit_options} ${unit_selection})
  set_tests_properties(asan.unit PROPERTIES LABELS "unit;asan" TIMEOUT 3600)
endif()
# A report does not end the program, whose exit status tells of it, nor does the fork of a program with threads.
# A child that slept before its exit would keep the lock of a killed server.
set(tsan_options "TSAN_OPTIONS=halt_on_error=0:die_after_fork=0:atexit_sleep_ms=0:second_deadlock_stack=1")
if(KEEL_TSAN_DIR)
  # Those with threads: where there is one, nothing can be found, and all of them take ten minutes and gigabytes.
  add_cpu_test(tsan.unit ${KEEL_TSAN_DIR}/tests/keel_unit_tests ${unit_options}
               "background*,backup*,block*,child process*,cpu lists*,followed file*,forkless*,io threads*,keyspace*,line heap*,log:*,rewrite*,small heap*,state file*,tier storage*")
  # In its own process: after a fork with another thread alive, ThreadSanitizer does not deliver the child's signals.
  add_cpu_test(tsan.unit.signals ${KEEL_TSAN_DIR}/tests/keel_unit_tests ${unit_options} "signals*")
  set_tests_properties(tsan.unit tsan.unit.signals PROPERTIES LABELS "unit;tsan" TIMEOUT 1800 ENVIRONMENT "${tsan_options}")
endif()

# Groups of simulated servers under faults (tests/sim).
# In the long form a simulation starts at the drawn seed, unless it is a control or repeats particular seeds.
function(add_sim name)
  if("--without" IN_LIST ARGN OR "--from" IN_LIST ARGN)
    same_as_ci(${name})
  elseif(long)
    list(APPEND ARGN --from @SEED@)
  endif()
  add_cpu_test(${name} ${ARGN})
endfunction()
set(sim_seeds 200)
if(long)
  set(sim_seeds 20000)
endif()
math(EXPR voter_seeds "${sim_seeds} / 2")
add_sim(sim $<TARGET_FILE:keel_sim> --seeds ${sim_seeds} --steps 2000)
add_sim(sim.voters $<TARGET_FILE:keel_sim> --voters 3 --seeds ${voter_seeds} --steps 1500)
add_sim(sim.voters.disks $<TARGET_FILE:keel_sim> --voters 3 --disks 1 --seeds ${voter_seeds} --steps 1500)
add_sim(sim.voters.five $<TARGET_FILE:keel_sim> --voters 5 --seeds ${voter_seeds} --steps 1500)
add_sim(sim.sentinels $<TARGET_FILE:keel_sim> --sentinels 3 --seeds ${voter_seeds} --steps 2000)
add_sim(sim.sentinels.voters $<TARGET_FILE:keel_sim> --sentinels 3 --voters 3 --seeds ${voter_seeds} --steps 1500)
math(EXPR operator_seeds "${sim_seeds} / 16")
add_sim(sim.operators $<TARGET_FILE:keel_sim> --operators 1 --seeds ${operator_seeds} --steps 2000)
add_sim(sim.operators.voters $<TARGET_FILE:keel_sim> --operators 1 --voters 3 --seeds ${operator_seeds})
add_sim(sim.operators.disks $<TARGET_FILE:keel_sim> --operators 1 --voters 3 --disks 1 --seeds ${operator_seeds})
add_sim(sim.operators.sentinels $<TARGET_FILE:keel_sim> --operators 1 --sentinels 3 --seeds ${operator_seeds} --steps 600)
add_sim(sim.operators.sentinels.voters
             $<TARGET_FILE:keel_sim> --operators 1 --sentinels 3 --voters 3 --seeds ${operator_seeds} --steps 600)
set(sim_tests sim sim.voters sim.voters.disks sim.voters.five sim.sentinels sim.sentinels.voters
              sim.operators sim.operators.voters sim.operators.disks sim.operators.sentinels sim.operators.sentinels.voters)
# A group that lacks one of its rules has to lose a confirmed write. Where that is rare, the search starts at a seed that once
# did; an outdated seed only costs time.
set(from_epochs-compared --from 60)
set(from_promise-on-disk --from 1140)
set(from_only-keel --from 290)
foreach(rule epochs-compared old-primary-cut own-record one-change recovering promise-on-disk only-keel)
  add_sim(sim.without.${rule} $<TARGET_FILE:keel_sim> --voters 3 --seeds 20000 --steps 1500 --without ${rule} ${from_${rule}})
  list(APPEND sim_tests sim.without.${rule})
endforeach()
foreach(rule old-primary-cut own-record one-change)
  add_sim(sim.rule.${rule} $<TARGET_FILE:keel_sim> --voters 3 --seeds ${voter_seeds} --rule ${rule})
  list(APPEND sim_tests sim.rule.${rule})
endforeach()
foreach(rule list-on-disk stale-disk)
  add_sim(sim.without.${rule} $<TARGET_FILE:keel_sim> --voters 3 --disks 1 --seeds 100 --without ${rule})
  list(APPEND sim_tests sim.without.${rule})
endforeach()
foreach(rule list-on-disk stale-disk rolling-restart crashed-replacement unlisted-primary)
  add_sim(sim.rule.${rule} $<TARGET_FILE:keel_sim> --voters 3 --disks 1 --seeds ${operator_seeds} --rule ${rule})
  list(APPEND sim_tests sim.rule.${rule})
endforeach()
foreach(rule lone-addition short-list hung-pre-vote)
  add_sim(sim.rule.${rule} $<TARGET_FILE:keel_sim> --voters 5 --seeds ${operator_seeds} --rule ${rule})
  list(APPEND sim_tests sim.rule.${rule})
endforeach()
# An epoch begins between a voter's handshake and its snapshot.
add_sim(sim.skipped_epoch $<TARGET_FILE:keel_sim> --levels 1 --steps 1500 --voters 3 --sentinels 3 --from 2464 --seeds 1)
list(APPEND sim_tests sim.skipped_epoch)
# Another group's primary takes the address of a replica that has a replica of its own.
add_sim(sim.sentinels.reused_address
             $<TARGET_FILE:keel_sim> --operators 1 --sentinels 3 --voters 3 --steps 600 --from 819 --seeds 1)
list(APPEND sim_tests sim.sentinels.reused_address)
# Two Sentinels split the votes while the third is down, and draw almost the same delays.
add_sim(sim.sentinels.split_vote
             $<TARGET_FILE:keel_sim> --operators 1 --sentinels 3 --voters 3 --steps 600 --from 416396 --seeds 1)
list(APPEND sim_tests sim.sentinels.split_vote)
# A primary that refuses new connections has the newest data, and its vote always arrives first.
set(unreachable_voter $<TARGET_FILE:keel_sim> --voters 3 --steps 1500 --fault any --from 4934 --seeds 1)
add_sim(sim.voters.unreachable ${unreachable_voter})
add_sim(sim.without.unreachable-voter ${unreachable_voter} --without unreachable-voter)
# A pre-vote learns of a sixth voter, without which it has no majority.
add_sim(sim.voters.longer_list $<TARGET_FILE:keel_sim> --voters 5 --fault refusal --steps 0 --from 289 --seeds 1)
# The only other voter needs a full resync during the primary's BGSAVE, and must not depose it meanwhile.
add_sim(sim.voters.long_bgsave $<TARGET_FILE:keel_sim> --levels 1 --steps 1500 --voters 3 --operators 1 --from 361 --seeds 1)
# The only vote that names the new voter is postponed.
add_sim(sim.voters.postponed_list $<TARGET_FILE:keel_sim> --operators 1 --voters 3 --from 681 --seeds 1)
# The other voters are no majority without the postponed vote, as one of them has crashed.
add_sim(sim.voters.needed_vote $<TARGET_FILE:keel_sim> --levels 1 --steps 1500 --voters 3 --operators 1 --from 2311 --seeds 1)
# A voter is restored from a backup that was taken before its first sync, with data of a later epoch than the group's.
add_sim(sim.voters.unsynced_backup $<TARGET_FILE:keel_sim> --operators 1 --voters 3 --from 1446 --seeds 1)
# The primary has the newest data, but cannot send a snapshot.
set(no_snapshots $<TARGET_FILE:keel_sim> --voters 3 --steps 0 --fault no-snapshots)
add_sim(sim.voters.no_snapshots ${no_snapshots} --seeds ${operator_seeds})
add_sim(sim.without.snapshot-wait ${no_snapshots} --seeds 100 --without unreachable-voter)
list(APPEND sim_tests sim.voters.long_bgsave sim.voters.longer_list sim.voters.unreachable sim.without.unreachable-voter
                      sim.voters.postponed_list sim.voters.needed_vote sim.voters.unsynced_backup sim.voters.no_snapshots
                      sim.without.snapshot-wait)
# Rules that keep a majority serving, or its data intact, while a fault lasts.
set(fault_modified-data eviction)
set(fault_yield restart)
set(fault_handover full-disk)
set(fault_lone-primary refusal)
foreach(rule modified-data yield handover lone-primary)
  add_sim(sim.without.${rule} $<TARGET_FILE:keel_sim> --voters 3 --seeds 1000 --steps 0 --without ${rule} --fault ${fault_${rule}})
  list(APPEND sim_tests sim.without.${rule})
endforeach()
# Voters that change their addresses, leave, resynchronize slowly, or give up an election or a FAILOVER.
set(voters_forwarded-address 3)
set(voters_relayed-request 3)
set(voters_departure 3)
set(voters_departure-epoch 5)
set(voters_foreign-disk 3)
set(voters_unsaved-voter 3)
set(voters_resync-grace 3)
set(voters_dead-substitute 3)
set(voters_abandoned-election 3)
set(voters_primary-vote 3)
set(voters_expired-handover 3)
foreach(rule forwarded-address relayed-request departure departure-epoch foreign-disk resync-grace abandoned-election
             dead-substitute unsaved-voter primary-vote expired-handover)
  set(group $<TARGET_FILE:keel_sim> --voters ${voters_${rule}})
  add_sim(sim.rule.${rule} ${group} --seeds ${operator_seeds} --rule ${rule})
  add_sim(sim.without.${rule} ${group} --seeds 100 --without ${rule})
  list(APPEND sim_tests sim.rule.${rule} sim.without.${rule})
endforeach()
# Voters with `consistency-peers`, and planned moves of their clients.
set(peers_sim $<TARGET_FILE:keel_sim> --peers 1 --disks 1)
foreach(rule peer-data all-peers founder-writes planned-move)
  add_sim(sim.rule.${rule} ${peers_sim} --voters 3 --seeds ${voter_seeds} --rule ${rule})
  add_sim(sim.without.${rule} ${peers_sim} --voters 3 --seeds 1000 --without ${rule})
  list(APPEND sim_tests sim.rule.${rule} sim.without.${rule})
endforeach()
add_sim(sim.rule.changed-list ${peers_sim} --voters 5 --seeds ${operator_seeds} --rule changed-list)
list(APPEND sim_tests sim.rule.changed-list)
# Consistency levels, tokens and MAXAGE.
set(levels_sim $<TARGET_FILE:keel_sim> --levels 1 --steps 1500)
math(EXPR level_seeds "${sim_seeds} / 5")
add_sim(sim.levels ${levels_sim} --voters 3 --seeds ${level_seeds})
add_sim(sim.levels.disks ${levels_sim} --voters 3 --disks 1 --seeds ${level_seeds})
add_sim(sim.levels.one ${levels_sim} --voters 1 --disks 1 --seeds ${level_seeds})
add_sim(sim.levels.five ${levels_sim} --voters 5 --seeds ${operator_seeds})
add_sim(sim.levels.operators ${levels_sim} --voters 3 --operators 1 --seeds ${operator_seeds})
add_sim(sim.levels.sentinels ${levels_sim} --voters 3 --sentinels 3 --seeds ${operator_seeds})
add_sim(sim.levels.failover_time ${levels_sim} --voters 3 --seeds ${level_seeds} --rule failover-time)
list(APPEND sim_tests sim.levels sim.levels.disks sim.levels.one sim.levels.five sim.levels.operators sim.levels.sentinels
                      sim.levels.failover_time)
# The operator picks a replica whose voter file has no list yet, and it crashes.
add_sim(sim.levels.one.unsaved_list ${levels_sim} --voters 1 --disks 1 --from 182224 --seeds 1)
list(APPEND sim_tests sim.levels.one.unsaved_list)
foreach(rule read-round-trip read-waits-for-write strong-on-disk lease-promise lease-after-restart clock-rate confirmed-echo
             token-history)
  add_sim(sim.without.${rule} ${levels_sim} --voters 3 --seeds 1000 --without ${rule})
  list(APPEND sim_tests sim.without.${rule})
endforeach()
# The scenario of read-round-trip is also that of confirmed-echo, and the one of lease-promise that of clock-rate.
foreach(rule read-round-trip lease-promise lease-after-restart)
  add_sim(sim.rule.${rule} ${levels_sim} --voters 3 --seeds ${operator_seeds} --rule ${rule})
  list(APPEND sim_tests sim.rule.${rule})
endforeach()
# Clusters: with all faults at any time, and with one at a time. One that lacks a rule has to fail.
math(EXPR single_seeds "${sim_seeds} / 8")
add_sim(sim.cluster $<TARGET_FILE:keel_cluster_sim> --seeds ${sim_seeds})
add_sim(sim.cluster.nine $<TARGET_FILE:keel_cluster_sim> --nodes 9 --seeds ${single_seeds})
add_sim(sim.cluster.single_faults $<TARGET_FILE:keel_cluster_sim> --single 1 --steps 10 --seeds ${single_seeds})
list(APPEND sim_tests sim.cluster sim.cluster.nine sim.cluster.single_faults)
# Shards of three, without and with voters.
math(EXPR shard_seeds "${sim_seeds} / 32")
foreach(voters 0 1)
  set(options --nodes 9 --replicas 2 --voters ${voters} --seeds ${shard_seeds})
  add_sim(sim.cluster.voters_${voters} $<TARGET_FILE:keel_cluster_sim> ${options})
  add_sim(sim.cluster.voters_${voters}.single_faults $<TARGET_FILE:keel_cluster_sim> --single 1 --steps 10 ${options})
  list(APPEND sim_tests sim.cluster.voters_${voters} sim.cluster.voters_${voters}.single_faults)
endforeach()
# A primary dies when a new replica has synced, but has yet to learn the shard id.
set(shards_of_three $<TARGET_FILE:keel_cluster_sim> --single 1 --steps 10 --nodes 9 --replicas 2)
add_sim(sim.cluster.voters_0.unknown_shard ${shards_of_three} --voters 0 --from 1037 --seeds 1)
add_sim(sim.cluster.voters_1.unknown_shard ${shards_of_three} --voters 1 --from 1112 --seeds 1)
# It never learns it.
add_sim(sim.cluster.nine.unknown_shard $<TARGET_FILE:keel_cluster_sim> --nodes 9 --from 2731 --seeds 1)
list(APPEND sim_tests sim.cluster.voters_0.unknown_shard sim.cluster.voters_1.unknown_shard sim.cluster.nine.unknown_shard)
# 10 of 30 primaries die at once on a busy machine.
math(EXPR mass_seeds "1 + ${sim_seeds} / 2000")
add_sim(sim.cluster.mass_failure $<TARGET_FILE:keel_cluster_sim> --mass 1 --busy 1 --nodes 60 --timeout 15000 --steps 1
             --seeds ${mass_seeds})
list(APPEND sim_tests sim.cluster.mass_failure)
# More than 16 nodes ping in turn, and more than 100 less often: cluster/heartbeats.h.
math(EXPR large_seeds "1 + ${sim_seeds} / 200")
add_sim(sim.cluster.large $<TARGET_FILE:keel_cluster_sim> --nodes 20 --seeds ${large_seeds})
set(large_single_faults $<TARGET_FILE:keel_cluster_sim> --single 1 --steps 10 --nodes 20)
add_sim(sim.cluster.large.single_faults ${large_single_faults} --seeds ${large_seeds})
# Random gossip would miss a new node.
add_sim(sim.cluster.large.new_node ${large_single_faults} --from 537 --seeds 1)
# A primary loses its last replica during another shard's manual failover.
add_sim(sim.cluster.large.orphaned_primary ${large_single_faults} --from 714 --seeds 1)
list(APPEND sim_tests sim.cluster.large.new_node sim.cluster.large.orphaned_primary)
add_cpu_test(sim.cluster.scale $<TARGET_FILE:keel_cluster_scale> --nodes 104 --freeze 1 --max-idle-bytes 12000
             --max-recovery-ms 24000)
same_as_ci(sim.cluster.scale)
list(APPEND sim_tests sim.cluster.large sim.cluster.large.single_faults sim.cluster.scale)
set(from_votes-on-disk --from 67)
set(from_whole-data --from 55)
# The empty replica of a drained shard, and a primary with a failed disk.
set(from_shard-of-copy --single 1 --steps 1 --from 4)
set(from_nomination --single 1 --steps 2 --nodes 9 --replicas 2 --voters 1 --from 3)
foreach(rule votes-on-disk whole-data pauses-forgiven steady-clock greater-epoch shard-of-copy nomination)
  add_sim(sim.cluster.without.${rule} $<TARGET_FILE:keel_cluster_sim> --seeds 20000 --without ${rule} ${from_${rule}})
  list(APPEND sim_tests sim.cluster.without.${rule})
endforeach()
# Key migration under faults. Without either of MIGRATE's waits for a majority, a write must be lost.
set(migration_sim $<TARGET_FILE:keel_cluster_sim> --migration 1 --steps 4)
add_sim(sim.cluster.migration ${migration_sim} --seeds ${voter_seeds})
list(APPEND sim_tests sim.cluster.migration)
set(from_target-commit --from 128)
foreach(rule target-commit source-commit)
  add_sim(sim.cluster.without.${rule} ${migration_sim} --seeds 20000 --without ${rule} ${from_${rule}})
  list(APPEND sim_tests sim.cluster.without.${rule})
endforeach()
# Atomic slot migration: with voters under many faults, and with single faults. Each of its safeguards must be needed.
set(atomic_sim $<TARGET_FILE:keel_cluster_sim> --atomic 1 --steps 4)
math(EXPR atomic_seeds "${sim_seeds} / 20")
add_sim(sim.cluster.atomic ${atomic_sim} --voters 1 --replicas 2 --seeds ${atomic_seeds})
add_sim(sim.cluster.atomic.single_faults ${atomic_sim} --voters 1 --replicas 2 --single 1 --seeds ${shard_seeds})
add_sim(sim.cluster.atomic.no_voters ${atomic_sim} --single 1 --seeds ${atomic_seeds})
list(APPEND sim_tests sim.cluster.atomic sim.cluster.atomic.single_faults sim.cluster.atomic.no_voters)
# A source restarts in the handover, and nodes.conf lacks its latest config epoch.
add_sim(sim.cluster.atomic.unsaved_epoch ${atomic_sim} --single 1 --replay 1 --from 835 --seeds 1)
list(APPEND sim_tests sim.cluster.atomic.unsaved_epoch)
# A source returns from a partition while its replica is elected. The control shows that the seed still has that history.
set(replaced_source ${atomic_sim} --single 1 --replay 1 --from 1440 --seeds 1)
add_sim(sim.cluster.atomic.replaced_source ${replaced_source})
add_sim(sim.cluster.without.handover-wait ${replaced_source} --without handover-wait)
list(APPEND sim_tests sim.cluster.atomic.replaced_source sim.cluster.without.handover-wait)
# A target can receive but not send, and its replica is promoted without the commit.
add_sim(sim.cluster.atomic.replaced_target ${atomic_sim} --single 1 --from 653 --seeds 1)
# A replaced target receives the grant after its successor has aborted the import and left the shard.
add_sim(sim.cluster.atomic.late_grant ${atomic_sim} --single 1 --from 1354 --seeds 1)
list(APPEND sim_tests sim.cluster.atomic.replaced_target sim.cluster.atomic.late_grant)
# A delayed heartbeat makes the source take a promoted target for a replica of its failed predecessor.
add_sim(sim.cluster.atomic.promoted_target ${atomic_sim} --single 1 --from 312392 --seeds 1)
list(APPEND sim_tests sim.cluster.atomic.promoted_target)
# A target restarts without its data and is told of the rollback, while its replica still has the commit.
add_sim(sim.cluster.atomic.emptied_target ${atomic_sim} --queries 1 --single 1 --from 779116 --seeds 1)
list(APPEND sim_tests sim.cluster.atomic.emptied_target)
set(from_handover-acks --from 9)
foreach(rule handover-acks replicated-ledger slot-fence)
  add_sim(sim.cluster.without.${rule} ${atomic_sim} --voters 1 --replicas 2 --seeds 2000 --without ${rule}
               ${from_${rule}})
  list(APPEND sim_tests sim.cluster.without.${rule})
endforeach()
# Queries over all shards during both kinds of migration.
add_sim(sim.cluster.queries.migration ${migration_sim} --queries 1 --seeds ${atomic_seeds})
add_sim(sim.cluster.queries.atomic ${atomic_sim} --queries 1 --voters 1 --replicas 2 --seeds ${shard_seeds})
add_sim(sim.cluster.queries.no_voters ${atomic_sim} --queries 1 --single 1 --seeds ${shard_seeds})
list(APPEND sim_tests sim.cluster.queries.migration sim.cluster.queries.atomic sim.cluster.queries.no_voters)
foreach(rule excluded-keys departures migration-target)
  add_sim(sim.cluster.without.${rule} ${migration_sim} --queries 1 --seeds 1000 --without ${rule})
  list(APPEND sim_tests sim.cluster.without.${rule})
endforeach()
foreach(rule assigned-slots reported-slots)
  add_sim(sim.cluster.without.${rule} ${atomic_sim} --queries 1 --single 1 --seeds 1000 --without ${rule})
  list(APPEND sim_tests sim.cluster.without.${rule})
endforeach()
set(site_seeds 500)
if(long)
  set(site_seeds 10000)
endif()
add_sim(sim.sites $<TARGET_FILE:keel_sites_sim> --seeds ${site_seeds})
# A restored site with a slow clock sponsors a join.
add_sim(sim.sites.unknown_author $<TARGET_FILE:keel_sites_sim> --from 1784 --seeds 1)
list(APPEND sim_tests sim.sites sim.sites.unknown_author)
foreach(rule hybrid-clock durable relay restarts stable-journal stable-history stamp-order late-clear wrapping lasting-ttl
             creation-ttl expiry-record expiry-wait expiry-place current-report merge-expiry own-join repeated-forget
             unsent-list all-answers)
  add_sim(sim.sites.without.${rule} $<TARGET_FILE:keel_sites_sim> --seeds 5000 --without ${rule})
  list(APPEND sim_tests sim.sites.without.${rule})
endforeach()
set_tests_properties(${sim_tests} PROPERTIES LABELS sim TIMEOUT 7200)

# The black-box suite, one entry per file.
file(GLOB e2e_files CONFIGURE_DEPENDS e2e/test_*.py)
# Files for ThreadSanitizer: those of the I/O threads, and of the features that have threads of their own.
set(e2e_tsan test_io_threads test_protocol test_pipelines test_many_at_once test_slow_readers test_client_memory test_blocking
             test_pubsub test_tracking test_busy_scripts test_tls test_tls_settings test_cluster_tls test_cluster
             test_freed_memory test_hash_shapes test_large_writes test_append_log test_hung_aof test_rescued_aof test_saving test_loading
             test_forkless test_snapshot_model test_encryption test_encryption_faults test_encrypted_scratch test_state_files
             test_log_file test_shutdown test_audit_log test_metrics_port test_otlp_export test_replication
             test_replication_data test_voters test_sites_storage test_sites_join test_tier test_tier_capacity test_tier_faults
             test_tier_loading test_tier_persistence test_tier_timeout test_backup_s3 test_backup_into test_backup_operations
             test_store_connector test_store_connector_writes test_store_connections test_search_model test_search_availability)
# Files about how a process starts, or with programs that are not told of certificates: test_tls has its own.
set(e2e_plain test_stalls test_defaults test_diverged_voters test_hung_aof test_settings_cluster test_settings_comparison
              test_store_connector test_store_connector_writes test_store_sqlite_permissions test_store_connections
              test_store_columns test_store_shared_rows test_sites_tools test_encrypted_scratch test_encrypted_tools
              test_namespace_applications test_namespace_flush test_sites_sessions test_dataset_parts
              test_backup_connection test_slot_migration test_slot_migration_faults test_slot_migration_peers
              test_bullmq test_sidekiq test_client_features test_client_types test_clients test_cluster
              test_cluster_clients
              test_cluster_failover test_cluster_peers test_cluster_tool test_cluster_tools test_config test_config_sources
              test_config_restart test_cluster_tool_voters test_migrate_tool test_migrate_tool_moves
              test_process test_redis_cli_hints test_replication test_replication_data test_replication_links
              test_replication_peers test_startup
              test_sentinel test_sentinel_choice test_sentinel_failover test_sentinel_operations test_unix_socket test_verify
              test_voters_membership test_consistency_clients test_store_faults test_memory_limit test_memory_pool
              test_memory_limit_replicas test_memory_large_values test_memory_large_transfers test_memory_holes
              test_memory_restarts test_memory_bursts test_memory_units test_memory_overflow test_replication_batches
              test_user_limits test_sliced_collections test_runbooks test_migrate_tool_losses test_memory_indexes
              test_memory_snapshots)
# Files with tests that have the newest_peers marker. In any other file such a test is skipped, which fails CI.
set(e2e_newest test_namespace_feed test_settings_cluster test_settings_comparison test_admission_matrix test_acl_databases
               test_backup_cluster test_backup_moments test_backup_sources test_verify test_arrays test_search_persistence
               test_slot_migration_peers test_cluster_key_retention test_cluster_membership test_cluster_scan test_cluster_shutdown
               test_cluster_peers test_cluster_routing test_info_newest test_network_settings test_peer_settings test_redirect test_replay_failures
               test_replication_peers test_setting_effects test_stream_state test_backup_connection test_search_definitions
               test_sentinel_operations test_hash_shapes test_migrate_tool test_migrate_tool_moves test_runbooks
               test_migrate_tool_losses)
# Files about persistence and replication, which asan.e2e may run with forkless snapshots.
set(e2e_forkless test_append_log test_consistency_command test_failover test_inherited_state test_loading test_log_file
                 test_newest_data test_process test_replication test_replication_data test_replication_links
                 test_replication_peers test_rescued_aof test_saving test_shared_folder test_shutdown test_shutdown_wait
                 test_snapshot_files test_voters test_wait)
# Files about crashes, failing disks and startup, which asan.e2e may run with encryption at rest.
set(e2e_encrypted test_append_log test_forkless test_hung_aof test_replication_data test_rescued_aof test_saving
                  test_shared_folder test_shutdown test_startup)
# Files that need gigabytes of memory and disk, or many servers, and run only in the long form.
set(e2e_long test_cluster_large test_cluster_tool_long test_snapshot_memory test_backup_memory_long)
# Files that need a browser, and run only in the second stage.
set(e2e_extended test_dashboard)
# The settings among which tests/sanitized draws for a file.
function(list_variants result name)
  set(settings)
  if(NOT name IN_LIST e2e_plain AND NOT name MATCHES "^test_backup")
    list(APPEND settings KEEL_TEST_TLS=1)
  endif()
  if(name IN_LIST e2e_forkless)
    list(APPEND settings KEEL_TEST_SNAPSHOT_METHOD=forkless)
  endif()
  if(name IN_LIST e2e_encrypted)
    list(APPEND settings KEEL_TEST_ENCRYPTION=1)
  endif()
  list(JOIN settings " " settings)
  set(${result} "${settings}" PARENT_SCOPE)
endfunction()
function(add_e2e prefix server label)
  if(prefix MATCHES "^(asan|sanitized)")
    list(PREPEND pytest ${CMAKE_CURRENT_SOURCE_DIR}/sanitized)
  endif()
  foreach(file ${e2e_files})
    get_filename_component(name ${file} NAME_WE)
    string(REGEX REPLACE "^test_" "e2e." plain_entry ${name})
    if((prefix STREQUAL "tls.e2e" AND NOT name STREQUAL "test_upgrade")
       OR (prefix STREQUAL "tsan.e2e" AND NOT name IN_LIST e2e_tsan)
       OR (prefix STREQUAL "sanitized.e2e" AND NOT plain_entry MATCHES "${first_stage}")
       OR (name IN_LIST e2e_long AND NOT (long AND prefix STREQUAL "e2e"))
       OR (name IN_LIST e2e_extended AND NOT (extended AND prefix STREQUAL "e2e"))
       OR (prefix STREQUAL "newest.e2e" AND NOT name IN_LIST e2e_newest))
      continue()
    endif()
    set(selection)
    if(prefix STREQUAL "newest.e2e")
      set(selection -m newest_peers)
    elseif(name IN_LIST e2e_newest AND (prefix STREQUAL "e2e" OR NOT long))
      set(selection -m "not newest_peers")
    endif()
    string(REGEX REPLACE "^test_" "${prefix}." test ${name})
    add_entry(${test} ${pytest} --durations=3 ${selection} ${file} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
    set_tests_properties(${test} PROPERTIES LABELS "${label}" TIMEOUT 1200
      ENVIRONMENT "KEEL_SERVER=${server};KEEL_PEER_SERVER=${KEEL_PEER_SERVER};PYTHONDONTWRITEBYTECODE=1;${ARGN}")
    if(prefix STREQUAL "asan.e2e")
      list_variants(variants ${name})
      set_property(TEST ${test} APPEND PROPERTY ENVIRONMENT "KEEL_TEST_VARIANTS=${variants}")
    endif()
    # ThreadSanitizer ends a forked child that starts a thread, as one does to read from the tier.
    if(prefix STREQUAL "tsan.e2e" AND name MATCHES "^test_(tier|encrypted_scratch)")
      set_property(TEST ${test} APPEND PROPERTY ENVIRONMENT KEEL_TEST_SNAPSHOT_METHOD=forkless)
    endif()
    if(prefix MATCHES "^(sanitized|asan|tsan)")
      set_tests_properties(${test} PROPERTIES PROCESSORS 2)
    endif()
    if(name IN_LIST e2e_extended)
      set_tests_properties(${test} PROPERTIES PROCESSORS ${core_slots})
    endif()
  endforeach()
endfunction()
add_e2e(e2e $<TARGET_FILE:keel-server> e2e)
if(extended)
  add_e2e(newest.e2e $<TARGET_FILE:keel-server> e2e "KEEL_NEWEST_PEERS=${KEEL_NEWEST_PEERS}")
endif()
if(KEEL_SANITIZED_DIR)
  # A failed check aborts, so with handle_abort it also leaves a report. No test of stage 1 makes the server abort.
  add_e2e(sanitized.e2e ${KEEL_SANITIZED_DIR}/keel-server "e2e;sanitized" ASAN_OPTIONS=handle_abort=2)
endif()
if(KEEL_ASAN_DIR)
  add_e2e(asan.e2e ${KEEL_ASAN_DIR}/keel-server "e2e;asan")
endif()
if(KEEL_TSAN_DIR)
  add_e2e(tsan.e2e ${KEEL_TSAN_DIR}/keel-server "e2e;tsan" "${tsan_options};KEEL_TEST_THREADS=4")
endif()
# Upper bounds on wall time.
if(long)
  add_entry(timing ${PROJECT_SOURCE_DIR}/tools/bench timing --server $<TARGET_FILE:keel-server> --peer ${KEEL_PEER_SERVER})
  set_tests_properties(timing PROPERTIES LABELS bench TIMEOUT 3600 RUN_SERIAL ON ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")
endif()
# kill -9 at random moments, with both snapshot methods: a few times in e2e.append_log, here for long.
if(long)
  add_entry(crashes ${pytest} test_append_log.py -k kill_at_any_moment
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(crashes PROPERTIES LABELS e2e TIMEOUT 3600
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_CRASHES=300;PYTHONDONTWRITEBYTECODE=1")
endif()
# The same with every value cold after every command.
set(tier_crashes 3)
set(tier_crash_tests_disk "kill_at_any_moment and not everysec")
set(tier_crash_tests_compress "kill_at_any_moment and always")
foreach(tier disk compress)
  if(long)
    set(tier_crashes 100)
    set(tier_crash_tests_${tier} "kill_at_any_moment or after_a_crash")
  endif()
  add_entry(crashes.tier_${tier} ${pytest} test_append_log.py -k "${tier_crash_tests_${tier}}"
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(crashes.tier_${tier} PROPERTIES LABELS e2e TIMEOUT 3600
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_TEST_TIER=${tier};KEEL_CRASHES=${tier_crashes}")
endforeach()
# Servers killed, stopped and cut off under confirmed writes: four times in e2e.voters, here a hundred times.
if(long)
  add_entry(voters ${pytest} test_voters.py
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(voters PROPERTIES LABELS e2e TIMEOUT 3600
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_ROUNDS=100;PYTHONDONTWRITEBYTECODE=1")
endif()
# The same with Sentinels that find the new primary: once for each mix and fault in e2e.sentinel_failover.
if(long)
  add_entry(sentinels ${pytest} test_sentinel_failover.py -k replaced
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(sentinels PROPERTIES LABELS e2e TIMEOUT 7200
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_PEER_SERVER=${KEEL_PEER_SERVER};KEEL_ROUNDS=10;PYTHONDONTWRITEBYTECODE=1")
endif()
# Primaries of a cluster fail, also while slots move: once for each fault in e2e.cluster_failover.
if(long)
  add_entry(clusters ${pytest} test_cluster_failover.py -k "replaced or planned or move"
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(clusters PROPERTIES LABELS e2e TIMEOUT 7200
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_ROUNDS=10;PYTHONDONTWRITEBYTECODE=1")
endif()
# Faults under writes to a backing store: one seed in e2e.store_faults, here twenty others.
if(long)
  add_entry(stores ${pytest} test_store_faults.py WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(stores PROPERTIES LABELS e2e TIMEOUT 7200
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_PEER_SERVER=${KEEL_PEER_SERVER};KEEL_ROUNDS=20")
endif()
# Every load in a cgroup, in every deployment, alone and in combinations. e2e.memory_limit has a few combinations.
if(long)
  add_entry(e2e.memory_limit.matrix ${pytest} test_memory_limit.py WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(e2e.memory_limit.matrix PROPERTIES LABELS e2e TIMEOUT 7200
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_ROUNDS=6;PYTHONDONTWRITEBYTECODE=1")
endif()
# Search against its model: one seed in e2e.search_model, here 12 others.
if(long)
  add_entry(e2e.search_model.seeds ${pytest} test_search_model.py WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(e2e.search_model.seeds PROPERTIES LABELS e2e TIMEOUT 3600
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_ROUNDS=12;PYTHONDONTWRITEBYTECODE=1")
endif()
# Clients and an SQL application that write the same rows: six seeds in e2e.store_shared_rows, here 24 others.
if(long)
  add_entry(stores.shared_rows ${pytest} test_store_shared_rows.py WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/e2e)
  set_tests_properties(stores.shared_rows PROPERTIES LABELS e2e TIMEOUT 3600
    ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_ROUNDS=24;PYTHONDONTWRITEBYTECODE=1")
endif()
# The upgrade with TLS replication starts from another release than e2e.upgrade.
if(long)
  add_e2e(tls.e2e $<TARGET_FILE:keel-server> "e2e;tls" "KEEL_TEST_TLS=1")
endif()
if(long AND KEEL_PEER_SERVER)
  add_e2e(peer.e2e ${KEEL_PEER_SERVER} "e2e;peer")   # the suite's facts are facts about redis-server, too
endif()

# Libraries that are too old are refused when CMake configures.
add_entry(package.old_libraries ${CMAKE_CURRENT_SOURCE_DIR}/packaging/old_libraries)
set_tests_properties(package.old_libraries PROPERTIES LABELS package TIMEOUT 600)
# A compiler or CMake that is too old is reported before anything is installed.
add_entry(package.old_toolchain ${CMAKE_CURRENT_SOURCE_DIR}/packaging/old_toolchain)
set_tests_properties(package.old_toolchain PROPERTIES LABELS package TIMEOUT 600)

# Installed files, and in the long form the Debian package in a clean root.
if(TARGET keel-server AND CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT KEEL_SANITIZE)
  add_entry(package.installed ${CMAKE_CURRENT_SOURCE_DIR}/packaging/installed ${PROJECT_BINARY_DIR})
  set_tests_properties(package.installed PROPERTIES LABELS package TIMEOUT 600)
  add_entry(package.image ${pytest} ${CMAKE_CURRENT_SOURCE_DIR}/packaging/test_image.py)
  set_tests_properties(package.image PROPERTIES LABELS package TIMEOUT 600 ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>")
  if(TARGET keel-store)
    add_entry(package.store ${CMAKE_CURRENT_SOURCE_DIR}/packaging/store ${PROJECT_BINARY_DIR})
    set_tests_properties(package.store PROPERTIES LABELS package TIMEOUT 600)
    set_tests_properties(package.store package.installed PROPERTIES RESOURCE_LOCK install)
  endif()
  if(TARGET keel-backup)
    add_entry(package.backup ${CMAKE_CURRENT_SOURCE_DIR}/packaging/backup ${PROJECT_BINARY_DIR})
    set_tests_properties(package.backup PROPERTIES LABELS package TIMEOUT 600)
    set_tests_properties(package.backup package.installed PROPERTIES RESOURCE_LOCK install)
  endif()
  if(long)
    add_entry(package.debian ${CMAKE_CURRENT_SOURCE_DIR}/packaging/debian)
    set_tests_properties(package.debian PROPERTIES LABELS package TIMEOUT 1800 SKIP_RETURN_CODE 77)
    add_entry(platform.debian_12 ${CMAKE_CURRENT_SOURCE_DIR}/packaging/new_machine bookworm)
    add_entry(platform.debian_13 ${CMAKE_CURRENT_SOURCE_DIR}/packaging/new_machine trixie)
    add_entry(platform.aarch64 ${CMAKE_CURRENT_SOURCE_DIR}/packaging/aarch64 $<TARGET_FILE:keel-server>)
    set_tests_properties(platform.debian_12 platform.debian_13 platform.aarch64
                         PROPERTIES LABELS package TIMEOUT 7200 SKIP_RETURN_CODE 77 RUN_SERIAL ON)
  endif()
endif()

# The same commands to keel and to redis-server, every reply compared.
if(KEEL_PEER_SERVER AND EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/differential/run.py AND NOT KEEL_TEST_MODE STREQUAL "quick")
  set(differential ${KEEL_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/differential/run.py)
  # Every family in one stream: in CI always the same, in the long form a longer one.
  set(stream --replies 240000 --seed 14)
  set(newest_stream --replies 120000 --seed 13)
  set(tier_stream --replies 40000 --seed 14)
  set(site_stream --replies 10000 --seed 14)
  if(long)
    set(site_stream --replies 120000 --seed @SEED@)
    set(stream --replies 1200000 --seed @SEED@)
    set(newest_stream ${stream})
    set(tier_stream ${stream})
  endif()
  add_entry(differential.self_test ${differential} --peer ${KEEL_PEER_SERVER} --self-test --seed 14)
  same_as_ci(differential.self_test)
  set_tests_properties(differential.self_test PROPERTIES LABELS differential TIMEOUT 1200 PROCESSORS ${core_slots})
  if(TARGET keel-server)
    # A peer of a version that accepted.py knows nothing of fails nothing (77): the test is shown as skipped.
    function(add_differential name peer)
      add_entry(${name} ${differential} --peer ${peer} --server $<TARGET_FILE:keel-server> ${ARGN}
               --failures ${CMAKE_CURRENT_BINARY_DIR}/${name}_failures)
      set_tests_properties(${name} PROPERTIES LABELS differential TIMEOUT 3600 SKIP_RETURN_CODE 77 PROCESSORS ${core_slots})
    endfunction()
    add_differential(differential ${KEEL_PEER_SERVER} ${stream})
    add_differential(differential.tier_disk ${KEEL_PEER_SERVER} ${tier_stream} --tier disk)
    add_differential(differential.tier_compress ${KEEL_PEER_SERVER} ${tier_stream} --tier compress)
    add_differential(differential.interrupted ${KEEL_PEER_SERVER} ${tier_stream} --interrupted)
    add_differential(differential.sites ${KEEL_PEER_SERVER} ${site_stream} --site)
    set(hash_families --family hashes --family keys --family dump --family scripts)
    add_differential(differential.shapes ${KEEL_PEER_SERVER} ${tier_stream} ${hash_families} --shapes 1)
    # Seeds that have found differences: their reduced sequences, and in the long form the whole streams.
    set(regressions --replay ${CMAKE_CURRENT_SOURCE_DIR}/differential/regressions)
    set(sort_stream --seed 1 --family sort --replies 100000)
    add_differential(differential.regressions ${KEEL_PEER_SERVER} ${regressions})
    same_as_ci(differential.regressions)
    if(long)
      add_differential(differential.seed_15 ${KEEL_PEER_SERVER} --seed 15 --replies 240000)
      add_differential(differential.seed_21 ${KEEL_PEER_SERVER} --seed 21 --replies 200000 --tier disk)
      add_differential(differential.sort ${KEEL_PEER_SERVER} ${sort_stream})
      add_differential(differential.self_test.seed_149949328 ${KEEL_PEER_SERVER} --self-test --seed 149949328)
    endif()
    function(add_newest_differential name program)
      # The long tests fetch the peers only when an entry needs them.
      if(long OR EXISTS ${KEEL_NEWEST_PEERS}/${program})
        add_differential(${name} ${KEEL_NEWEST_PEERS}/${program} ${newest_stream})
        add_differential(${name}.regressions ${KEEL_NEWEST_PEERS}/${program} ${regressions})
        same_as_ci(${name}.regressions)
        if(long)
          add_differential(${name}.sort ${KEEL_NEWEST_PEERS}/${program} ${sort_stream})
        endif()
      else()
        add_entry(${name} ${CMAKE_COMMAND} -E echo "${program} is not installed (see tools/newest_peers)")
        set_tests_properties(${name} PROPERTIES SKIP_REGULAR_EXPRESSION "not installed")
      endif()
      set_tests_properties(${name} PROPERTIES LABELS differential)
    endfunction()
    if(extended)
      add_newest_differential(differential.newest_redis redis8-server)
      add_newest_differential(differential.newest_valkey valkey-server)
      add_newest_differential(differential.redis_8_8 redis88-server)
      if(long)
        add_differential(differential.redis_8_8.seed_1393098961 ${KEEL_NEWEST_PEERS}/redis88-server --seed 1393098961 --replies 200000)
      endif()
    endif()
  endif()
endif()

# Data moves between keel and each peer by AOF, RDB and replication (tests/replay).
if(extended)
  file(GLOB replay_files CONFIGURE_DEPENDS replay/test_*.py)
  foreach(file ${replay_files})
    get_filename_component(name ${file} NAME_WE)
    string(REGEX REPLACE "^test_" "replay." name ${name})
    add_entry(${name} ${pytest} ${file} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/replay)
    set_tests_properties(${name} PROPERTIES LABELS replay TIMEOUT 3600 PROCESSORS ${core_slots}
      ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_PEER_SERVER=${KEEL_PEER_SERVER};KEEL_NEWEST_PEERS=${KEEL_NEWEST_PEERS}")
    if(long)
      set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT KEEL_ROUNDS=10)
    endif()
  endforeach()
endif()

# tools/chaos: operator actions and faults on real processes (tests/chaos). Those beyond stage 1 are skipped without root.
function(add_chaos name selection label slots timeout)
  add_entry(${name} ${pytest} ${selection} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/chaos)
  set_tests_properties(${name} PROPERTIES LABELS "${label}" PROCESSORS ${slots} TIMEOUT ${timeout}
                       ENVIRONMENT "KEEL_SERVER=$<TARGET_FILE:keel-server>;KEEL_PEER_SERVER=${KEEL_PEER_SERVER}")
endfunction()
add_chaos(chaos.ledger test_ledger.py chaos 1 600)
add_chaos(chaos.checker "test_linearizability.py;test_consistency.py;test_site_increments.py" chaos 1 600)
add_chaos(chaos.soak.trend test_soak.py::test_trend chaos 1 600)
if(extended)
  add_chaos(chaos.harness test_harness.py chaos 1 1200)
  add_chaos(chaos.short test_seeds.py::test_short chaos ${core_slots} 1200)
  add_chaos(chaos.controls test_controls.py chaos 1 1200)
  add_chaos(chaos.consistency.short test_seeds.py::test_consistency_short chaos ${core_slots} 1200)
  add_chaos(chaos.queries.short test_queries.py::test_short chaos 2 1200)
  add_chaos(chaos.sites.short test_sites.py::test_short chaos 1 1200)
  add_chaos(kubernetes.manifests test_manifests.py chaos 1 600)
  add_chaos(kubernetes.chart test_chart.py chaos 1 600)
  add_chaos(chaos.kubernetes.single "test_kubernetes.py::test_options;-k;single" chaos 1 1200)
  add_chaos(chaos.kubernetes.voters "test_kubernetes.py::test_short;-k;voters" chaos 1 1200)
  add_chaos(chaos.kubernetes.cluster "test_kubernetes.py::test_short;-k;cluster" chaos 2 1200)
endif()
if(long)
  set(parallel_slots 6)  # several seeds at a time: two such entries together would overload two cores
  add_chaos(chaos.long test_seeds.py::test_long chaos ${parallel_slots} 7200)
  add_chaos(chaos.consistency.long test_seeds.py::test_consistency_long chaos ${parallel_slots} 7200)
  add_chaos(chaos.tier test_seeds.py::test_tier chaos ${parallel_slots} 7200)
  add_chaos(chaos.migrations test_seeds.py::test_migrations chaos ${parallel_slots} 7200)
  add_chaos(chaos.migrations.checks test_migration_checks.py chaos 1 1200)
  add_chaos(chaos.namespaces test_seeds.py::test_namespaces chaos ${parallel_slots} 7200)
  add_chaos(chaos.namespaces.checks test_namespace_checks.py chaos 1 1200)
  add_chaos(chaos.queries.long test_queries.py::test_long chaos ${parallel_slots} 7200)
  add_chaos(chaos.queries.controls test_queries.py::test_control chaos 1 1200)
  add_chaos(chaos.sites.long test_sites.py::test_long chaos ${parallel_slots} 7200)
  add_chaos(chaos.sites.controls test_sites.py::test_control chaos 1 1200)
  add_chaos(chaos.kubernetes.long test_kubernetes.py::test_long chaos ${parallel_slots} 7200)
  add_chaos(chaos.kubernetes.tls "test_kubernetes.py::test_options;-k;not single" chaos 2 1200)
  add_chaos(chaos.upgrade.kubernetes test_kubernetes.py::test_upgrade chaos 2 3600)
  add_chaos(chaos.kubernetes.controls test_kubernetes.py::test_control chaos 1 1200)
  add_chaos(chaos.upgrade test_seeds.py::test_upgrade chaos ${parallel_slots} 3600)
  add_chaos(chaos.upgrade.previous test_seeds.py::test_upgrade_from_the_previous_release chaos ${parallel_slots} 3600)
  add_chaos(chaos.upgrade.latest test_seeds.py::test_upgrade_from_version_0_2 chaos ${parallel_slots} 3600)
  add_chaos(chaos.upgrade.sites test_sites.py::test_upgrade chaos ${parallel_slots} 3600)
  add_chaos(chaos.upgrade.voters test_seeds.py::test_upgrade_of_voters_with_acl_users chaos ${parallel_slots} 3600)
  add_chaos(chaos.soak test_soak.py::test_long chaos ${parallel_slots} 3600)
  add_chaos(chaos.soak.tutorial test_tutorial_soak.py chaos ${parallel_slots} 5400)
  add_chaos(chaos.soak.controls test_soak.py::test_controls chaos 1 1200)
  add_chaos(chaos.known_faults test_known_faults.py chaos ${core_slots} 3600)
endif()

# Log folders of ours loaded by redis-server, and the other way round.
if(KEEL_PEER_SERVER AND NOT KEEL_TEST_MODE STREQUAL "quick")
  set(log_rounds 4)
  if(long)
    set(log_rounds 40 --seed @SEED@)
  endif()
  add_entry(log_peer ${KEEL_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/persistence/aof/peer_test.py
           --program $<TARGET_FILE:keel_log_files> --check $<TARGET_FILE:keel-check-aof> --peer ${KEEL_PEER_SERVER}
           --rounds ${log_rounds})
  set_tests_properties(log_peer PROPERTIES LABELS persistence TIMEOUT 900 ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")
endif()

# Checks that need builds of their own.
if(long)
  add_entry(checks.dead_code ${PROJECT_SOURCE_DIR}/tools/test --dead-code)
  add_entry(checks.planted_faults ${pytest} -s test_planted_faults.py WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/checks)
  add_entry(analyzer.1 ${PROJECT_SOURCE_DIR}/tools/check --analyzer --half 1)
  add_entry(analyzer.2 ${PROJECT_SOURCE_DIR}/tools/check --analyzer --half 2)
  set_tests_properties(checks.dead_code checks.planted_faults analyzer.1 analyzer.2
                       PROPERTIES LABELS check TIMEOUT 7200 SKIP_RETURN_CODE 77 RUN_SERIAL ON)
endif()

# The checks fail for planted findings, and the tables of tests are complete, and the long tests are scheduled as documented.
# The instructions that a request takes are compared with a baseline.
if(extended)
  foreach(name check selection long_tests)
    add_entry(checks.${name} ${pytest} test_${name}.py WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/checks)
    set_tests_properties(checks.${name} PROPERTIES LABELS check TIMEOUT 1200)
  endforeach()
  if(TARGET keel-server AND CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT KEEL_SANITIZE)
    add_entry(gate ${PROJECT_SOURCE_DIR}/tools/bench --gate --server $<TARGET_FILE:keel-server>)
    # Alone: the event loop polls its timers every millisecond, which adds up to 20 instructions to a request in a slow run.
    set_tests_properties(gate PROPERTIES LABELS bench TIMEOUT 1800 SKIP_RETURN_CODE 77 RUN_SERIAL ON
                         ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")
  endif()
endif()

# CI runs the committed corpus of each fuzz target. The long form fuzzes, and new inputs go to the build directory.
# The targets share 30 minutes on two cores.
list(LENGTH fuzz_sources fuzz_targets)
math(EXPR fuzz_seconds "2 * 30 * 60 / ${fuzz_targets}")
foreach(source ${fuzz_sources})
  get_filename_component(name ${source} NAME_WE)
  set(committed ${CMAKE_CURRENT_SOURCE_DIR}/fuzz/corpus/${name})
  file(GLOB inputs CONFIGURE_DEPENDS ${committed}/*)
  if(NOT inputs)
    set(committed)
    set(inputs /dev/null)  # without an input, libFuzzer would start fuzzing
  endif()
  if(KEEL_SANITIZED_DIR)
    add_cpu_test(sanitized.fuzz.${name} ${KEEL_SANITIZED_DIR}/tests/${name} -verbosity=0 -timeout=120 ${inputs})
    set_tests_properties(sanitized.fuzz.${name} PROPERTIES LABELS "fuzz;sanitized" TIMEOUT 900)
  endif()
  if(KEEL_FUZZ_DIR)
    set(found ${KEEL_FUZZ_DIR}/corpus/${name})
    file(MAKE_DIRECTORY ${found})
    add_entry(fuzz.${name} ${KEEL_FUZZ_DIR}/tests/${name} -print_final_stats=1 -verbosity=0
             -artifact_prefix=${KEEL_FUZZ_DIR}/${name}- -seed=@SEED@ -max_total_time=${fuzz_seconds} -timeout=10 ${found} ${committed})
    set_tests_properties(fuzz.${name} PROPERTIES LABELS fuzz TIMEOUT 900 PROCESSORS ${core_slots})
  endif()
endforeach()

finish_entries()
