// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/overlay.h"

namespace keel::search {

Overlay* Overlay::of(Index& index) {
    constexpr std::size_t kMaxKeys = 16384;
    constexpr std::size_t kMaxValueBytes = std::size_t{8} << 20;
    const bool is_built = !index.is_scanning() || index.refresh().owns_scan();
    if (!index.is_frozen() || !is_built || index.keyspace_.now() < index.expired_until_) return nullptr;
    if (index.contents().may_gain_document(index.keyspace_.now())) return nullptr;  // invariant 5 of Index
    if (index.backlog_.size() > kMaxKeys || index.backlog_value_bytes_ > kMaxValueBytes) return nullptr;
    if (index.overlay_ == nullptr) index.overlay_ = std::make_unique<Overlay>(index);
    return index.overlay_.get();
}

Overlay::Overlay(Index& index)
    : index_(index), unchanged_(all_documents(index.contents())), changed_(index.make_sibling()) {
    changed_->shown_refresh_ = &index.refresh_;
    unchanged_.left_out.emplace();
    for (const auto& [key, bytes] : index.backlog_) note_change(key);
}

void Overlay::note_change(Bytes key) {
    changed_->defer(key);
    if (const std::optional<DocId> doc = index_.contents().keys().find(key))
        unchanged_.set(index_.contents(), *doc, false);
}

Result<Progress> Overlay::catch_up() {
    Contents& contents = *index_.contents_;
    if (contents.has_expired(index_.keyspace_.now())) {
        const Bytes key = contents.keys().name(contents.take_expired());  // queries do not read the times of expiry
        index_.defer(key);
        note_change(key);
        return Progress::working;
    }
    if (changed_->is_current()) return Progress::idle;
    KEEL_TRY(const Progress progress, changed_->catch_up(/*may_scan=*/true, /*blocks=*/false));
    return progress == Progress::waiting ? progress : Progress::working;
}

}  // namespace keel::search
