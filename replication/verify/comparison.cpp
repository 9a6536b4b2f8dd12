// SPDX-License-Identifier: BSD-3-Clause
#include "replication/verify/comparison.h"

#include <array>
#include <utility>

#include "protocol/base/check.h"

namespace keel::repl::verify {

namespace {

// A list of keys is compared in one step, so larger ranges are split first.
constexpr std::uint64_t kShortListBytes = std::uint64_t{64} * 1024;
// Leaves space for keys that are added before the list is made.
constexpr std::uint64_t kMaxRequestedListBytes = Summary::kMaxListBytes * 2 / 3;
constexpr std::uint64_t kMaxRepairBytes = std::uint64_t{64} << 20;
constexpr int kMaxRepairAttempts = 3;

}  // namespace

Bytes verdict_name(Verdict verdict) {
    constexpr std::array<Bytes, 9> kNames{"checking", "equal",       "different", "repaired",      "resyncing",
                                          "busy",     "unsupported", "aborted",   "primary-faulty"};
    return kNames[static_cast<std::size_t>(verdict)];
}

void Comparison::on_round(const Summary& primary, const Summary& replica) {
    KEEL_CHECK(step_ <= Step::list_keys);
    const std::set<KeyName>& unreadable = primary.unreadable_keys();
    if (unreadable.size() > kMaxKeys) {
        is_truncated_ = true;
        return end(Verdict::primary_faulty);
    }
    if (step_ == Step::list_keys) {
        std::optional<std::vector<KeyName>> keys = primary.differing_keys(replica);
        if (keys) std::erase_if(*keys, [&unreadable](const KeyName& key) { return unreadable.contains(key); });
        is_truncated_ = is_truncated_ || !keys;
        return on_keys_found(std::move(keys).value_or(std::vector<KeyName>{}));
    }
    std::vector<Summary::DifferingPart> parts = primary.differing_parts(replica);
    if (step_ == Step::sum_all && parts.empty()) return end(repair_attempts_ == 0 ? Verdict::equal : Verdict::repaired);
    verdict_ = Verdict::different;
    narrow(primary.part_bits(), std::move(parts));
}

void Comparison::narrow(unsigned bits, std::vector<Summary::DifferingPart> parts) {
    const std::size_t differing = parts.size();
    if (differing > kMaxKeys) parts.resize(kMaxKeys);
    std::uint64_t bytes = 0;
    for (const auto& part : parts) bytes += part.list_bytes;
    const bool splits = bytes > kShortListBytes && (step_ == Step::sum_all || bytes <= list_bytes_ / 2);
    step_ = splits ? Step::sum_ranges : Step::list_keys;
    ranges_ = {bits, {}};
    list_bytes_ = 0;
    for (const auto& part : parts) {
        if (!splits && part.list_bytes > kMaxRequestedListBytes - list_bytes_) continue;
        ranges_.prefixes.push_back(part.prefix);
        list_bytes_ += part.list_bytes;
    }
    is_truncated_ = is_truncated_ || ranges_.prefixes.size() < differing;
    if (ranges_.prefixes.empty()) on_keys_found({});
}

void Comparison::on_keys_found(std::vector<KeyName> keys) {
    for (const KeyName& key : keys) {
        if (keys_.size() < kMaxKeys) keys_.insert(key);
        is_truncated_ = is_truncated_ || !keys_.contains(key);
    }
    if (!repairs_ || is_primary_faulty_) return end(Verdict::different);
    if (is_truncated_) return require_resync("too many keys differ");
    if (++repair_attempts_ > kMaxRepairAttempts) return require_resync("the replica differed again after each repair");
    unrepaired_ = std::move(keys);
    ranges_ = {};
    continue_repair();
}

void Comparison::on_key_repaired(std::optional<std::uint64_t> bytes) {
    KEEL_CHECK(step_ == Step::repair);
    if (!bytes) return require_resync("a key cannot be repaired through the replication stream");
    unrepaired_.pop_back();
    repair_bytes_ += *bytes;
    continue_repair();
}

void Comparison::continue_repair() {
    step_ = unrepaired_.empty() ? Step::sum_all : Step::repair;
    if (step_ == Step::repair && repair_bytes_ >= kMaxRepairBytes) require_resync("the differing keys are too large");
}

void Comparison::on_primary_faulty() {
    if (step_ == Step::done) return;
    is_primary_faulty_ = true;
    if (step_ == Step::repair || step_ == Step::resync) end(Verdict::primary_faulty);
}

void Comparison::require_resync(Bytes reason) {
    step_ = Step::resync;
    reason_ = reason;
}

void Comparison::end(Verdict verdict) {
    step_ = Step::done;
    verdict_ = is_primary_faulty_ ? Verdict::primary_faulty : verdict;
    if (is_primary_faulty_) reason_ = "the primary cannot read some of its values; see unreadable-keys";
}

void Comparison::abort(Bytes reason) {
    if (step_ == Step::done) return;
    reason_ = reason;
    is_truncated_ = is_truncated_ || step_ == Step::sum_ranges || step_ == Step::list_keys;
    end(verdict_ == Verdict::checking ? Verdict::aborted : verdict_);
}

}  // namespace keel::repl::verify
