// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/allowed_writes.h"

#include <algorithm>

#include "datatypes/command/registry.h"
#include "protocol/base/number.h"

namespace keel::stores {

namespace {

constexpr Bytes kStringWrites[] = {"set",    "incr",     "incrby",  "decr",     "decrby",  "incrbyfloat",
                                   "increx", "append",   "setnx",   "setrange", "getset",  "getex",
                                   "getdel", "delex",    "delifeq", "mset",     "msetnx",  "msetex",
                                   "setbit", "bitfield", "bitop",   "pfadd",    "pfmerge", "pfcount"};
constexpr Bytes kHashWrites[] = {"hset",         "hincrby", "hdel",   "hmset", "hsetnx",
                                 "hincrbyfloat", "hgetdel", "hsetex", "hgetex"};
constexpr Bytes kTtlOptions[] = {"ex", "px", "exat", "pxat", "persist"};
constexpr Bytes kConditionOptions[] = {"ifeq", "ifne", "ifdeq", "ifdne"};

bool is_option_among(Bytes argument, std::span<const Bytes> options) {
    return std::ranges::any_of(options, [argument](Bytes option) { return equal_nocase(argument, option); });
}

bool has_ttl_option(Bytes name, std::span<const Bytes> arguments) {
    const auto count_at = [arguments](std::size_t at) {
        const std::int64_t count = at < arguments.size() ? parse_integer(arguments[at]).value_or(0) : 0;
        return static_cast<std::size_t>(std::clamp<std::int64_t>(count, 0, std::ssize(arguments)));
    };
    std::size_t at = 2;
    if (name == "set")
        at = 3;
    else if (name == "msetex")
        at += 2 * count_at(1);
    else if (name != "getex" && name != "increx" && name != "hsetex" && name != "hgetex")
        return false;
    for (; at < arguments.size(); ++at) {
        if (is_option_among(arguments[at], kTtlOptions)) return true;
        if (is_option_among(arguments[at], kConditionOptions))
            ++at;
        else if (equal_nocase(arguments[at], "fields"))
            at += 1 + (name == "hsetex" ? 2 : 1) * count_at(at + 1);
    }
    return false;
}

}  // namespace

std::optional<Access> write_access_of(const Call& call, bool holds_hashes) {
    const Bytes name = call.command->name();
    if (call.command->is(Flag::only_deletes) || (name == "delex" && call.words.size() == 2)) return Access::modify;
    const std::span<const Bytes> allowed = holds_hashes ? std::span<const Bytes>{kHashWrites} : kStringWrites;
    if (std::ranges::find(allowed, name) == allowed.end() || has_ttl_option(name, call.words)) return std::nullopt;
    return name == "mset" || (name == "set" && call.words.size() == 3) ? Access::overwrite : Access::modify;
}

}  // namespace keel::stores
