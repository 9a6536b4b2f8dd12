// SPDX-License-Identifier: BSD-3-Clause
//
// What the forms of keel-backup restore share. All objects are read and checked before anything is changed.
#pragma once

#include "tools/backup/options.h"
#include "tools/backup/restore/plan.h"

namespace keel::backup {

[[nodiscard]] Status restore_into_server(const Options& options, Catalog& catalog);
[[nodiscard]] Status restore_to_rdb_file(const Options& options, Catalog& catalog);

void warn_about_archive(const Catalog& catalog, const Target& target, const Plan& plan);
// The first line of a dry run's result.
void announce_dry_run(const Plan& plan);

}  // namespace keel::backup
