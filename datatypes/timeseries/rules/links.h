// SPDX-License-Identifier: BSD-3-Clause
//
// Follows, creates and removes the links between series (see the invariants of rule.h).
//
// Write commands follow links with write_source() and write_destination() even if they only read. Those remove an
// expired key and replicate its removal first, so a replica finds the same links.
#pragma once

#include <span>

#include "datatypes/timeseries/access.h"
#include "datatypes/timeseries/rule.h"

namespace keel::timeseries {

// Includes the rules whose link is not valid.
[[nodiscard]] inline std::span<const Rule> rules_of(const Series& series) {
    return series.links() == nullptr ? std::span<const Rule>{} : series.links()->rules;
}
[[nodiscard]] inline std::span<Rule> rules_of(Series& series) {
    return series.links() == nullptr ? std::span<Rule>{} : series.edit_links().rules;
}

// The rule of a valid link, or null. Either series may be null.
[[nodiscard]] const Rule* rule_between(const Series* source, const Series* destination);
// Null if the link is not valid.
Series* write_source(Context& cx, const Series& series);
Series* write_destination(Context& cx, const Series& source, const Rule& rule);

// Refuses a second source, a cycle, a chain that is too long, and buckets that do not nest.
Status check_new_rule(Context& cx, const Series& source, const Series& destination, const Rule& rule);
void add_rule(Context& cx, Series& source, Series& destination, Rule rule);
// If an active rule differs from `rule` at most in the rules of its time zone, gives it those and returns true. For a
// client, they must differ.
bool update_zone_rules(const Context& cx, Series& source, const Series& destination, const Rule& rule);
// Also removes a rule whose link is not valid. Returns false if there is no rule.
bool remove_rule(Series& source, Bytes destination);

// TypeOps::after_rename.
void relink_after_rename(Context& cx, Entry& entry, Bytes old_key);

}  // namespace keel::timeseries
