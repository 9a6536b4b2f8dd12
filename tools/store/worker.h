// SPDX-License-Identifier: BSD-3-Clause
//
// A worker takes jobs from the server and answers them from the database, with one connection to each.
// The server decides when to retry a failed load, so the worker reconnects to the database only when it has a job.
#pragma once

#include "tools/store/config.h"

namespace keel::connector {

// `number` identifies the worker in the log.
[[noreturn]] void run_worker(const Endpoint& server, const StoreConfig& store, std::uint64_t number);

}  // namespace keel::connector
