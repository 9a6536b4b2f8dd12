// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/run/stored_policy.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/number.h"
#include "tools/client/fields.h"

namespace keel::backup {

namespace {

std::string policy_name(const RetentionPolicy& policy) {
    return fmt::format("{}{}-{}-{}", kPolicyPrefix, policy.days, policy.weeks, policy.months);
}

std::optional<RetentionPolicy> parse_policy_name(Bytes name) {
    const std::vector<Bytes> words = client::split(name, "-");
    if (words.size() != 4) return std::nullopt;
    const auto count = [](Bytes word) { return std::min(parse_integer(word).value_or(0), RetentionPolicy::kMaxCount); };
    const RetentionPolicy policy{.days = count(words[1]), .weeks = count(words[2]), .months = count(words[3])};
    return policy_name(policy) == name ? std::optional{policy} : std::nullopt;
}

std::optional<RetentionPolicy> read_stored_policy(const Catalog& catalog) {
    std::optional<RetentionPolicy> largest;
    for (const std::string& name : catalog.policy_names()) {
        const std::optional<RetentionPolicy> policy = parse_policy_name(name);
        if (!policy) continue;
        const RetentionPolicy other = largest.value_or(*policy);
        largest = {.days = std::max(policy->days, other.days),
                   .weeks = std::max(policy->weeks, other.weeks),
                   .months = std::max(policy->months, other.months)};
    }
    return largest;
}

bool has_retained_snapshots(const Catalog& catalog) {
    return std::ranges::any_of(catalog.timelines(),
                               [](const auto& entry) { return !entry.second.expiry.retained.empty(); });
}

}  // namespace

Result<RetentionPolicy> resolve_policy(const Catalog& catalog, const RetentionOptions& options) {
    const std::optional<RetentionPolicy> stored = read_stored_policy(catalog);
    if (!stored && has_retained_snapshots(catalog) && !(options.days && options.weeks && options.months))
        return Error{
            "the archive has retained snapshots, but has lost their counts: give all of --keep-daily, --keep-weekly "
            "and --keep-monthly, with 0 for none"};
    const RetentionPolicy earlier = stored.value_or(RetentionPolicy{});
    return RetentionPolicy{options.keep_ms, options.days.value_or(earlier.days), options.weeks.value_or(earlier.weeks),
                           options.months.value_or(earlier.months)};
}

Status store_policy(const Catalog& catalog, const RetentionPolicy& policy) {
    if (policy.calendar_span_ms() == 0 && !read_stored_policy(catalog) && !has_retained_snapshots(catalog)) return {};
    ObjectStore& store = catalog.archive().store();
    const std::string name = policy_name(policy);
    if (!catalog.policy_names().contains(name)) {
        KEEL_TRY(const TempFile empty, TempFile::create_in_memory());
        KEEL_TRY(store.create(name, empty));
    }
    for (const std::string& other : catalog.policy_names()) {
        if (other == name || !parse_policy_name(other)) continue;
        KEEL_TRY(store.remove(other));
    }
    return {};
}

std::string describe_counts(const RetentionPolicy& policy) {
    return fmt::format("Keeping {} daily, {} weekly and {} monthly snapshots", policy.days, policy.weeks,
                       policy.months);
}

}  // namespace keel::backup
