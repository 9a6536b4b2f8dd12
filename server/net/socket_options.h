// SPDX-License-Identifier: BSD-3-Clause
//
// Socket options that settings ask for.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>

namespace keel {

inline void set_option(int fd, int level, int name, int value) { ::setsockopt(fd, level, name, &value, sizeof(value)); }

// Sends keepalive probes after `seconds` of silence: three of them, a third of that time apart.
inline void set_keepalive(int fd, int seconds) {
    if (seconds <= 0) return;
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, seconds);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, std::max(1, seconds / 3));
    set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
}

// Turns Nagle's algorithm on. Does nothing on a Unix socket.
inline void disable_tcp_nodelay(int fd) { set_option(fd, IPPROTO_TCP, TCP_NODELAY, 0); }

// Call before binding a source address. connect() then chooses the port, and can reuse it for other destinations.
inline void defer_source_port(int fd) { set_option(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1); }

}  // namespace keel
