// SPDX-License-Identifier: BSD-3-Clause
//
// The commands of keel-backup. An error means exit status 1.
#pragma once

#include "tools/backup/archive/catalog.h"
#include "tools/backup/options.h"

namespace keel::backup {

// Exit status 3. A restart would extend the overlap with that writer's timeline.
inline constexpr ErrorText kArchiveInUse{"another writer is using the archive: run only one keel-backup for each"};
// Also exit status 3.
inline constexpr ErrorText kOtherSource{
    "the archive belongs to another server: use a new archive, or add --accept-new-source to make this server's data "
    "its newest state"};

[[nodiscard]] Status run_backup(const Options& options);
[[nodiscard]] Status prune_archive(const Options& options, const Archive& archive);
[[nodiscard]] Status list_archive(Catalog& catalog);
[[nodiscard]] Status report_status(const Options& options, const Catalog& catalog);
[[nodiscard]] Status restore_archive(const Options& options, Catalog& catalog);
[[nodiscard]] Status verify_archive(const Options& options, Catalog& catalog);
[[nodiscard]] Status print_history(const Options& options, Catalog& catalog);

// The summary of list, verify and history.
void print_coverage(const Catalog& catalog);
[[nodiscard]] Status check_for_defects(const Catalog& catalog);

}  // namespace keel::backup
