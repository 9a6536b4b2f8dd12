// SPDX-License-Identifier: BSD-3-Clause
//
// The arguments of FLUSHDB and FLUSHALL, and the interface for a partial flush: that of a database which has a namespace
// with `flush no`.
//
// Invariant: the AOF and the replicas never receive a partial flush as FLUSHDB or FLUSHALL, but as the deletions that it
// consists of. So a replayed flush always removes every key, whatever the namespaces of the server that replays it.
//
// Not here: how the keys are deleted (server/request/partial_flushes.h).
#pragma once

#include <optional>
#include <span>

#include "conf/settings/namespaces.h"
#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

namespace keel {

struct Context;
class Database;

struct FlushOptions {
    std::optional<bool> is_lazy;  // ASYNC or SYNC
    bool is_forced = false;
};

// These three take the whole request. None: a syntax error.
[[nodiscard]] std::optional<FlushOptions> parse_flush(std::span<const Bytes> arguments);
[[nodiscard]] bool is_forced_flush(std::span<const Bytes> arguments);
// Whether a client's flush leaves all keys of the database that begin with `prefix`.
[[nodiscard]] bool flush_keeps_prefix(const NamespaceList& spaces, std::span<const Bytes> arguments, int db,
                                      Bytes prefix);

// Whether the database has a namespace with `flush no`. -1: any database.
[[nodiscard]] bool has_kept_namespace(const NamespaceList& spaces, int db);

class Flusher {
  public:
    // Whether it has neither keys nor search definitions.
    [[nodiscard]] virtual bool is_empty(const Database& db) const = 0;
    // Fails if a partial flush of the database could not be replicated. Changes nothing.
    virtual Status check_partial_flush(const Database& db) = 0;
    // Deletes all that does not belong to a namespace with `flush no`, and reports it to the Effects.
    virtual void flush_partly(Context& cx, Database& db, bool lazily) = 0;

  protected:
    ~Flusher() = default;
};

}  // namespace keel
