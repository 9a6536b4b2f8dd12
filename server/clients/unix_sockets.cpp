// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/unix_sockets.h"

#include <fcntl.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>

namespace keel {

namespace {

// More than a short reply, such as that of QUIT.
bool has_unread_output(int socket) {
    constexpr int kNegligibleBytes = 2048;
    int bytes = 0;
    return ::ioctl(socket, SIOCOUTQ, &bytes) == 0 && bytes > kNegligibleBytes;
}

}  // namespace

UnixSockets::~UnixSockets() {
    for (const int socket : closed_) ::close(socket);
}

void UnixSockets::note_close(int socket) {
    --open_count_;
    const int copy = has_unread_output(socket) ? ::fcntl(socket, F_DUPFD_CLOEXEC, 0) : -1;
    if (copy < 0) return;
    ::shutdown(copy, SHUT_RDWR);
    closed_.push_back(copy);
}

void UnixSockets::sweep() {
    constexpr std::size_t kMaxChecks = 256;
    for (std::size_t left = std::min(closed_.size(), kMaxChecks); left > 0; --left) {
        if (next_ >= closed_.size()) next_ = 0;
        if (has_unread_output(closed_[next_])) {
            ++next_;
            continue;
        }
        ::close(closed_[next_]);
        closed_[next_] = closed_.back();
        closed_.pop_back();
    }
}

}  // namespace keel
