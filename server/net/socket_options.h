// SPDX-License-Identifier: BSD-3-Clause
//
// Socket options that settings ask for on links between servers.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

namespace keel {

// Turns Nagle's algorithm on. Does nothing on a Unix socket.
inline void disable_tcp_nodelay(int fd) {
    const int off = 0;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &off, sizeof(off));
}

// Call before binding a source address. connect() then chooses the port, and can reuse it for other destinations.
inline void defer_source_port(int fd) {
    const int on = 1;
    ::setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof(on));
}

}  // namespace keel
