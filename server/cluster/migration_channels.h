// SPDX-License-Identifier: BSD-3-Clause
//
// The connections of atomic slot migrations. An outbound channel is a link to another node's client port. An inbound one is
// the session of a client that has sent CLUSTER SYNCSLOTS.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/atomic/migrations.h"
#include "protocol/resp/reply_reader.h"
#include "server/cluster/slot_sender.h"
#include "server/net/outgoing_link.h"

namespace keel {

struct ClusterDependencies;
class Session;

class MigrationChannels {
  public:
    using ChannelId = cluster::ChannelId;

    MigrationChannels(const ClusterDependencies& deps, cluster::AtomicMigrations& migrations)
        : deps_(deps), migrations_(migrations) {}

    ChannelId dial(const cluster::Node& node);
    [[nodiscard]] ChannelId next_id() { return ++last_id_; }
    // Suspends the client until reply().
    void accept(ChannelId id, Session& session);
    void send(ChannelId id, const std::vector<std::string>& arguments);
    void reply(ChannelId id, Bytes text);
    void close(ChannelId id);
    // Appended to the message if the other node closes this outbound channel.
    void set_failure_hint(ChannelId id, std::string hint) { outbound_.at(id).failure_hint = std::move(hint); }
    void start_import(ChannelId id, const cluster::SlotSet& slots);
    // CLUSTER SYNCSLOTS from a session that imports. `message` is in upper case.
    void on_message(Session& session, Bytes message);

    // The open links of exports, for CLIENT LIST and CLIENT KILL.
    [[nodiscard]] std::vector<std::unique_ptr<const Session>> describe_exports() const;
    void kill_export(std::uint64_t client_id);

    // Reports messages, errors and closed connections.
    void work();
    [[nodiscard]] bool empty() const { return outbound_.empty() && inbound_.empty(); }
    // Null if the channel is closed.
    [[nodiscard]] OutgoingLink* link(ChannelId id) const;

  private:
    struct Outbound {
        std::unique_ptr<OutgoingLink> link;
        ReplyReader reader{ReplyLimits{.max_bytes = std::size_t{1} << 20}};
        std::uint64_t client_id = 0;
        bool awaits_auth = false;
        std::string failure_hint;
    };
    struct Inbound {
        std::uint64_t session;
        std::unique_ptr<SlotFilter> slots{};  // null: no import has started
        std::uint64_t errors = 0;             // of the session when it did
        std::uint64_t bytes_in = 0;
        std::int64_t close_us = 0;  // closed here; the source has until then to read the error
        bool has_sent_error = false;
    };

    void read(ChannelId id);
    // False: the import has failed.
    bool check_import(ChannelId id, Inbound& channel, Session& session);
    void lose(ChannelId id, const std::string& why);

    const ClusterDependencies& deps_;
    cluster::AtomicMigrations& migrations_;
    std::map<ChannelId, Outbound> outbound_;
    std::map<ChannelId, Inbound> inbound_;
    ChannelId last_id_ = 0;
};

}  // namespace keel
