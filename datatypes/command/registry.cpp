// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/command/registry.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <limits>

#include "protocol/base/bytes.h"
#include "protocol/base/number.h"
#include "protocol/resp/errors.h"

namespace keel {

namespace {

template <typename T>
struct Named {
    T value;
    Bytes name;
};

// In the order in which Redis lists them. Those that are missing it does not tell clients of either.
constexpr std::array kFlagNames = std::to_array<Named<Flag>>({
    {Flag::write, "write"},
    {Flag::readonly, "readonly"},
    {Flag::denyoom, "denyoom"},
    {Flag::admin, "admin"},
    {Flag::pubsub, "pubsub"},
    {Flag::noscript, "noscript"},
    {Flag::blocking, "blocking"},
    {Flag::loading, "loading"},
    {Flag::stale, "stale"},
    {Flag::skip_monitor, "skip_monitor"},
    {Flag::skip_slowlog, "skip_slowlog"},
    {Flag::asking, "asking"},
    {Flag::fast, "fast"},
    {Flag::no_auth, "no_auth"},
    {Flag::no_mandatory_keys, "no_mandatory_keys"},
    {Flag::no_async_loading, "no_async_loading"},
    {Flag::no_multi, "no_multi"},
    {Flag::movablekeys, "movablekeys"},
    {Flag::allow_busy, "allow_busy"},
});

constexpr std::array kCategoryNames = std::to_array<Named<Category>>({
    {Category::keyspace, "keyspace"},
    {Category::read, "read"},
    {Category::write, "write"},
    {Category::set, "set"},
    {Category::sortedset, "sortedset"},
    {Category::list, "list"},
    {Category::hash, "hash"},
    {Category::string, "string"},
    {Category::bitmap, "bitmap"},
    {Category::hyperloglog, "hyperloglog"},
    {Category::geo, "geo"},
    {Category::stream, "stream"},
    {Category::pubsub, "pubsub"},
    {Category::admin, "admin"},
    {Category::fast, "fast"},
    {Category::slow, "slow"},
    {Category::blocking, "blocking"},
    {Category::dangerous, "dangerous"},
    {Category::connection, "connection"},
    {Category::transaction, "transaction"},
    {Category::scripting, "scripting"},
    {Category::json, "json"},
    {Category::timeseries, "timeseries"},
    {Category::bloom, "bloom"},
    {Category::cuckoo, "cuckoo"},
    {Category::cms, "cms"},
    {Category::topk, "topk"},
    {Category::tdigest, "tdigest"},
    {Category::array, "array"},
    {Category::search, "search"},
});

constexpr std::array kCategories = [] {
    std::array<Category, kCategoryNames.size()> out{};
    for (std::size_t i = 0; i < out.size(); ++i) out[i] = kCategoryNames[i].value;
    return out;
}();

constexpr std::array kUseNames = std::to_array<Named<Use>>({
    {Use::ro, "RO"},
    {Use::rw, "RW"},
    {Use::ow, "OW"},
    {Use::rm, "RM"},
    {Use::access, "access"},
    {Use::update, "update"},
    {Use::insert, "insert"},
    {Use::erase, "delete"},
    {Use::not_key, "not_key"},
    {Use::incomplete, "incomplete"},
    {Use::variable_flags, "variable_flags"},
});

constexpr std::array<Bytes, 27> kGroupNames = {
    "generic", "string",    "list",        "set",     "sorted-set", "hash", "pubsub", "transactions", "connection",
    "server",  "scripting", "hyperloglog", "cluster", "sentinel",   "geo",  "stream", "bitmap",
    "json",    "timeseries", "bf", "cf", "cms", "topk", "tdigest", "vector_set", "array", "search",
};

// Categories that follow from the flags, as Redis derives them.
Category derived_categories(Flag flags, Category named) {
    Category out = named;
    if (has(flags, Flag::write)) out = out | Category::write;
    if (has(flags, Flag::readonly) && !has(named, Category::scripting)) out = out | Category::read;
    if (has(flags, Flag::admin)) out = out | Category::admin | Category::dangerous;
    if (has(flags, Flag::pubsub)) out = out | Category::pubsub;
    if (has(flags, Flag::blocking)) out = out | Category::blocking;
    return out | (has(flags, Flag::fast) ? Category::fast : Category::slow);
}

// Word where a spec's keys begin; 0 when the keyword is absent.
std::size_t begin_of(const KeySpec& spec, std::span<const Bytes> words) {
    if (spec.keyword.empty()) return static_cast<std::size_t>(spec.index);
    const auto count = static_cast<int>(words.size());
    const bool forwards = spec.start_from > 0;
    int at = forwards ? spec.start_from : count + spec.start_from;
    for (; at >= 1 && at < count; at += forwards ? 1 : -1) {
        if (equal_nocase(words[static_cast<std::size_t>(at)], spec.keyword)) return static_cast<std::size_t>(at) + 1;
    }
    return 0;
}

// True when the words hold what the spec says.
bool keys_of(const KeySpec& spec, std::span<const Bytes> words, KeyList& out) {
    const std::size_t begin = begin_of(spec, words);
    if (begin == 0) return true;
    const auto count = static_cast<std::int64_t>(words.size());
    const auto first = static_cast<std::int64_t>(begin);
    if (spec.counted) {
        const std::int64_t at = first + spec.count_at;
        if (at >= count) return false;
        const auto keys = parse_integer(words[static_cast<std::size_t>(at)]);
        const std::int64_t from = first + spec.first;
        if (!keys || *keys < 0 || *keys > (count - from + spec.step - 1) / spec.step) return false;
        for (std::int64_t i = 0; i < *keys; ++i) out.add(static_cast<std::size_t>(from + i * spec.step), spec.use);
        return true;
    }
    std::int64_t last = spec.last;
    if (last >= 0)
        last += first;
    else if (spec.limit <= 1)
        last += count;
    else
        last = first + (count - first) / spec.limit + last;
    for (std::int64_t at = first; at <= last; at += spec.step) {
        if (at >= count) return false;
        out.add(static_cast<std::size_t>(at), spec.use);
    }
    return true;
}

}  // namespace

// ---- Command ----

Command::Command(const CommandSpec& spec, void* self, Command* parent, std::uint32_t id)
    : spec_(&spec),
      self_(self),
      parent_(parent),
      id_(id),
      flags_(spec.flags),
      categories_(derived_categories(spec.flags, spec.categories)),
      full_name_(parent != nullptr ? parent->full_name_ + '|' + std::string{spec.name} : std::string{spec.name}) {
    derive_key_range();
    derive_flags();
    derive_shortcuts();
}

void Command::derive_shortcuts() {
    // Their key specs are Redis', which do not tell them from STRLEN or APPEND.
    static constexpr Bytes kWithoutValue[] = {
        "exists", "type",    "touch",    "watch",     "ttl",     "pttl",        "expiretime",      "pexpiretime",
        "expire", "pexpire", "expireat", "pexpireat", "persist", "object|freq", "object|idletime", "object|tier",
        "memory|usage"};
    may_need_values_ = std::ranges::any_of(spec_->keys.all(), [](const KeySpec& key) { return needs_value(key.use); }) &&
                       std::ranges::count(kWithoutValue, name()) == 0;
    has_collection_ = spec_->group != Group::string && spec_->group != Group::generic;
    names_members_ = spec_->syntax.find(spec_->group == Group::hash ? "field" : "member") != Bytes::npos;
    if (const auto keys = spec_->keys.all(); !has_collection_ && !keys.empty()) {
        may_change_ttl_ = has(keys.front().use, Use::erase) || spec_->syntax.find("seconds") != Bytes::npos;
        reads_string_ = has(keys.front().use, Use::access) && spec_->group == Group::string;
    }
    // A handler that is bound to no object and has keys belongs to a data type, and sees only its Context.
    const bool is_simple = spec_->run.plain() != nullptr && parent_ == nullptr && spec_->subcommands.empty() &&
                           first_key_ != 0 && is(Flag::write | Flag::readonly) &&
                           !is(Flag::blocking | Flag::is_protected | Flag::no_multi | Flag::admin);
    if (!is_simple) return;
    simple_handler_ = spec_->run.plain();
    if (spec_->precompute != nullptr && spec_->may_be_long == nullptr) return;
    const int arity = spec_->arity.value;
    simple_words_ = static_cast<std::size_t>(std::abs(arity));
    simple_more_words_ = arity < 0 && spec_->precompute == nullptr ? std::numeric_limits<std::uint32_t>::max() : 0;
}

void Command::derive_flags() {
    bool finds_more = spec_->find_keys != nullptr;
    for (const KeySpec& spec : spec_->keys.all()) {
        if (has(spec.use, Use::variable_flags))
            finds_more = false;  // it only tells what this request does with the key
        if (!spec.keyword.empty() || spec.counted || has(spec.use, Use::incomplete))
            flags_ = flags_ | Flag::movablekeys;
    }
    if (finds_more) flags_ = flags_ | Flag::movablekeys;
}

// The old triple (first, last, step) from the specs that name a fixed range; several of them join when they lie
// side by side.
void Command::derive_key_range() {
    for (const KeySpec& spec : spec_->keys.all()) {
        if (spec.unknown() || !spec.keyword.empty() || spec.counted) continue;
        const int first = spec.index;
        const int last = spec.last >= 0 ? first + spec.last : spec.last;
        if (first_key_ == 0) {
            first_key_ = first;
            last_key_ = last;
            key_step_ = spec.step;
        } else {
            if (last_key_ != first - 1) continue;
            last_key_ = last;
        }
    }
}

Command* Command::subcommand(Bytes name) const {
    // Linear: a container has a dozen, and they are not on a hot path.
    for (const auto& sub : subcommands_) {
        if (equal_nocase(sub->spec().name, name)) return sub.get();
    }
    return nullptr;
}

Status Command::find_keys(std::span<const Bytes> words, KeyList& out) const {
    out.clear();
    if (spec_->find_keys != nullptr) return spec_->find_keys(words, out);
    for (const KeySpec& spec : spec_->keys.all()) {
        if (!keys_of(spec, words, out)) return errors::kInvalidArguments;
    }
    return {};
}

// ---- Registry ----

void Registry::add(std::span<const CommandSpec> rows, void* self) {
    for (const CommandSpec& row : rows) {
        if (only_ != Flag::none && !has(row.flags, only_)) continue;
        commands_.push_back(std::make_unique<Command>(row, self, nullptr, next_id_++));
        Command* command = commands_.back().get();
        names_.emplace_back(row.name);
        const bool all = std::none_of(row.subcommands.begin(), row.subcommands.end(),
                                      [this](const CommandSpec& sub) { return has(sub.flags, only_); });
        for (const CommandSpec& sub : row.subcommands) {
            if (!all && !has(sub.flags, only_)) continue;
            command->subcommands_.push_back(std::make_unique<Command>(sub, self, command, next_id_++));
        }
        index(row.name, command);
    }
}

Command* Registry::find_any(Bytes name) const {
    const auto is_name = [&](std::size_t at) { return name.size() <= 16 || equal_nocase(slot_names_[at], name); };
    return find_slot(ends_of(name), name.size(), is_name)->command;
}

Command* Registry::find_full(Bytes name) const {
    const std::size_t bar = name.find_first_of("| ");
    if (bar == Bytes::npos) return find(name);
    const Command* container = find(name.substr(0, bar));
    return container != nullptr ? container->subcommand(name.substr(bar + 1)) : nullptr;
}

bool Registry::rename(Bytes from, Bytes to) {
    Command* command = find(from);
    if (command == nullptr || (!to.empty() && find(to) != nullptr)) return false;
    for (std::size_t i = 0; i < commands_.size(); ++i) {
        if (commands_[i].get() == command) names_[i] = lower(to);
    }
    slots_.assign(slots_.size(), {});
    indexed_ = 0;
    for (std::size_t i = 0; i < commands_.size(); ++i) {
        if (!names_[i].empty()) index(names_[i], commands_[i].get());
    }
    return true;
}

void Registry::index(Bytes name, Command* command) {
    if (4 * (indexed_ + 1) > slots_.size()) grow();
    const std::string lower_name = lower(name);
    const NameEnds ends = ends_of(lower_name);
    const NameEnds capitals = ends_of(upper(name));
    std::size_t at = home_of(ends);
    while (slots_[at].command != nullptr) at = (at + 1) & mask_;
    slots_[at] = {.length = name.size(),
                  .command = command,
                  .lower = ends,
                  .letters = {ends.first ^ capitals.first, ends.last ^ capitals.last}};
    slot_names_[at] = lower_name;
    ++indexed_;
}

void Registry::grow() {
    const std::size_t size = std::max<std::size_t>(512, slots_.size() * 2);
    std::vector<NameSlot> old(size);
    std::vector<std::string> old_names(size);
    old.swap(slots_);
    old_names.swap(slot_names_);
    mask_ = size - 1;
    indexed_ = 0;
    for (std::size_t i = 0; i < old.size(); ++i) {
        if (old[i].command != nullptr) index(old_names[i], old[i].command);
    }
}

// ---- Names ----

std::vector<Bytes> flag_names(Flag flags) {
    std::vector<Bytes> out;
    for (const auto& [flag, name] : kFlagNames) {
        if (has(flags, flag)) out.push_back(name);
    }
    return out;
}

Bytes category_name(Category one) {
    for (const auto& [category, name] : kCategoryNames) {
        if (category == one) return name;
    }
    return {};
}

std::vector<Bytes> category_names(Category set) {
    std::vector<Bytes> out;
    for (const auto& [category, name] : kCategoryNames) {
        if (has(set, category)) out.push_back(name);
    }
    return out;
}

Category category_of(Bytes name) {
    for (const auto& [category, known] : kCategoryNames) {
        if (equal_nocase(known, name)) return category;
    }
    return Category::none;
}

std::span<const Category> all_categories() { return kCategories; }

Bytes group_name(Group group) { return kGroupNames[static_cast<std::size_t>(group)]; }

std::vector<Bytes> use_names(Use use) {
    std::vector<Bytes> out;
    for (const auto& [flag, name] : kUseNames) {
        if (has(use, flag)) out.push_back(name);
    }
    return out;
}

}  // namespace keel
