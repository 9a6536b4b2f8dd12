// SPDX-License-Identifier: BSD-3-Clause
//
// A worker takes jobs from the server and answers them: loads on its own database connection, and writes on the
// store's.
// The server decides when to retry a failed load, so the worker reconnects to the database only when it has a job.
#pragma once

#include "tools/store/running_store.h"

namespace keel::connector {

// `number` identifies the worker in the log. After `stop`, it finishes the jobs that it has taken.
void run_worker(const Endpoint& server, RunningStore& store, std::uint64_t number, const std::stop_token& stop);

}  // namespace keel::connector
