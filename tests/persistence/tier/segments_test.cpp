// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/segments.h"

#include <algorithm>
#include <catch2/catch.hpp>

#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel::tier {
namespace {

struct SegmentsModel {
    ~SegmentsModel() {
        while (!values.empty()) remove(0);
    }
    std::optional<cold::Location> write(std::uint32_t bytes) {
        const auto space = segments.find_space(bytes);
        if (!space) return std::nullopt;
        const cold::Location location{space->offset, bytes};
        segments.commit(location.end(), {});
        values.push_back(cold::Ref::on_disk(location, 0).make_value(Type::string));
        return location;
    }
    void remove(std::size_t index) {
        cold::kOps.destroy(values[index]);
        values.erase(values.begin() + static_cast<std::ptrdiff_t>(index));
    }
    [[nodiscard]] std::vector<cold::Location> locations() const {
        std::vector<cold::Location> all(values.size());
        std::ranges::transform(values, all.begin(),
                               [](const ValueRef& value) { return cold::View{value.payload}.location(); });
        return all;
    }

    Segments segments;
    std::vector<ValueRef> values;
};

TEST_CASE_METHOD(SegmentsModel, "tier segments: nothing that can still be read is overwritten or discarded") {
    constexpr std::uint32_t kLimit = 12;
    Random random{test_seed()};
    segments.set_limit(kLimit);
    cold::Ref reader;
    std::vector<cold::Location> of_child;
    const auto is_unused = [&](cold::Location part) {
        const auto overlaps = [part](cold::Location used) {
            return used.offset < part.end() && part.offset < used.end();
        };
        return std::ranges::none_of(locations(), overlaps) && std::ranges::none_of(of_child, overlaps) &&
               !(reader.is_on_disk() && overlaps(reader.location()));
    };
    std::uint64_t written = 0;
    for (std::uint64_t step = 0; step < 20'000; ++step) {
        if (step % 100 == 0) of_child = step % 200 == 0 ? locations() : std::vector<cold::Location>{};
        segments.set_child(step / 200 + 1, step % 200 < 100);
        if (const auto location = write(static_cast<std::uint32_t>(1 + random.below(400)) * 4096)) {
            const ValueRef added = values.back();
            values.pop_back();
            CHECK(is_unused(*location));
            values.push_back(added);
            written += location->bytes;
            if (random.below(30) == 0) reader = cold::Ref{cold::View{added.payload}};
            if (random.below(30) == 0) segments.abandon_open();
        }
        while (values.size() > 2 + random.below(20)) remove(random.below(values.size()));
        static_cast<void>(segments.sweep(0, false));
        if (const auto surplus = segments.take_surplus())
            CHECK(is_unused({std::uint64_t{*surplus} * cold::kSegmentBytes, cold::kSegmentBytes}));
        REQUIRE(segments.allocated() <= kLimit);
    }
    CHECK(written > std::uint64_t{100} * kLimit * cold::kSegmentBytes);
}

TEST_CASE_METHOD(SegmentsModel, "tier segments: the emptiest is compacted first, and an empty log takes no space") {
    segments.set_limit(3);
    while (write(cold::kSegmentBytes / 4)) {
    }
    REQUIRE(values.size() == 12);
    CHECK_FALSE(segments.sweep(0, true));
    for (const std::size_t index : {5U, 4U, 0U}) remove(index);
    CHECK(segments.sweep(0, true).value().segment() == 1);
    segments.note_compacted(1, 0);
    CHECK(segments.sweep(0, true).value().segment() == 0);

    while (!values.empty()) remove(0);
    CHECK_FALSE(segments.sweep(0, false));
    while (segments.take_surplus()) {
    }
    CHECK(segments.allocated() == 0);
}

TEST_CASE_METHOD(SegmentsModel,
                 "tier segments: plaintext is rewritten while it is live, and erased once it is unused") {
    segments.set_limit(8);
    const cold::Location plain = write(4096).value();
    segments.set_encrypted(true);
    CHECK(write(4096).value().segment() != plain.segment());  // invariant 3
    CHECK(segments.find_live_plaintext(0) == plain);
    CHECK(segments.find_unused_plaintext(8).empty());

    segments.set_child(1, true);
    CHECK_FALSE(segments.find_live_plaintext(0));
    remove(0);
    segments.sweep(0, false);
    CHECK(segments.find_unused_plaintext(8).empty());  // invariant 2

    segments.set_child(1, false);
    segments.sweep(0, false);
    CHECK_FALSE(segments.find_live_plaintext(0));
    CHECK(segments.find_unused_plaintext(8) == std::vector{plain.segment()});
    CHECK(segments.has_plaintext());
    segments.set_plaintext(plain.segment(), false);
    CHECK_FALSE(segments.has_plaintext());
}

}  // namespace
}  // namespace keel::tier
