// SPDX-License-Identifier: BSD-3-Clause
#include "tools/check_aof/dry_run.h"

#include <algorithm>

#include "conf/config.h"
#include "conf/settings.h"
#include "protocol/base/log.h"
#include "server/server.h"
#include "server/storage/log_applier.h"

namespace keel::check_aof {

Status dry_run(const aof::Folder& folder, const aof::Manifest& manifest, std::int64_t databases,
               const aof::Replay::FailureHandler& on_failure) {
    // The RDB base, MOVE, COPY and SWAPDB can use databases that no SELECT names.
    constexpr std::int64_t kMinDatabases = 1024;
    constexpr std::int64_t kMaxDatabases = 100'000;
    constexpr std::uint64_t kStepBytes = 1 << 20;

    log_level(LogLevel::nothing);
    const SystemClock clock;
    RealMachine machine;
    Config config{machine, "keel-check-aof"};
    config.edit().process.databases = static_cast<std::int32_t>(std::clamp(databases, kMinDatabases, kMaxDatabases));
    config.edit().scripting.busy_reply_ms = 0;  // there are no clients to serve during a slow script
    Server server{config, clock, {}};
    LogApplier applier{server.replay_deps};
    const auto load_base = [&server](ReadFile& file) { return server.snapshots.load_part(file); };
    aof::Replay replay{folder, manifest, /*load_truncated=*/false, applier, load_base, clock};
    replay.set_failure_handler(on_failure);
    for (bool done = false; !done;) {
        KEEL_TRY(done, replay.step(kStepBytes));
    }
    return {};
}

}  // namespace keel::check_aof
