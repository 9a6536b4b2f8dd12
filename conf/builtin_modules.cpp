// SPDX-License-Identifier: BSD-3-Clause
#include "conf/builtin_modules.h"

#include <algorithm>
#include <span>

namespace keel {

namespace {

struct ModuleArgument {
    Bytes module;
    Bytes argument;
    Bytes parameter;
};

constexpr ModuleArgument kModuleArguments[] = {
    {"timeseries", "CHUNK_SIZE_BYTES", "ts-chunk-size-bytes"},
    {"timeseries", "COMPACTION_POLICY", "ts-compaction-policy"},
    {"timeseries", "DUPLICATE_POLICY", "ts-duplicate-policy"},
    {"timeseries", "RETENTION_POLICY", "ts-retention-policy"},
    {"timeseries", "ENCODING", "ts-encoding"},
    {"timeseries", "CHUNK_TYPE", "ts-encoding"},
    {"timeseries", "IGNORE_MAX_TIME_DIFF", "ts-ignore-max-time-diff"},
    {"timeseries", "IGNORE_MAX_VAL_DIFF", "ts-ignore-max-val-diff"},
    {"bf", "ERROR_RATE", "bf-error-rate"},
    {"bf", "INITIAL_SIZE", "bf-initial-size"},
    {"bf", "CF_MAX_EXPANSIONS", "cf-max-expansions"},
    {"bf", "bloom-fp-rate", "bf-error-rate"},
    {"bf", "bloom-capacity", "bf-initial-size"},
    {"bf", "bloom-expansion", "bf-expansion-factor"},
    {"search", "TIMEOUT", "search-timeout"},
    {"search", "ON_TIMEOUT", "search-on-timeout"},
    {"search", "DEFAULT_DIALECT", "search-default-dialect"},
    {"search", "WORKERS", "search-workers"},
};

// Compares the part of `text` before its first dot.
bool has_listed_stem(Bytes text, std::span<const Bytes> stems) {
    const Bytes stem = text.substr(0, text.find('.'));
    return !stem.empty() &&
           std::any_of(stems.begin(), stems.end(), [stem](Bytes one) { return equal_nocase(one, stem); });
}

}  // namespace

bool BuiltinModule::has_command(Bytes command) const { return has_listed_stem(command, command_prefixes); }

Bytes BuiltinModule::parameter_for(Bytes argument) const {
    for (const ModuleArgument& known : kModuleArguments) {
        if (known.module == name && equal_nocase(known.argument, argument)) return known.parameter;
    }
    return {};
}

std::vector<Bytes> BuiltinModule::arguments() const {
    std::vector<Bytes> names;
    for (const ModuleArgument& known : kModuleArguments) {
        if (known.module == name) names.push_back(known.argument);
    }
    return names;
}

const BuiltinModule* find_builtin_module(Bytes name) {
    for (const BuiltinModule& builtin : kBuiltinModules) {
        if (equal_nocase(builtin.name, name)) return &builtin;
    }
    return nullptr;
}

const BuiltinModule* find_builtin_module_by_path(Bytes path) {
    constexpr Bytes kLibraryPrefix = "lib";
    Bytes file = path.substr(path.rfind('/') + 1);
    if (file.starts_with(kLibraryPrefix)) file.remove_prefix(kLibraryPrefix.size());
    for (const BuiltinModule& builtin : kBuiltinModules) {
        if (has_listed_stem(file, builtin.files)) return &builtin;
    }
    return nullptr;
}

}  // namespace keel
