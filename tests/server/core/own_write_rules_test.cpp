// SPDX-License-Identifier: BSD-3-Clause
//
// The invariants of the table. e2e.admission_matrix checks that the server follows it.
#include "server/core/own_write_rules.h"

#include <catch2/catch.hpp>

namespace keel {
namespace {

bool is_stopped_by_all(OwnWrite kind, StopState states) {
    return without(states, stop_states_of(kind)) == StopState::none;
}

TEST_CASE("own writes: loading and a pause stop every kind that no client has caused") {
    for (unsigned number = 0; number <= static_cast<unsigned>(OwnWrite::ordinary); ++number) {
        const auto kind = static_cast<OwnWrite>(number);
        INFO(number);
        CHECK(is_stopped_by_all(kind, StopState::loading | StopState::pause) == (kind != OwnWrite::feed_event));
    }
}

TEST_CASE("own writes: a state that stops expiry stops every kind of expiry") {
    const StopState states = stop_states_of(OwnWrite::expiry);
    CHECK(is_stopped_by_all(OwnWrite::shared_expiry, states | stop_states_of(OwnWrite::merge)));
    CHECK(is_stopped_by_all(OwnWrite::index_drop, states | stop_states_of(OwnWrite::ordinary)));
    CHECK(is_stopped_by_all(OwnWrite::replica_expiry, without(states, StopState::replica)));
}

}  // namespace
}  // namespace keel
