// SPDX-License-Identifier: BSD-3-Clause
//
// Document: reads the fields of a hash or a JSON value. Expired fields are absent.
#pragma once

#include <absl/functional/function_ref.h>

#include <memory>
#include <optional>
#include <string>

#include "datatypes/hash/hash.h"
#include "datatypes/json/path/path.h"

namespace keel::json {
class Printer;
}

namespace keel::search {

// For the reply and the temporary memory of a query.
inline constexpr std::size_t kMaxQueryBytes = std::size_t{256} << 20;

// The name of a hash field, or a compiled JSON path. An invalid path selects nothing.
class FieldPath {
  public:
    FieldPath(Bytes text, bool is_json);

    [[nodiscard]] Bytes text() const { return *text_; }
    [[nodiscard]] const std::optional<json::Path>& json() const { return json_; }

  private:
    std::shared_ptr<const std::string> text_;  // `json_` points into it
    std::optional<json::Path> json_;
};

// Valid until the value changes.
class Document {
  public:
    Document(const ValueRef& value, UnixMs now) : value_(value), now_(now) {}

    [[nodiscard]] bool is_json() const { return value_.type == Type::json; }

    // The value of a hash field, or the first match as RETURN shows it. The result may be a view of `scratch`.
    [[nodiscard]] std::optional<Bytes> text(const FieldPath& path, std::string& scratch) const;
    // The same, but all matches as a JSON array, as in dialect 3.
    [[nodiscard]] std::optional<Bytes> all_as_text(const FieldPath& path, std::string& scratch) const;
    // From now on, text(), all_as_text() and each_field() omit a text that a query could not copy into its reply in the free memory.
    // The query must then fail: see has_lacked_memory().
    void limit_text() { limits_text_ = true; }
    // Whether the query may copy so many more bytes of the document.
    [[nodiscard]] bool allows_copy(std::size_t bytes) const;
    // Whether the FILTER of an index may copy so many bytes in all. See has_lacked_memory().
    [[nodiscard]] bool allows_filter_copy(std::size_t total_bytes) const;

    // ---- JSON

    // Of one match.
    [[nodiscard]] std::optional<Bytes> text(json::Node node, std::string& scratch) const;
    Status select(const FieldPath& path, json::Matches& matches) const;
    // From now on, select() fails if all matches so far could not be indexed in the free memory.
    void limit_memory() { limits_memory_ = true; }
    // Whether it has, also within text(). All results are then void.
    [[nodiscard]] bool has_lacked_memory() const { return has_lacked_memory_; }

    // ---- Hashes

    void each_field(absl::FunctionRef<void(Bytes name, Bytes value)> visit) const;
    // False if all fields have expired.
    [[nodiscard]] bool exists() const;
    // When a result of text() or exists() so far may change because a field expires; kNoDeadline if never.
    [[nodiscard]] UnixMs valid_until() const { return valid_until_; }
    // The latest expiry time of the fields that they have left out.
    [[nodiscard]] UnixMs valid_from() const { return valid_from_; }

  private:
    [[nodiscard]] bool check_live(UnixMs expiry) const;
    [[nodiscard]] std::optional<Bytes> limited(Bytes text) const {
        return allows_copy(text.size()) ? std::optional{text} : std::nullopt;
    }
    std::optional<Bytes> print(std::string& scratch, absl::FunctionRef<void(json::Printer&)> write) const;

    ValueRef value_;
    UnixMs now_;
    bool limits_memory_ = false;
    bool limits_text_ = false;
    mutable std::size_t copied_bytes_ = 0;
    mutable std::size_t selected_values_ = 0;
    mutable bool has_lacked_memory_ = false;
    mutable UnixMs valid_from_ = 0;
    mutable UnixMs valid_until_ = kNoDeadline;
};

[[nodiscard]] inline UnixMs earlier_expiry(UnixMs a, UnixMs b) {
    return a == kNoDeadline || b == kNoDeadline ? std::max(a, b) : std::min(a, b);
}

}  // namespace keel::search
