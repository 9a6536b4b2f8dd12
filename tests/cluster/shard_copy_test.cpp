// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/shard_copy.h"

#include <catch2/catch.hpp>

#include <string>

#include "cluster/nodes.h"

namespace keel::cluster {
namespace {

// A primary and its replica, as a third node knows them.
struct AnnouncedShard {
    Nodes nodes{std::string(kIdChars, '0')};
    Node& primary = nodes.add(std::string(kIdChars, '1'));
    Node& replica = nodes.add(std::string(kIdChars, '2'));

    AnnouncedShard() {
        nodes.make_replica(replica, &primary);
        primary.is_keel = replica.is_keel = true;
        primary.shard = replica.shard = std::string(kIdChars, 'a');
    }
    [[nodiscard]] bool is_foreign() const { return find_sign_of_foreign_data(nodes, replica) != nullptr; }
};

TEST_CASE("shard copy: a voter is foreign if its primary has announced another group") {
    AnnouncedShard shard;
    shard.primary.is_fail = GENERATE(false, true);
    shard.primary.voter_group.digest = 1;
    CHECK_FALSE(shard.is_foreign());  // an older release
    shard.replica.echoed_digest = Node::kUnknownProfile;
    CHECK(shard.is_foreign());  // it has no voter list
    shard.replica.voter_group.digest = 1;
    CHECK_FALSE(shard.is_foreign());
    shard.replica.voter_group.digest = 3;
    CHECK(shard.is_foreign());
    shard.primary.has_lost_data = true;
    CHECK_FALSE(shard.is_foreign());
    Node& member = shard.nodes.add(std::string(kIdChars, '3'));
    shard.nodes.make_replica(member, &shard.primary);
    member.voter_group.digest = 1;
    CHECK_FALSE(shard.is_foreign());  // the member has no data either
    member.offset = 1;
    CHECK(shard.is_foreign());
    member.elected_us = 1;
    member.data_received_us = kVoterElectionUs;
    CHECK(shard.is_foreign());  // its promotion may still finish
    member.data_received_us = 2 * kVoterElectionUs;
    CHECK_FALSE(shard.is_foreign());
}

TEST_CASE("shard copy: a replica is foreign only if its primary has the id of another existing shard") {
    AnnouncedShard shard;
    shard.primary.shard = std::string(kIdChars, 'b');
    CHECK_FALSE(shard.is_foreign());  // renamed
    shard.nodes.add(std::string(kIdChars, '3')).shard = shard.primary.shard;
    CHECK(shard.is_foreign());
    SECTION("the replica has not learned a shard id") { shard.replica.shard = shard.primary.id; }
    SECTION("the primary is no keel node") { shard.primary.is_keel = false; }
    CHECK_FALSE(shard.is_foreign());
}

}  // namespace
}  // namespace keel::cluster
