// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/needed_keys.h"

#include <algorithm>

#include "datatypes/core/rdb_tags.h"
#include "datatypes/extension/module_format.h"
#include "persistence/rdb/reader.h"
#include "protocol/base/words.h"
#include "tools/backup/interrupt.h"
#include "tools/backup/restore/key_selection.h"

namespace keel::backup {

namespace {

constexpr std::size_t kUsesPerBlock = 4096;
constexpr std::size_t kMaxDependencies = 500'000;

std::uint64_t hash_name(Bytes key) { return std::hash<Bytes>{}(key); }

bool is_series_payload(Bytes payload) {
    if (!payload.starts_with(static_cast<char>(RdbTag::module))) return false;
    const std::string name = module_name(rdb::Reader{payload.substr(1)}.length().value_or(0));
    return std::ranges::count(type_ops(Type::timeseries).module_names, Bytes{name}) > 0;
}

// The patterns of SORT read other keys. A compaction rule makes later commands write other keys.
bool reaches_unnamed_keys(const KeyedCommand& command) {
    const Bytes name = command.definition->name();
    if (name == "sort")
        return std::ranges::any_of(command.arguments.subspan(2),
                                   [](Bytes one) { return one.find('*') != Bytes::npos; });
    return name == "ts.createrule" || (name.starts_with("restore") && is_series_payload(command.arguments[3]));
}

}  // namespace

Status NeededKeys::add(std::uint64_t number, const KeyedCommand& command) {
    if (command.kind == KeyedCommand::Kind::unknown && !doubt_)
        doubt_ = "the keys of the command " + quoted(command.arguments[0].substr(0, 64)) + " are unknown";
    if (command.kind != KeyedCommand::Kind::coupled || doubt_) return {};
    const std::uint64_t reach = reaches_unnamed_keys(command) ? kReachesUnnamedKeys : 0;
    if (command.keys.size() == 1 && reach == 0) return {};
    for (const KeyPosition& key : command.keys) {
        const Bytes name = command.arguments[key.index];
        buffer_.push_back(
            {number, hash_name(name),
             reach | (command.writes(key) ? kWritten : 0) | (is_selected(pattern_, name) ? kSelected : 0)});
    }
    return buffer_.size() >= kUsesPerBlock ? flush() : Status{};
}

Status NeededKeys::flush() {
    KEEL_TRY(file_.append({reinterpret_cast<const char*>(buffer_.data()), buffer_.size() * sizeof(KeyUse)}));
    buffer_.clear();
    return {};
}

Status NeededKeys::resolve() {
    KEEL_TRY(flush());
    std::vector<KeyUse> uses;  // of one command
    for (std::uint64_t position = file_.size(); position > 0 && !doubt_;) {
        if (g_interrupted) return kInterrupted;
        buffer_.resize(std::min<std::uint64_t>(position / sizeof(KeyUse), kUsesPerBlock));
        const std::size_t bytes = buffer_.size() * sizeof(KeyUse);
        position -= bytes;
        KEEL_TRY(const std::size_t read, file_.read(position, reinterpret_cast<char*>(buffer_.data()), bytes));
        if (read != bytes) return Error{"a temporary file has been truncated"};
        for (auto use = buffer_.rbegin(); use != buffer_.rend(); ++use) {
            if (!uses.empty() && uses.front().command != use->command) {
                resolve_command(uses);
                uses.clear();
            }
            uses.push_back(*use);
        }
    }
    resolve_command(uses);
    return {};
}

void NeededKeys::resolve_command(std::span<const KeyUse> uses) {
    const auto writes_needed_key = [this](const KeyUse& use) {
        return (use.flags & kWritten) != 0 && ((use.flags & kSelected) != 0 || needed_until_.contains(use.hash));
    };
    if (doubt_ || std::ranges::none_of(uses, writes_needed_key)) return;
    for (const KeyUse& use : uses) {
        if ((use.flags & kSelected) == 0) needed_until_.emplace(use.hash, use.command);
    }
    if ((uses.front().flags & kReachesUnnamedKeys) != 0)
        doubt_ = "a selected key depends on a SORT with patterns, or may have a compaction rule";
    else if (needed_until_.size() > kMaxDependencies)
        doubt_ = "the selected keys depend on too many others";
}

bool NeededKeys::is_needed(Bytes key, std::uint64_t number) const {
    if (is_selected(pattern_, key)) return true;
    if (needed_until_.empty()) return false;
    const auto found = needed_until_.find(hash_name(key));
    return found != needed_until_.end() && number <= found->second;
}

}  // namespace keel::backup
