// SPDX-License-Identifier: BSD-3-Clause
//
// The arguments of FT.CREATE, one per line. Each accepted definition must survive a snapshot, also after FT.ALTER.
// The input is also read as the versioned records of a cluster.
#include <algorithm>
#include <cstdint>

#include "datatypes/search/versions/definition_table.h"
#include "tests/datatypes/search/parsing/sample_schema.h"

namespace keel::search {
namespace {

void check_round_trip(const Result<DefinitionRequest>& request) {
    if (!request) return;
    const auto saved = request->definition.to_arguments();
    const auto loaded = parse_create(std::vector<Bytes>{saved.begin(), saved.end()});
    KEEL_CHECK(loaded && loaded->definition.to_arguments() == saved);
}

void check_records(Bytes input) {
    const Result<DefinitionRecords> records = decode_records(input);
    if (!records) return;
    KEEL_CHECK(*decode_records(encode_records(*records)) == *records);
    DefinitionTable table;
    for (const DefinitionRecord& record : *records) {
        table.merge(record);
        if (const auto next = table.successor(record.key, record.key.name, {}, false)) table.put(*next);
    }
    table.forget(0, INT32_MAX);
}

void check_definition(Bytes input) {
    check_records(input);
    auto arguments = split_arguments(input, '\n');
    check_round_trip(parse_create(arguments));
    arguments.erase(arguments.begin(), std::find(arguments.begin(), arguments.end(), "SCHEMA"));
    if (!arguments.empty()) arguments.insert(arguments.begin() + 1, "ADD");
    check_round_trip(parse_alter(sample_schema(), arguments));
}

}  // namespace
}  // namespace keel::search

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    keel::search::check_definition({reinterpret_cast<const char*>(data), size});
    return 0;
}
