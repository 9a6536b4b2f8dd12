// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/rules/link_access.h"

#include "datatypes/timeseries/rules/links.h"

namespace keel::timeseries {

namespace {

Status require_later_levels(const KeyAccess& access, const Database& db, const Series& source, std::size_t depth) {
    if (depth == kMaxChainRules) return {};
    for (const Rule& rule : rules_of(source)) {
        const Series* const destination = peek_series(db, rule.destination);
        if (destination == nullptr || destination->source_key() != source.key()) continue;
        KEEL_TRY(access.require(rule.destination, Use::update));
        KEEL_TRY(require_later_levels(access, db, *destination, depth + 1));
    }
    return {};
}

}  // namespace

Status require_destinations(const KeyAccess& access, const Database& db, const Series& source) {
    return access.is_restricted() ? require_later_levels(access, db, source, 0) : Status{};
}

Status require_destinations(const Context& cx, const Series& source) {
    return rules_of(source).empty() ? Status{} : require_destinations(cx.key_access(), cx.db(), source);
}

Status require_sources(const KeyAccess& access, const Series& destination, SeriesLookup lookup) {
    if (!access.is_restricted()) return {};
    const Series* level = &destination;
    for (std::size_t depth = 0; depth < kMaxChainRules; ++depth) {
        const auto key = level->source_key();
        const Series* const source = key ? lookup(*key) : nullptr;
        if (source == nullptr || rule_between(source, level) == nullptr) break;
        KEEL_TRY(access.require(source->key(), Use::read));
        level = source;
    }
    return {};
}

}  // namespace keel::timeseries
