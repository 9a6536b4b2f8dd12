// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/destination.h"

#include <fmt/core.h>

#include <algorithm>

#include "datatypes/keyspace/slot.h"
#include "tools/backup/requests.h"

namespace keel::backup {

namespace {

Result<std::int64_t> read_evicted_keys(client::Connection& connection) {
    KEEL_TRY(const client::InfoFields info, read_info(connection, "stats"));
    return parse_integer(info.text("evicted_keys")).value_or(0);
}

}  // namespace

Result<Destination> Destination::inspect(const client::ConnectionOptions& options, const client::Address& address) {
    Destination destination;
    KEEL_TRY(destination.connector_, client::Connector::create(options));
    if (const Status read = destination.read_topology(address); !read)
        return Error{fmt::format("cannot restore into {}: {}", address.text(), read.error().text())};
    return destination;
}

Status Destination::read_topology(const client::Address& address) {
    KEEL_TRY(const auto connection, connector_.connect(address));
    KEEL_TRY(const client::InfoFields info, read_info(*connection, "default"));
    // The payload is invalid, so this changes nothing.
    KEEL_TRY(const ReplyValue probe, connection->send({"RESTORE", "keel-backup-probe", "0", ""}));
    if (probe.text.starts_with("NOPERM") && probe.text.find("'restore'") != std::string::npos)
        return Error{probe.text + "; choose another user with --user and --askpass"};
    if (!info.values.contains("keel_version") && std::strtol(info.text("valkey_version").c_str(), nullptr, 10) >= 9)
        dump_format_ = "valkey-9";
    if (info.text("cluster_enabled") != "1") {
        if (info.text("role").empty()) return Error{"it is not a data server"};
        if (info.text("role") != "master")
            return Error{fmt::format("it is a replica of {}:{}", info.text("master_host"), info.text("master_port"))};
        primaries_ = {address};
        return {};
    }
    KEEL_TRY(const client::View view, read_cluster_view(*connection, address));
    for (const client::NodeLine& line : view.nodes) {
        for (const unsigned slot : client::slots_in(line.slots)) move_slot(slot, line.address);
    }
    return primaries_.empty() ? Error{"its cluster has no assigned slots"} : Status{};
}

const client::Address& Destination::primary_of(Bytes key) const {
    return primaries_[slot_owners_.empty() ? 0 : slot_owners_[slot_of(key)]];
}

void Destination::move_slot(std::size_t slot, const client::Address& primary) {
    const auto index = static_cast<std::size_t>(std::ranges::find(primaries_, primary) - primaries_.begin());
    if (index == primaries_.size()) primaries_.push_back(primary);
    slot_owners_.resize(kSlotCount);
    slot_owners_[slot] = index;
}

Result<Destination::Node*> Destination::node(const client::Address& address, std::int64_t database) {
    Node& node = nodes_[{address.port, address.host}];
    if (!node.connection) {
        auto connection = connector_.connect(address);
        if (!connection)
            return Error{fmt::format("cannot connect to {}: {}", address.text(), connection.error().text())};
        KEEL_TRY(const std::int64_t evicted, read_evicted_keys(**connection));
        evicted_at_start_.emplace(std::pair{address.port, address.host}, evicted);
        node = {address, *std::move(connection)};
    }
    if (node.database != database) {
        if (const auto selected = request(*node.connection, {"SELECT", integer_text(database)}); !selected)
            return Error{fmt::format("cannot restore database {} into {}: {}", database, address.text(),
                                     selected.error().text())};
        node.database = database;
    }
    return &node;
}

// On new connections: after a failure, the others may have unread replies.
Result<std::int64_t> Destination::count_evictions() const {
    std::int64_t total = 0;
    for (const auto& [endpoint, at_start] : evicted_at_start_) {
        KEEL_TRY(const auto connection, connector_.connect({endpoint.second, endpoint.first}));
        KEEL_TRY(const std::int64_t now, read_evicted_keys(*connection));
        total += now >= at_start ? now - at_start : now;  // CONFIG RESETSTAT
    }
    return total;
}

}  // namespace keel::backup
