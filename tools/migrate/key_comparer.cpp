// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/key_comparer.h"

#include <fmt/core.h>

#include "tools/migrate/key_copier.h"
#include "tools/migrate/value_digest.h"

namespace keel::migrate {

namespace {

using Verdict = Comparison::Verdict;

// Without the RDB version and the checksum.
Bytes value_part(const Dump& dump) {
    constexpr std::size_t kFooterBytes = 10;
    const Bytes payload = dump.payload.text;
    return payload.substr(0, payload.size() - std::min(payload.size(), kFooterBytes));
}

// Redis and Valkey use the RDB types 22 to 25 for such hashes.
bool may_have_field_ttls(const Dump& dump) {
    const Bytes payload = dump.payload.text;
    return dump.payload.is_error() || (!payload.empty() && payload.front() >= 22 && payload.front() <= 25);
}

void set_different(Comparison& comparison, std::string reason) {
    comparison.verdict = Verdict::different;
    comparison.reason = std::move(reason);
}

// Empty if only the values remain to be compared.
Bytes difference_in_lifetime(const Dump& source, const Dump& target) {
    if (source.exists() != target.exists()) return source.exists() ? kAbsentOnTarget : "only the target has it";
    return source.exists() && source.expires_at != target.expires_at ? "the expiry times differ" : "";
}

Result<std::string> receive_type(Node& node) {
    KEEL_TRY(ReplyValue reply, node.receive());
    if (reply.is_error()) return node.refusal("TYPE", reply);
    return std::move(reply.text);
}

}  // namespace

Result<std::vector<Comparison>> KeyComparer::compare(std::int64_t database, KeySpan keys) {
    KEEL_TRY(source_.select(database));
    KEEL_TRY(target_.select(database));
    std::vector<Comparison> unequal;
    const auto compare_one_batch = [&](KeySpan batch) { return compare_batch(batch, unequal); };
    KEEL_TRY(sizer_.for_each_batch(keys, compare_one_batch));
    return unequal;
}

Result<std::size_t> KeyComparer::compare_batch(KeySpan keys, std::vector<Comparison>& unequal) {
    KEEL_TRY(request_dumps(source_, keys));
    KEEL_TRY(request_dumps(target_, keys));
    std::size_t bytes = 0;
    std::vector<Candidate> candidates;
    for (const std::string& key : keys) {
        KEEL_TRY(const Dump source, receive_dump(source_.node_of(key)));
        KEEL_TRY(const Dump target, receive_dump(target_.node_of(key)));
        bytes += std::max(source.payload.text.size(), target.payload.text.size());
        const Bytes reason = difference_in_lifetime(source, target);
        const bool has_same_payload = !source.payload.is_error() && value_part(source) == value_part(target);
        if (reason.empty() && (has_same_payload || !source.exists())) continue;
        Comparison comparison{.key = key, .expires_at = source.expires_at};
        comparison.source_digest = hash_text(value_part(source), static_cast<std::uint64_t>(source.expires_at));
        if (reason.empty()) {
            candidates.push_back({std::move(comparison), may_have_field_ttls(source) || may_have_field_ttls(target)});
            continue;
        }
        set_different(comparison, std::string{reason});
        unequal.push_back(std::move(comparison));
    }
    KEEL_TRY(compare_types(candidates));
    KEEL_TRY(compare_values(candidates));
    for (auto& [comparison, has_field_ttls, type] : candidates) {
        if (comparison.verdict == Verdict::equal && has_field_ttls && type == "hash") {
            KEEL_TRY(compare_field_ttls(comparison));
        }
        if (comparison.verdict != Verdict::equal) unequal.push_back(std::move(comparison));
    }
    return bytes;
}

Status KeyComparer::compare_types(std::vector<Candidate>& candidates) {
    for (Deployment* const side : {&source_, &target_}) {
        for (const Candidate& one : candidates) side->node_of(one.comparison.key).queue({"TYPE", one.comparison.key});
        KEEL_TRY(side->flush());
    }
    for (auto& [comparison, has_field_ttls, type] : candidates) {
        KEEL_TRY(type, receive_type(source_.node_of(comparison.key)));
        KEEL_TRY(const std::string target_type, receive_type(target_.node_of(comparison.key)));
        if (type != target_type) set_different(comparison, fmt::format("the types are {} and {}", type, target_type));
    }
    return {};
}

Status KeyComparer::compare_values(std::vector<Candidate>& candidates) {
    for (Deployment* const side : {&source_, &target_}) {
        for (const auto& [comparison, has_field_ttls, type] : candidates) {
            if (comparison.verdict == Verdict::equal)
                request_digest(side->node_of(comparison.key), comparison.key, type);
        }
        KEEL_TRY(side->flush());
    }
    for (auto& [comparison, has_field_ttls, type] : candidates) {
        if (comparison.verdict != Verdict::equal) continue;
        KEEL_TRY(const ValueDigest source, receive_digest(source_.node_of(comparison.key), type));
        KEEL_TRY(const ValueDigest target, receive_digest(target_.node_of(comparison.key), type));
        // Unlike the payload, this does not change when the server rehashes a table.
        if (has_complete_digest(type) && !has_field_ttls) comparison.source_digest = source.hash;
        if (const Bytes error = source.error.empty() ? target.error : source.error; !error.empty())
            set_different(comparison, fmt::format("it cannot be read: {}", error));
        else if (source.hash != target.hash)
            set_different(comparison, "the values differ");
        else if (!has_complete_digest(type) && type != "none")
            comparison.verdict = Verdict::partly_equal;
    }
    return {};
}

Status KeyComparer::compare_field_ttls(Comparison& comparison) {
    Node& source = source_.node_of(comparison.key);
    std::string cursor = "0";
    do {
        KEEL_TRY(const ReplyValue page, source.ask({"HSCAN", comparison.key, cursor, "COUNT", "500"}));
        if (page.elements.size() != 2) {
            set_different(comparison, fmt::format("it cannot be read: {}", page.text));
            return {};
        }
        cursor = page.elements[0].text;
        const std::vector<ReplyValue>& pairs = page.elements[1].elements;
        if (pairs.empty()) continue;
        client::Command request{"HPEXPIRETIME", comparison.key, "FIELDS", std::to_string(pairs.size() / 2)};
        for (std::size_t i = 0; i < pairs.size(); i += 2) request.push_back(pairs[i].text);
        KEEL_TRY(const ReplyValue on_source, source.ask(request));
        KEEL_TRY(const ReplyValue on_target, target_.node_of(comparison.key).ask(request));
        if (on_source.is_error() || on_source != on_target) set_different(comparison, "the TTLs of its fields differ");
    } while (cursor != "0" && comparison.verdict == Verdict::equal);
    return {};
}

}  // namespace keel::migrate
