// SPDX-License-Identifier: BSD-3-Clause
#include "server/net/io_batch.h"

#include <liburing.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel {

void IoBatch::Close::operator()(io_uring* ring) const {
    io_uring_queue_exit(ring);
    delete ring;
}

IoBatch::IoBatch() = default;
IoBatch::~IoBatch() = default;

bool IoBatch::open() {
    if (tried_) [[likely]]
        return ring_ != nullptr;
    tried_ = true;
    auto ring = std::make_unique<io_uring>();
    // One operation that fails does not keep those behind it from being tried.
    if (const int failure = io_uring_queue_init(kMost, ring.get(), IORING_SETUP_SUBMIT_ALL); failure < 0) {
        log_verbose("io_uring is not to be had ({}): sockets are read and written one by one", std::strerror(-failure));
        return false;
    }
    ring_.reset(ring.release());
    messages_ = std::make_unique<std::array<Message, kMost>>();
    io_uring_ring_dontfork(ring_.get());
    return true;
}

void IoBatch::receive(int fd, std::span<char> room, bool tells) {
    KEEL_DCHECK(count_ < kMost);
    io_uring_sqe* entry = io_uring_get_sqe(ring_.get());
    Message& message = (*messages_)[count_];
    message.header.msg_flags = 0;
    if (tells) {
        message.pieces[0] = {room.data(), room.size()};
        message.header = {};
        message.header.msg_iov = message.pieces.data();
        message.header.msg_iovlen = 1;
        io_uring_prep_recvmsg(entry, fd, &message.header, MSG_DONTWAIT);
    } else {
        io_uring_prep_recv(entry, fd, room.data(), room.size(), MSG_DONTWAIT);
    }
    io_uring_sqe_set_data64(entry, count_++);
}

void IoBatch::send(int fd, std::span<const iovec> pieces) {
    KEEL_DCHECK(count_ < kMost && pieces.size() <= kMostPieces);
    constexpr int kFlags = MSG_DONTWAIT | MSG_NOSIGNAL;
    io_uring_sqe* entry = io_uring_get_sqe(ring_.get());
    if (pieces.size() == 1) {
        io_uring_prep_send(entry, fd, pieces[0].iov_base, pieces[0].iov_len, kFlags);
    } else {
        Message& message = (*messages_)[count_];
        std::copy(pieces.begin(), pieces.end(), message.pieces.begin());
        message.header = {};
        message.header.msg_iov = message.pieces.data();
        message.header.msg_iovlen = pieces.size();
        io_uring_prep_sendmsg(entry, fd, &message.header, kFlags);
    }
    io_uring_sqe_set_data64(entry, count_++);
}

bool IoBatch::was_cut(std::size_t operation) const {
    return ((*messages_)[operation].header.msg_flags & MSG_CTRUNC) != 0;
}

std::span<const int> IoBatch::run() {
    const auto wanted = static_cast<unsigned>(std::exchange(count_, 0));
    const std::span results{results_.data(), wanted};
    std::fill(results.begin(), results.end(), kNotDone);
    const int taken = io_uring_submit_and_wait(ring_.get(), wanted);
    // The kernel can accept only the first operations when it is short of memory. Those have run, and must not be repeated.
    for (int done = 0; done < taken; ++done) {
        io_uring_cqe* completion = nullptr;
        int failure = -EINTR;
        while (failure == -EINTR || failure == -EAGAIN) failure = io_uring_wait_cqe(ring_.get(), &completion);
        KEEL_CHECK(failure == 0);  // other errors mean an invalid ring
        results[io_uring_cqe_get_data64(completion)] = completion->res;
        io_uring_cqe_seen(ring_.get(), completion);
    }
    if (taken < static_cast<int>(wanted)) {  // closing the ring discards the rest
        log_warning("io_uring fails ({} of {}): sockets are read and written one by one", taken, wanted);
        ring_.reset();
    }
    return results;
}

}  // namespace keel
