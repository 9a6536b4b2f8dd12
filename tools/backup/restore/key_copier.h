// SPDX-License-Identifier: BSD-3-Clause
//
// Copies keys from the temporary server to the destination, with pipelined DUMP and RESTORE. Payloads pass through in
// pieces, so a redirected key is dumped again. The destination restores one batch while the source dumps the next.
//
// Invariant: without `replace`, the destination's own check in RESTORE keeps every existing key.
#pragma once

#include <optional>
#include <set>

#include "tools/backup/restore/destination.h"

namespace keel::backup {

struct CopyCounts {
    std::int64_t restored = 0;
    std::int64_t existing = 0;
    std::int64_t failed = 0;
    std::set<std::string> libraries;
};

class KeyCopier {
  public:
    KeyCopier(client::Connection& source, Destination& destination, bool replace, CopyCounts& counts)
        : source_(source), destination_(destination), replace_(replace), counts_(counts) {}

    // The source must have selected `database`. A key that the destination rejects is reported and counted.
    [[nodiscard]] Status copy_keys(std::int64_t database, std::vector<std::string> names);
    // After the last keys of a database: waits for the outstanding replies.
    [[nodiscard]] Status finish(std::int64_t database);
    [[nodiscard]] Status copy_libraries();

  private:
    struct Key {
        std::string name;
        std::optional<client::Address> importer{};  // after an ASK redirection
    };
    struct Pipeline {
        std::string output;
        std::vector<Key> keys;
    };

    [[nodiscard]] Status copy_batch(std::int64_t database, std::vector<Key> keys);
    [[nodiscard]] Status read_replies();
    [[nodiscard]] Status forward_key(Key key, Destination::Node& node, Pipeline& pipeline);
    [[nodiscard]] Status handle_reply(Key key, const Destination::Node& node, const ReplyValue& reply);
    void report_failure(Bytes key, Bytes error);

    client::Connection& source_;
    Destination& destination_;
    bool replace_;
    CopyCounts& counts_;
    std::map<Destination::Node*, Pipeline> pipelines_;
    std::vector<Key> retries_;
    std::string retry_reason_;
};

}  // namespace keel::backup
