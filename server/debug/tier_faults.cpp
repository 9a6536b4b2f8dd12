// SPDX-License-Identifier: BSD-3-Clause
#include "server/debug/tier_faults.h"

#include "server/tier/tier.h"

namespace keel {

namespace {

template <typename T>
Status set_fault_number(Args& args, std::atomic<T>& target) {
    const auto number = args.next<std::int64_t>();
    KEEL_TRY(args.done());
    if (number < 0) return errors::kMustBePositive;
    target = static_cast<T>(number);
    return {};
}

Status set_failing_calls(Args& args, tier::InjectedFault& fault) {
    fault.good_calls = std::max<std::int64_t>(args.next<std::int64_t>(), 0);
    return set_fault_number(args, fault.failing_calls);
}

}  // namespace

Status inject_tier_fault(Tier* tier, Args& args) {
    if (tier == nullptr) return Error{"ERR tier-mode is off"};
    tier::InjectedFaults& faults = tier->file().faults;
    if (args.accept("READ-DELAY")) return set_fault_number(args, faults.reads.delay_ms);
    if (args.accept("WRITE-DELAY")) return set_fault_number(args, faults.writes.delay_ms);
    if (args.accept("FAIL-READS")) return set_failing_calls(args, faults.reads);
    if (args.accept("FAIL-WRITES")) return set_failing_calls(args, faults.writes);
    if (args.accept("SPACE")) return set_fault_number(args, faults.space_bytes);
    if (args.accept("THREADS")) return set_fault_number(args, faults.forbids_io_uring);
    if (!args.accept("RESET") || args.more()) return errors::kSyntax;
    faults.reset();
    return {};
}

}  // namespace keel
