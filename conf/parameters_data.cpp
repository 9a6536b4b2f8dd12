// SPDX-License-Identifier: BSD-3-Clause
//
// Rows: memory, eviction, encodings.
#include <algorithm>

#include "conf/compared_values.h"
#include "conf/eviction_policies.h"
#include "conf/memory_sizes.h"
#include "conf/parameters.h"
#include "conf/settings.h"
#include "protocol/base/words.h"

namespace keel {
namespace {

template <auto Member>
constexpr auto memory_of = field<&Settings::memory, Member>;
template <auto Member>
constexpr auto encoding = field<&Settings::encodings, Member>;

constexpr Named<EvictionPolicy> kPolicies[] = {
    {"volatile-lru", EvictionPolicy::volatile_lru},       {"volatile-lfu", EvictionPolicy::volatile_lfu},
    {"volatile-random", EvictionPolicy::volatile_random}, {"volatile-ttl", EvictionPolicy::volatile_ttl},
    {"allkeys-lru", EvictionPolicy::allkeys_lru},         {"allkeys-lfu", EvictionPolicy::allkeys_lfu},
    {"allkeys-random", EvictionPolicy::allkeys_random},   {"noeviction", EvictionPolicy::noeviction},
    {"volatile-lrm", EvictionPolicy::volatile_lrm},       {"allkeys-lrm", EvictionPolicy::allkeys_lrm},
    {"volatile-reuse", EvictionPolicy::volatile_reuse},   {"allkeys-reuse", EvictionPolicy::allkeys_reuse}};

void add_memory(Rows& rows) {
    const auto derive = [](Settings& settings) { derive_memory_sizes(settings.memory, settings.replication.backlog_bytes); };
    rows.push_back(memory_or_auto("memory-limit", memory_of<&Memory::wanted_limit>, {kPublic, kLocal, Hook::tier},
                                  "All memory of the process and its children. auto is the limit of its cgroup, or else "
                                  "the machine's memory and swap. 0 means no limit.")
                       .adjusted(derive));
    rows.push_back(yes_no("memory-overflow-file", memory_of<&Memory::uses_overflow_file>, {kPublic, kLocal, kLive},
                          "If a running command would exceed memory-limit, keep the excess in a temporary file. "
                          "keel cannot encrypt it, so with encryption-key-file it needs memory-overflow-dir."));
    rows.push_back(string("memory-overflow-dir", memory_of<&Memory::overflow_directory>, {kPublic, kLocal, kAtStartup},
                          "Absolute path of the directory for the overflow file, which holds plain data. With "
                          "encryption-key-file, choose an encrypted volume. Empty means dir, and no file with "
                          "encryption-key-file."));
    rows.push_back(memory_or_auto("maxmemory", memory_of<&Memory::wanted_max>, {kPublic, kLocal, Hook::tier},
                                  "Memory for data. When it is reached, keys are evicted or writes are refused, according "
                                  "to maxmemory-policy. auto derives it from memory-limit, and CONFIG GET then gives the "
                                  "bytes. With 0, the policy applies only when memory-limit is reached.")
                       .adjusted(derive));
    rows.push_back(choice(
        "maxmemory-policy", memory_of<&Memory::policy>, kPolicies, {kPublic, compared::eviction_scope, kLive},
        "Eviction policy. noeviction refuses writes instead. The allkeys policies choose among all keys, the volatile "
        "policies among keys with a TTL. LRM (least recently modified) is LRU that counts only write commands. "
        "The reuse policies keep keys that are used repeatedly through a scan."));
    rows.push_back(
        integer("maxmemory-samples", memory_of<&Memory::samples>, {1, kMaxInt}, {kPublic, kLocal, kLive},
                "Number of keys sampled for each eviction. More samples are more accurate and use more CPU time."));
    rows.push_back(integer("maxmemory-eviction-tenacity", memory_of<&Memory::eviction_tenacity>, {0, 100},
                           {kPublic, kLocal, kLive},
                           "How much time eviction may take in one event-loop iteration: 0 for the lowest latency, 100 "
                           "for no time limit."));
    rows.push_back(
        integer("lfu-log-factor", memory_of<&Memory::lfu_log_factor>, {0, kMaxInt}, {kPublic, kLocal, kLive},
                "Logarithmic factor of the LFU counter. With a higher value, the counter grows more slowly."));
    rows.push_back(
        integer("lfu-decay-time", memory_of<&Memory::lfu_decay_minutes>, {0, kMaxInt}, {kPublic, kLocal, kLive},
                "Idle minutes after which the LFU counter of a key decreases by one. 0 disables the decay."));
    rows.push_back(integer("active-expire-effort", memory_of<&Memory::active_expire_effort>, {1, 10},
                           {kPublic, kLocal, kIgnored}, "Keys are indexed by expiry time, not sampled."));
    rows.push_back(yes_no("lazyfree-lazy-eviction", memory_of<&Memory::lazy_eviction>, {kPublic, kLocal, kLive},
                          "Free evicted values in the background."));
    rows.push_back(yes_no("lazyfree-lazy-expire", memory_of<&Memory::lazy_expire>, {kPublic, kLocal, kLive},
                          "Free expired values in the background."));
    rows.push_back(yes_no("lazyfree-lazy-server-del", memory_of<&Memory::lazy_server_del>, {kPublic, kLocal, kLive},
                          "Free overwritten values in the background."));
    rows.push_back(yes_no("lazyfree-lazy-user-del", memory_of<&Memory::lazy_user_del>, {kPublic, kLocal, kLive},
                          "Make DEL free values in the background, like UNLINK."));
    rows.push_back(yes_no("lazyfree-lazy-user-flush", memory_of<&Memory::lazy_user_flush>, {kPublic, kLocal, kLive},
                          "Make FLUSHALL and FLUSHDB asynchronous by default."));
    rows.push_back(yes_no("jemalloc-bg-thread", memory_of<&Memory::jemalloc_bg_thread>, {kPublic, kLocal, kLive},
                          "Let a jemalloc background thread return unused memory to the operating system."));
}

void add_encodings(Rows& rows) {
    rows.push_back(integer("hash-max-listpack-entries", encoding<&Encodings::hash_max_listpack_entries>, {0, kMaxLong},
                           {kPublic, kLocal, kLive}, "Maximum number of fields of a hash in listpack encoding.")
                       .also("hash-max-ziplist-entries"));
    rows.push_back(memory("hash-max-listpack-value", encoding<&Encodings::hash_max_listpack_value_bytes>, {0, kMaxLong},
                          {kPublic, kLocal, kLive},
                          "Maximum length of a field or value of a hash in listpack encoding.")
                       .also("hash-max-ziplist-value"));
    rows.push_back(yes_no("hash-shapes", encoding<&Encodings::hash_shapes>, {kPublic, compared::hash_shapes, kLive},
                          "Store the field names that many small hashes have in common only once."));
    rows.push_back(integer("hash-shape-sightings", encoding<&Encodings::hash_shape_sightings>, {1, 255},
                           {kPublic, kLocal, kLive, ParameterFlag::hidden},
                           "For tests: how often a list of field names must be seen to become a shape."));
    rows.push_back(integer("list-max-listpack-size", encoding<&Encodings::list_max_listpack_size>, {kMinInt, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Size limit of a list node: a number of elements, or -1 to -5 for 4, 8, 16, 32 or 64 KiB.")
                       .also("list-max-ziplist-size"));
    rows.push_back(integer("list-compress-depth", encoding<&Encodings::list_compress_depth>, {0, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Number of nodes at each end of a list that stay uncompressed. 0 disables compression."));
    rows.push_back(integer("set-max-intset-entries", encoding<&Encodings::set_max_intset_entries>, {0, kMaxLong},
                           {kPublic, kLocal, kLive},
                           "Maximum number of members of an integer set in intset encoding."));
    rows.push_back(integer("set-max-listpack-entries", encoding<&Encodings::set_max_listpack_entries>, {0, kMaxLong},
                           {kPublic, kLocal, kLive}, "Maximum number of members of a set in listpack encoding."));
    rows.push_back(memory("set-max-listpack-value", encoding<&Encodings::set_max_listpack_value_bytes>, {0, kMaxLong},
                          {kPublic, kLocal, kLive}, "Maximum length of a member of a set in listpack encoding."));
    rows.push_back(integer("zset-max-listpack-entries", encoding<&Encodings::zset_max_listpack_entries>, {0, kMaxLong},
                           {kPublic, kLocal, kLive}, "Maximum number of members of a sorted set in listpack encoding.")
                       .also("zset-max-ziplist-entries"));
    rows.push_back(memory("zset-max-listpack-value", encoding<&Encodings::zset_max_listpack_value_bytes>, {0, kMaxLong},
                          {kPublic, kLocal, kLive}, "Maximum length of a member of a sorted set in listpack encoding.")
                       .also("zset-max-ziplist-value"));
    rows.push_back(memory("hll-sparse-max-bytes", encoding<&Encodings::hll_sparse_max_bytes>, {0, kMaxLong},
                          {kPublic, kLocal, kLive}, "Maximum size of a HyperLogLog in sparse encoding."));
    rows.push_back(memory("stream-node-max-bytes", encoding<&Encodings::stream_node_max_bytes>, {0, kMaxLong},
                          {kPublic, kLocal, kLive}, "Maximum size of a stream node. 0 means no limit."));
    rows.push_back(integer("stream-node-max-entries", encoding<&Encodings::stream_node_max_entries>, {0, kMaxLong},
                           {kPublic, kLocal, kLive}, "Maximum number of entries in a stream node. 0 means no limit."));
    rows.push_back(integer(
        "stream-idmp-duration", encoding<&Encodings::stream_idmp_duration_s>, {1, 86400}, {kPublic, kLocal, kLive},
        "Seconds for which a new stream keeps the idempotent IDs of XADD IDMP. XCFGSET changes it for one stream."));
    rows.push_back(integer(
        "stream-idmp-maxsize", encoding<&Encodings::stream_idmp_max_entries>, {1, 10000}, {kPublic, kLocal, kLive},
        "Number of idempotent IDs that a new stream keeps for each producer. XCFGSET changes it for one stream."));
}

}  // namespace

Bytes eviction_policy_name(EvictionPolicy policy) {
    return std::ranges::find(kPolicies, policy, &Named<EvictionPolicy>::value)->word;
}

std::optional<EvictionPolicy> parse_eviction_policy(Bytes name) {
    for (const Named<EvictionPolicy>& policy : kPolicies) {
        if (equal_nocase(name, policy.word)) return policy.value;
    }
    return std::nullopt;
}

void add_data_rows(Rows& rows) {
    add_memory(rows);
    add_encodings(rows);
}

}  // namespace keel
