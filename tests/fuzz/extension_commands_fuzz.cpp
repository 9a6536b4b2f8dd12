// SPDX-License-Identifier: BSD-3-Clause
//
// Commands of the extension types: one per line, with arguments separated by spaces. Whatever they
// leave in the key "k" must survive DUMP and RESTORE.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/fuzz/keyspace_fixture.h"

namespace {

using namespace keel;

std::vector<Bytes> split_at(Bytes text, char separator) {
    std::vector<Bytes> parts;
    for (std::size_t at = 0; at <= text.size(); at += parts.back().size() + 1)
        parts.push_back(text.substr(at, text.find(separator, at) - at));
    return parts;
}

bool is_runnable(const Command* command, std::size_t arguments) {
    if (command == nullptr || command->spec().group < Group::json) return false;
    return command->subcommands().empty() && !command->is(Flag::blocking) && command->spec().arity.accepts(arguments);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    static fuzz::KeyspaceFixture keel;
    keel.clear();
    for (const Bytes line : split_at({reinterpret_cast<const char*>(data), size}, '\n')) {
        const std::vector<Bytes> arguments = split_at(line, ' ');
        if (is_runnable(keel.registry.find(arguments[0]), arguments.size())) keel.run(arguments);
    }
    const std::string payload = keel.dump();
    if (payload.empty()) return 0;
    const std::string before = keel.digest();
    KEEL_CHECK(keel.restore(payload));
    KEEL_CHECK(keel.digest() == before);
    return 0;
}
