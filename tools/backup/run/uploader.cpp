// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/uploader.h"

#include <set>

#include "tools/backup/interrupt.h"

namespace keel::backup {

Uploader::Uploader(const Archive& archive, std::atomic<bool>& aborted) : archive_(archive), aborted_(aborted) {
    constexpr int kThreads = 4;
    for (int i = 0; i < kThreads; ++i) threads_.emplace_back([this] { work(); });
}

Uploader::~Uploader() {
    const std::scoped_lock lock{mutex_};
    aborted_ = true;
    changed_.notify_all();
}

void Uploader::submit(Job job) {
    const std::scoped_lock lock{mutex_};
    spooled_bytes_ += job.payload.size();
    queue_.push_back({std::move(job)});
    changed_.notify_one();
}

std::size_t Uploader::spooled_objects() const {
    const std::scoped_lock lock{mutex_};
    return queue_.size();
}

void Uploader::report_conflict(const ObjectName& name) {
    const std::scoped_lock lock{mutex_};
    conflict_ = name;
    aborted_ = true;
}

Status Uploader::status() const {
    const std::scoped_lock lock{mutex_};
    if (!conflict_) return {};
    return Error{
        fmt::format("another writer has created {}: run only one keel-backup for each archive", conflict_->text())};
}

// The logs and closing objects of a timeline are one sequence. Parts of a base need no order.
std::list<Uploader::Entry>::iterator Uploader::next_entry() {
    std::set<std::int64_t> seen;
    return std::find_if(queue_.begin(), queue_.end(), [&seen](const Entry& entry) {
        return (entry.job.name.part != 0 || seen.insert(entry.job.name.timeline).second) && !entry.is_running;
    });
}

void Uploader::work() {
    std::unique_lock lock{mutex_};
    while (!aborted_) {
        const auto entry = next_entry();
        if (entry == queue_.end()) {
            changed_.wait(lock);
            continue;
        }
        entry->is_running = true;
        lock.unlock();
        if (!upload(entry->job)) return;
        entry->job.on_uploaded();
        ++uploaded_objects_;
        lock.lock();
        spooled_bytes_ -= entry->job.payload.size();
        queue_.erase(entry);
        changed_.notify_one();
    }
}

bool Uploader::upload(const Job& job) {
    do {
        const Result<bool> written = archive_.write(job.name, job.header, job.payload);
        if (written && !*written) report_conflict(job.name);
        const std::scoped_lock lock{mutex_};
        if (written && *written) {
            if (warning_.clear()) log_notice("Uploads have resumed");
            return true;
        }
        if (!aborted_) {
            warning_.report(fmt::format("Cannot upload {}; retrying", job.name.text()), written.error());
        }
    } while (sleep_unless(aborted_, 1000));
    return false;
}

}  // namespace keel::backup
