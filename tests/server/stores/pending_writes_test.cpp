// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/pending_writes.h"

#include <algorithm>
#include <catch2/catch.hpp>

#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel::stores {
namespace {

struct PendingWritesModel {
    using State = PendingWrites::State;
    struct Unsaved {
        std::uint64_t offset;
        State state = State::queued;
        std::uint64_t next_offset = 0;  // of the first change while it is running
        bool is_listed = false;
        bool keeps_place = false;
    };

    void enqueue(const std::string& key, bool is_first) {
        keys.at(key).state = State::queued;
        keys.at(key).next_offset = 0;
        keys.at(key).keeps_place = is_first;
        queue.remove(key);
        queue.insert(is_first ? queue.begin() : queue.end(), key);
    }
    void expedite(const std::string& key) {
        queue.remove(key);
        queue.insert(std::ranges::find_if(queue, [this](const auto& other) { return !keys.at(other).keeps_place; }),
                     key);
    }
    void add(const std::string& key) {
        offset += random.below(2);
        const std::uint64_t at = !keys.contains(key) && random.below(8) == 0 ? 0 : offset;
        writes.add(key, at, 0, 1);
        const auto [found, is_new] = keys.try_emplace(key, Unsaved{at});
        Unsaved& unsaved = found->second;
        if (is_new || unsaved.state == State::rejected) return enqueue(key, false);
        if (unsaved.state != State::running || unsaved.next_offset != 0) return;
        unsaved.next_offset = at;
        queue.push_back(key);
    }
    void advance(const std::string& key, PendingWrites::Position write) {
        State& state = keys.at(key).state;
        if (state == State::rejected) {
            writes.retry(write);
            enqueue(key, false);
        } else if (state == State::queued && random.below(3) == 0) {
            if (write->due_us != 0 && !keys.at(key).keeps_place) expedite(key);
            writes.expedite(write);
        } else if (state == State::queued) {
            writes.start(write);
            state = State::running;
            keys.at(key).keeps_place = false;
            queue.remove(key);
        }
    }
    void finish(PendingWrites::Position write) {
        const std::string key = write->keys.front().name;
        Unsaved& unsaved = keys.at(key);
        if (const std::uint64_t result = random.below(5); result < 2) {
            writes.requeue(write, result == 0);
            enqueue(key, result == 0);
        } else if (result == 2) {
            writes.reject(write, "invalid");
            unsaved.is_listed = true;
            unsaved.state = State::rejected;
            if (unsaved.next_offset != 0) enqueue(key, false);
        } else {
            writes.remove(write);
            unsaved = {unsaved.next_offset};
            if (unsaved.offset == 0) keys.erase(key);
        }
    }

    void compare_key(const std::string& key) const {
        const auto write = writes.find(key);
        REQUIRE(write.has_value() == keys.contains(key));
        REQUIRE(writes.rejections().contains(key) == (write && keys.at(key).is_listed));
        if (!write) return;
        const Unsaved latest = keys.at(key).next_offset != 0 ? Unsaved{keys.at(key).next_offset} : keys.at(key);
        REQUIRE(((*write)->offset == latest.offset && (*write)->state == latest.state));
    }
    void compare_order() {
        const std::uint64_t limit = offset + 1 - random.below(10);
        std::size_t before_limit = 0;
        std::uint64_t oldest = UINT64_MAX;
        for (const auto& [key, unsaved] : keys) {
            if (unsaved.offset < limit) ++before_limit;
            if (unsaved.state != State::running) oldest = std::min(oldest, unsaved.offset);
            if (unsaved.next_offset != 0) oldest = std::min(oldest, unsaved.next_offset);
        }
        REQUIRE(writes.key_count() == keys.size());
        REQUIRE(writes.key_count_before(limit) == before_limit);
        REQUIRE((writes.oldest_waiting() != nullptr ? writes.oldest_waiting()->offset : UINT64_MAX) == oldest);
        REQUIRE(std::ranges::is_sorted(writes.all(), {}, &PendingWrites::Write::offset));
        const auto key_of = [](PendingWrites::Position write) { return write->keys.front().name; };
        REQUIRE(std::ranges::equal(writes.in(State::queued), queue, {}, key_of));
    }

    Random random{test_seed()};
    PendingWrites writes;
    std::map<std::string, Unsaved> keys;
    std::list<std::string> queue;
    std::uint64_t offset = 10;
};

TEST_CASE_METHOD(PendingWritesModel, "store pending writes: random operations agree with a model") {
    INFO("seed " << test_seed());
    for (int step = 0; step < 10'000; ++step) {
        const std::string key = std::to_string(random.below(6));
        compare_key(key);
        const auto write = writes.find(key);
        if (!write || random.below(3) == 0)
            add(key);
        else if (writes.in(State::running).empty() || random.below(2) == 0)
            advance(key, *write);
        else
            finish(writes.in(State::running).front());
        compare_order();
    }
}

TEST_CASE("store pending writes: the keys of a request stay together") {
    PendingWrites writes;
    const auto write = writes.add("a", 1, 0, 0);
    for (const Bytes key : {"b", "a", "b"}) writes.join(write, key);
    CHECK(writes.key_count_before(2) == 2);
    writes.abandon(write);
    CHECK(writes.in(PendingWrites::State::queued).empty());
    CHECK((writes.find("b") == write));
    writes.remove(write);
    CHECK(writes.key_count() == 0);
}

}  // namespace
}  // namespace keel::stores
