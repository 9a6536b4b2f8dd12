// SPDX-License-Identifier: BSD-3-Clause
//
// Rows: replication.
#include <algorithm>

#include "conf/checks.h"
#include "conf/compared_values.h"
#include "conf/group_kinds.h"
#include "conf/memory_sizes.h"
#include "conf/parameters.h"
#include "conf/settings.h"
#include "conf/special_kinds.h"
#include "protocol/base/number.h"

namespace keel {
namespace {

template <auto Member>
constexpr auto repl = field<&Settings::replication, Member>;

constexpr Named<Replication::DisklessLoad> kDisklessLoad[] = {
    {"disabled", Replication::DisklessLoad::disabled},
    {"on-empty-db", Replication::DisklessLoad::on_empty_db},
    {"swapdb", Replication::DisklessLoad::swapdb},
    {"flush-before-load", Replication::DisklessLoad::flush_before_load},
    {"flushdb", Replication::DisklessLoad::flushdb}};

constexpr Named<Replication::PropagationError> kPropagationError[] = {
    {"ignore", Replication::PropagationError::ignore},
    {"panic", Replication::PropagationError::panic},
    {"panic-on-replicas", Replication::PropagationError::panic_on_replicas}};

void add_replica(Rows& rows) {
    rows.push_back(replica_of({kPublic, kLocal, kAtStartup, ParameterFlag::multi_word},
                              "Replicate from the given primary. Use the REPLICAOF command to change it at run time.")
                       .also("slaveof"));
    rows.push_back(string("masterauth", repl<&Replication::primary_auth>, {kSecret, kLocal, kLive},
                          "Password with which this server authenticates to its primary and to other voters.")
                       .also("primaryauth"));
    rows.push_back(string("masteruser", repl<&Replication::primary_user>, {kSecret, kLocal, kLive},
                          "ACL user for masterauth. If unset, the default user.")
                       .also("primaryuser"));
    rows.push_back(
        yes_no(
            "replica-serve-stale-data", repl<&Replication::serve_stale_data>, {kPublic, kLocal, kLive},
            "Keep serving reads while the link to the primary is down. With no, the replica returns MASTERDOWN errors.")
            .also("slave-serve-stale-data"));
    rows.push_back(yes_no("replica-read-only", repl<&Replication::read_only>, {kPublic, kLocal, kLive},
                          "Refuse writes from clients on a replica.")
                       .also("slave-read-only"));
    rows.push_back(yes_no("replica-ignore-maxmemory", repl<&Replication::ignore_maxmemory>, {kPublic, kLocal, kLive},
                          "Do not evict keys on a replica: it receives the evictions of its primary.")
                       .also("slave-ignore-maxmemory"));
    rows.push_back(yes_no("replica-lazy-flush", repl<&Replication::lazy_flush>, {kPublic, kLocal, kIgnored},
                          "A full sync always frees the old data in the background.")
                       .also("slave-lazy-flush"));
    rows.push_back(yes_no("replica-ignore-disk-write-errors", repl<&Replication::ignore_disk_write_errors>,
                          {kPublic, kLocal, kIgnored},
                          "A replica always keeps applying the replication stream after a disk error."));
    rows.push_back(integer("replica-priority", repl<&Replication::priority>, {0, kMaxInt}, {kPublic, kLocal, kLive},
                           "Failover priority; lower values are preferred and 0 prevents promotion. keel's Sentinel "
                           "prefers the replica with the newest data and uses the priority to break ties.")
                       .also("slave-priority"));
    rows.push_back(yes_no("replica-announced", repl<&Replication::announced>, {kPublic, kLocal, kLive},
                          "Include this replica in the replies of SENTINEL REPLICAS."));
    rows.push_back(string("replica-announce-ip", repl<&Replication::announce_ip>,
                          {kPublic, kLocal, kLive, ParameterFlag::lenient},
                          "Address that this server announces to its primary, to voters and to Sentinels, for use "
                          "behind NAT. A voter announces a change at once, and another replica when it next connects.")
                       .checked(checks::announced_address)
                       .also("slave-announce-ip"));
    rows.push_back(integer("replica-announce-port", repl<&Replication::announce_port>, kPort, {kPublic, kLocal, kLive},
                           "Port that is announced with replica-announce-ip. 0 announces the listening port.")
                       .also("slave-announce-port"));
    rows.push_back(choice("repl-diskless-load", repl<&Replication::diskless_load>, kDisklessLoad,
                          {kPublic, kLocal, kLive, ParameterFlag::not_loading},
                          "Whether a replica without an AOF may store the primary's snapshot in memory instead of a "
                          "file. on-empty-db: only if it has no data. swapdb: beside its old data. flush-before-load "
                          "and flushdb: it also drops the old data early if there is no other room."));
    rows.push_back(memory("replica-full-sync-buffer-limit", repl<&Replication::full_sync_buffer_limit_bytes>,
                          {0, kMaxLong}, {kPublic, kLocal, kLive},
                          "Maximum size of the replication stream that a replica buffers during a full "
                          "resynchronization. 0 uses the hard limit of client-output-buffer-limit replica."));
    rows.push_back(integer("replica-keep-data-time", repl<&Replication::keep_data_s>, {0, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Seconds for which a replica keeps its data, and can be promoted, after its primary has "
                           "restarted empty. 0 resynchronizes immediately. From 1000000000, the replica also keeps its "
                           "data if a primary without an AOF has restarted from an older snapshot."));
}

void add_primary(Rows& rows) {
    rows.push_back(
        yes_no("repl-diskless-sync", repl<&Replication::diskless_sync>, {kPublic, kLocal, kLive},
               "Send the snapshot of a full resynchronization directly to the replicas, without writing a file."));
    rows.push_back(integer("repl-diskless-sync-delay", repl<&Replication::diskless_sync_delay_s>, {0, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Seconds to wait for more replicas, which then share one diskless snapshot."));
    rows.push_back(integer(
        "repl-diskless-sync-max-replicas", repl<&Replication::diskless_sync_max_replicas>, {0, kMaxInt},
        {kPublic, kLocal, kLive},
        "Number of waiting replicas that ends repl-diskless-sync-delay early. 0 always waits for the full delay."));
    rows.push_back(yes_no("dual-channel-replication-enabled", repl<&Replication::dual_channel>,
                          {kPublic, kLocal, kLive},
                          "Transfer the snapshot of a full resynchronization over a second connection, with Valkey's "
                          "protocol. Not needed between keel servers."));
    rows.push_back(yes_no("repl-rdb-channel", repl<&Replication::rdb_channel>,
                          {kPublic, kLocal, kLive, ParameterFlag::hidden},
                          "Transfer the snapshot of a full resynchronization over a second connection, with the "
                          "protocol of Redis 8. Not needed between keel servers."));
    rows.push_back(yes_no("repl-disable-tcp-nodelay", repl<&Replication::disable_tcp_nodelay>, {kPublic, kLocal, kLive},
                          "Turn off TCP_NODELAY on links to replicas: fewer packets, more replication lag. A change "
                          "applies to new links."));
    rows.push_back(integer("repl-timeout", repl<&Replication::timeout_s>, {1, kMaxInt}, {kPublic, kLocal, kLive},
                           "Seconds without traffic after which either side closes a replication link."));
    rows.push_back(integer("repl-ping-replica-period", repl<&Replication::ping_period_s>, {1, kMaxInt},
                           {kPublic, kLocal, kLive}, "Seconds between the pings that a primary sends to its replicas.")
                       .also("repl-ping-slave-period"));
    rows.push_back(integer("verify-interval", repl<&Replication::verify_interval_s>, {0, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Seconds between automatic VERIFY checks of a primary's replicas. 0 disables them."));
    rows.push_back(memory("repl-backlog-size", repl<&Replication::backlog_bytes>, {1, kMaxLong},
                          {kPublic, kLocal, kLive},
                          "Size of the replication backlog. A replica that has missed fewer bytes than this reconnects "
                          "with a partial resynchronization.")
                       .adjusted([](Settings& settings) {
                           derive_memory_sizes(settings.memory, settings.replication.backlog_bytes);
                       }));
    rows.push_back(integer("repl-backlog-ttl", repl<&Replication::backlog_ttl_s>, {0, kMaxLong},
                           {kPublic, kLocal, kLive},
                           "Seconds without replicas after which a primary frees the backlog. 0 keeps it."));
    rows.push_back(integer("backup-max-age", repl<&Replication::backup_max_age_s>, {0, kMaxInt}, {kPublic, kLocal, kLive},
                           "Age in seconds above which the newest backup by `keel-backup` is reported as a problem. With "
                           "0, no backup is expected, and a primary and its replicas forget one that has disconnected."));
    rows.push_back(integer("min-replicas-to-write", repl<&Replication::min_replicas_to_write>, {0, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Refuse writes unless this many replicas are connected with a lag of at most "
                           "min-replicas-max-lag. 0 disables the check.")
                       .also("min-slaves-to-write"));
    rows.push_back(integer("min-replicas-max-lag", repl<&Replication::min_replicas_max_lag_s>, {0, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Maximum seconds since a replica's last acknowledgement for it to count toward "
                           "min-replicas-to-write. 0 disables the check.")
                       .also("min-slaves-max-lag"));
    rows.push_back(integer("min-sentinels-to-write", repl<&Replication::min_sentinels_to_write>, {0, 100},
                           {kPublic, kLocal, kLive},
                           "Refuse writes unless this many Sentinels currently name this server as the primary. Limits "
                           "the writes lost in a network partition. 0 disables the check."));
    rows.push_back(integer("min-sentinels-max-lag", repl<&Replication::min_sentinels_max_lag_s>, {3, kMaxInt},
                           {kPublic, kLocal, kLive},
                           "Seconds for which a Sentinel's last message counts toward min-sentinels-to-write."));
    rows.push_back(choice("propagation-error-behavior", repl<&Replication::propagation_error>, kPropagationError,
                          {kPublic, kLocal, kLive},
                          "What happens when a command from the primary or in the AOF fails. ignore: the failure is "
                          "logged; a replica resynchronizes, and the AOF loader skips the command. panic-on-replicas: "
                          "a replica exits instead. panic: in addition, such an AOF is not loaded."));
}

void add_voters(Rows& rows) {
    rows.push_back(peer_list(
        {kPublic, compared::peer_list, Hook::guarantees | Hook::voters, ParameterFlag::multi_word},
        "The addresses of all voters, including this server, in the same order on each. They form their group and find "
        "its primary without `replicaof`. It sets consistency-voters, and changes the defaults of "
        "consistency-election-timeout to 2000 and of consistency-group-name to keel. Not for cluster mode."));
    rows.push_back(
        voter_count({kPublic, compared::voter_count, Hook::guarantees | Hook::voters},
                    "Number of voting servers. A write acknowledged by a majority of them (see WAIT) survives "
                    "failover. 0 disables voting.")
            .checked(checks::voter_count));
    rows.push_back(
        integer("consistency-replace-time", repl<&Replication::voter_replace_s>, {0, kMaxInt}, {kPublic, kLocal, kLive},
                "Seconds after which another replica replaces an unreachable voter. 0 disables this timeout."));
}

Status check_election_timeout(std::span<const std::string> words) {
    constexpr std::int64_t kMinMs = 500;
    const std::int64_t ms = parse_integer(words[0]).value_or(0);
    return ms > 0 && ms < kMinMs ? Status{Error{"argument must be 0 or at least 500"}} : Status{};
}

// +switch-master separates its fields with spaces.
Status check_group_name(std::span<const std::string> words) {
    const bool is_valid = std::all_of(words[0].begin(), words[0].end(), [](char c) { return c > ' ' && c < '\x7f'; });
    return is_valid ? Status{} : Status{Error{"the name must consist of printable characters, without spaces"}};
}

void add_consistency(Rows& rows) {
    rows.push_back(user_levels(
        {kPublic, compared::user_levels, kLive, ParameterFlag::multi_word},
        "Consistency level of the requests of ACL users. A connection or a request can choose another one with "
        "CONSISTENCY."));
    rows.push_back(
        integer("consistency-timeout", repl<&Replication::consistency_timeout_ms>, {1, kMaxConsistencyTimeoutMs},
                {kPublic, kLocal, kLive},
                "Milliseconds that a request waits for its consistency level before it gets UNCERTAIN or TRYAGAIN."));
    rows.push_back(yes_no(
        "consistency-lease-reads", repl<&Replication::lease_reads>, {kPublic, kLocal, kLive},
        "Answer QUORUM and STRONG reads without a round trip to the voters. Relies on clocks that run at the same "
        "rate, and delays elections by up to a second. Set it on all voters."));
    rows.push_back(
        integer(
            "consistency-election-timeout", repl<&Replication::election_timeout_ms>, {0, kMaxConsistencyTimeoutMs},
            {kPublic, kLocal, kLive},
            "Milliseconds without a reply from the primary after which the voters elect another one: 0, or at least "
            "500. With 0 they wait 15 seconds after the link has failed, which leaves the failover to Sentinel. "
            "With consistency-peers, 0 means 2000. Not for cluster mode.")
            .checked(check_election_timeout));
    rows.push_back(
        string("consistency-group-name", repl<&Replication::group_name>, {kPublic, kLocal, kLive},
               "Name under which a voter answers the SENTINEL discovery commands of client libraries. Not for cluster "
               "mode. With consistency-peers or consistency-sentinel-port, an empty name means keel.")
            .checked(check_group_name));
    rows.push_back(integer("consistency-sentinel-port", repl<&Replication::sentinel_port>, kPort,
                           {kPublic, kLocal, Hook::ports},
                           "TCP port on which a voter acts as a Sentinel for client libraries. It uses TLS if "
                           "tls-replication is set. 0 disables it. Not for cluster mode."));
    rows.push_back(integer("primary-port", repl<&Replication::relay_port>, kPort, {kPublic, kLocal, Hook::ports},
                           "TCP port that leads to the current primary, on every server of a group. 0 disables it. Not "
                           "for cluster mode."));
    rows.push_back(integer("tls-primary-port", repl<&Replication::tls_relay_port>, kPort,
                           {kPublic, kLocal, Hook::tls | Hook::ports},
                           "The same as primary-port, for TLS connections. The primary decrypts them."));
    rows.push_back(
        relay_address({kPublic, kLocal, kLive},
                      "An address that always leads to the primary-port of a ready server, such as that of a "
                      "load balancer. Clients are sent to it before a planned failover."));
    rows.push_back(string(
        "allow-mismatch", repl<&Replication::allowed_mismatches>, {kPublic, kLocal, kLive},
        "Settings that may differ between this node and its peers, as one string with spaces between the names. Such "
        "a difference is not reported, and prevents no promotion or slot migration."));
}

}  // namespace

void add_replication_rows(Rows& rows) {
    add_replica(rows);
    add_primary(rows);
    add_voters(rows);
    add_consistency(rows);
}

}  // namespace keel
