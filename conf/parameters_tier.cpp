// SPDX-License-Identifier: BSD-3-Clause
//
// The settings of compression and the disk tier.
#include "conf/parameters.h"
#include "conf/settings.h"

namespace keel {
namespace {

template <auto Member>
constexpr auto kTierField = field<&Settings::tier, Member>;

constexpr Named<TierMode> kTierModes[] = {
    {"off", TierMode::off}, {"compress", TierMode::compress}, {"disk", TierMode::disk}};

}  // namespace

void add_tier_rows(Rows& rows) {
    constexpr std::uint64_t kMaxDiskBytes = std::uint64_t{1} << 44;
    constexpr std::uint64_t kMaxMinValueBytes = std::uint64_t{2} << 20;
    rows.push_back(choice("tier-mode", kTierField<&TierSettings::mode>, kTierModes, {kPublic, kLocal, Hook::tier},
                          "What happens to rarely used values near maxmemory, which must be set. compress: they are "
                          "compressed in memory. disk: they are also moved to tier-dir. They stay readable after a "
                          "change to off."));
    rows.push_back(string("tier-dir", kTierField<&TierSettings::directory>, {kPublic, kLocal, kAtStartup},
                          "Directory of the disk tier's file, on a local SSD. A relative path starts at dir. Each "
                          "server needs its own. The file is scratch space, not persistence."));
    rows.push_back(memory(
        "tier-max-size", kTierField<&TierSettings::max_disk_bytes>, {0, kMaxDiskBytes}, {kPublic, kLocal, Hook::tier},
        "Disk space of the tier, of which data fills up to 80 %. tier-mode disk needs at least 32mb."));
    rows.push_back(integer("tier-hot-percent", kTierField<&TierSettings::hot_percent>, {0, 90},
                           {kPublic, kLocal, kLive},
                           "Share of maxmemory that cold keys may not take. When they have taken the rest, "
                           "maxmemory-policy applies."));
    rows.push_back(memory("tier-min-value", kTierField<&TierSettings::min_value_bytes>, {0, kMaxMinValueBytes},
                          {kPublic, kLocal, Hook::tier}, "Values that take less memory than this never become cold."));
    rows.push_back(memory("tier-max-value", kTierField<&TierSettings::max_value_bytes>, {0, kMaxDiskBytes},
                          {kPublic, kLocal, Hook::tier},
                          "Values that take more memory than this never become cold. 0 means no limit."));
    rows.push_back(integer("tier-timeout", kTierField<&TierSettings::timeout_ms>, {1, kMaxInt},
                           {kPublic, kLocal, Hook::tier},
                           "Milliseconds that a read or write of the disk tier may take. After that, requests and "
                           "snapshots that need the disk fail until it responds. No key is evicted for this."));
    rows.push_back(yes_no("tier-always", kTierField<&TierSettings::always>,
                          {kPublic, kLocal, Hook::tier, ParameterFlag::hidden},
                          "For tests: make every value cold after every command."));
}

}  // namespace keel
