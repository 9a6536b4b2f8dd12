// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <vector>

namespace keel {

// The descriptors of the calling thread's FileLocks, which a child that it forks closes. A child can outlast a killed
// server while it waits for the disk or frees its memory, and its copies of the locks would prevent the restart.
// A rename of its snapshot that has begun still completes. Once it has looked up the paths, it holds the
// kernel's lock of the directory, so the next server's saves come later.
inline std::vector<int>& held_lock_descriptors() {
    thread_local std::vector<int> descriptors;
    return descriptors;
}

}  // namespace keel
