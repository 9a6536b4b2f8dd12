// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/command/flusher.h"

#include <algorithm>

namespace keel {

std::optional<FlushOptions> parse_flush(std::span<const Bytes> arguments) {
    FlushOptions options;
    for (const Bytes argument : arguments.subspan(1)) {
        const bool is_async = equal_nocase(argument, "async");
        if (!options.is_lazy && (is_async || equal_nocase(argument, "sync")))
            options.is_lazy = is_async;
        else if (!options.is_forced && equal_nocase(argument, "force"))
            options.is_forced = true;
        else
            return std::nullopt;
    }
    return options;
}

bool is_forced_flush(std::span<const Bytes> arguments) {
    return parse_flush(arguments).value_or(FlushOptions{}).is_forced;
}

bool flush_keeps_prefix(const NamespaceList& spaces, std::span<const Bytes> arguments, int db, Bytes prefix) {
    const auto keeps = [db, prefix](const NamespaceSettings& space) {
        return space.survives_flush && space.db == db && prefix.starts_with(space.prefix);
    };
    return !is_forced_flush(arguments) && std::ranges::any_of(spaces.all, keeps);
}

bool has_kept_namespace(const NamespaceList& spaces, int db) {
    return std::ranges::any_of(spaces.all, [db](const NamespaceSettings& space) {
        return space.survives_flush && (db < 0 || space.db == db);
    });
}

}  // namespace keel
