// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/sync_link.h"

#include "protocol/resp/request_writer.h"
#include "tools/backup/requests.h"

namespace keel::backup {

namespace {

Status announce_backup(client::Connection& connection, bool only_snapshot) {
    KEEL_TRY(const client::InfoFields info, read_info(connection, "server"));
    KEEL_TRY(request(connection, {"REPLCONF", "capa", "eof", "capa", "psync2", "capa", "keel-backup"}));
    // Older servers reject the following options, and work without them.
    if (const std::string version = info.text("valkey_version"); !version.empty()) {
        KEEL_TRY(connection.send({"REPLCONF", "version", version}));  // selects Valkey's newest RDB version
    }
    if (only_snapshot) {
        KEEL_TRY(connection.send({"REPLCONF", "rdb-only", "1"}));
    }
    return {};
}

}  // namespace

Result<SyncLink> open_sync_link(const client::Connector& connector, const client::Address& address,
                                const std::optional<StreamPosition>& position, const std::atomic<bool>& cancelled) {
    KEEL_TRY(auto connection, connector.connect(address));
    KEEL_TRY(announce_backup(*connection, !position));
    std::string psync;
    append_request(psync, {"PSYNC", position ? position->replication_id : "?",
                           integer_text(position ? position->offset + 1 : -1)});
    KEEL_TRY(connection->write(psync));
    KEEL_TRY(const std::string line, await_line(*connection, cancelled));
    const std::vector<Bytes> words = client::split(line, " ");
    if (words.size() == 2 && words[0] == "+CONTINUE" && position)
        return SyncLink{std::move(connection), false, {std::string{words[1]}, position->offset}};
    if (words.size() == 3 && words[0] == "+FULLRESYNC" && parse_integer(words[2]).value_or(-1) >= 0)
        return SyncLink{std::move(connection), true, {std::string{words[1]}, *parse_integer(words[2])}};
    return Error{"PSYNC failed: " + line.substr(line.starts_with('-') ? 1 : 0, 300)};
}

}  // namespace keel::backup
