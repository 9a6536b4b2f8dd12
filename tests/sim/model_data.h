// SPDX-License-Identifier: BSD-3-Clause
//
// The data of a simulated server: numbers under names in two databases, changed by the commands SELECT, SET, INCR, DEL,
// MULTI and EXEC. Small enough to compare whole after every step.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "replication/stream_reader.h"

namespace keel::sim {

class ModelData final : public repl::StreamTarget {
  public:
    void reset() override;
    void select(int db) override { db_ = db; }
    [[nodiscard]] Outcome apply(ArgumentList& words, std::span<const Request> batch) override;

    // One command, of a client or of the stream. False: there is no such command.
    bool run(const std::vector<std::string>& words);

    // 0 if there is no such key.
    [[nodiscard]] unsigned long value_of(int db, const std::string& name) const {
        const auto found = numbers_.find({db, name});
        return found == numbers_.end() ? 0 : found->second;
    }

    // All of it as text, and back.
    [[nodiscard]] std::string text() const;
    void load(Bytes text);

  private:
    std::map<std::pair<int, std::string>, unsigned long> numbers_;
    mutable std::string text_;  // cached; empty: not known
    int db_ = 0;
    bool queueing_ = false;
    std::vector<std::vector<std::string>> queue_;
};

}  // namespace keel::sim
