// SPDX-License-Identifier: BSD-3-Clause
#include "server/core/own_writes.h"

#include <utility>

#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "datatypes/command/effects.h"
#include "protocol/base/check.h"
#include "protocol/resp/errors.h"
#include "server/core/executor.h"

namespace keel {

OwnWrites::OwnWrites(const CoreServices& core)
    : keyspace_(core.keyspace),
      effects_(core.effects),
      executor_(core.executor),
      loading_(core.loading),
      role_(core.role),
      pause_(core.pause),
      is_importing_(core.settings.process.import_mode),
      replica_ignores_limit_(core.settings.replication.ignore_maxmemory) {}

Status OwnWrites::check(OwnWrite kind) const {
    static constexpr ErrorText kSuspended{"TRYAGAIN The server has suspended its own writes"};
    const StopState set = stop_states_of(kind);
    if (!is_in_local_state(set)) return check_higher_layers(set);
    if (has_any(set, StopState::loading) && loading_.active()) return errors::kLoading;
    if (has_any(set, StopState::replica) && role_.is_replica) return errors::kReadOnly;
    return kSuspended;
}

OwnWriteScope::OwnWriteScope(OwnWrites& gate, OwnWrite kind) : gate_(gate), is_transaction_(is_transaction(kind)) {
    KEEL_DCHECK(gate.allows(kind));
    if (is_transaction_) gate.begin_transaction();
}

OwnWriteScope::~OwnWriteScope() {
    gate_.executor_.drain_effects();
    if (is_transaction_) gate_.end_transaction();
}

Status OwnWriteScope::run_verbatim(int db, std::span<const Bytes> arguments,
                                   absl::FunctionRef<Status()> handler) const {
    Effects& effects = gate_.effects_;
    const DueKeys due_keys = std::exchange(gate_.keyspace_.due_keys, DueKeys::show);
    const bool has_readers = effects.heard();
    effects.set_heard(false);  // so that the handler prepares no other form of the command
    Status status = handler();
    effects.set_heard(has_readers);
    gate_.keyspace_.due_keys = due_keys;
    if (has_readers && effects.dirty() != 0) gate_.propagate(db, arguments);
    return status;
}

}  // namespace keel
