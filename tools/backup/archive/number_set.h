// SPDX-License-Identifier: BSD-3-Clause
//
// A set of mostly consecutive numbers, stored as runs. A week of logs is one entry.
#pragma once

#include <cstdint>
#include <iterator>
#include <map>

namespace keel::backup {

class NumberSet {
  public:
    void insert(std::int64_t number) {
        if (contains(number)) return;
        const auto following = runs_.extract(number + 1);
        const std::int64_t first = contains(number - 1) ? std::prev(runs_.upper_bound(number))->first : number;
        runs_[first] = following ? following.mapped() : number;
    }

    // The first number from `number` on that is not in the set.
    [[nodiscard]] std::int64_t next_absent(std::int64_t number) const {
        const auto after = runs_.upper_bound(number);
        return after == runs_.begin() || std::prev(after)->second < number ? number : std::prev(after)->second + 1;
    }
    [[nodiscard]] bool contains(std::int64_t number) const { return next_absent(number) != number; }
    // Both are 0 for an empty set.
    [[nodiscard]] std::int64_t first() const { return runs_.empty() ? 0 : runs_.begin()->first; }
    [[nodiscard]] std::int64_t last() const { return runs_.empty() ? 0 : runs_.rbegin()->second; }
    // From the first number of each run to its last.
    [[nodiscard]] const std::map<std::int64_t, std::int64_t>& runs() const { return runs_; }

  private:
    std::map<std::int64_t, std::int64_t> runs_;
};

}  // namespace keel::backup
