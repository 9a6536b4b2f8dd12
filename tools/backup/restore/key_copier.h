// SPDX-License-Identifier: BSD-3-Clause
//
// Copies keys from the temporary server to the destination, with pipelined DUMP and RESTORE. Payloads pass through in
// pieces, so a redirected key is dumped again. The destination restores one batch while the source dumps the next.
//
// A probe is a RESTORE with an empty payload. It changes nothing, and its error shows whether the key exists, is refused or
// belongs to a backing store. A dry run sends only probes.
//
// Invariants:
//   1. Without `replace`, the destination's own check in RESTORE keeps every existing key.
//   2. No key or marker of the destination's backing stores is written, so their databases stay as they are. The
//      destination refuses the keys, and a marker is sent only after a probe of its key.
#pragma once

#include <optional>
#include <span>

#include "tools/backup/restore/copy_report.h"
#include "tools/backup/restore/destination.h"

namespace keel::backup {

class KeyCopier {
  public:
    struct Mode {
        bool replace;
        bool dry_run;
    };

    KeyCopier(client::Connection& source, Destination& destination, Mode mode, CopyReport& report)
        : source_(source), destination_(destination), mode_(mode), report_(report) {}

    // The destination's database for the following keys.
    void begin_database(std::int64_t database) {
        database_ = database;
        batch_keys_ = kFirstBatchKeys;
    }
    // From the source's selected database. A key that the destination rejects is reported and counted.
    [[nodiscard]] Status copy_keys(std::vector<std::string> names);
    // After the last keys of a database: waits for the outstanding replies.
    [[nodiscard]] Status finish();
    [[nodiscard]] Status copy_libraries();

  private:
    static constexpr std::size_t kFirstBatchKeys = 8;

    struct Key {
        std::string name;
        bool is_unprobed_marker = false;
        bool has_ttl = false;
        std::optional<client::Address> importer{};  // after an ASK redirection
    };
    struct Pipeline {
        std::string output;
        std::vector<Key> keys;
    };

    [[nodiscard]] Status copy_in_batches(std::vector<Key> keys);
    [[nodiscard]] Status copy_batch(std::span<Key> keys);
    [[nodiscard]] Status read_replies();
    [[nodiscard]] Status forward_key(Key key, Destination::Node& node, Pipeline& pipeline);
    [[nodiscard]] Status forward_payload(const Key& key, std::uint64_t size, Destination::Node& node,
                                         std::string* output);
    [[nodiscard]] bool record_outcome(const Key& key, const ReplyValue& reply);
    [[nodiscard]] Status handle_reply(Key key, const Destination::Node& node, const ReplyValue& reply);

    client::Connection& source_;
    Destination& destination_;
    Mode mode_;
    CopyReport& report_;
    std::int64_t database_ = 0;
    std::size_t batch_keys_ = kFirstBatchKeys;
    std::uint64_t batch_bytes_ = 0;
    std::map<Destination::Node*, Pipeline> pipelines_;
    std::vector<Key> retries_;
    std::string retry_reason_;
};

}  // namespace keel::backup
