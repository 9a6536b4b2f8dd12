// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/rdb/cold_keys.h"

#include <fmt/core.h>

#include "protocol/base/user_data.h"
#include "protocol/base/words.h"

namespace keel::rdb {

Status each_cold_key(const cold::BulkReader& reader, std::span<const cold::View> values,
                     absl::FunctionRef<SavedKey(std::size_t index)> key_at, SnapshotStream::KeyVisitor visit) {
    return reader.read(values, [&](std::size_t index, const Result<cold::BulkReader::Saved>& saved) -> Status {
        SavedKey key = key_at(index);
        if (!saved) {
            return Error{fmt::format("can't read the value of key {} in database {} from the tier: {}",
                                     user_data(quoted(key.name)), key.header.db, saved.error().text())};
        }
        key.header.tag = saved->tag;
        return visit(key, saved->save);
    });
}

}  // namespace keel::rdb
