// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/timed_read.h"

#include <pthread.h>

#include <csignal>
#include <ctime>
#include <system_error>
#include <thread>
#include <utility>

#include "protocol/base/memory_use.h"

namespace keel::tier {

namespace {

// A new thread inherits the mask, and so takes no signals but those of its own faults.
class BlockedSignals {
  public:
    BlockedSignals() {
        sigset_t all;
        sigfillset(&all);
        for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT}) sigdelset(&all, fault);
        pthread_sigmask(SIG_SETMASK, &all, &before_);
    }
    ~BlockedSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
    BlockedSignals(const BlockedSignals&) = delete;
    BlockedSignals& operator=(const BlockedSignals&) = delete;

  private:
    sigset_t before_{};
};

// Unlike Background, it takes no lock that a forked child could inherit, and can be joined with a time limit.
class ReadThread {
  public:
    ReadThread(const LogFile& file, std::vector<TimedRead> reads) : file_(file), reads_(std::move(reads)) {
        const BlockedSignals blocked;
        is_running_ = pthread_create(&thread_, nullptr, read_all, this) == 0;
        if (!is_running_) read_all(this);  // the system has no thread to give
    }
    ~ReadThread() {
        is_cancelled_ = true;
        if (is_running_) pthread_join(thread_, nullptr);
    }
    ReadThread(const ReadThread&) = delete;
    ReadThread& operator=(const ReadThread&) = delete;

    // False if a read exceeds the limit.
    [[nodiscard]] bool join() {
        constexpr long kSliceNs = 10'000'000;
        constexpr long kSecondNs = 1'000'000'000;
        while (is_running_ && !timer_.exceeds(file_.timeout_ms)) {
            timespec until{};
            clock_gettime(CLOCK_REALTIME, &until);
            until.tv_sec += (until.tv_nsec + kSliceNs) / kSecondNs;
            until.tv_nsec = (until.tv_nsec + kSliceNs) % kSecondNs;
            is_running_ = pthread_timedjoin_np(thread_, nullptr, &until) != 0;
        }
        return !is_running_;
    }
    [[nodiscard]] std::vector<TimedRead> take_results() { return std::move(reads_); }

  private:
    static void* read_all(void* object) {
        auto& self = *static_cast<ReadThread*>(object);
        for (TimedRead& read : self.reads_) {
            if (self.is_cancelled_) break;
            const CallTimer::Scope call{self.timer_};
            read.error = self.file_.read(read.extent);
        }
        return nullptr;
    }

    const LogFile& file_;
    std::vector<TimedRead> reads_;
    CallTimer timer_;
    std::atomic<bool> is_cancelled_ = false;
    pthread_t thread_{};
    bool is_running_ = false;
};

}  // namespace

std::vector<TimedRead> read_with_timeout(const std::shared_ptr<const LogFile>& file, std::vector<TimedRead> reads) {
    const std::size_t count = reads.size();
    if (file->abandoned_reads == 0) {
        auto thread = std::make_shared<ReadThread>(*file, std::move(reads));
        if (thread->join()) return thread->take_results();
        abandon_reads(file, std::move(thread));
    }
    return std::vector<TimedRead>(count);
}

void abandon_reads(const std::shared_ptr<const LogFile>& file, std::shared_ptr<void> reads) {
    const BlockedSignals blocked;
    ++file->abandoned_reads;
    try {
        std::thread{[file, reads = std::move(reads)]() mutable {
            register_thread_memory();
            reads.reset();
            unregister_thread_memory();
            --file->abandoned_reads;
        }}.detach();
    } catch (const std::system_error&) {  // no thread: this one has waited in the destructor
        --file->abandoned_reads;
    }
}

}  // namespace keel::tier
