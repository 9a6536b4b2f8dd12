// SPDX-License-Identifier: BSD-3-Clause
//
// What a replica remembers after it has stopped because the primary's data did not fit in its `memory-limit`.
#pragma once

#include <cstdint>
#include <optional>

namespace keel::repl {

class MemoryStop {
  public:
    void begin(std::uint64_t limit_bytes) { exceeded_limit_bytes_ = limit_bytes; }
    // The stream fits again.
    void end() { exceeded_limit_bytes_.reset(); }
    [[nodiscard]] bool is_active() const { return exceeded_limit_bytes_.has_value(); }
    // Ends it if the limit is now higher, or 0.
    bool end_if_raised(std::uint64_t limit_bytes) {
        if (!exceeded_limit_bytes_ || (limit_bytes != 0 && limit_bytes <= *exceeded_limit_bytes_)) return false;
        end();
        return true;
    }

  private:
    std::optional<std::uint64_t> exceeded_limit_bytes_;
};

}  // namespace keel::repl
