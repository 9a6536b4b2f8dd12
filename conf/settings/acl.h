// SPDX-License-Identifier: BSD-3-Clause
//
// Passwords and rights.
#pragma once

#include <cstdint>
#include <string>

namespace keel {

enum class Protected : std::uint8_t { no, yes, local };  // `local`: loopback and unix socket only

struct Acl {
    std::string require_pass;  // of the user `default`; empty: none
    std::string file;
    bool pubsub_all_channels = false;  // what a fresh user may subscribe to
    std::uint64_t log_max_entries = 128;
    std::string audit_file;  // empty: no audit log
    std::string audit_commands = "+@admin +@dangerous";
    bool audit_refuses_on_error = false;
    Protected protected_configs = Protected::no;
    Protected debug_command = Protected::no;
    Protected module_command = Protected::no;
};

}  // namespace keel
