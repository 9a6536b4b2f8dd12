// SPDX-License-Identifier: BSD-3-Clause
//
// Preloaded: a file appears at the path KEEL_TEST_OCCUPIED just before another is renamed to it.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int renameat2(int from_directory, const char* from, int to_directory, const char* to, unsigned flags) {
    const char* const occupied = getenv("KEEL_TEST_OCCUPIED");
    if (occupied != NULL && strcmp(to, occupied) == 0) close(open(to, O_WRONLY | O_CREAT, 0600));
    return (int)syscall(SYS_renameat2, from_directory, from, to_directory, to, flags);
}

int rename(const char* from, const char* to) { return renameat2(AT_FDCWD, from, AT_FDCWD, to, 0); }
