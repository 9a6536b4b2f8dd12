// SPDX-License-Identifier: BSD-3-Clause
//
// Logs when a connection starts or stops working, without repeating itself, and paces the attempts to restore it.
#pragma once

#include <thread>

#include "protocol/base/log.h"
#include "tools/store/deadline.h"

namespace keel::connector {

class Health {
  public:
    explicit Health(std::string subject) : subject_(std::move(subject)) {}

    void up() {
        if (!std::exchange(is_up_, true)) log_notice("{} is ready", subject_);
    }

    void down(const Error& error) {
        if (std::exchange(is_up_, false) || error.text() != cause_)
            log_warning("{} is unavailable: {}", subject_, error.text());
        cause_ = error.text();
    }

    // The longest pause is shorter than a store's default timeout, so the first miss after a restart is served.
    void pause() {
        pause_ms_ = calm_.has_passed() ? 20 : std::min(2 * pause_ms_, 500);
        calm_ = Deadline{2000};
        std::this_thread::sleep_for(std::chrono::milliseconds{pause_ms_});
    }

  private:
    std::string subject_;
    std::string cause_;
    bool is_up_ = false;
    int pause_ms_ = 0;
    Deadline calm_{0};  // a failure after this starts with the shortest pause
};

}  // namespace keel::connector
