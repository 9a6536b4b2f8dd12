// SPDX-License-Identifier: BSD-3-Clause
//
// The live server or cluster of `restore --into`: its connections, and which of them serves a key.
#pragma once

#include <map>

#include "tools/client/connection.h"

namespace keel::backup {

class Destination {
  public:
    struct Node {
        client::Address address;
        std::unique_ptr<client::Connection> connection;
        std::int64_t database = 0;
    };

    // Checks that the destination is reachable and not a replica, before the long part of a restore.
    [[nodiscard]] static Result<Destination> inspect(const client::ConnectionOptions& options,
                                                     const client::Address& address);

    // The value of rdb-compatible-with whose DUMP payloads it reads.
    [[nodiscard]] const std::string& dump_format() const { return dump_format_; }
    [[nodiscard]] const std::vector<client::Address>& primaries() const { return primaries_; }
    [[nodiscard]] const client::Address& primary_of(Bytes key) const;
    void move_slot(std::size_t slot, const client::Address& primary);

    // Connects and selects the database if necessary, for which no reply may be outstanding.
    [[nodiscard]] Result<Node*> node(const client::Address& address, std::int64_t database);
    void disconnect() { nodes_.clear(); }
    // By all nodes, since node() has first connected to each. Evictions that other clients cause count too.
    [[nodiscard]] Result<std::int64_t> count_evictions() const;

  private:
    [[nodiscard]] Status read_topology(const client::Address& address);

    client::Connector connector_;
    std::string dump_format_ = "oldest";
    std::vector<client::Address> primaries_;
    std::vector<std::size_t> slot_owners_;  // indexes of primaries_; empty without a cluster
    std::map<std::pair<std::uint16_t, std::string>, Node> nodes_;
    std::map<std::pair<std::uint16_t, std::string>, std::int64_t> evicted_at_start_;
};

}  // namespace keel::backup
