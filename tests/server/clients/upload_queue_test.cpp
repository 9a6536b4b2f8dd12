// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/upload_queue.h"

#include <catch2/catch.hpp>

using namespace keel;

TEST_CASE("upload queue: what fits into the share begins at once, and one argument always does") {
    UploadQueue queue;
    CHECK(queue.may_begin(1, 500, 100, 0));
    queue.changed(0, 500);
    CHECK_FALSE(queue.may_begin(2, 10, 100, 0));
    queue.changed(500, 0);
    CHECK(queue.may_begin(2, 10, 100, 1));
    queue.changed(0, 10);
    CHECK(queue.may_begin(3, 90, 100, 1));
}

TEST_CASE("upload queue: a large argument is not passed by smaller ones") {
    UploadQueue queue;
    queue.changed(0, 50);
    CHECK_FALSE(queue.may_begin(1, 90, 100, 0));
    CHECK_FALSE(queue.may_begin(2, 10, 100, 0));
    queue.changed(50, 0);
    CHECK_FALSE(queue.may_begin(2, 10, 100, 1));
    CHECK(queue.may_begin(1, 90, 100, 1));
    queue.changed(0, 90);
    CHECK(queue.may_begin(2, 10, 100, 1));
}

TEST_CASE("upload queue: one that sends slowly holds others up once") {
    UploadQueue queue;
    queue.changed(0, 500);
    CHECK_FALSE(queue.may_begin(1, 10, 100, 0));
    CHECK_FALSE(queue.may_begin(1, 10, 100, UploadQueue::kPatienceMs - 1));
    CHECK(queue.may_begin(1, 10, 100, UploadQueue::kPatienceMs));
    queue.changed(0, 10);
    CHECK(queue.may_begin(2, 10, 100, UploadQueue::kPatienceMs));
    queue.changed(500, 0);
    CHECK(queue.under_way() == 10);
    CHECK(queue.may_begin(3, 90, 100, UploadQueue::kPatienceMs));
}

TEST_CASE("upload queue: a client that leaves, or asks no more, does not hold up those behind it") {
    UploadQueue queue;
    queue.changed(0, 100);
    CHECK_FALSE(queue.may_begin(1, 10, 100, 0));
    CHECK_FALSE(queue.may_begin(2, 10, 100, 0));
    CHECK_FALSE(queue.may_begin(3, 10, 100, 0));
    queue.changed(100, 0);
    queue.leave(1, 0);
    CHECK_FALSE(queue.may_begin(3, 10, 100, 0));  // 2 is first, and does not ask
    CHECK_FALSE(queue.may_begin(3, 10, 100, 2000));
    CHECK(queue.may_begin(3, 10, 100, 2000));
}
