// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/unix_sockets.h"

#include <fcntl.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>

#include "server/clients/unix_buffers.h"

namespace keel {

namespace {

// Including the kernel's overhead.
std::size_t unread_output_bytes(int socket) {
    int bytes = 0;
    return ::ioctl(socket, SIOCOUTQ, &bytes) == 0 ? static_cast<std::size_t>(bytes) : 0;
}

}  // namespace

UnixSockets::~UnixSockets() {
    for (const Closed& closed : closed_) ::close(closed.socket);
}

void UnixSockets::note_close(int socket) {
    --open_count_;
    sweep(2);  // after QUIT, most clients read their reply a moment later
    const std::size_t bytes = unread_output_bytes(socket);
    const int copy = bytes != 0 ? ::fcntl(socket, F_DUPFD_CLOEXEC, 0) : -1;
    if (copy < 0) return;
    ::shutdown(copy, SHUT_RDWR);
    const bool is_large = bytes > 2 * unix_buffers::kSizes.back();
    large_count_ += is_large ? 1 : 0;
    small_bytes_ += closed_.emplace_back(copy, is_large ? 0 : bytes).small_bytes;
}

void UnixSockets::sweep(std::size_t checks) {
    for (checks = std::min(closed_.size(), checks); checks > 0; --checks) {
        if (next_ >= closed_.size()) next_ = 0;
        Closed& closed = closed_[next_];
        if (unread_output_bytes(closed.socket) != 0) {
            ++next_;
            continue;
        }
        ::close(closed.socket);
        large_count_ -= closed.small_bytes == 0 ? 1 : 0;
        small_bytes_ -= closed.small_bytes;
        closed = closed_.back();
        closed_.pop_back();
    }
}

}  // namespace keel
