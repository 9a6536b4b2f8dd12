// SPDX-License-Identifier: BSD-3-Clause
//
// The RDB format of a top-k sketch, `TopK-TYPE` version 0 (u: number, d: double, s: string):
//
//     u k, width, depth | d decay | s cells | s k heap records | k times s item with a final NUL
//
//     record:  | fingerprint u32 | item length u32 | 8 ignored bytes | count u32 | padding u32 |
//
// keel stores TopK::collisions_ in the padding of the first record. Any value is valid there.
#include <array>
#include <bit>

#include "datatypes/top_k/families.h"
#include "datatypes/top_k/top_k.h"

namespace keel::top_k {

namespace {

constexpr Bytes kModuleNames[] = {"TopK-TYPE"};
constexpr unsigned kFormatVersion = 0;
constexpr ErrorText kCorrupt{"a top-k sketch is corrupt"};
constexpr ErrorText kStoredKTooLarge{"k of a top-k sketch exceeds 100000000"};

constexpr std::size_t kRecordBytes = 24;
constexpr std::size_t kLengthOffset = 4;
constexpr std::size_t kCountOffset = 16;
constexpr std::size_t kPaddingOffset = 20;

void append_record(ModuleSaver& out, const Heap::Slot& slot, std::uint32_t padding) {
    std::array<char, kRecordBytes> record{};
    if (slot.item) {
        store_le(record.data(), slot.item->fingerprint);
        store_le(&record[kLengthOffset], static_cast<std::uint32_t>(slot.item->text.size()));
        store_le(&record[kCountOffset], slot.count);
    }
    store_le(&record[kPaddingOffset], padding);
    out.append({record.data(), record.size()});
}

Bytes text_with_nul(const Heap::Slot& slot) {
    static constexpr char kNul = '\0';
    return slot.item ? Bytes{slot.item->text.c_str(), slot.item->text.size() + 1} : Bytes{&kNul, 1};
}

// The length in a record is redundant, and is not used.
Status load_items(ModuleLoader& in, const std::string& records, Heap& heap) {
    for (std::uint32_t position = 0; position < heap.slots().size(); ++position) {
        const char* const record = &records[position * kRecordBytes];
        const auto fingerprint = load_le<std::uint32_t>(record);
        const auto count = load_le<std::uint32_t>(record + kCountOffset);
        KEEL_TRY(Bytes text, in.string());
        if (count == 0) continue;
        if (!text.ends_with('\0')) return kCorrupt;
        text.remove_suffix(1);
        // A server that truncates items at a NUL can come to list one twice.
        if (!heap.contains(text)) heap.fill(position, text, fingerprint, count);
    }
    return {};
}

}  // namespace

constinit const TypeOps kOps = extension::default_ops<TopK>(kModuleNames);

Steps TopK::hash_content(HashChain& chain) const {
    chain.add(cells_.width()).add(std::bit_cast<std::uint64_t>(decay_)).add(std::uint64_t{collisions_});
    for (Steps steps = digest_long_string(cells_.bytes(), chain); steps.step();) co_await kEndOfStep;
    StepMeter meter;
    for (const Heap::Slot& slot : heap_.slots()) {
        const Bytes text = text_with_nul(slot);
        chain.add(text).add(std::uint64_t{slot.count});
        if (meter.add(text.size())) co_await kEndOfStep;
    }
}

Steps TopK::save(Saver& saver) const {
    ModuleSaver out{saver, kModuleNames[0], kFormatVersion};
    out.number(k());
    out.number(cells_.width());
    out.number(cells_.depth());
    out.real(decay_);
    for (Steps steps = out.string_in_steps(cells_.bytes()); steps.step();) co_await kEndOfStep;
    StepMeter meter;
    out.begin_string(k() * kRecordBytes);
    for (std::size_t i = 0; i < k(); ++i) {
        append_record(out, heap_.slots()[i], i == 0 ? collisions_ : 0);
        if (meter.add(kRecordBytes)) co_await kEndOfStep;
    }
    for (const Heap::Slot& slot : heap_.slots()) {
        const Bytes text = text_with_nul(slot);
        out.string(text);
        if (meter.add(text.size())) co_await kEndOfStep;
    }
    out.end();
}

Result<std::unique_ptr<TopK>> TopK::load(ModuleLoader& in) {
    if (in.version() != kFormatVersion) return in.unsupported_version();
    KEEL_TRY(const std::uint64_t k, in.count(1));
    KEEL_TRY(const std::uint64_t width, in.number());
    KEEL_TRY(const std::uint64_t depth, in.number());
    KEEL_TRY(const double decay, in.real());
    if (k == 0 || !is_valid_decay(decay)) return kCorrupt;
    if (k > kMaxStoredK) return kStoredKTooLarge;
    KEEL_TRY(Cells cells, Cells::load(in, {width, depth}));
    KEEL_TRY(const Bytes records, in.string());
    if (records.size() != k * kRecordBytes) return kCorrupt;

    auto loaded = std::make_unique<TopK>(k, std::move(cells), decay);
    loaded->collisions_ = load_le<std::uint32_t>(&records[kPaddingOffset]);
    KEEL_TRY(load_items(in, std::string{records}, loaded->heap_));  // a copy: the next read invalidates the view
    return loaded;
}

}  // namespace keel::top_k
