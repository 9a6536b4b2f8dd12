// SPDX-License-Identifier: BSD-3-Clause
//
// INFO keysizes: how many keys have a value of which size, each class named by its smallest size.
//
//     keysizes_age_seconds:0
//     db0_distrib_strings_sizes:8=2,1K=1     two of 8 to 15 bytes, one of 1024 to 2047
//     db0_distrib_lists_items:1=3            three lists with one element
//
// The counts are those of the last walk over all keys, which began so many seconds ago; -1: none has ended yet. INFO
// asks for the next one itself, and more urgently if the section is named (datatypes/keyspace/key_sizes.h).
#include "server/info/sections.h"
#include "server/server.h"

namespace keel::info {

namespace {

struct SizedType {
    Type type;
    Bytes field;
};

constexpr SizedType kSizedTypes[] = {
    {Type::string, "strings_sizes"}, {Type::list, "lists_items"},  {Type::set, "sets_items"},
    {Type::zset, "zsets_items"},     {Type::hash, "hashes_items"},
};

// "1", "512", "1K", "64M": sizes of classes are powers of two.
std::string short_size(std::uint64_t size) {
    constexpr Bytes kUnits = " KMGT";
    std::size_t unit = 0;
    for (; size >= 1024 && unit + 1 < kUnits.size(); ++unit) size /= 1024;
    return unit == 0 ? fmt::format("{}", size) : fmt::format("{}{}", size, kUnits[unit]);
}

template <typename Classes>
std::string distribution(const Classes& keys) {
    std::string out;
    for (std::size_t i = 0; i < keys.size(); ++i) {
        if (keys[i] == 0) continue;
        out += fmt::format("{}{}={}", out.empty() ? "" : ",", short_size(KeySizes::smallest_of(i)), keys[i]);
    }
    return out;
}

}  // namespace

void key_sizes(const Server& server, MetricSink& out) {
    const std::int64_t age_us = server.key_sizes.age_us();
    out.field("keysizes_age_seconds", age_us < 0 ? -1 : age_us / 1'000'000);
    for (const auto& [db, counts] : server.key_sizes.counts()) {
        for (const SizedType& sized : kSizedTypes) {
            const std::string keys = distribution(counts[static_cast<std::size_t>(sized.type)]);
            if (!keys.empty()) out.line(fmt::format("db{}_distrib_{}", db, sized.field), "{}", keys);
        }
    }
}

}  // namespace keel::info
