// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/all_types.h"

#include <array>
#include <vector>

#include "datatypes/array/type.h"
#include "datatypes/bloom/type.h"
#include "datatypes/cold/cold_value.h"
#include "datatypes/core/type.h"
#include "datatypes/count_min/families.h"
#include "datatypes/cuckoo/type.h"
#include "datatypes/generic/families.h"
#include "datatypes/hash/families.h"
#include "datatypes/hash/hash.h"
#include "datatypes/json/type.h"
#include "datatypes/list/families.h"
#include "datatypes/search/commands/commands.h"
#include "datatypes/search/suggestions/type.h"
#include "datatypes/set/families.h"
#include "datatypes/set/set.h"
#include "datatypes/stream/families.h"
#include "datatypes/string/families.h"
#include "datatypes/string/string_value.h"
#include "datatypes/tdigest/families.h"
#include "datatypes/top_k/families.h"
#include "datatypes/timeseries/type.h"
#include "datatypes/vector_set/type.h"
#include "datatypes/zset/families.h"

namespace keel {

namespace {

constexpr std::array<const TypeOps*, kTypeCount> kByType = [] {
    std::array<const TypeOps*, kTypeCount> out{};
    out[static_cast<std::size_t>(Type::string)] = &string::kOps;
    out[static_cast<std::size_t>(Type::list)] = &list::kOps;
    out[static_cast<std::size_t>(Type::set)] = &set::kOps;
    out[static_cast<std::size_t>(Type::zset)] = &zset::kOps;
    out[static_cast<std::size_t>(Type::stream)] = &stream::kOps;
    out[static_cast<std::size_t>(Type::timeseries)] = &timeseries::kOps;
    out[static_cast<std::size_t>(Type::hash)] = &hash::kOps;
    out[static_cast<std::size_t>(Type::count_min)] = &count_min::kOps;
    out[static_cast<std::size_t>(Type::top_k)] = &top_k::kOps;
    out[static_cast<std::size_t>(Type::tdigest)] = &tdigest::kOps;
    out[static_cast<std::size_t>(Type::vector_set)] = &vector_set::kOps;
    out[static_cast<std::size_t>(Type::json)] = &json::kOps;
    out[static_cast<std::size_t>(Type::bloom)] = &bloom::kOps;
    out[static_cast<std::size_t>(Type::cuckoo)] = &cuckoo::kOps;
    out[static_cast<std::size_t>(Type::array)] = &array::kOps;
    out[static_cast<std::size_t>(Type::suggestions)] = &suggestions::kOps;
    out[static_cast<std::size_t>(Type::cold)] = &cold::kOps;
    return out;
}();

}  // namespace

const TypeOps& type_ops(Type type) {
    const TypeOps* ops = kByType[static_cast<std::size_t>(type)];
    KEEL_CHECK(ops != nullptr);
    return *ops;
}

std::span<const TypeOps* const> all_types() {
    static const std::vector<const TypeOps*> types = [] {
        std::vector<const TypeOps*> used(kByType.begin(), kByType.end());
        std::erase(used, nullptr);
        std::erase(used, &cold::kOps);
        return used;
    }();
    return types;
}

void add_data_commands(Registry& registry) {
    registry.add(string::kCommands);
    registry.add(string::kCounterCommands);
    registry.add(string::kBoundedCounterCommands);
    registry.add(string::kRangeCommands);
    registry.add(string::kMultiCommands);
    registry.add(string::kLcsCommands);
    registry.add(string::kBitmapCommands);
    registry.add(string::kBitfieldCommands);
    registry.add(string::kHyperLogLogCommands);
    registry.add(list::kPushCommands);
    registry.add(list::kAccessCommands);
    registry.add(list::kEditCommands);
    registry.add(list::kSearchCommands);
    registry.add(list::kMoveCommands);
    registry.add(list::kBatchCommands);
    registry.add(list::kMultiCommands);
    registry.add(set::kCommands);
    registry.add(set::kDrawCommands);
    registry.add(set::kAlgebraCommands);
    registry.add(zset::kCommands);
    registry.add(zset::kReadCommands);
    registry.add(zset::kRangeCommands);
    registry.add(zset::kRemoveCommands);
    registry.add(zset::kPopCommands);
    registry.add(zset::kCombineCommands);
    registry.add(zset::kGeoCommands);
    registry.add(zset::kGeoSearchCommands);
    registry.add(stream::kCommands);
    registry.add(stream::kRangeCommands);
    registry.add(stream::kReadCommands);
    registry.add(stream::kGroupCommands);
    registry.add(stream::kPendingCommands);
    registry.add(stream::kClaimCommands);
    registry.add(stream::kNackCommands);
    registry.add(stream::kInfoCommands);
    registry.add(stream::kProducerCommands);
    registry.add(hash::kCommands);
    registry.add(hash::kCounterCommands);
    registry.add(hash::kWalkCommands);
    registry.add(hash::kExpireCommands);
    registry.add(hash::kExpiringCommands);
    array::add_commands(registry);
    bloom::add_commands(registry);
    cuckoo::add_commands(registry);
    timeseries::add_commands(registry);
    registry.add(generic::kKeyCommands);
    registry.add(generic::kMoveCommands);
    registry.add(generic::kExpireCommands);
    registry.add(generic::kScanCommands);
    registry.add(generic::kKeyRangeCommands);
    registry.add(generic::kObjectCommands);
    registry.add(generic::kSortCommands);
    registry.add(generic::kDatabaseCommands);
    count_min::add_commands(registry);
    top_k::add_commands(registry);
    vector_set::add_commands(registry);
    tdigest::add_commands(registry);
    suggestions::add_commands(registry);
    json::add_commands(registry);
    search::add_commands(registry);
}

}  // namespace keel
