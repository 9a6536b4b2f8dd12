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
    host_.save_voter_record(record_.text());
}

void VoterFileWriter::on_written(bool has_succeeded) {
    const std::uint64_t change = std::exchange(saving_, 0);
    if (has_succeeded) saved_ = std::max(saved_, change);
    has_failed_ = !has_succeeded;
    written_us_ = clock_.steady_us();
}

void VoterFileWriter::tick() {
    constexpr std::int64_t kRetryUs = 1'000'000;
    constexpr std::int64_t kDiskCheckUs = 3'000'000;
    const std::int64_t now_us = clock_.steady_us();
    stall_.sample(saving_ != 0, saved_, now_us);
    const std::int64_t idle_us = now_us - written_us_;
    if (has_failed_ ? idle_us >= kRetryUs : idle_us >= kDiskCheckUs && record_.voters.all.size() > 1) write();
}

void VoterFileWriter::release_votes() {
    while (!held_.empty() && held_.front().change <= saved_) {
        const std::function<void()> cast = std::move(held_.front().cast);
        held_.pop_front();
        cast();
    }
}

}  // namespace keel::repl
