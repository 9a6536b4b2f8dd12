// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/stream/group.h"

#include <catch2/catch.hpp>
#include <map>
#include <random>
#include <vector>

namespace keel::stream {

namespace {

struct GroupModel {
    std::map<StreamId, std::string> owned;
    std::vector<StreamId> released;

    void check(Group& group) const {
        std::vector<StreamId> order;
        for (const auto& [rank, id] : group.released()) order.push_back(id);
        REQUIRE(order == released);
        REQUIRE(group.pending().size() == owned.size() + released.size());
        REQUIRE(group.by_time().size() == owned.size());  // invariant 4
        REQUIRE(group.find("a")->pending.size() + group.find("b")->pending.size() == owned.size());
        for (const auto& [id, name] : owned) REQUIRE(group.pending_at(id)->consumer == group.find(name));
        for (const StreamId id : released) REQUIRE(group.pending_at(id)->is_released());
    }
};

}  // namespace

TEST_CASE("stream group: delivering, releasing, claiming and acknowledging match a model", "[stream]") {
    constexpr unsigned kSeed = 88;
    CAPTURE(kSeed);
    std::mt19937 random{kSeed};
    std::size_t bytes = 0;
    Group group{{}, 0, MemoryCounter{&bytes}};
    group.add("a", 0);
    group.add("b", 0);
    GroupModel model;
    for (UnixMs now = 1; now <= 2000; ++now) {
        const StreamId id{1, random() % 8};
        Consumer& consumer = *group.find(random() % 2 == 0 ? "a" : "b");
        const bool was_pending = model.owned.erase(id) + std::erase(model.released, id) != 0;
        const auto action = random() % 4;
        if (action == 0) {
            REQUIRE(group.acknowledge(id) == was_pending);
        } else if (action == 1) {
            group.release(id);
            model.released.push_back(id);
        } else if (action == 2 && was_pending) {
            group.date(id, *group.pending_at(id), now);
            group.hand_over(id, *group.pending_at(id), consumer);
            model.owned[id] = consumer.name;
        } else {
            group.give(id, consumer, now);
            model.owned[id] = consumer.name;
        }
        model.check(group);
        std::size_t copy_bytes = 0;
        {
            Group copy{group.last_id, group.read, MemoryCounter{&copy_bytes}};
            copy.copy_from(group, /*omitted=*/nullptr).finish();
            model.check(copy);
        }
        REQUIRE(copy_bytes == 0);
    }
}

}  // namespace keel::stream
