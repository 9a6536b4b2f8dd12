// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/vector_set/elements.h"

#include <algorithm>
#include <new>

#include "datatypes/encodings/relocate.h"
#include "protocol/base/check.h"

namespace keel::vector_set {

Elements::Elements(Elements&& other) noexcept
    : by_node_(std::move(other.by_node_)),
      fingerprints_(std::move(other.fingerprints_)),
      with_attributes_(other.with_attributes_) {
    by_name_.insert(other.by_name_.begin(), other.by_name_.end());
    other.by_name_.clear();
    bytes_ += std::exchange(other.bytes_, 0);
}

Elements::~Elements() {
    for (hnsw::NodeId node = 0; node < by_node_.size(); ++node) destroy(at(node));
}

Element* Elements::create(hnsw::NodeId node, Bytes name, Bytes attributes) {
    KEEL_CHECK(std::max(name.size(), attributes.size()) <= Element::kMaxTextBytes);
    const Element header{node, static_cast<std::uint32_t>(name.size()), static_cast<std::uint32_t>(attributes.size())};
    auto* const element = new (operator new(header.size())) Element{header};
    std::ranges::copy(attributes, std::ranges::copy(name, reinterpret_cast<char*>(element + 1)).out);
    bytes_ += allocation_size(header.size());
    if (!attributes.empty()) ++with_attributes_;
    return element;
}

void Elements::destroy(Element* element) {
    bytes_ -= allocation_size(element->size());
    if (!element->attributes().empty()) --with_attributes_;
    operator delete(element);
}

const Element* Elements::find(Bytes name) const {
    const auto found = by_name_.find(name);
    return found == by_name_.end() ? nullptr : *found;
}

bool Elements::add(Bytes name, Bytes attributes) {
    Element* const element = create(by_node_.size(), name, attributes);
    if (!by_name_.insert(element).second) {
        destroy(element);
        return false;
    }
    store<void*>(by_node_.push_back(), element);
    fingerprints_.set(element->node, attributes);
    return true;
}

void Elements::set_attributes(hnsw::NodeId node, Bytes attributes) {
    Element* const old = at(node);
    Element* const element = create(node, old->name(), attributes);
    by_name_.insert(by_name_.erase(by_name_.find(old)), element);
    store<void*>(by_node_[node], element);
    fingerprints_.set(node, attributes);
    destroy(old);
}

void Elements::remove(hnsw::NodeId node) {
    by_name_.erase(by_name_.find(at(node)));
    destroy(at(node));
    by_node_.remove(node);
    if (node < by_node_.size()) {
        at(node)->node = node;
        fingerprints_.set(node, at(node)->attributes());
    }
    fingerprints_.set(by_node_.size(), {});
}

void Elements::relocate_element(hnsw::NodeId node) {
    Element* element = at(node);
    if (!is_sparse(element)) return;
    auto& in_tree = const_cast<const Element*&>(*by_name_.find(element));  // the order stays the same
    relocate(element, element->size());
    in_tree = element;
    store<void*>(by_node_[node], element);
}

}  // namespace keel::vector_set
