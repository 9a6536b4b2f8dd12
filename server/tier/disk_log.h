// SPDX-License-Identifier: BSD-3-Clause
//
// The parts that exist once `tier-mode` has been `disk`.
#pragma once

#include "server/tier/disk_reads.h"
#include "server/tier/log_compactor.h"

namespace keel::tier {

struct DiskLog {
    DiskLog(Shared& shared, Segments& segments)
        : reads(shared), writer(shared, segments), compactor(shared, segments, writer) {}

    DiskReads reads;
    LogWriter writer;
    LogCompactor compactor;
};

}  // namespace keel::tier
