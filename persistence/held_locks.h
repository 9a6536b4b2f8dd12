// SPDX-License-Identifier: BSD-3-Clause
//
// The descriptors of the FileLocks, which a forked child closes. A child can outlast a killed server while it waits for
// the disk or frees its memory, and its copies of the locks would prevent the restart. The next server removes such a
// child's snapshot (remove_left_over_snapshots), so that a rename that has begun cannot replace a newer file.
// A child that is updating the manifest of a disabled AOF has locked that directory itself, and keeps that lock.
#pragma once

#include <vector>

namespace keel {

// Those of the calling thread.
inline std::vector<int>& held_lock_descriptors() {
    thread_local std::vector<int> descriptors;
    return descriptors;
}

}  // namespace keel
