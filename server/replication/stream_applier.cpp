// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/stream_applier.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "conf/settings/replication.h"
#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/log.h"
#include "replication/node.h"
#include "server/core/executor.h"
#include "server/core/key_gate.h"
#include "server/core/role.h"
#include "server/replication/dependencies.h"
#include "server/replication/replicator.h"
#include "server/storage/append_log.h"
#include "server/storage/dependencies.h"

namespace keel {

StreamApplier::StreamApplier(const ReplicationDependencies& deps) : CommandApplier(deps.replay), deps_(deps) {}

Applier::Outcome StreamApplier::apply(ArgumentList& words, std::span<const Request> batch) {
    // The AOF and replicas of this server get the stream's own bytes.
    const bool heard = deps_.effects.heard();
    deps_.effects.set_heard(false);
    deps_.role.is_applying = true;
    deps_.keyspace.is_replica = false;
    set_from_peer(deps_.replicator.node().link().above().empty());
    Outcome outcome = CommandApplier::apply(words, batch);
    deps_.role.is_applying = false;
    deps_.keyspace.is_replica = true;
    deps_.effects.set_heard(heard);
    if (!outcome.status && deps_.settings.replication.propagation_error != Replication::PropagationError::ignore) {
        log_warning("A command from the primary failed: {}. Exiting, as propagation-error-behavior requires.",
                    outcome.status.error().text());
        std::_Exit(1);  // without saving: the data may have diverged
    }
    // The commands before the failed one have changed the data, but a failed batch is not appended to the AOF.
    if (!outcome.status) deps_.append_log.schedule_rewrite();
    if (std::exchange(session_.used_peer_order, false)) deps_.append_log.mark_peer_commands();
    return outcome;
}

bool StreamApplier::may_wait() const {
    return (deps_.keyspace.views.databases != 0 || deps_.keyspace.cold_store != nullptr) && allows_waiting_;
}

bool StreamApplier::must_wait(std::span<const Bytes> words, int db) {
    waits_since_.reset();
    waits_for_tier_ = false;
    Call call{.words = words};
    resolve(call);
    const bool writes = call.command != nullptr && call.command->is(Flag::write) && db >= 0 &&
                        db < deps_.keyspace.count() && call.command->spec().arity.accepts(words.size());
    if (call.command != nullptr && call.command->is(Flag::unqueued))
        deps_.key_gate.set_stream_in_transaction(call.command->name() == "multi");
    if (const cold::Store* const tier = deps_.keyspace.cold_store; tier != nullptr && writes) {
        waits_for_tier_ = tier->must_writers_wait() || deps_.key_gate.must_stream_wait(db, call);
        if (waits_for_tier_) return true;
    }
    KeyList keys;
    if (!writes || deps_.keyspace.views.databases == 0 || !call.command->find_keys(words, keys)) return false;
    const auto is_ready = [&](const KeyPosition& key) { return deps_.keyspace.db(db).prepare_write(words[key.index]); };
    if (std::ranges::all_of(keys.all(), is_ready)) return false;
    waits_since_ = deps_.keyspace.views.releases;
    return true;
}

bool StreamApplier::look_ahead(std::span<const Bytes> words, int db) {
    if (!deps_.key_gate.is_stream_waiting() || db < 0 || db >= deps_.keyspace.count()) return false;
    Call call{.words = words};
    resolve(call);
    deps_.key_gate.look_ahead_in_stream(db, call);
    return true;
}

bool StreamApplier::is_waiting() const {
    if (!may_wait()) return false;
    if (waits_for_tier_) return deps_.key_gate.is_stream_waiting() || deps_.keyspace.cold_store->must_writers_wait();
    return deps_.keyspace.views.databases != 0 && waits_since_ == deps_.keyspace.views.releases;
}

Status StreamApplier::run(Call& call) {
    const std::uint64_t errors_before = session_.reply.errors_written();
    deps_.executor.apply(session_, call);
    if (!session_.output.empty()) session_.output.clear();
    if (session_.reply.errors_written() == errors_before) [[likely]]
        return {};
    return Error{describe_failure(call)};
}

}  // namespace keel
