// SPDX-License-Identifier: BSD-3-Clause
//
// A record of Redis' search in a snapshot, behind its opcode. It must convert to well-formed or unreadable definitions.
#include <cstdint>

#include "datatypes/search/migration/module_data.h"
#include "persistence/rdb/reader.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace keel;
    rdb::Reader in{Bytes{reinterpret_cast<const char*>(data), size}};
    ModuleLoader header{in, in.length().value_or(0)};
    if (!search::is_search_data(header.name()) || !header.number()) return 0;
    std::vector<ModuleItem> items;
    // The items before a corrupt one are input too.
    static_cast<void>(
        read_module_items(in, header.name(), [&](ModuleItem&& item) { items.push_back(std::move(item)); }));
    for (const search::ConvertedField& field : search::convert_module_data(header.name(), header.version(), items)) {
        const auto commands = search::SavedIndex::parse(field.value).commands();
        KEEL_CHECK(commands || commands.error().text().starts_with("keel cannot"));
    }
    return 0;
}
