// SPDX-License-Identifier: BSD-3-Clause
//
//     keel-check-aof appendonlydir/appendonly.aof.manifest            is the log good? Exit status 0 if so
//     keel-check-aof FOLDER                                           the same, of the log that is found there
//     keel-check-aof --fix FILE                                       cut a bad end off, after asking
//     keel-check-aof --truncate-to-timestamp 1700000000 FILE          cut off what was logged later
//                                                                     (aof-timestamp-enabled)
//     keel-check-aof --json FILE                                      the findings for a program; with --fix it does
//                                                                     not ask
//     keel-check-aof --no-replay FILE                                 do not load the data to find failing commands
#include <cstdio>

#include "conf/config.h"
#include "persistence/folder_lock.h"
#include "persistence/posix_file_system.h"
#include "protocol/base/clock.h"
#include "server/process/inherited.h"
#include "server/server.h"
#include "server/storage/log_applier.h"
#include "tools/check_aof/checker.h"
#include "tools/check_aof/dry_run.h"
#include "tools/rdb_checker/checker.h"

int main(int count, char** words) {
    keel::repair_inherited_state();
    const auto options = keel::check_aof::parse_options(count - 1, words + 1);
    if (!options) {
        std::fputs(keel::check_aof::kUsage, stdout);
        return 1;
    }
    keel::PosixFileSystem files;
    const keel::SystemClock clock;
    // Never run: it knows the commands that a start knows.
    keel::RealMachine machine;
    keel::Config config{machine, "keel-check-aof"};
    keel::Server server{config, clock, {}};
    const keel::LogApplier applier{server.replay_deps};
    keel::check_aof::Checker checker{files, clock, *options, stdout, stderr, stdin};
    checker.set_check_rdb(keel::check_rdb::check_beginning);
    checker.set_judge([&applier](std::span<const keel::Bytes> command) { return applier.accepts(command); });
    checker.set_dry_run(keel::check_aof::dry_run);
    keel::FolderLock lock;
    checker.set_expect_idle([&lock, &options](const std::string& folder) {
        keel::Status taken = lock.take(folder, keel::Patience::none);
        if (!options->fix && !options->to_timestamp) lock.release();
        return taken;
    });
    return checker.run();
}
