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
#include "tools/rdb_checker/decryption.h"

int main(int count, char** words) {
    keel::repair_inherited_state();
    const auto options = keel::check_aof::parse_options(count - 1, words + 1);
    if (!options) {
        std::fputs(keel::check_aof::kUsage, stdout);
        return 1;
    }
    keel::encryption::EncryptedFileSystem files{keel::system_files()};
    if (!keel::check_rdb::use_key_file(files, options->key_file)) return 1;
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
    checker.set_before_file([&files](const std::string& path) { keel::check_rdb::use_key_of(files, path); });
    keel::FolderLock lock;
    checker.set_expect_idle([&lock, &options](const std::string& folder) {
        keel::Status taken = lock.take(folder, keel::Patience::none);
        if (!options->fix && !options->to_timestamp) lock.release();
        return taken;
    });
    const int status = checker.run();
    if (options->decrypt_to.empty()) return status;
    const std::string manifest = checker.manifest_path();
    const bool decrypted = manifest.empty() ? keel::check_rdb::decrypt_file(files, options->path, options->decrypt_to)
                                            : keel::check_rdb::decrypt_aof(files, manifest, options->decrypt_to);
    return decrypted ? status : 1;
}
