// SPDX-License-Identifier: BSD-3-Clause
//
// Text from clients (keys, arguments, client and user names) in log lines, and in errors that are logged.
// `hide-user-data-from-log` is process-wide, like the log itself.
#pragma once

#include <atomic>
#include <string>

#include "protocol/base/bytes.h"

namespace keel {

namespace log_detail {
inline std::atomic<bool> g_hides_user_data{false};
}

inline void hide_user_data(bool on) { log_detail::g_hides_user_data.store(on, std::memory_order_relaxed); }

// The text, or a placeholder while user data is hidden.
[[nodiscard]] inline std::string user_data(Bytes text) {
    return std::string{log_detail::g_hides_user_data.load(std::memory_order_relaxed) ? "*redacted*" : text};
}

}  // namespace keel
