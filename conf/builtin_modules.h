// SPDX-License-Identifier: BSD-3-Clause
//
// The modules of Redis whose types keel implements itself. Clients detect the types by these names, and configuration
// files load them.
#pragma once

#include <array>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel {

struct BuiltinModule {
    Bytes name;                              // in MODULE LIST
    std::array<Bytes, 3> files;              // of Redis and Valkey, without "lib" and the extension
    std::array<Bytes, 13> command_prefixes;  // without the dot; or whole names
    int version = 80800;                     // 8.8.0

    [[nodiscard]] bool has_command(Bytes command) const;
    // The parameter that a `loadmodule` argument sets; empty if there is none.
    [[nodiscard]] Bytes parameter_for(Bytes argument) const;
    [[nodiscard]] std::vector<Bytes> arguments() const;
};

inline constexpr std::array<BuiltinModule, 5> kBuiltinModules = {{
    {"ReJSON", {"rejson", "redisjson", "json"}, {"json"}},
    {"timeseries", {"redistimeseries"}, {"ts"}},
    {"bf", {"redisbloom", "valkey_bloom"}, {"bf", "cf", "cms", "topk", "tdigest"}},
    {"vectorset",
     {"vset"},
     {"vadd", "vcard", "vdim", "vemb", "vgetattr", "vinfo", "vismember", "vlinks", "vrandmember", "vrange", "vrem",
      "vsetattr", "vsim"},
     1},
    {"search", {"redisearch", "search", "valkeysearch"}, {"ft", "_ft"}},
}};

// Null if the module is not built in.
[[nodiscard]] const BuiltinModule* find_builtin_module(Bytes name);
[[nodiscard]] const BuiltinModule* find_builtin_module_by_path(Bytes path);

}  // namespace keel
