// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/target_snapshot.h"

#include <fmt/core.h>

#include <utility>

#include "tools/migrate/console.h"
#include "tools/migrate/replication.h"

namespace keel::migrate {

namespace {

enum class SaveRefusal { fails, is_ignored };

// Returns false if `has_time` has ended the wait.
Result<bool> save_snapshots(Deployment& target, SaveRefusal refusal, const std::function<Result<bool>()>& has_time) {
    struct Saver {
        Node* node;
        bool has_begun = false;
    };
    std::vector<Saver> savers;
    for (Shard& shard : target.shards()) {
        KEEL_TRY(const bool must_save, relies_on_snapshots(shard.node));
        if (must_save) savers.push_back({&shard.node});
    }
    while (!savers.empty()) {
        KEEL_TRY(const bool may_wait, has_time());
        if (!may_wait) return false;
        for (auto saver = savers.begin(); saver != savers.end();) {
            KEEL_TRY(const client::InfoFields info, saver->node->info("persistence"));
            if (info.text("rdb_bgsave_in_progress") == "1") {
                ++saver;
            } else if (!std::exchange(saver->has_begun, true)) {
                KEEL_TRY(const ReplyValue reply, saver->node->ask({"BGSAVE"}));
                if (reply.is_error() && refusal == SaveRefusal::fails) return saver->node->refusal("BGSAVE", reply);
                ++saver;
            } else if (info.text("rdb_last_bgsave_status") != "err") {
                saver = savers.erase(saver);
            } else {
                return Error{
                    fmt::format("{} cannot save a snapshot, and may refuse writes. Correct the cause that its log "
                                "names, and send it BGSAVE",
                                saver->node->name())};
            }
        }
        KEEL_TRY(sleep_ms(5));
    }
    return true;
}

}  // namespace

Result<bool> relies_on_snapshots(Node& node) {
    KEEL_TRY(const std::optional<std::string> append_only, node.setting("appendonly"));
    KEEL_TRY(const bool persists, has_persistence(node));
    return persists && append_only != "yes";
}

Status check_target_can_save(Deployment& target, const std::function<Status()>& keep_waiting) {
    const auto has_time = [&]() -> Result<bool> {
        print_status("Waiting for the target's snapshot");
        KEEL_TRY(keep_waiting());
        return true;
    };
    KEEL_TRY(save_snapshots(target, SaveRefusal::is_ignored, has_time));
    return {};
}

Result<bool> save_switched_data(Deployment& target) {
    constexpr std::int64_t kMaxWaitMs = 5000;
    const std::int64_t deadline_ms = steady_ms() + kMaxWaitMs;
    return save_snapshots(target, SaveRefusal::fails,
                          [deadline_ms]() -> Result<bool> { return steady_ms() <= deadline_ms; });
}

}  // namespace keel::migrate
