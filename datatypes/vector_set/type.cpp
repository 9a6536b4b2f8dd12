// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/vector_set/type.h"

#include "datatypes/vector_set/commands.h"

namespace keel::vector_set {

constinit const TypeOps kOps = [] {
    TypeOps ops = extension::default_ops<VectorSet>(kModuleNames);
    ops.clone_in_steps = VectorSet::clone_in_steps;
    ops.compact = [](Entry& entry, std::uint64_t cursor) {
        constexpr std::size_t kMaxMovedElements = 256;
        auto& set = *static_cast<VectorSet*>(entry.payload());
        return set.count() > kMaxMovedElements ? set.compact(cursor)
                                               : extension::compact_payload<VectorSet>(entry, cursor);
    };
    return ops;
}();

void add_commands(Registry& registry) {
    add_write_commands(registry);
    add_read_commands(registry);
    add_listing_commands(registry);
    add_similarity_command(registry);
}

}  // namespace keel::vector_set
