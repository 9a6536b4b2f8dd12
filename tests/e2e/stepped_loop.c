// SPDX-License-Identifier: BSD-3-Clause
//
// For LD_PRELOAD: lets a test run the event loop one iteration at a time, with a clock that counts steps of work.
// stepped_loop.py builds it, and controls it through an inherited socket. Each message is one int64:
//
//     test -> server    nanoseconds per clock reading: runs one iteration. -1: the loop runs freely again
//     server -> test    the number of clock readings, when that iteration has ended
//
// Within a stepped iteration, the main thread's CLOCK_MONOTONIC advances only when it is read. The work of a time slice
// then depends neither on the speed of the machine nor on its load. Between iterations, the clock catches up with the
// real one, so that timers work. It never goes back.
//
// As in wall_clock.c, nothing is looked up or allocated, because jemalloc reads the clock.
#define _GNU_SOURCE
#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const int64_t second_ns = 1000000000;
static __thread __attribute__((tls_model("initial-exec"))) int is_main_thread;
static int control;
static int loop_epoll = -1;  // the only one in which the main thread sleeps
static int64_t step_ns = -1;
static int64_t now_ns;
static int64_t readings;

static void leave_main_thread(void) { is_main_thread = 0; }

__attribute__((constructor)) static void initialize(void) {
    control = atoi(getenv("KEEL_TEST_LOOP"));
    is_main_thread = 1;
    pthread_atfork(NULL, NULL, leave_main_thread);
}

static void catch_up(void) {
    struct timespec real;
    syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &real);
    const int64_t real_ns = real.tv_sec * second_ns + real.tv_nsec;
    if (real_ns > now_ns) now_ns = real_ns;
}

int clock_gettime(clockid_t clock, struct timespec* now) {
    if (clock != CLOCK_MONOTONIC || !is_main_thread) return (int)syscall(SYS_clock_gettime, clock, now);
    if (step_ns < 0)
        catch_up();
    else
        now_ns += step_ns;
    ++readings;
    now->tv_sec = now_ns / second_ns;
    now->tv_nsec = now_ns % second_ns;
    return 0;
}

// The server also times its clients with the cycle counter, and gives a replication stream a multiple of that time. Unless
// that clock stops, a preemption lengthens the stream's slice. The symbol is CycleClock::scale_.
extern uint64_t cycle_clock_scale __asm__("_ZN4keel10CycleClock6scale_E") __attribute__((weak));

static void set_cycle_clock(int runs) {
    static uint64_t calibrated;
    if (cycle_clock_scale != 0) calibrated = cycle_clock_scale;
    cycle_clock_scale = runs ? calibrated : 0;
}

static void begin_iteration(void) {
    const int is_stepping = step_ns >= 0;
    if (is_stepping) send(control, &readings, sizeof readings, MSG_NOSIGNAL);
    ssize_t received = 0;
    do received = recv(control, &step_ns, sizeof step_ns, is_stepping ? 0 : MSG_DONTWAIT);
    while (received < 0 && errno == EINTR);
    if (received != sizeof step_ns) step_ns = -1;
    if (is_stepping != (step_ns >= 0)) set_cycle_clock(step_ns < 0);
    readings = 0;
    catch_up();
}

int epoll_wait(int epoll, struct epoll_event* events, int count, int timeout_ms) {
    if (is_main_thread && timeout_ms != 0) loop_epoll = epoll;
    if (is_main_thread && epoll == loop_epoll) {
        begin_iteration();
        if (step_ns >= 0) timeout_ms = 0;
    }
    return (int)syscall(SYS_epoll_pwait, epoll, events, count, timeout_ms, NULL, 0);
}
