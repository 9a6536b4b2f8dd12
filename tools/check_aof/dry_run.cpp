// SPDX-License-Identifier: BSD-3-Clause
#include "tools/check_aof/dry_run.h"

#include <fmt/core.h>

#include <filesystem>

#include "conf/config.h"
#include "conf/settings.h"
#include "datatypes/search/index/catalog.h"
#include "protocol/base/log.h"
#include "server/server.h"
#include "server/storage/log_applier.h"

namespace keel::check_aof {

namespace {

// Neither prevents a server from loading the AOF.
Status check_search_commands(const search::Catalog& catalog) {
    const std::size_t unsupported = catalog.unsupported().all().size();
    if (catalog.counters.skipped_commands == 0 && unsupported == 0) return {};
    return Error{
        fmt::format("skipped search commands: {}, unsupported search indexes: {}. The log of a server that loads this "
                    "AOF has details",
                    catalog.counters.skipped_commands, unsupported)};
}

}  // namespace

Status dry_run(const aof::Folder& folder, const aof::Manifest& manifest,
               const aof::Replay::FailureHandler& on_failure) {
    // The AOF does not record the `databases` setting. This many empty databases take about 30 MB.
    constexpr std::int32_t kDatabases = 100'000;
    constexpr std::uint64_t kStepBytes = 1 << 20;

    log_level(LogLevel::nothing);
    const SystemClock clock;
    RealMachine machine;
    Config config{machine, "keel-check-aof"};
    config.edit().process.databases = kDatabases;
    config.edit().scripting.busy_reply_ms = 0;  // there are no clients to serve during a slow script
    std::error_code unusable;                   // the journal of a site then stays in memory
    config.edit().process.directory = std::filesystem::temp_directory_path(unusable);
    Server server{config, clock, {}};
    const LoadingScope loading{server.loading, 0};  // as at startup, FUNCTION LOAD has no time limit
    LogApplier applier{server.replay_deps};
    const auto load_base = [&server](ReadFile& file) { return server.snapshots.load_part(file); };
    aof::Replay replay{folder, manifest, /*load_truncated=*/false, applier, load_base, clock};
    // A server with more databases may accept the command, and the commands after it may depend on its result.
    Status stopped;
    replay.set_failure_handler([&](Bytes file, std::uint64_t offset, Bytes text) {
        if (!stopped) return;
        if (!text.ends_with("ERR DB index is out of range")) return on_failure(file, offset, text);
        stopped =
            Error{fmt::format("AOF {} at offset {}: {} (the replay has {} databases)", file, offset, text, kDatabases)};
    });
    for (bool done = false; !done && stopped;) {
        KEEL_TRY(done, replay.step(kStepBytes));
    }
    return stopped ? check_search_commands(*server.keyspace.search) : stopped;
}

}  // namespace keel::check_aof
