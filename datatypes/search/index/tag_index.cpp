// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/tag_index.h"

#include "datatypes/search/text/tokenizer.h"

namespace keel::search {

namespace {

Bytes take_listed(Bytes& list) {
    const Bytes text = list.substr(sizeof(std::uint32_t), load<std::uint32_t>(list.data()));
    list.remove_prefix(sizeof(std::uint32_t) + text.size());
    return text;
}

Bytes trim_tag(Bytes tag) {
    const auto is_blank = [](char c) { return c == ' ' || (c >= '\t' && c <= '\r'); };
    while (!tag.empty() && is_blank(tag.front())) tag.remove_prefix(1);
    while (!tag.empty() && is_blank(tag.back())) tag.remove_suffix(1);
    return tag;
}

// The tags of a stored value, including empty ones.
class TagSplitter {
  public:
    TagSplitter(const Field& field, Bytes value, bool is_list) : field_(field), has_text_(!is_list) {
        if (value.size() < sizeof(SmallBytes)) value = copy_ = value;  // it would move as the dictionary grows
        (is_list ? list_ : text_) = value;
    }

    [[nodiscard]] bool has_more() const { return has_text_ || !list_.empty(); }
    Bytes next() {
        if (!has_text_) text_ = take_listed(list_);
        const std::size_t end = field_.separator ? text_.find(*field_.separator) : Bytes::npos;
        const Bytes tag = trim_tag(text_.substr(0, end));
        has_text_ = end != Bytes::npos;
        if (has_text_) text_.remove_prefix(end + 1);
        return field_.is_case_sensitive ? tag : fold_case(tag, folded_);
    }

  private:
    const Field& field_;
    std::string copy_;
    std::string folded_;
    Bytes list_;
    Bytes text_;
    bool has_text_;
};

}  // namespace

Bytes TagIndex::text_of(Cell cell) const {
    Bytes value = stored(cell);
    return cell.is_list() ? take_listed(value) : value;
}

bool TagIndex::holds(DocId doc, std::span<const Bytes> texts) const {
    const Cell cell = column_.get(doc);
    Bytes value = stored(cell);
    if (!cell.is_list()) return cell.is_present() ? texts.size() == 1 && texts.front() == value : texts.empty();
    return std::ranges::all_of(texts, [&value](Bytes text) { return !value.empty() && take_listed(value) == text; }) &&
           value.empty();
}

TagIndex::Cell TagIndex::store_value(std::span<const Bytes> texts) {
    if (texts.empty()) return {};
    const bool is_list = texts.size() > 1;
    std::string list;
    for (const Bytes text : is_list ? texts : texts.first(0)) {
        const auto size = static_cast<std::uint32_t>(text.size());
        list.append(reinterpret_cast<const char*>(&size), sizeof(size)).append(text);
    }
    const TermId id = dictionary_.intern(is_list ? list : texts.front());
    dictionary_.retain(id);
    return {2 * (id + 1) + (is_list ? 1 : 0)};
}

Steps TagIndex::replace(DocId doc, std::span<const Bytes> texts) {
    const Cell cell = store_value(texts);
    const Cell old = std::exchange(column_.edit(doc), cell);
    if (field_.type == FieldType::tag && field_.is_indexed) {
        if (!is_plain(old) || !is_plain(cell)) return replace_postings(doc, old, cell);
        if (old.is_present()) dictionary_.unpost(old.term(), doc);
        if (cell.is_present()) dictionary_.post(cell.term(), {doc, 0});
    }
    if (old.is_present()) dictionary_.release(old.term());
    return {};
}

// Whether it is absent, or is a single tag as it stands.
bool TagIndex::is_plain(Cell cell) const {
    const Bytes value = stored(cell);
    if (value.empty() || cell.is_list()) return !cell.is_present();
    return std::ranges::all_of(value, [this](char c) {
        return c > ' ' && c <= '~' && c != field_.separator && (field_.is_case_sensitive || c == to_lower(c));
    });
}

Steps TagIndex::replace_postings(DocId doc, Cell old, Cell cell) {
    StepMeter meter;
    if (old.is_present()) {
        for (TagSplitter tags{field_, stored(old), old.is_list()}; tags.has_more();) {
            const Bytes tag = tags.next();
            if (const std::optional<TermId> id = dictionary_.names().find(tag)) dictionary_.unpost(*id, doc);
            if (meter.add(tag.size())) co_await kEndOfStep;
        }
    }
    if (old.is_present()) dictionary_.release(old.term());
    if (!cell.is_present()) co_return;
    for (TagSplitter tags{field_, stored(cell), cell.is_list()}; tags.has_more();) {
        const Bytes tag = tags.next();
        if (!tag.empty() || field_.indexes_empty) dictionary_.post(dictionary_.intern(tag), {doc, 0});
        if (meter.add(tag.size())) co_await kEndOfStep;
    }
}

}  // namespace keel::search
