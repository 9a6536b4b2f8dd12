// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/contents.h"

#include <fmt/core.h>

#include "datatypes/search/index/shape_index.h"
#include "protocol/base/check.h"

namespace keel::search {

Contents::Contents(std::shared_ptr<const Schema> schema, const Synonyms& synonyms, LazyFree& lazy_free)
    : synonyms_(synonyms), lazy_free_(lazy_free) {
    extend(std::move(schema));
}

void Contents::extend(std::shared_ptr<const Schema> schema) {
    if (schema_ == nullptr || schema_->text_fields() != schema->text_fields())
        retire(lazy_free_, std::exchange(text_, std::make_unique<TextIndex>(schema, synonyms_)));
    schema_ = std::move(schema);
    for (auto id = static_cast<FieldId>(fields_.size()); id < schema_->definition().fields.size(); ++id) {
        const Field& field = schema_->definition().fields[id];
        FieldIndex& index = fields_.emplace_back();
        if (!field.is_indexed && !field.is_sortable) continue;
        if (field.type == FieldType::vector) {
            index.vectors = std::make_unique<VectorIndex>(field.vector, keys_, false);
            vector_fields_.push_back(id);
        } else if (field.type == FieldType::numeric || field.type == FieldType::geo) {
            index.numbers = std::make_unique<NumberIndex>(field.is_indexed);
        } else if (field.type == FieldType::geoshape) {
            index.shapes = std::make_shared<ShapeIndex>();
        } else if (field.type == FieldType::tag || field.is_sortable) {
            index.tags = std::make_unique<TagIndex>(field);
        }
    }
}

void Contents::use_float_codes(FieldId id) {
    std::unique_ptr<VectorIndex>& vectors = fields_[id].vectors;
    retire(lazy_free_, std::exchange(vectors, std::make_unique<VectorIndex>(vectors->options(), keys_, true)));
}

std::size_t Contents::memory() const {
    std::size_t bytes = keys_.memory() + text_->memory() + scores_.memory() + expiry_times_.memory() +
                        expiring_.size() * sizeof(*expiring_.begin());
    for (const FieldIndex& index : fields_) {
        if (index.numbers) bytes += index.numbers->memory();
        if (index.tags) bytes += index.tags->memory();
        if (index.shapes) bytes += index.shapes->memory();
        if (index.vectors) bytes += index.vectors->memory();
    }
    return bytes;
}

std::size_t Contents::unused_bytes() const {
    std::size_t terms = text_->unused_term_bytes();
    std::size_t columns = text_->column_bytes() + scores_.memory() + expiry_times_.memory();
    for (const FieldIndex& index : fields_) {
        if (index.numbers) columns += index.numbers->column().memory();
        if (index.shapes) columns += index.shapes->column_bytes();
        if (index.vectors) columns += index.vectors->column_bytes();
        if (index.tags) {
            columns += index.tags->column().memory();
            terms += index.tags->dictionary().unused_bytes();
        }
    }
    return terms + keys_.unused_bytes(columns);
}

void Contents::prefetch(DocId doc) const {
    for (const FieldIndex& index : fields_) {
        if (index.numbers) index.numbers->column().prefetch(doc);
        if (index.tags) index.tags->column().prefetch(doc);
    }
}

Status Contents::parse_shapes(Bytes key, Record& record) const {
    for (FieldId id = 0; id < fields_.size(); ++id) {
        FieldValues& values = record.fields[id];
        if (!fields_[id].shapes || values.texts.empty()) continue;
        if (fields_[id].shapes->holds(keys_.find(key).value_or(kNoDoc), values)) continue;
        const Field& field = schema_->definition().fields[id];
        Result<Shape> shape = Error{"expected one shape, not several"};
        if (values.texts.size() == 1) shape = parse_shape(values.texts.front(), field.is_spherical);
        if (!shape)
            return Error{fmt::format("Invalid GEOSHAPE value in field '{}': {}", field.name, shape.error().text())};
        values.shape = std::make_shared<const Shape>(std::move(*shape));
    }
    return {};
}

std::size_t Contents::compare(DocId doc, Record& record) const {
    constexpr std::size_t kVectorBytesPerTextByte = 32;
    record.has_text_changed = !text_->holds(doc, record);
    std::size_t work = 0;
    if (record.has_text_changed) {
        work = 2 * text_->stored_bytes(doc);
        for (const FieldId id : schema_->text_fields()) work += record.fields[id].bytes();
    }
    for (FieldId id = 0; id < fields_.size(); ++id) {
        const FieldIndex& index = fields_[id];
        FieldValues& values = record.fields[id];
        values.has_changed = true;
        if (index.numbers && !std::ranges::equal(index.numbers->values(doc), values.numbers))
            work += index.numbers->values(doc).size_bytes() + values.bytes();
        else if (index.tags && !index.tags->holds(doc, values.texts))
            work += index.tags->stored_bytes(doc) + values.bytes();
        else if (index.vectors && (doc == kNoDoc || !index.vectors->holds(doc, values)))
            work += values.bytes() / kVectorBytesPerTextByte;
        else
            values.has_changed = index.shapes && !index.shapes->holds(doc, values);
    }
    return work;
}

Steps Contents::apply(DocId doc, const Record& record) {
    KEEL_DCHECK(keys_.find(keys_.name(doc)) == doc);  // invariant 1
    if (record.has_text_changed) KEEL_AWAIT(text_->replace(doc, record));
    for (FieldId id = 0; id < fields_.size(); ++id) {
        FieldIndex& index = fields_[id];
        const FieldValues& values = record.fields[id];
        if (schema_->definition().fields[id].indexes_missing) index.present.set(doc, values.is_present);
        if (!values.has_changed) continue;
        if (index.numbers) KEEL_AWAIT(index.numbers->replace(doc, values.numbers));
        if (index.tags) KEEL_AWAIT(index.tags->replace(doc, values.texts));
        if (index.shapes) index.shapes->replace(doc, values);
        if (index.vectors) KEEL_AWAIT(index.vectors->replace(doc, values));
    }
    KEEL_DCHECK(keys_.find(keys_.name(doc)) == doc);  // invariant 1, despite the documents of invariant 2
    if (!schema_->definition().score_field.empty()) scores_.edit(doc) = record.score;
    live_count_ += std::size_t{record.is_live} - std::size_t{live_.has(doc)};
    live_.set(doc, record.is_live);
    set_expiry(doc, std::max<UnixMs>(record.valid_until, 0));
    if (!record.is_live && record.valid_until == kNoDeadline) keys_.remove(doc);
    KEEL_DCHECK(live_count_ <= keys_.size());  // invariant 1
}

void Contents::set_expiry(DocId doc, UnixMs time) {
    if (expiry_times_.get(doc) == time) return;
    expiring_.erase({std::exchange(expiry_times_.edit(doc), time), doc});
    if (time != 0) expiring_.emplace(time, doc);
}

DocId Contents::take_expired() {
    const DocId doc = expiring_.begin()->second;
    set_expiry(doc, 0);
    return doc;
}

}  // namespace keel::search
