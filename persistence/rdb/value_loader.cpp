// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/rdb/value_loader.h"

#include <fmt/core.h>

#include <algorithm>

#include "datatypes/extension/module_format.h"

namespace keel::rdb {

namespace {

Result<ValueRef> load_module_value(Loader& in) {
    KEEL_TRY(const std::uint64_t id, in.length());
    ModuleLoader parts{in, id};
    for (const TypeOps* const ops : all_types()) {
        if (std::count(ops->module_names.begin(), ops->module_names.end(), parts.name()) == 0) continue;
        KEEL_TRY(const ValueRef value, ops->load_module(parts));
        const Status ended = parts.end();
        if (ended) return value;
        ops->destroy(value);
        return ended.error();
    }
    return Error{fmt::format("a value of the module type '{}', which keel does not have", parts.name())};
}

Error unsupported_tag(RdbTag tag) {
    switch (tag) {
        case RdbTag::module_old: return Error{"a value of a module, in the format of a release candidate of Redis 4.0"};
        case RdbTag::gcra: return Error{"a rate limiter (GCRA, Redis 8.8), which keel does not have"};
        default: break;
    }
    if (tag > RdbTag::array && tag < RdbTag::gcra)
        return Error{"a hash with a template (Redis 8.8), which keel does not have"};
    return Error{fmt::format("a value of the unknown type {}", static_cast<unsigned>(tag))};
}

}  // namespace

Result<ValueRef> load_value(RdbTag tag, Loader& in, const Encodings& encodings) {
    if (const auto type = type_of(tag)) return type_ops(*type).load(tag, in, encodings);
    if (tag == RdbTag::module) return load_module_value(in);
    return unsupported_tag(tag);
}

}  // namespace keel::rdb
