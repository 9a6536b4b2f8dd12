// SPDX-License-Identifier: BSD-3-Clause
//
// Preloaded into a server: its first child stops inside fork(), while it still holds all of the parent's descriptors.
#include <pthread.h>
#include <signal.h>

static int forks;

static void count_fork(void) { ++forks; }

static void stop_first_child(void) {
    if (forks == 1) raise(SIGSTOP);
}

__attribute__((constructor)) static void install(void) { pthread_atfork(count_fork, 0, stop_first_child); }
