// SPDX-License-Identifier: BSD-3-Clause
//
// A store has one write job at a time, so its workers share one Writer. If a job that the server has given up is still
// running, the next job opens another Writer instead of waiting. The fence row orders the two.
#pragma once

#include <atomic>
#include <mutex>

#include "tools/store/health.h"
#include "tools/store/staleness.h"
#include "tools/store/writer.h"

namespace keel::connector {

class SharedWriter {
  public:
    SharedWriter(const StoreConfig& store, Staleness& staleness)
        : store_(store), staleness_(staleness), health_(fmt::format("Store '{}': saving", store.name)) {}

    // Thread-safe.
    [[nodiscard]] Outcome run(const WriteJob& job, const StoreDescription& description);
    // The next job reads the schema again. Thread-safe.
    void forget_schema() { has_old_schema_ = true; }

  private:
    WriterPtr take_idle(const StoreDescription& description);
    // Connects if `writer` is null.
    Result<Outcome> attempt(WriterPtr writer, const WriteJob& job, const StoreDescription& description);

    const StoreConfig& store_;
    Staleness& staleness_;
    std::atomic<bool> has_old_schema_ = false;
    std::mutex mutex_;  // guards the members below
    WriterPtr idle_;
    StoreDescription idle_description_;
    Health health_;
};

}  // namespace keel::connector
