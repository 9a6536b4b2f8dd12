// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/external.h"

#include "datatypes/encodings/relocate.h"
#include "datatypes/json/paged_container.h"
#include "protocol/base/size_class.h"

namespace keel::json {

namespace {

template <typename Visit>
void for_each_external(Bytes values, Visit visit) {
    for (const char* value = values.data(); value != values.data() + values.size(); value = encoding::skip(value)) {
        if (encoding::is_external(value)) visit(Node{value});
    }
}

void* clone_external(Node node) {
    if (const PagedContainer* paged = node.paged()) return new PagedContainer{*paged};
    auto* const text = new std::string;
    append_to_long_string(*text, node.string());
    return text;
}

}  // namespace

std::string* long_string_of(Node node) {
    if (encoding::tag_of(node.address()) != encoding::kLongString) return nullptr;
    return static_cast<std::string*>(encoding::field_of<void*>(node.address()));
}

void append_to_long_string(std::string& text, Bytes suffix) {
    if (const std::size_t size = text.size() + suffix.size(); size > text.capacity()) {
        std::string larger;
        larger.reserve(round_to_size_class(size + 1) - 1);  // std::string adds a terminator
        text.swap(larger.append(text));
    }
    text.append(suffix);
}

std::size_t external_memory(Bytes values) {
    std::size_t bytes = 0;
    for_each_external(values, [&](Node node) {
        const std::string* const text = long_string_of(node);
        bytes += text != nullptr ? sizeof(std::string) + text->capacity() + 1 : node.paged()->memory();
    });
    return bytes;
}

void clone_externals(std::span<char> values) {
    for_each_external({values.data(), values.size()},
                      [](Node node) { store(const_cast<char*>(node.address()) + 1, clone_external(node)); });
}

void free_externals(Bytes values) noexcept {
    for_each_external(values, [](Node node) {
        delete node.paged();
        delete long_string_of(node);
    });
}

std::uint64_t compact_external(Node node, CompactionPart::Range range, CompactionPart& part) {
    char* const pointer = const_cast<char*>(node.address()) + 1;
    if (std::string* text = long_string_of(node)) {
        relocate_object(text);
        relocate_text(*text);
        store<void*>(pointer, text);
        return 0;
    }
    PagedContainer* paged = node.paged();
    if (part.cursor <= range.first) relocate_object(paged);
    store<void*>(pointer, paged);
    return paged->compact(range, part);
}

}  // namespace keel::json
