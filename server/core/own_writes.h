// SPDX-License-Identifier: BSD-3-Clause
//
// The one gate for writes that the server makes outside a client's command. own_write_rules.h has its table.
//
//     if (!own_writes.allows(OwnWrite::expiry)) return;
//     const OwnWriteScope scope{own_writes, OwnWrite::expiry};
//     ... change the data, and report it to Effects ...
//
// Not here: clients' requests (server/request/admission_table.h), and the removal of an expired key by a lookup.
#pragma once

#include <absl/functional/function_ref.h>

#include <span>

#include "datatypes/keyspace/keyspace.h"
#include "server/core/core_services.h"
#include "server/core/loading.h"
#include "server/core/own_write_rules.h"
#include "server/core/role.h"
#include "server/session/pause.h"

namespace keel {

class OwnWrites {
  public:
    // Inlined, so that a call tests only the states of its kind.
    [[nodiscard, gnu::always_inline]] bool allows(OwnWrite kind, StopState ignored = StopState::none) const {
        const StopState set = without(stop_states_of(kind), ignored);
        return !is_in_local_state(set) && (!has_any(set, kOfHigherLayers) || check_higher_layers(set).has_value());
    }
    // The same, with an error for a client.
    [[nodiscard]] Status check(OwnWrite kind) const;

  protected:
    explicit OwnWrites(const CoreServices& core);
    ~OwnWrites() = default;

  private:
    friend class OwnWriteScope;

    static constexpr StopState kOfHigherLayers = StopState::no_majority | StopState::too_few_replicas |
                                                 StopState::failed_aof | StopState::older_voter |
                                                 StopState::migrate_locks;

    [[nodiscard, gnu::always_inline]] bool is_in_local_state(StopState set) const {
        return (has_any(set, StopState::loading) && loading_.active()) ||
               (has_any(set, StopState::replica) && role_.is_replica) ||
               (has_any(set, StopState::replica_without_limit) && role_.is_replica && replica_ignores_limit_) ||
               (has_any(set, StopState::pause) && pause_.active()) ||
               (has_any(set, StopState::import_mode) && is_importing_) ||
               (has_any(set, StopState::expiry_off) && !keyspace_.active_expire) ||
               (has_any(set, StopState::snapshot_buffer) && keyspace_.views.is_buffer_full);
    }

    // server/request/own_write_host.h implements these.
    [[nodiscard]] virtual Status check_higher_layers(StopState set) const = 0;
    virtual void begin_transaction() = 0;
    virtual void end_transaction() = 0;
    virtual void propagate(int db, std::span<const Bytes> arguments) = 0;

    Keyspace& keyspace_;
    Effects& effects_;
    Executor& executor_;
    const Loading& loading_;
    const Role& role_;
    const Pause& pause_;
    const bool& is_importing_;
    const bool& replica_ignores_limit_;
};

// At its end, the changes reach the AOF, the replicas, observers and clients. Requires that the kind is allowed.
class OwnWriteScope {
  public:
    OwnWriteScope(OwnWrites& gate, OwnWrite kind);
    ~OwnWriteScope();
    OwnWriteScope(const OwnWriteScope&) = delete;
    OwnWriteScope& operator=(const OwnWriteScope&) = delete;

    // Runs the handler of a command as a replica would, on expired keys too. If it changes data, `arguments` are propagated
    // as they are.
    Status run_verbatim(int db, std::span<const Bytes> arguments, absl::FunctionRef<Status()> handler) const;

  private:
    OwnWrites& gate_;
    const bool is_transaction_;
};

}  // namespace keel
