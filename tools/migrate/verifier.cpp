// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/verifier.h"

#include <fmt/core.h>

#include <array>

#include "tools/migrate/console.h"
#include "tools/migrate/definitions.h"

namespace keel::migrate {

namespace {

constexpr ErrorText kTooManyDifferences{"too many differences"};

class Verifier {
  public:
    Verifier(Deployment& source, Deployment& target, const std::function<Status()>& catch_up)
        : source_(source), target_(target), catch_up_(catch_up) {}

    Result<Verification> run() {
        KEEL_TRY(catch_up_());
        KEEL_TRY(compare_definitions(source_, target_, result_.differences));
        const Status compared = compare_all_keys();
        result_.is_cut_short = !compared && compared.error().is(kTooManyDifferences);
        if (!compared && !result_.is_cut_short) return compared.error();
        return result_;
    }

  private:
    static constexpr std::array<std::int64_t, 10> kDelaysMs = {0, 5, 10, 20, 50, 100, 200, 400, 600, 800};
    static constexpr int kStableRounds = 5;
    static constexpr std::size_t kMaxSuspects = 10'000;
    static constexpr std::uint64_t kMaxDifferences = 1000;

    struct Suspect {
        std::string reason;
        std::uint64_t source_digest = 0;
        bool was_on_target = true;  // in any round
        int stable_rounds = 0;
    };
    using Suspects = std::map<std::string, Suspect>;

    Status compare_all_keys() {
        KEEL_TRY(const std::uint64_t total, source_.count_all_keys());
        const KeyVisitor compare_keys = [&](std::int64_t database, KeySpan keys) -> Status {
            result_.keys += keys.size();
            print_progress("Comparing keys", result_.keys, total);
            KEEL_TRY(Suspects found, compare(database, keys));
            return add_suspects(database, std::move(found));
        };
        KEEL_TRY(walk_keys(source_, compare_keys));
        std::uint64_t done = 0;
        const KeyVisitor find_surplus = [&](std::int64_t database, KeySpan keys) -> Status {
            print_progress("Looking for deleted keys", done += keys.size(), total);
            KEEL_TRY(const Keys surplus, find_absent_keys(source_, database, keys));
            Suspects found;
            for (const std::string& key : surplus) found[key].reason = "only the target has it";
            return add_suspects(database, std::move(found));
        };
        KEEL_TRY(walk_keys(target_, find_surplus));
        return settle_suspects();
    }

    Result<Suspects> compare(std::int64_t database, KeySpan keys) {
        KEEL_TRY(std::vector<Comparison> unequal, comparer_.compare(database, keys));
        Suspects found;
        for (Comparison& one : unequal) {
            if (one.verdict == Comparison::Verdict::partly_equal)
                ++result_.partly_compared;
            else
                found[one.key] = {one.reason, one.source_digest, one.reason != kAbsentOnTarget};
        }
        return found;
    }

    Status add_suspects(std::int64_t database, Suspects found) {
        suspect_count_ += found.size();
        if (!found.empty()) suspects_[database].merge(found);
        if (suspect_count_ < kMaxSuspects) return {};
        KEEL_TRY(settle_suspects());
        return result_.differences.count < kMaxDifferences ? Status{} : Status{kTooManyDifferences};
    }

    Status compare_again(std::int64_t database, Suspects& suspects) {
        Keys keys;
        for (const auto& [key, suspect] : suspects) keys.push_back(key);
        KEEL_TRY(Suspects remaining, compare(database, keys));
        for (auto& [key, now] : remaining) {
            const Suspect& before = suspects[key];
            if (now.source_digest == before.source_digest) now.stable_rounds = before.stable_rounds + 1;
            now.was_on_target = now.was_on_target || before.was_on_target;
        }
        suspects = std::move(remaining);
        return {};
    }

    Status settle_suspects() {
        for (const std::int64_t delay_ms : kDelaysMs) {
            if (suspects_.empty()) break;
            KEEL_TRY(sleep_ms(delay_ms));
            KEEL_TRY(catch_up_());
            for (auto& [database, suspects] : suspects_) {
                KEEL_TRY(compare_again(database, suspects));
            }
            std::erase_if(suspects_, [](const auto& entry) { return entry.second.empty(); });
        }
        for (const auto& [database, suspects] : std::exchange(suspects_, {})) {
            for (const auto& [key, suspect] : suspects) {
                if (suspect.stable_rounds < kStableRounds && suspect.was_on_target)
                    ++result_.changing;
                else
                    result_.differences.add(
                        fmt::format("key {} in database {}: {}", key_text(key), database, suspect.reason));
            }
        }
        suspect_count_ = 0;
        return {};
    }

    Deployment& source_;
    Deployment& target_;
    const std::function<Status()>& catch_up_;
    KeyComparer comparer_{source_, target_};
    std::map<std::int64_t, Suspects> suspects_;  // by database
    std::size_t suspect_count_ = 0;
    Verification result_;
};

}  // namespace

Result<Verification> verify_data(Deployment& source, Deployment& target, const std::function<Status()>& catch_up) {
    return Verifier{source, target, catch_up}.run();
}

void print_verification(const Verification& verification) {
    for (const std::string& example : verification.differences.examples) print_result("Different: " + example);
    print_result(fmt::format("Compared {}, and found {}{}.", counted(verification.keys, "key"),
                             counted(verification.differences.count, "difference"),
                             verification.is_cut_short ? " before giving up" : ""));
    if (verification.partly_compared > 0)
        print_result(fmt::format("Compared only in part: {} of streams or module types, in different encodings.",
                                 counted(verification.partly_compared, "key")));
    if (verification.changing > 0)
        print_result(
            fmt::format("Not compared: {} that clients kept changing.", counted(verification.changing, "key")));
}

}  // namespace keel::migrate
