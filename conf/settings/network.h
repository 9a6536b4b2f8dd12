// SPDX-License-Identifier: BSD-3-Clause
//
// Network: where the server listens.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace keel {

struct Network {
    std::vector<std::string> bind{"*", "-::*"};  // a leading '-': may fail to bind
    std::string bind_source_address;             // where outgoing links come from; empty: any
    std::int32_t port = 6379;                    // 0: no TCP
    std::int32_t metrics_port = 0;               // 0: no HTTP
    std::int32_t tcp_backlog = 511;
    std::uint32_t socket_mark_id = 0;
    std::string unix_socket;             // path; empty: none
    std::string unix_socket_group;       // name of the owning group; empty: ours
    std::uint32_t unix_socket_mode = 0;  // permission bits; 0: as umask leaves them
    std::int32_t tcp_keepalive_s = 300;  // 0: off
    bool protected_mode = true;
    bool io_uring = true;         // where the kernel lets us
    std::int32_t io_threads = 1;  // with the one that runs commands; 1: it does all
    bool io_threads_always_active = false;
    std::int32_t io_batch_wait_us = 0;  // at most; 0: requests never wait for others
    std::uint32_t new_connections_per_cycle = 10;
    std::uint32_t new_tls_connections_per_cycle = 1;
};

}  // namespace keel
