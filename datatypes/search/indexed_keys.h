// SPDX-License-Identifier: BSD-3-Clause
//
// The keys behind an index, which its commands do not declare: the prefixes that a request can reach, and their deletion.
//
// Invariant: replicas and the AOF receive the names of deleted documents, because their own index may be incomplete.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "conf/settings_view.h"
#include "protocol/base/result.h"

namespace keel {
class Command;
class Effects;
class Keyspace;
}  // namespace keel

namespace keel::search {

class Index;

// For a request with Flag::uses_index. True for an unknown index, which an earlier command of a transaction may create.
[[nodiscard]] bool may_reach_prefix(const Keyspace& keyspace, int db, const Command& command,
                                    std::span<const Bytes> arguments, Bytes prefix);

// Fails if the index covers keys of a backing store: only the rows that happen to be cached would be deleted.
Status check_deletable(const Index& index, const SettingsView& settings);
// The keys that a query for `*` would return. It does not wait for a scan. Fails if the tier cannot read a value.
Result<std::vector<std::string>> list_documents(Keyspace& keyspace, Index& index);
// Drops the index, deletes `documents`, and propagates both. The caller must own a reference to the index.
void drop_with_documents(Keyspace& keyspace, Effects& effects, Index& index, std::span<const std::string> documents);

}  // namespace keel::search
