// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/client_sockets.h"

#include <sys/prctl.h>

#include <algorithm>
#include <ctime>

#include "protocol/base/check.h"
#include "protocol/base/clock.h"
#include "server/clients/io_threads.h"
#include "server/metrics/stats.h"

namespace keel {

bool ClientSockets::add(Connection& connection) {
    connection.events = EPOLLIN | EPOLLRDHUP;
    epoll_event event{.events = connection.events | EPOLLPRI | EPOLLET, .data = {.ptr = &connection}};
    return epoll_ctl(epoll_, EPOLL_CTL_ADD, connection.fd, &event) == 0;
}

void ClientSockets::remove(Connection& connection) {
    epoll_ctl(epoll_, EPOLL_CTL_DEL, connection.fd, nullptr);
    // A connection that is closed between the wait and take_ready() may be freed before its event is handled.
    for (std::size_t i = 0; i < ready_count_; ++i) {
        if (ready_[i].data.ptr == &connection) ready_[i].data.ptr = nullptr;
    }
}

void ClientSockets::watch(Connection& connection, std::uint32_t events, bool rearm) {
    if (connection.events == events && !rearm) [[likely]]
        return;
    connection.events = events;
    connection.reads = (events & EPOLLIN) != 0;
    connection.writes = (events & EPOLLOUT) != 0;
    epoll_event event{.events = events | EPOLLPRI | EPOLLET, .data = {.ptr = &connection}};
    epoll_ctl(epoll_, EPOLL_CTL_MOD, connection.fd, &event);
}

void ClientSockets::add_threads_wakeup(int descriptor) {
    epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.ptr = this}};
    KEEL_CHECK(epoll_ctl(epoll_, EPOLL_CTL_ADD, descriptor, &event) == 0);
}

void ClientSockets::remove_threads_wakeup(int descriptor) { epoll_ctl(epoll_, EPOLL_CTL_DEL, descriptor, nullptr); }

void ClientSockets::wait(int timeout_ms) {
    const int count =
        epoll_wait(epoll_, ready_.data() + ready_count_, static_cast<int>(ready_.size() - ready_count_), timeout_ms);
    ready_count_ += static_cast<std::size_t>(std::max(count, 0));
}

void ClientSockets::wait_for_batch(int timeout_ms) {
    const std::int64_t wait_us = batch_wait_.next_us(clock_.steady_us(), settings_.network.io_batch_wait_us);
    if (wait_us > 0 && timeout_ms != 0) {
        // By default Linux extends the sleep of a thread by up to 50 us.
        if (stats_.batch_waits++ == 0) prctl(PR_SET_TIMERSLACK, 1UL);
        const timespec time{0, wait_us * 1000};
        nanosleep(&time, nullptr);
    }
    wait(timeout_ms);
    for (const epoll_event& event : ready()) {
        if (event.data.ptr != nullptr) batch_wait_.note(connection_of(event)->arrivals);
    }
}

void ClientSockets::wait_for_threads(IoThreads& threads) {
    const int count = threads.nap(epoll_, ready_);
    ready_count_ = static_cast<std::size_t>(std::max(count, 0));
    if (count < 0) wait(0);
}

// That event only ends the wait: finished jobs are collected in every iteration.
void ClientSockets::drop_threads_wakeup() {
    for (std::size_t i = 0; i < ready_count_; ++i) {
        if (ready_[i].data.ptr == this) ready_[i--] = ready_[--ready_count_];
    }
}

bool ClientSockets::drop_poller_wakeups() {
    bool found = false;
    for (std::size_t i = 0; i < ready_count_;) {
        if (ready_[i].data.ptr != nullptr) [[likely]] {
            ++i;
            continue;
        }
        found = true;
        ready_[i] = ready_[--ready_count_];
    }
    return found;
}

std::span<const epoll_event> ClientSockets::poll(std::span<epoll_event> buffer, int timeout_ms) {
    const int count = epoll_wait(epoll_, buffer.data(), static_cast<int>(buffer.size()), timeout_ms);
    const auto end = std::remove_if(buffer.begin(), buffer.begin() + std::max(count, 0),
                                    [this](const epoll_event& event) { return event.data.ptr == this; });
    return {buffer.begin(), end};
}

}  // namespace keel
