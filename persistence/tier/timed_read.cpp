// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/timed_read.h"

#include <pthread.h>
#include <unistd.h>

#include <condition_variable>
#include <csignal>
#include <ctime>
#include <deque>
#include <mutex>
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
            read.error = self.file_.read(read.extent, &self.timer_);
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

// Destroys abandoned reads. Its thread never ends, because the event loop reads its memory counters at any time.
class Reaper {
  public:
    // A forked child gets its own: it has no thread of its parent, and may have inherited the lock.
    static Reaper& of_this_process() {
        static std::atomic<Reaper*> current = nullptr;
        Reaper* known = current.load();
        if (known != nullptr && known->pid_ == getpid()) return *known;
        auto fresh = std::make_unique<Reaper>();
        return current.compare_exchange_strong(known, fresh.get()) ? *fresh.release() : *known;
    }

    // Waits for the reads itself if the system has no thread to give.
    void take(const std::shared_ptr<const LogFile>& file, std::shared_ptr<void> reads) {
        std::unique_lock lock{mutex_};
        if (!has_thread_ && !start_thread()) {
            lock.unlock();
            return reads.reset();
        }
        ++file->abandoned_reads;
        ++pending_;
        queue_.push_back({file, std::move(reads)});
        has_work_.notify_one();
    }
    [[nodiscard]] bool is_busy() const { return pending_ != 0; }

  private:
    struct Abandoned {
        std::shared_ptr<const LogFile> file;
        std::shared_ptr<void> reads;
    };

    bool start_thread() {
        const BlockedSignals blocked;
        try {
            std::thread{[this] { run(); }}.detach();
        } catch (const std::system_error&) {
            return false;
        }
        has_thread_ = true;
        return true;
    }

    [[noreturn]] void run() {
        register_thread_memory();
        for (;;) {
            std::unique_lock lock{mutex_};
            has_work_.wait(lock, [this] { return !queue_.empty(); });
            Abandoned next = std::move(queue_.front());
            queue_.pop_front();
            lock.unlock();
            next.reads.reset();
            --next.file->abandoned_reads;
            --pending_;
        }
    }

    const pid_t pid_ = getpid();
    std::mutex mutex_;
    std::condition_variable has_work_;
    std::deque<Abandoned> queue_;
    std::atomic<int> pending_ = 0;
    bool has_thread_ = false;
};

thread_local bool t_has_abandoned_reads = false;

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
    t_has_abandoned_reads = true;
    Reaper::of_this_process().take(file, std::move(reads));
}

bool has_this_thread_abandoned_reads() { return t_has_abandoned_reads; }

bool has_abandoned_reads() { return Reaper::of_this_process().is_busy(); }

}  // namespace keel::tier
