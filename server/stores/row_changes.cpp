// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/row_changes.h"

#include <fmt/core.h>

#include <charconv>

#include "replication/history.h"

namespace keel::stores {

void RowChanges::merge(const RowChanges& later) {
    if (kind == Kind::whole || later.kind != Kind::update)
        *this = {};
    else
        fields.insert(later.fields.begin(), later.fields.end());
}

std::string RowChanges::text(std::uint64_t generation) const {
    if (kind == Kind::whole) return {};
    std::string out = fmt::format("{} {:x} ", kind == Kind::insert ? "insert" : "update", generation);
    for (const std::string& field : fields) append_counted(out, field);
    return out;
}

RowChanges RowChanges::parse(Bytes text, std::uint64_t& generation) {
    const Bytes name = repl::take_word(text, ' ');
    if ((name != "update" && name != "insert") || !repl::read_hex(repl::take_word(text, ' '), generation)) return {};
    RowChanges changes{name == "insert" ? Kind::insert : Kind::update};
    while (!text.empty()) {
        const std::optional<Bytes> field = take_counted(text);
        if (!field) return {};
        changes.fields.emplace(*field);
    }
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
