// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/row.h"

#include <algorithm>

#include "protocol/base/number.h"

namespace keel::connector {

namespace {

bool is_canonical_uuid(Bytes key) {
    return std::ranges::equal(key, Bytes{"xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"}, [](char c, char form) {
        return form == '-' ? c == '-' : (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
    });
}

}  // namespace

Status check_id(Bytes key, IdType type) {
    if (type == IdType::integer && !parse_integer(key))
        return Error{"the id must be a 64-bit integer in its shortest spelling"};
    if (type == IdType::uuid && !is_canonical_uuid(key))
        return Error{"the id must be a UUID in lower case, with hyphens"};
    if (type == IdType::text && key.find('\0') != Bytes::npos) return Error{"a text id cannot contain a NUL byte"};
    return {};
}

Status check_columns(const std::vector<std::string>& names, bool is_hash) {
    if (names.empty()) return kNotAQuery;
    if (!is_hash && names.size() > 1)
        return Error{
            fmt::format("the statement returns {} columns; select one, or set 'type hash' in keel.conf", names.size())};
    for (const Bytes name : names) {
        if (std::ranges::count(names, name) > 1)
            return Error{fmt::format("two columns are named '{}'; rename one with AS", name)};
    }
    return {};
}

Outcome outcome_of(Row row, bool is_hash) {
    std::vector<std::string> fields;
    for (Column& column : row) {
        if (!column.value) continue;
        if (!is_hash) return Outcome::value(*column.value);
        fields.push_back(std::move(column.name));
        fields.push_back(std::move(*column.value));
    }
    return fields.empty() ? Outcome::absent() : Outcome::fields(std::move(fields));
}

}  // namespace keel::connector
