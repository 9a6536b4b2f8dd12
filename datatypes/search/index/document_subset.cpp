// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/document_subset.h"

#include "datatypes/command/fanout.h"

namespace keel::search {

namespace {

void set_membership(const Contents& contents, DocId doc, bool is_member, DocumentSubset& subset) {
    if (!contents.live().has(doc) || subset.docs.has(doc) == is_member) return;
    const double length = contents.text().norms().get(doc).length;
    subset.docs.set(doc, is_member);
    subset.count = is_member ? subset.count + 1 : subset.count - 1;
    subset.text_length += is_member ? length : -length;
}

// Returns false, and changes nothing, if the slots have too many keys for one step.
bool set_slots(const Index& index, const SlotFilter& slots, bool is_member, DocumentSubset& subset) {
    KeySelection used;
    for (std::uint16_t slot = 0; slot < kSlotCount; ++slot) {
        if (slots[slot] && index.db().slot_size(slot) != 0) used.slots.set(slot);
    }
    const auto few = used.few_slots(index.db());
    if (!few) return false;
    const auto visit = [&](const Entry& entry) {
        if (const auto doc = index.contents().keys().find(entry.key()))
            set_membership(index.contents(), *doc, is_member, subset);
    };
    for (const std::uint16_t slot : *few) {
        std::uint64_t cursor = 0;
        do {
            cursor = index.db().scan_slot(KeyScope::stored, slot, cursor, visit);
        } while (cursor != 0);
    }
    return true;
}

}  // namespace

Steps select_documents(const Index& index, const KeySelection& keys, DocumentSubset& out) {
    const Contents& contents = index.contents();
    StepMeter meter;
    if (!set_slots(index, keys.slots, true, out)) {
        out = {contents.live(), contents.size(), contents.text().total_length()};
        const bool is_done = set_slots(index, ~keys.slots, false, out);
        for (DocId doc = 0; !is_done && doc < contents.keys().end(); ++doc) {
            const Bytes key = contents.keys().name(doc);
            if (!keys.slots[slot_of(key)]) set_membership(contents, doc, false, out);
            if (meter.add(key.size())) co_await kEndOfStep;
        }
    }
    for (const std::string& key : keys.excluded_keys) {
        if (const auto doc = contents.keys().find(key)) set_membership(contents, *doc, false, out);
        if (meter.add(key.size())) co_await kEndOfStep;
    }
}

}  // namespace keel::search
