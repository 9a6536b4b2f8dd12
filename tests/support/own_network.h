// SPDX-License-Identifier: BSD-3-Clause
//
// Moves the calling thread into a new network namespace with only a loopback interface, for tests that listen on all
// addresses. Needs root.
#pragma once

#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>

#include "protocol/base/check.h"

namespace keel {

class OwnNetwork {
  public:
    OwnNetwork() : previous_(::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC)) {
        is_entered_ = previous_ >= 0 && ::unshare(CLONE_NEWNET) == 0;
        if (!is_entered_) return;
        ifreq loopback{};
        std::memcpy(loopback.ifr_name, "lo", 3);
        loopback.ifr_flags = IFF_UP;
        const int socket = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        KEEL_CHECK(::ioctl(socket, SIOCSIFFLAGS, &loopback) == 0);
        ::close(socket);
    }
    ~OwnNetwork() {
        if (is_entered_) KEEL_CHECK(::setns(previous_, CLONE_NEWNET) == 0);
        ::close(previous_);
    }
    OwnNetwork(const OwnNetwork&) = delete;
    OwnNetwork& operator=(const OwnNetwork&) = delete;

    [[nodiscard]] bool is_entered() const { return is_entered_; }

  private:
    int previous_;
    bool is_entered_ = false;
};

}  // namespace keel
