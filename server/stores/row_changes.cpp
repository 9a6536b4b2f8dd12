// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/row_changes.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "replication/history.h"

namespace keel::stores {

namespace {
constexpr std::array<Bytes, 3> kChangeKindNames{"update", "insert", "whole"};  // by RowChanges::Kind
}

void RowChanges::merge(const RowChanges& later) {
    if (kind == Kind::whole || later.kind != Kind::update) {
        *this = {};
        return;
    }
    fields.insert(later.fields.begin(), later.fields.end());
    deleted_fields.insert(later.deleted_fields.begin(), later.deleted_fields.end());
}

std::string RowChanges::text(std::uint64_t generation) const {
    char digits[16];
    std::string out{kChangeKindNames[static_cast<std::size_t>(kind)]};
    (out += ' ').append(digits, std::to_chars(std::begin(digits), std::end(digits), generation, 16).ptr) += ' ';
    for (const std::string& field : fields) {
        if (deleted_fields.contains(field)) out += kDeletionMark;
        append_counted(out, field);
    }
    return out;
}

RowChanges RowChanges::parse(Bytes text, std::uint64_t& generation) {
    generation = 0;
    std::uint64_t found = 0;
    const auto* const name = std::ranges::find(kChangeKindNames, repl::take_word(text, ' '));
    if (name == kChangeKindNames.end() || !repl::read_hex(repl::take_word(text, ' '), found)) return {};
    RowChanges changes{static_cast<Kind>(name - kChangeKindNames.begin())};
    while (changes.kind != Kind::whole && !text.empty()) {
        const bool is_deleted = text.starts_with(kDeletionMark);
        if (is_deleted) text.remove_prefix(1);
        const std::optional<Bytes> field = take_counted(text);
        if (!field) return {};
        changes.fields.emplace(*field);
        if (is_deleted) changes.deleted_fields.emplace(*field);
    }
    generation = found;
    return changes;
}

void append_counted(std::string& out, Bytes text) { (out.append(std::to_string(text.size())) += ':').append(text); }

std::optional<Bytes> take_counted(Bytes& in) {
    std::size_t size = 0;
    const auto [end, error] = std::from_chars(in.data(), in.data() + in.size(), size);
    const Bytes rest = in.substr(static_cast<std::size_t>(end - in.data()));
    if (error != std::errc{} || !rest.starts_with(':') || size >= rest.size()) return std::nullopt;
    in = rest.substr(1 + size);
    return rest.substr(1, size);
}

}  // namespace keel::stores
