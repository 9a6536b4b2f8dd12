// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/writer_lifecycle.h"

#include "protocol/base/log.h"
#include "replication/node.h"
#include "server/replication/replicator.h"
#include "server/storage/append_log.h"
#include "server/storage/command_stream.h"
#include "server/storage/migration_quorum.h"

namespace keel::stores {

void WriterLifecycle::scan_again() {
    is_scanning_ = true;
    cursor_ = 0;
}

void WriterLifecycle::adopt_early(Bytes key) {
    if (!is_scanning_ || !writer_.has_fence()) return;
    rows_.inspect(key, [this](const FoundKey& found) { writer_.adopt(found, deps_.clock.steady_us()); });
}

void WriterLifecycle::stop() {
    if (const std::size_t count = writer_.pending().key_count(); count != 0 && deps_.role.is_replica) {
        log_warning(
            "Backing store '{}' has {} unsaved keys, and this server is now a replica. They are saved only if its "
            "primary has them",
            settings_.name, count);
    }
    if (const auto index = std::make_shared<PendingWrites>(writer_.stop()); index->key_count() != 0)
        deps_.lazy_free.submit(1, [index] { *index = {}; });
    if (deps_.role.is_replica) writer_.set_doubts_pending(false);  // its data will be its primary's
    barrier_.reset();
    logged_phase_ = Fence::Phase::off;
    scan_again();
}

bool WriterLifecycle::is_history_durable() {
    AppendLog& aof = deps_.append_log;
    if (!barrier_) {
        deps_.stream.hand_over();
        deps_.replicator.node().keep_backlog();
        aof.write();
        aof.request_fsync();
        barrier_ = {aof.said_offset(), deps_.quorum.has_voters() ? deps_.quorum.request_acks() : 0};
    }
    // The offsets begin again if the AOF is switched off and on.
    const bool is_synced = !aof.on() || aof.durable_offset() >= std::min(barrier_->aof_offset, aof.said_offset());
    return is_synced && deps_.quorum.majority_has(barrier_->stream_offset);
}

void WriterLifecycle::work(std::int64_t now_us) {
    if (shard_ != slots_.shard()) {
        stop();
        shard_ = slots_.shard();
    }
    if (is_scanning_) {
        cursor_ = rows_.scan(cursor_, [&](const FoundKey& key) { writer_.adopt(key, now_us); });
        is_scanning_ = cursor_ != 0;
    }
    if (writer_.fence().phase() == Fence::Phase::off && slots_.is_up() && is_history_durable() && !is_scanning_)
        writer_.start();
    log_changes(now_us);
    writer_.clean_saved();
    writer_.tidy_some();
}

std::int64_t WriterLifecycle::next_work_us(std::int64_t now_us) const {
    constexpr std::int64_t kBarrierPollUs = 2000;
    const bool has_saved = !writer_.pending().in(PendingWrites::State::saved).empty();
    const bool has_unmarked = writer_.has_fence() && writer_.hashes().lacks_markers();
    if (is_scanning_ || has_saved || writer_.has_keys_to_drop() || has_unmarked) return now_us;
    return writer_.fence().phase() == Fence::Phase::off && slots_.is_up() ? now_us + kBarrierPollUs : kNeverUs;
}

void WriterLifecycle::log_changes(std::int64_t now_us) {
    constexpr std::int64_t kRejectionLogUs = 10'000'000;
    const std::size_t rejections = writer_.pending().rejections().size();
    if (now_us >= next_rejection_log_us_ && std::exchange(logged_rejections_, rejections) < rejections) {
        next_rejection_log_us_ = now_us + kRejectionLogUs;
        log_warning("Backing store '{0}' cannot save {1} keys. STORE FAILED {0} lists them, with the causes",
                    settings_.name, rejections);
    }
    if (std::exchange(logged_losses_, writer_.counters.losses) < writer_.counters.losses) {
        log_warning(
            "The database of backing store '{}' has lost committed batches, as in a failover. All keys are now stale",
            settings_.name);
    }
    const Fence::Phase phase = writer_.fence().phase();
    const Fence::Phase before = std::exchange(logged_phase_, phase);
    const std::size_t count = writer_.pending().key_count();
    if (before == phase) return;
    if (before == Fence::Phase::held && phase == Fence::Phase::claiming) {
        log_warning(
            "Backing store '{}' takes the fence again: the replication id has changed, or the database was restored",
            settings_.name);
    } else if (before == Fence::Phase::held && phase != Fence::Phase::off) {
        log_warning("Backing store '{}' has lost the fence. Check for a second primary", settings_.name);
    }
    if (phase == Fence::Phase::held) {
        log_notice("Backing store '{}' has taken the fence, with {} keys to save", settings_.name, count);
    } else if (phase == Fence::Phase::claimed && writer_.has_keys_to_drop()) {
        log_warning("Backing store '{}' drops {} pending keys, and keeps the rows of the database", settings_.name,
                    count);
    } else if (phase == Fence::Phase::refused) {
        log_warning(
            "Backing store '{0}' answers STOREFENCED: {1}. If this server is the only primary, send STORE TAKEOVER {0} "
            "KEEP to save its {2} pending keys, or DROP to discard them",
            settings_.name, writer_.fence().refusal(), count);
    }
}

const char* WriterLifecycle::fence_name() const {
    const Fence::Phase phase = writer_.fence().phase();
    if (deps_.role.is_replica || phase == Fence::Phase::released) return "none";
    if (phase == Fence::Phase::refused) return "refused";
    return writer_.has_fence() ? "held" : "acquiring";
}

}  // namespace keel::stores
