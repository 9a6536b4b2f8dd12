// SPDX-License-Identifier: BSD-3-Clause
//
// What clients have changed in a row, and its form as the value of a change marker (delete_marker.h):
//
//     update 5f3a9c 4:name6:visits        the kind, the generation (fence.h), and the fields with their lengths
//     update 5f3a9c 4:name-6:visits       with a `-`, a client has deleted the field, and may have set it again
//
// The form is stored in RDB files and AOFs, so it is frozen. A field may occur twice.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

namespace keel::stores {

// What one command has done to a key.
struct KeyChange {
    bool is_delete = false;
    std::optional<UnixMs> stale_at{};  // of a hash that was clean
    std::span<const Bytes> fields{};   // of a hash: set or deleted
    std::optional<Bytes> content{};    // for the WriteJournal: the string, or the result of append_field()
    bool deletes_fields = false;
};

struct RowChanges {
    enum class Kind : std::uint8_t {
        update,
        insert,  // no row was known before the first change
        whole,   // the row is replaced or deleted. This has no fields
    };
    Kind kind = Kind::whole;
    std::set<std::string, std::less<>> fields{};
    std::set<std::string, std::less<>> deleted_fields{};  // those of `fields` that the hash may lack
    static constexpr char kDeletionMark = '-';

    void merge(const RowChanges& later);
    [[nodiscard]] std::string text(std::uint64_t generation) const;
    // Kind::whole and generation 0 if the text has another form.
    [[nodiscard]] static RowChanges parse(Bytes text, std::uint64_t& generation);
};

// "<length>:<text>"
void append_counted(std::string& out, Bytes text);
[[nodiscard]] std::optional<Bytes> take_counted(Bytes& in);

}  // namespace keel::stores
