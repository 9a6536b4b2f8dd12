// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/waiting.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>

#include "tools/cluster_tool/report.h"

namespace keel::cluster_tool {

namespace {

volatile std::sig_atomic_t received_signal = 0;

}  // namespace

void install_signal_handlers() {
    struct sigaction action {};
    action.sa_handler = [](int signal) { received_signal = signal; };
    action.sa_flags = static_cast<int>(SA_RESETHAND | SA_RESTART);
    ::sigaction(SIGINT, &action, nullptr);
    ::sigaction(SIGTERM, &action, nullptr);
    std::signal(SIGPIPE, SIG_IGN);
}

int interrupting_signal() { return received_signal; }

double now_s() { return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count(); }

Status sleep_for(double seconds) {
    const double end = now_s() + seconds;
    while (received_signal == 0) {
        const double left = end - now_s();
        if (left <= 0) return {};
        ::usleep(static_cast<useconds_t>(std::min(left, 0.1) * 1e6));
    }
    return Error{"interrupted. Repeat the command to continue"};
}

Status wait_for(Bytes what, double timeout_s, const Pending& pending) {
    constexpr double kReportSeconds = 5;
    const double start = now_s();
    double reported = start;
    for (double pause = 0.01;; pause = std::min(pause * 1.5, 0.25)) {
        const bool is_last_try = now_s() - start >= timeout_s;
        KEEL_TRY(const std::string missing, pending());
        if (missing.empty()) return {};
        if (is_last_try) return Error{fmt::format("timed out after {} s waiting for {}: {}", timeout_s, what, missing)};
        if (now_s() - reported >= kReportSeconds) {
            print_progress(fmt::format("Waiting for {}: {}", what, missing));
            reported = now_s();
        }
        KEEL_TRY(sleep_for(pause));
    }
}

}  // namespace keel::cluster_tool
