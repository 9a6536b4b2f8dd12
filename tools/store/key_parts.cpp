// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/key_parts.h"

namespace keel::connector {

Status KeyParts::assign(Bytes key, std::span<const IdType> types) {
    parts_.resize(1);
    parts_[0] = key;
    if (types.size() > 1) {
        decoded_.assign(1, {});
        for (std::size_t at = 0; at < key.size(); ++at) {
            if (key[at] == ':') {
                decoded_.emplace_back();
            } else if (key[at] != '%') {
                decoded_.back() += key[at];
            } else {
                const Bytes escape = key.substr(at, 3);
                if (escape != "%25" && escape != "%3A")
                    return Error{"within a part of the id, write % as %25 and : as %3A"};
                decoded_.back() += escape == "%25" ? '%' : ':';
                at += 2;
            }
        }
        if (decoded_.size() != types.size())
            return Error{fmt::format("the id must have {} parts, separated by colons; within a part, write : as %3A",
                                     types.size())};
        parts_.assign(decoded_.begin(), decoded_.end());
    }
    for (std::size_t i = 0; i < types.size(); ++i) {
        KEEL_TRY(check_id(parts_[i], types[i]));
    }
    return {};
}

std::string key_expression(Bytes row, const std::vector<std::string>& columns) {
    if (columns.size() == 1) return fmt::format("{}.{}::text", row, columns[0]);
    std::string sql;
    for (const std::string& column : columns) {
        // replace() refuses nondeterministic collations.
        sql += fmt::format(R"({}replace(replace({}.{}::text COLLATE "C", '%', '%25'), ':', '%3A'))",
                           sql.empty() ? "" : " || ':' || ", row, column);
    }
    return sql;
}

}  // namespace keel::connector
