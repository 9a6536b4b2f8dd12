// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/type.h"

#include "datatypes/extension/extension.h"
#include "datatypes/timeseries/query/hooks.h"
#include "datatypes/timeseries/rules/linked_keys.h"
#include "datatypes/timeseries/rules/links.h"

namespace keel::timeseries {

namespace {

constexpr Bytes kSeriesTypeNames[] = {kRedisTypeName, kOwnTypeName};

}  // namespace

constinit const TypeOps kOps = [] {
    TypeOps ops = extension::default_ops<Series>(kSeriesTypeNames);
    ops.make_index = make_label_index;
    // The label index moves the Series object, because it points to it.
    ops.compact = [](Entry& entry, std::uint64_t cursor) {
        return static_cast<Series*>(entry.payload())->compact(cursor);
    };
    ops.after_rename = relink_after_rename;
    ops.add_linked_keys = add_linked_keys;
    return ops;
}();

void add_commands(Registry& registry) {
    registry.add(kSampleCommands);
    registry.add(kSeriesCommands);
    registry.add(kInfoCommands);
    add_query_commands(registry);
}

}  // namespace keel::timeseries
