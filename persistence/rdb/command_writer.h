// SPDX-License-Identifier: BSD-3-Clause
//
// Writes the keys of a snapshot as commands, for the target of a slot migration. The target has none of these keys.
//
//     strings                        MSET for the keys of one slot; SET PXAT if there is a TTL
//     lists, sets, hashes, zsets     RPUSH, SADD, HSET and ZADD of a few elements each, so that no key stalls the target
//     packed encodings, streams      RESTORE
#pragma once

#include <cstddef>
#include <string>

#include "persistence/rdb/snapshot_stream.h"

namespace keel::rdb {

class CommandSink {
  public:
    // Whole commands, some 64 KB at a time.
    virtual Status write(std::string chunk) = 0;
    // An argument of this size is about to be copied, several times.
    virtual void expect_argument(std::size_t bytes) = 0;
    // A value of this type, which Valkey accepts only with a module, is about to be written.
    virtual void expect_module_type(Bytes /*name*/) {}

  protected:
    ~CommandSink() = default;
};

// The error for a value above SnapshotPlan::max_argument_bytes.
[[nodiscard]] Error argument_too_large(std::uint64_t max_bytes);

// The plan must have SnapshotContent::as_payloads.
Status write_commands(SnapshotStream& stream, CommandSink& sink);

}  // namespace keel::rdb
