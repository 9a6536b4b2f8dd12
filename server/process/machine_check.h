// SPDX-License-Identifier: BSD-3-Clause
//
// Whether the machine is fit for a server: settings of the kernel that will hurt, and memory that forgets.
#pragma once

#include <cstdint>
#include <string>

#include "conf/settings_view.h"
#include "protocol/base/bytes.h"

namespace keel {

// Lines in the log about settings of the machine that will hurt.
void warn_of_machine(const SettingsView& settings);
// A line in the log if maxmemory is above the memory limit of the cgroup.
void warn_of_cgroup_limit(std::uint64_t max_memory_bytes);

// keel-server --check-system: prints each check and what to do about it. False if one failed.
bool check_system();

// keel-server --test-memory MEGABYTES: fills so much memory with patterns, reads it back and prints what it found.
// False if a byte changed, or if the test could not run.
bool test_memory(Bytes megabytes);

}  // namespace keel
