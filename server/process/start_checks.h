// SPDX-License-Identifier: BSD-3-Clause
//
// Settings that ask for what this build cannot give. Where going on without it would be unsafe (writes that
// nobody logs, a replica that thinks itself a primary) the start ends with a sentence;
// the same holds for CONFIG SET.
#pragma once

#include "conf/settings_view.h"
#include "protocol/base/result.h"

namespace keel {

// The error names the directive and says what would be right.
Status refuse_unsafe(const SettingsView& settings);

// Checks that the log file could be written, without creating it. An empty path means standard output.
Status check_log_file(const std::string& path);

// A line in the log if the working directory takes no files, though snapshots are to be saved there.
void warn_of_directory(const SettingsView& settings);

}  // namespace keel
