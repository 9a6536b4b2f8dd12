// SPDX-License-Identifier: BSD-3-Clause
//
// The id of a snapshot task (snapshot_source.h): the pid of its child process, or a negative number if it is forkless.
#pragma once

#include <fmt/core.h>
#include <unistd.h>

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/base/bytes.h"
#include "protocol/base/number.h"

namespace keel {

inline constexpr Bytes kForklessLabel = "forkless-";

[[nodiscard]] constexpr bool is_child_task(int id) { return id > 0; }

// For the log, after "started".
[[nodiscard]] inline std::string task_origin(int id) {
    return is_child_task(id) ? fmt::format("by pid {}", id) : "without fork";
}

// For the name of the task's temporary file. It ends with the pid of the process that writes the file.
[[nodiscard]] inline std::string task_file_label(int id) {
    return is_child_task(id) ? integer_text(id) : fmt::format("{}{}-{}", kForklessLabel, -id, getpid());
}

[[nodiscard]] inline std::optional<std::int64_t> pid_in_file_label(Bytes label) {
    return parse_integer(label.starts_with(kForklessLabel) ? label.substr(label.rfind('-') + 1) : label);
}

}  // namespace keel
