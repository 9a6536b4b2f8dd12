// SPDX-License-Identifier: BSD-3-Clause
//
// Search indexes as AUX fields of a snapshot, which other servers skip. All definitions come first, then the chunks of the
// graphs, then the keys. Numbers are little-endian, and a text is a u32 length and its bytes.
//
//     envelope           | version u8 | database u32 | name text |          frozen for all versions
//     keel-index         | envelope | command | command | ... |             a command: count u32, that many texts
//     keel-index-graph   | envelope | field u32 | links |                   index/saved_links.h
//     keel-index-unbuilt | envelope | first field u32 | needed KiB u32 |    UnbuiltFields in index/refresh.h
//     keel-dictionary    | envelope | command |                             one FT.DICTADD
//     keel-index-records | record | record | ... |                          of a cluster: versions/definition_record.h
//
// Invariants:
//   1. Equal definitions, aliases and synonyms give equal bytes. Digests rely on that.
//   2. A definition that cannot be used is kept (index/unsupported_indexes.h). An invalid graph chunk is ignored.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "datatypes/core/steps.h"
#include "protocol/base/result.h"

namespace keel {
class Database;
class Keyspace;
}  // namespace keel

namespace keel::search {

class Catalog;
class Index;

inline constexpr Bytes kIndexField = "keel-index";
inline constexpr Bytes kGraphField = "keel-index-graph";
inline constexpr Bytes kUnbuiltField = "keel-index-unbuilt";
inline constexpr Bytes kRecordsField = "keel-index-records";
inline constexpr Bytes kDictionaryField = "keel-dictionary";
inline constexpr Bytes kDictionaryCommand = "FT.DICTADD";

[[nodiscard]] inline bool is_index_field(Bytes name) {
    return name == kIndexField || name == kGraphField || name == kDictionaryField || name == kRecordsField ||
           name == kUnbuiltField;
}

// A view of the value of either field.
struct SavedIndex {
    using Commands = std::vector<std::vector<Bytes>>;

    [[nodiscard]] static std::string encode(int db, Bytes name, const Commands& commands);
    // For data of another server. Its commands() fail with `reason`.
    [[nodiscard]] static std::string encode_unreadable(Bytes name, Bytes reason, Bytes data);
    // A truncated envelope gives version 0, with the whole value as its body.
    [[nodiscard]] static SavedIndex parse(Bytes value);
    // Of a definition: one FT.CREATE, then any FT.ALIASADD and FT.SYNUPDATE, all for this index.
    [[nodiscard]] Result<Commands> commands() const;
    // The same for a running server. Like a snapshot, they index the keys that it has.
    [[nodiscard]] Result<Commands> commands_to_send() const;

    std::uint8_t version = 0;
    std::uint32_t db = 0;
    Bytes name{};
    Bytes body{};
};

[[nodiscard]] bool has_definitions(const Keyspace& keyspace);
// The values of kIndexField.
[[nodiscard]] std::vector<std::string> save_definitions(const Keyspace& keyspace);
// The values of kUnbuiltField.
[[nodiscard]] std::vector<std::string> save_unbuilt_fields(const Keyspace& keyspace);
// Such a value, also if all fields are built.
[[nodiscard]] std::string save_unbuilt_fields(const Index& index);
// The same as the argument of a PING.
[[nodiscard]] std::string unbuilt_fields_record(const Index& index);
// The values of kDictionaryField.
[[nodiscard]] std::vector<std::string> save_dictionaries(const Keyspace& keyspace);
void load_dictionary(Catalog& catalog, const Database& db, const SavedIndex& saved);
// The value of kRecordsField, or an empty text.
[[nodiscard]] std::string save_records(const Keyspace& keyspace);
// A value of kIndexField without the aliases. Empty if there is no such index.
[[nodiscard]] std::string save_index(const Catalog& catalog, const Database& db, Bytes name);
// Emits one value of kGraphField in each step, for the indexes that exist now. They may change between the steps.
Steps save_graphs(const Keyspace& keyspace, std::function<void(Bytes value)> emit);

// Requires is_index_field(). A definition replaces the index of its name. Fails only if the database does not exist.
Status load_index_field(Keyspace& keyspace, Bytes name, Bytes value);
// For a load that runs out of memory: frees the indexes that it has filled, which are then built after it.
void postpone_index_builds(Keyspace& keyspace);
// No index may have its name.
void create_or_keep_index(Catalog& catalog, const Database& db, const SavedIndex& saved, bool scans);
// Adds the fields and synonyms that the index lacks. Returns false, and changes nothing, if it differs in any other way.
[[nodiscard]] bool extend_index(Index& index, const SavedIndex& saved, bool scans);

}  // namespace keel::search
