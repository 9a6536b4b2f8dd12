// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/plan_file.h"

#include <catch2/catch.hpp>

namespace keel::cluster_tool {

namespace {

constexpr Bytes kSavedText = "keel-cluster-plan 1\nowner a 0-99\nowner b 100-16383\nmove a c 5,10-19\n";

client::Slots slots_from(Bytes text) {
    client::Slots slots;
    REQUIRE(client::parse_ranges(text, slots));
    return slots;
}

std::string remaining_text(const SlotMap& current) {
    const auto moves = remaining_moves(*parse_plan_file(kSavedText), current);
    if (!moves) return std::string{moves.error().text()};
    return moves->empty() ? "nothing" : client::ranges_text(moves->front().slots);
}

}  // namespace

TEST_CASE("plan file: it reads back as it was written") {
    const auto plan = parse_plan_file(kSavedText);
    REQUIRE(plan);
    CHECK(plan_file_text(*plan) == kSavedText);
}

TEST_CASE("plan file: a corrupt or contradictory one is refused") {
    CHECK_FALSE(parse_plan_file(""));
    CHECK_FALSE(parse_plan_file(kSavedText.substr(0, kSavedText.size() - 2)));
    for (const char* const line :
         {"move a b 16384", "move a b 9-8", "move a b 100", "move a a 1", "move a b 5", "hello"})
        CHECK_FALSE(parse_plan_file(std::string{kSavedText} + line + "\n"));
}

TEST_CASE("plan file: it continues where it stopped, and is stale after any other change") {
    const client::Slots b = slots_from("100-16383");
    CHECK(remaining_text({{"a", slots_from("0-99")}, {"b", b}, {"c", {}}}) == "5,10-19");
    CHECK(remaining_text({{"a", slots_from("0-4,6-9,12-99")}, {"b", b}, {"c", slots_from("5,10-11")}}) == "12-19");
    CHECK(remaining_text({{"a", slots_from("0-4,6-9,20-99")}, {"b", b}, {"c", slots_from("5,10-19")}}) == "nothing");
    CHECK_THAT(remaining_text({{"a", slots_from("0-99")}, {"b", b}}), Catch::Contains("c is not a primary"));
    CHECK_THAT(remaining_text({{"a", slots_from("0-100")}, {"b", slots_from("101-16383")}, {"c", {}}}),
               Catch::Contains("b no longer owns slots 100"));
}

}  // namespace keel::cluster_tool
