// SPDX-License-Identifier: BSD-3-Clause
//
// What a group with voters has promised to clients, and whether it holds:
//   1. One server leads in an epoch.
//   2. A write that a majority confirmed is in the data of every later primary.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/sim/model_data.h"

namespace keel::sim {

class Confirmed {
  public:
    // Both return what is wrong; empty: nothing.
    [[nodiscard]] std::string note_leader(std::uint64_t epoch, int server, const ModelKeys& data);
    [[nodiscard]] std::string note_write(std::uint64_t epoch, const std::string& key);
    // After a fault that confirmed writes need not survive.
    void forget_writes() { writes_.clear(); }

    [[nodiscard]] std::size_t writes() const { return writes_.size(); }
    [[nodiscard]] std::size_t leaders() const { return leaders_.size(); }

  private:
    struct Leader {
        int server;
        ModelKeys data;  // when it began to lead
    };
    struct Write {
        std::uint64_t epoch;
        std::string key;
    };
    [[nodiscard]] static std::string compare(const Write& write, std::uint64_t epoch, const Leader& leader);

    std::map<std::uint64_t, Leader> leaders_;  // by epoch
    std::vector<Write> writes_;
};

}  // namespace keel::sim
