// SPDX-License-Identifier: BSD-3-Clause
//
// A preloaded library that records the CPU time of each event-loop iteration of a server's main thread: from the return
// of epoll_wait to the next call. tools/benchmarks/slice_timer.py compiles it and reads the file that KEEL_SLICE_FILE names:
//
//     | is_enabled u64 | count u64 | microseconds u32 | microseconds u32 | ...
//
// The clients' epoll instance is the first that the main thread waits on with a timeout. Calls for another instance,
// such as Asio's in keel, serve no client and do not end a slice. `count` keeps growing when the file is full.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <span>

namespace {

struct Header {
    std::atomic<std::uint64_t> is_enabled;
    std::atomic<std::uint64_t> count;
};

class SliceFile {
  public:
    SliceFile() {
        const char* const path = std::getenv("KEEL_SLICE_FILE");
        const int fd = path != nullptr ? ::open(path, O_RDWR | O_CLOEXEC) : -1;
        if (fd < 0) {
            std::perror("cannot open KEEL_SLICE_FILE");
            std::abort();
        }
        const auto bytes = static_cast<std::size_t>(::lseek(fd, 0, SEEK_END));
        void* const memory = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
        if (memory == MAP_FAILED) {
            std::perror("cannot map KEEL_SLICE_FILE");
            std::abort();
        }
        ::close(fd);
        header_ = static_cast<Header*>(memory);
        slices_us_ = {reinterpret_cast<std::uint32_t*>(header_ + 1), (bytes - sizeof(Header)) / sizeof(std::uint32_t)};
    }

    void begin_slice() { began_ns_ = header_->is_enabled != 0 ? thread_cpu_ns() : 0; }

    void end_slice() {
        if (began_ns_ == 0) return;
        const auto slice_us = static_cast<std::uint32_t>((thread_cpu_ns() - began_ns_) / 1000);
        const std::uint64_t index = header_->count;
        if (index < slices_us_.size()) slices_us_[index] = slice_us;
        header_->count = index + 1;
    }

  private:
    static std::int64_t thread_cpu_ns() {
        timespec time{};
        ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
        return time.tv_sec * 1'000'000'000 + time.tv_nsec;
    }

    Header* header_ = nullptr;
    std::span<std::uint32_t> slices_us_;
    std::int64_t began_ns_ = 0;
};

}  // namespace

extern "C" int epoll_wait(int epfd, epoll_event* events, int maxevents, int timeout) {
    static const auto real = reinterpret_cast<decltype(&epoll_wait)>(::dlsym(RTLD_NEXT, "epoll_wait"));
    thread_local const bool is_main_thread = ::gettid() == ::getpid();
    thread_local int clients_epfd = -1;
    if (is_main_thread && clients_epfd < 0 && timeout != 0) clients_epfd = epfd;
    if (epfd != clients_epfd) return real(epfd, events, maxevents, timeout);

    static SliceFile file;
    file.end_slice();
    const int ready = real(epfd, events, maxevents, timeout);
    file.begin_slice();
    return ready;
}
