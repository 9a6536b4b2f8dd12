// SPDX-License-Identifier: BSD-3-Clause
//
// The modules of Redis whose types keel implements itself. Clients detect the types by these names, and configuration
// files load them.
#pragma once

#include <array>

#include "protocol/base/bytes.h"

namespace keel {

struct BuiltinModule {
    Bytes name;                             // in MODULE LIST
    std::array<Bytes, 3> files;             // of Redis and Valkey, without "lib" and the extension
    std::array<Bytes, 5> command_prefixes;  // without the dot

    [[nodiscard]] bool has_command(Bytes command) const;
    // The parameter that a `loadmodule` argument sets; empty if there is none.
    [[nodiscard]] Bytes parameter_for(Bytes argument) const;
};

inline constexpr int kBuiltinModuleVersion = 80800;  // 8.8.0

inline constexpr std::array<BuiltinModule, 3> kBuiltinModules = {{
    {"ReJSON", {"rejson", "redisjson", "json"}, {"json"}},
    {"timeseries", {"redistimeseries"}, {"ts"}},
    {"bf", {"redisbloom", "valkey_bloom"}, {"bf", "cf", "cms", "topk", "tdigest"}},
}};

// Null if the module is not built in.
[[nodiscard]] const BuiltinModule* find_builtin_module(Bytes name);
[[nodiscard]] const BuiltinModule* find_builtin_module_by_path(Bytes path);

}  // namespace keel
