// SPDX-License-Identifier: BSD-3-Clause
//
// A worker takes jobs from the server and answers them: loads on its own database connection, and writes on the
// store's.
// The server decides when to retry a failed load, so the worker reconnects to the database only when it has a job.
#pragma once

#include "tools/store/shared_writer.h"

namespace keel::connector {

// `number` identifies the worker in the log.
[[noreturn]] void run_worker(const Endpoint& server, const StoreConfig& store, SharedWriter& writer,
                             std::uint64_t number);

}  // namespace keel::connector
