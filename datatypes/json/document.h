// SPDX-License-Identifier: BSD-3-Clause
//
// Document: modifies the value of a JSON key. The payload of such a key is one allocation that holds the encoded root
// and nothing else, so the payload moves when the root changes its size.
//
// A change invalidates all Nodes of the document, and the Locations that follow it in document order. Changes cannot
// fail: the caller checks kinds, indexes and limits first.
#pragma once

#include <absl/functional/function_ref.h>

#include "datatypes/json/value.h"
#include "datatypes/keyspace/entry.h"

namespace keel::json {

[[nodiscard]] inline Node root_of(const void* payload) { return Node{static_cast<const char*>(payload)}; }
[[nodiscard]] void* make_payload(Value root);
void free_payload(void* payload) noexcept;

class Document {
  public:
    // Edits the value of a key in place.
    explicit Document(Entry& entry) : entry_(&entry), payload_(entry.payload()) {}
    // Owns a new document until release().
    explicit Document(Value root) : payload_(make_payload(std::move(root))) {}
    Document(const Document&) = delete;
    Document& operator=(const Document&) = delete;
    ~Document() {
        if (entry_ == nullptr && payload_ != nullptr) free_payload(payload_);
    }
    [[nodiscard]] void* release() { return std::exchange(payload_, nullptr); }

    [[nodiscard]] Node root() const { return root_of(payload_); }
    [[nodiscard]] Node at(Location location) const;

    void replace(Location location, Value value);
    // Faster if the caller has the current value, which must be at(location). Returns true if all Nodes remain valid.
    bool replace(Location location, Node current, Value value);
    // Inserts copies.
    void insert_elements(Location array, std::uint32_t index, std::span<const Value> elements);
    // The name must be new.
    void append_member(Location object, Bytes name, Value value);
    void erase_children(Location container, std::uint32_t first, std::uint32_t count);
    void append_text(Location string, Bytes suffix);

  private:
    // Changes an external value in place, or returns a replacement for the node, or both.
    using Edit = absl::FunctionRef<std::optional<Value>(Node)>;

    static std::optional<Value> edit_descendant(Node node, Location location, Edit edit);
    void apply(Location location, Edit edit);

    Entry* entry_ = nullptr;
    void* payload_;
};

}  // namespace keel::json
