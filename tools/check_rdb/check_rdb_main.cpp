// SPDX-License-Identifier: BSD-3-Clause
//
//     keel-check-rdb dump.rdb                    is the file good? Exit status 0 if so; and what is in it
//     keel-check-rdb --json --biggest 100 FILE   the findings for a program
#include <cstdio>

#include "persistence/posix_file_system.h"
#include "tools/rdb_checker/checker.h"
#include "tools/rdb_checker/decryption.h"

int main(int count, char** words) {
    const auto options = keel::check_rdb::parse_options(count - 1, words + 1);
    if (!options) {
        std::fputs(keel::check_rdb::kUsage, stdout);
        return 1;
    }
    keel::encryption::EncryptedFileSystem files{keel::system_files()};
    if (!keel::check_rdb::use_key_file(files, options->key_file)) return 1;
    const keel::SystemClock clock;
    keel::check_rdb::Checker checker{files, clock, *options, stdout, stderr};
    const int status = checker.run();
    if (options->decrypt_to.empty() || options->help) return status;
    return keel::check_rdb::decrypt_file(files, options->path, options->decrypt_to, status == 0) ? status : 1;
}
