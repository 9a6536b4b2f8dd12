// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/document.h"

#include "datatypes/encodings/small_heap.h"
#include "datatypes/json/paged_container.h"

namespace keel::json {

namespace {

// Returns false if the replacement has another size, or needs memory accounting.
bool try_overwrite(Node current, Node replacement) {
    if (encoding::is_external(current.address()) || encoding::is_external(replacement.address())) return false;
    const Bytes encoded = replacement.encoded();
    if (encoded.size() != current.encoded().size()) return false;
    copy_short(const_cast<char*>(current.address()), encoded);
    return true;
}

std::optional<Value> packed_if_small(Node container) {
    const PagedContainer& paged = *container.paged();
    if (!paged.should_be_packed()) return std::nullopt;
    std::string body;
    for (std::uint32_t index = 0; index < paged.size();) {
        const Entries page = paged.page_of(index).entries;
        body.append(page.bytes);
        index += page.count;
    }
    return Value::container(container.kind(), {body, paged.size()});
}

// An Edit that removes `removed` children at `index`, or adds some there.
std::optional<Value> splice_children(Node container, std::uint32_t index, std::uint32_t removed, Entries added) {
    if (PagedContainer* const paged = container.paged()) {
        paged->erase(index, removed);
        if (added.count > 0) paged->insert(index, added);
        return packed_if_small(container);
    }
    const Bytes old = entry_range(container.kind(), container.body(), index, removed);
    return Value::container(container.kind(),
                            {spliced(container.body(), old, added.bytes), container.size() - removed + added.count});
}

}  // namespace

void* make_payload(Value root) {
    const std::string encoded = root.release();
    return std::memcpy(small_heap().allocate(encoded.size()), encoded.data(), encoded.size());
}

void free_payload(void* payload) noexcept {
    const Bytes encoded = root_of(payload).encoded();
    free_externals(encoded);
    small_heap().free(payload, encoded.size());
}

Node Document::at(Location location) const {
    Node node = root();
    for (const std::uint32_t index : location) node = node.at(index);
    return node;
}

void Document::replace(Location location, Value value) {
    apply(location, [&](Node) { return std::optional{std::move(value)}; });
}

bool Document::replace(Location location, Node current, Value value) {
    const bool is_scalar = !current.is_container();
    if (try_overwrite(current, value.node())) return is_scalar;
    replace(location, std::move(value));
    return false;
}

void Document::insert_elements(Location array, std::uint32_t index, std::span<const Value> elements) {
    std::string encoded;
    for (const Value& element : elements) encoded.append(element.node().encoded());
    clone_externals(encoded);
    const Entries added{encoded, static_cast<std::uint32_t>(elements.size())};
    apply(array, [&](Node node) { return splice_children(node, index, 0, added); });
}

void Document::append_member(Location object, Bytes name, Value value) {
    const std::string member = Value::string(name).release() + value.release();
    apply(object, [&](Node node) { return splice_children(node, node.size(), 0, {member, 1}); });
}

void Document::erase_children(Location container, std::uint32_t first, std::uint32_t count) {
    if (count > 0) apply(container, [&](Node node) { return splice_children(node, first, count, {}); });
}

void Document::append_text(Location string, Bytes suffix) {
    apply(string, [&](Node node) -> std::optional<Value> {
        std::string* const text = long_string_of(node);
        if (text == nullptr) return Value::string(std::string{node.string()}.append(suffix));
        append_to_long_string(*text, suffix);
        return std::nullopt;
    });
}

// A replacement propagates upwards through packed containers, until a paged container stores it.
std::optional<Value> Document::edit_descendant(Node node, Location location, Edit edit) {
    if (location.empty()) return edit(node);
    const Node child = node.at(location.front());
    const std::size_t memory_before = external_memory(child.encoded());
    std::optional<Value> replacement = edit_descendant(child, location.subspan(1), edit);

    PagedContainer* const paged = node.paged();
    if (paged != nullptr) paged->account_for_child(memory_before, external_memory(child.encoded()));
    if (!replacement || try_overwrite(child, replacement->node())) return std::nullopt;
    const std::string encoded = replacement->release();
    if (paged == nullptr) {
        return Value::container(node.kind(), {spliced(node.body(), child.encoded(), encoded), node.size()});
    }
    paged->replace(location.front(), child, encoded);
    return packed_if_small(node);
}

void Document::apply(Location location, Edit edit) {
    std::optional<Value> new_root = edit_descendant(root(), location, edit);
    if (!new_root) return;
    free_payload(std::exchange(payload_, make_payload(std::move(*new_root))));
    if (entry_ != nullptr) entry_->set_payload(entry_->form(), payload_);
}

}  // namespace keel::json
