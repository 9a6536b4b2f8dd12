// SPDX-License-Identifier: BSD-3-Clause
//
// Contents: the documents of an index and the structures of its fields. It knows nothing of the keyspace.
//
//     const std::size_t work = contents.compare(doc, record);
//     contents.apply(doc, record).finish();
//
// Invariants:
//   1. A document keeps its id, and only its changed fields are touched.
//   2. Other documents may be applied between the steps of apply(). Queries must wait until it has ended.
//   3. A key that is not live has an id only while the expiry of a hash field could make it live.
#pragma once

#include "datatypes/keyspace/lazy_free.h"
#include "datatypes/search/index/number_index.h"
#include "datatypes/search/index/tag_index.h"
#include "datatypes/search/index/text_index.h"
#include "datatypes/search/index/vector_index.h"

namespace keel::search {

class ShapeIndex;

// At most one pointer is set, apart from `replacement`.
struct FieldIndex {
    std::unique_ptr<NumberIndex> numbers;
    std::unique_ptr<TagIndex> tags;
    std::unique_ptr<VectorIndex> vectors;
    std::unique_ptr<VectorIndex> replacement;  // for `vectors`. It gets the same writes, but no queries
    std::shared_ptr<ShapeIndex> shapes;
    DocSet present;  // only with INDEXMISSING

    [[nodiscard]] std::size_t memory() const;
};

class Contents {
  public:
    Contents(std::shared_ptr<const Schema> schema, const Synonyms& synonyms, LazyFree& lazy_free);

    [[nodiscard]] const NameTable& keys() const { return keys_; }
    [[nodiscard]] const Synonyms& synonyms() const { return synonyms_; }
    [[nodiscard]] const DocSet& live() const { return live_; }
    [[nodiscard]] std::size_t size() const { return live_count_; }
    [[nodiscard]] const FieldIndex& field(FieldId id) const { return fields_[id]; }
    [[nodiscard]] const TextIndex& text() const { return *text_; }
    // Empty without SCORE_FIELD.
    [[nodiscard]] const PagedColumn<float>& scores() const { return scores_; }
    [[nodiscard]] const std::vector<FieldId>& vector_fields() const { return vector_fields_; }
    [[nodiscard]] std::size_t memory() const;
    // The part that only holds the free ids of documents and terms.
    [[nodiscard]] std::size_t unused_bytes() const;
    [[nodiscard]] bool has_expired(UnixMs now) const { return !expiring_.empty() && expiring_.begin()->first <= now; }
    // Requires has_expired().
    [[nodiscard]] DocId next_to_expire() const { return expiring_.begin()->second; }
    // Whether the next key that take_expired() returns is not a document yet.
    [[nodiscard]] bool may_gain_document(UnixMs now) const { return has_expired(now) && !live().has(next_to_expire()); }
    // Whether it has no key left, but more than a page of ids.
    [[nodiscard]] bool can_shrink() const { return keys().end() > kPageIds / 16 && keys().size() == 0; }
    // Whether the key is not a document, and take_expired() will return it.
    [[nodiscard]] bool awaits_expiry(Bytes key, UnixMs now) const;

    [[nodiscard]] bool has_replacement() const;
    // Whether VectorIndex::link_step() has work in a field that queries read.
    [[nodiscard]] bool is_linking() const;
    // Whether applying a compared record leaves the document live, and the columns of the first fields as they are.
    [[nodiscard]] bool keeps_columns(DocId doc, const Record& record, FieldId fields) const;

    // Invariant 3, once every expired document has been applied again.
    [[nodiscard]] bool has_stray_ids() const { return keys_.size() > live_count_ + expiring_.size(); }
    // What compare() will read.
    void prefetch(DocId doc) const;
    // apply() must follow for a new key.
    DocId add_key(Bytes key) { return keys_.find_or_add(key); }
    // Completes a live record. Only a shape that has changed is parsed and validated.
    Status parse_shapes(Bytes key, Record& record) const;
    // Marks the changed fields. Returns the work, as bytes of text that take as long. `doc` is kNoDoc for a new key.
    std::size_t compare(DocId doc, Record& record) const;
    Steps apply(DocId doc, const Record& record);
    // Requires has_expired(). The caller must apply the document again.
    DocId take_expired();

    // After each of these, all documents must be applied again.
    void extend(std::shared_ptr<const Schema> schema);
    void invalidate_text() { text_->invalidate(); }
    void use_float_codes(FieldId id);
    // With float codes.
    void start_replacement(FieldId id);

    void finish_replacement(FieldId id);
    void drop_replacements();
    // Empties this field and all later ones, apart from their words.
    void clear_fields(FieldId first);

  private:
    [[nodiscard]] FieldIndex make_field(const Field& field) const;
    void set_expiry(DocId doc, UnixMs time);

    std::shared_ptr<const Schema> schema_;
    const Synonyms& synonyms_;
    LazyFree& lazy_free_;
    NameTable keys_;
    DocSet live_;
    std::size_t live_count_ = 0;
    std::vector<FieldIndex> fields_;
    std::vector<FieldId> vector_fields_;
    std::unique_ptr<TextIndex> text_;
    PagedColumn<float> scores_;
    PagedColumn<UnixMs> expiry_times_;  // 0: none
    absl::btree_set<std::pair<UnixMs, DocId>> expiring_;
};

// Frees a large structure in the background.
template <typename T>
void retire(LazyFree& lazy_free, std::unique_ptr<T> garbage) {
    constexpr std::size_t kMaxInlineBytes = std::size_t{128} << 10;
    const std::size_t bytes = garbage == nullptr ? 0 : garbage->memory();
    if (bytes <= kMaxInlineBytes) return;
    lazy_free.submit(
        0, [owner = std::make_shared<std::unique_ptr<T>>(std::move(garbage))] { owner->reset(); }, bytes);
}

}  // namespace keel::search
