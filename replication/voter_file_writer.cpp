// SPDX-License-Identifier: BSD-3-Clause
#include "replication/voter_file_writer.h"

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"

namespace keel::repl {

void VoterFileWriter::save(std::function<void()> vote) {
    KEEL_CHECK(!record_.id.empty());
    ++changes_;
    if (vote) held_.push_back({changes_, std::move(vote)});
    write();
}

void VoterFileWriter::write() {
    KEEL_CHECK(saved_ <= changes_);
    if (saving_ != 0) return;
    saving_ = changes_;
    retry_us_ = 0;
    host_.save_voter_record(record_.text());
}

void VoterFileWriter::on_written(bool has_succeeded) {
    constexpr std::int64_t kRetryUs = 1'000'000;
    const std::uint64_t change = std::exchange(saving_, 0);
    if (has_succeeded)
        saved_ = std::max(saved_, change);
    else
        retry_us_ = clock_.steady_us() + kRetryUs;
}

void VoterFileWriter::tick() {
    const std::int64_t now_us = clock_.steady_us();
    stall_.sample(saving_ != 0, saved_, now_us);
    if (has_failed() && now_us >= retry_us_) write();
}

void VoterFileWriter::release_votes() {
    while (!held_.empty() && held_.front().change <= saved_) {
        const std::function<void()> cast = std::move(held_.front().cast);
        held_.pop_front();
        cast();
    }
}

}  // namespace keel::repl
