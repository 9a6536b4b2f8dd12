// SPDX-License-Identifier: BSD-3-Clause
//
// The memory limit that the kernel enforces on this process, with cgroup version 1 or 2.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace keel {

// The lowest limit of the process' cgroup and of its visible ancestors. None if there is none, or it cannot be read.
[[nodiscard]] std::optional<std::uint64_t> cgroup_memory_limit(const std::string& process_directory = "/proc/self");

// That limit, or the machine's memory and swap if they are less. None if the process has run out of descriptors.
[[nodiscard]] std::optional<std::uint64_t> available_memory_limit();

// The socket buffers that count against the limit of the process' own cgroup. Only version 2 counts them by default.
[[nodiscard]] std::uint64_t cgroup_socket_bytes(const std::string& process_directory = "/proc/self");

}  // namespace keel
