// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/commands/key_writer.h"

#include <algorithm>

#include "datatypes/command/growth.h"
#include "datatypes/extension/extension.h"
#include "datatypes/json/merge_patch.h"
#include "datatypes/json/path/budget.h"

namespace keel::json {

namespace {

constexpr ErrorText kNotAtRoot{"ERR new objects must be created at the root"};

bool is_met(Condition condition, bool exists) {
    return condition != (exists ? Condition::if_missing : Condition::if_present);
}

bool lacks_member(Node node, Bytes name) { return node.kind() == Kind::object && !node.find(name); }

// Each member of a patch becomes a command. Its text is printed, kept, copied into that command, and into the stream.
std::size_t bytes_to_propagate(Node patch) {
    constexpr std::size_t kCommandBytes = 448;
    constexpr std::size_t kTextCopies = 5;
    if (patch.kind() != Kind::object) return kCommandBytes + kTextCopies * memory_of(patch);
    std::size_t bytes = 0;
    for (const Child& member : patch) bytes += kTextCopies * member.name.size() + bytes_to_propagate(member.value);
    return bytes;
}

}  // namespace

KeyWriter::KeyWriter(Context& cx, const Key& key, Entry* entry, Undo undo, jsonpath::Budget* steps)
    : cx_(cx), key_(key), entry_(entry), undo_(undo), steps_(steps) {
    if (entry != nullptr) stored_.emplace(*entry);
}

Result<bool> KeyWriter::set(const Path& path, Value value, Condition condition) {
    if (needs_static_paths(cx_, path)) replace_request();
    if (path.is_root()) return set_root(std::move(value), condition);
    if (document() == nullptr) return condition == Condition::if_present ? Result<bool>{false} : kNotAtRoot;
    // Continuing on a copy stops the log from growing with every further assignment.
    if (!replacement_ && undo_bytes_ > memory_of(document()->root())) {
        replacement_.emplace(Value::copy_of(document()->root()));
    }
    if (steps_ != nullptr) steps_->continue_on(key_.text, document()->root());
    Matches matches;
    KEEL_TRY(path.select(document()->root(), matches, steps_));
    if (!is_met(condition, !matches.empty())) return false;
    Matches parents;
    KEEL_TRY(select_new_parents(path, !matches.empty(), parents));

    const Bytes name = path.last_name().value_or(Bytes{});
    Targets replaced;
    replaced.assign(matches, any_kind);
    replaced.keep_outermost();
    Targets extended;
    extended.assign(parents, [&](Node parent) {
        if (!lacks_member(parent, name)) return false;
        if (!path.is_static()) replace_request();
        return path.is_static() || follows_valkey(cx_);
    });
    extended.drop_repeats();
    if (replaced.empty() && extended.empty()) return false;
    KEEL_TRY(assign(replaced, extended, name, std::move(value)));
    if (records_effects_) record_assignment(replaced, extended);
    return true;
}

// Valkey lacks JSON.MERGE, and Redis fails on an element of an array of numbers, so replicas always get the effects.
Result<bool> KeyWriter::merge(const Path& path, Value patch) {
    replace_request();
    Matches matches;
    if (document() != nullptr) {
        KEEL_TRY(path.select(document()->root(), matches));
    }
    if (matches.empty()) return set(path, std::move(patch), Condition::always);
    Targets targets;
    targets.assign(matches, any_kind);
    targets.drop_repeats();
    KEEL_TRY(targets.check_depth(cx_, depth_of(patch.node())));
    KEEL_TRY(check_growth(cx_, document()->root(), targets.size() * memory_of(patch.node())));
    if (records_effects_) {
        KEEL_TRY(check_write_memory(cx_, targets.size() * bytes_to_propagate(patch.node())));
    }
    const bool records_results =
        records_effects_ && (targets.has_nested() || !effects_.add_merge(document()->root(), targets, patch.node()));
    for (const Target& target : targets) changed_ |= merge_patch(*document(), target.location, patch.node());
    if (records_results && changed_) {
        targets.keep_outermost();
        effects_.add_values(document()->root(), targets);
    }
    return true;
}

void KeyWriter::roll_back() {
    replacement_.reset();
    for (; !undo_log_.empty(); undo_log_.pop_back()) {
        UndoRecord& record = undo_log_.back();
        if (record.old_value) {
            document()->replace(record.location, std::move(*record.old_value));
        } else {
            document()->erase_children(record.location, document()->at(record.location).size() - 1, 1);
        }
    }
}

void KeyWriter::commit(Bytes event) {
    if (replacement_) {
        const ValueRef value = extension::value_of(Type::json, replacement_->release());
        if (entry_ == nullptr) cx_.appeared(key_.text);
        const bool keeps_ttl = entry_ != nullptr && !(replaced_root_with_ttl_ && follows_valkey(cx_));
        entry_ = cx_.db().put(key_, entry_, value, keeps_ttl ? entry_->deadline() : kNoDeadline);
    }
    if (changed_) cx_.changed(key_.text, Event{kNotifyModule, event});
}

void KeyWriter::replicate() {
    if (supplements_request()) {
        replicate_expiry(cx_, *entry_);
    } else if (changed_) {
        effects_.replicate(cx_, *entry_);
        // The document is followed by its expiry time, if it still has one.
        if (replaced_root_with_ttl_ && !entry_->has_deadline()) replicate_expiry(cx_, *entry_);
    }
}

Document* KeyWriter::document() {
    if (replacement_) return &*replacement_;
    return stored_ ? &*stored_ : nullptr;
}

Result<bool> KeyWriter::set_root(Value value, Condition condition) {
    if (!is_met(condition, document() != nullptr)) return false;
    KEEL_TRY(check_growth(cx_, Node{}, memory_of(value.node())));
    growth_bytes_ += memory_of(value.node());
    replacement_.emplace(std::move(value));
    replaced_root_with_ttl_ = entry_ != nullptr && entry_->has_deadline();
    if (records_effects_) effects_.add_value(document()->root(), {});
    changed_ = true;
    return true;
}

// Selects the values to which Redis or Valkey may add the last name of the path. Redis requires a static path. Valkey
// also adds it after wildcards and filters, but not after a descendant segment.
Status KeyWriter::select_new_parents(const Path& path, bool has_matches, Matches& parents) {
    if (path.is_static()) {
        if (has_matches) return {};
        if (!path.last_name()) return kIndexOutOfRange;
    } else {
        if (!has_matches && !follows_valkey(cx_)) return kWrongStaticPath;
        if (!path.last_name() || path.text().find("..") != Bytes::npos) return {};
    }
    return path.select_parents(document()->root(), parents, steps_);
}

void KeyWriter::record_assignment(const Targets& replaced, const Targets& extended) {
    effects_.add_values(document()->root(), replaced);
    for (const Target& object : extended) {
        std::vector<std::uint32_t> member{object.location.begin(), object.location.end()};
        member.push_back(document()->at(object.location).size() - 1);
        effects_.add_value(document()->root(), member);
    }
}

Status KeyWriter::assign(const Targets& replaced, const Targets& extended, Bytes name, Value value) {
    Document& edited = *document();
    const std::size_t depth = depth_of(value.node());
    KEEL_TRY(replaced.check_depth(cx_, depth));
    KEEL_TRY(extended.check_depth(cx_, depth + 1));
    std::size_t copies = replaced.size() + extended.size();
    const std::size_t added_bytes = copies * memory_of(value.node()) + extended.size() * name.size();
    std::size_t removed_bytes = 0;
    for (const Target& target : replaced) removed_bytes += memory_of(target.node);
    KEEL_TRY(check_growth(cx_, edited.root(), added_bytes, removed_bytes));
    growth_bytes_ += added_bytes - std::min(added_bytes, removed_bytes);

    const auto next_copy = [&] { return --copies == 0 ? std::move(value) : Value::copy_of(value.node()); };
    const bool records = undo_ == Undo::yes && !replacement_;
    if (records) undo_bytes_ += removed_bytes + copies * sizeof(UndoRecord);
    for (const Target& target : extended) {
        const Location object = target.location;
        if (records) undo_log_.push_back({{object.begin(), object.end()}, std::nullopt});
        edited.append_member(object, name, next_copy());
    }
    for (const Target& target : replaced) {
        const Location location = target.location;
        if (records) undo_log_.push_back({{location.begin(), location.end()}, Value::copy_of(edited.at(location))});
        edited.replace(location, next_copy());
    }
    changed_ = true;
    return {};
}

}  // namespace keel::json
