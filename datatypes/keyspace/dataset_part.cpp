// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/dataset_part.h"

#include <algorithm>

#include "protocol/base/check.h"

namespace keel {

namespace {

// Whether DatasetPart::save() gives its values.
bool is_saved_at_once(const PartField& field) { return !is_module(field.kind) && field.kind != FieldKind::stepped; }

Steps run_in_sequence(std::vector<Steps> sequence) {
    for (Steps& steps : sequence) {
        while (steps.step()) co_await kEndOfStep;
    }
}

}  // namespace

// ---- SavedValues

SavedValues SavedValues::from(Producer producer) {
    SavedValues saved;
    saved.producer_ = std::move(producer);
    return saved;
}

Status SavedValues::each(Sink sink) const {
    for (const std::string& value : values_) KEEL_TRY(sink(value));
    return producer_ ? producer_(sink) : Status{};
}

// ---- DatasetPart

DatasetPart::~DatasetPart() {
    if (registry_ != nullptr) std::erase(registry_->parts_, this);
}

bool DatasetPart::is_empty() const {
    return std::ranges::all_of(
        fields_, [this](const PartField& field) { return !is_saved_at_once(field) || save(field.name).empty(); });
}

void DatasetPart::digest(DigestVisitor visit) const {
    for (const PartField& field : fields_) {
        if (!is_saved_at_once(field)) continue;
        std::string content;
        const Status read = save(field.name).each([&content](Bytes value) {
            content.append(std::to_string(value.size())).append(" ").append(value);
            return Status{};
        });
        if (!read) content += read.error().text();
        if (!content.empty()) visit(field, field.name, std::string{field.name} + " " + content);
    }
}

Status DatasetPart::replay(std::span<const Bytes> arguments) {
    if (arguments.size() != 2 || !equal_nocase(arguments[0], "ping")) return {};
    const std::size_t space = arguments[1].find(' ');
    if (space == Bytes::npos) return {};
    const Bytes name = arguments[1].substr(0, space);
    const bool is_own = std::ranges::any_of(fields_, [name](const PartField& field) {
        return field.name == name && field.to_command == nullptr && !is_module(field.kind);
    });
    return is_own ? load(name, arguments[1].substr(space + 1)) : Status{};
}

Steps DatasetPart::save_in_steps(Bytes /*field*/, const std::function<void(Bytes)>& /*emit*/) const { return {}; }

// ---- DatasetParts

DatasetParts::~DatasetParts() { KEEL_DCHECK(parts_.empty()); }  // invariant 4

void DatasetParts::add(DatasetPart& part) {
    KEEL_CHECK(part.registry_ == nullptr);
    for (const PartField& added : part.fields()) {
        KEEL_CHECK(!added.name.empty() && added.name.find(' ') == Bytes::npos);
        KEEL_CHECK(added.to_command != nullptr || is_module(added.kind) || added.name.starts_with("keel-"));
        KEEL_CHECK(added.kind != FieldKind::stepped || added.to_command == nullptr);  // its values are always PINGs
        KEEL_CHECK(find([&added](const PartField& field) { return field.name == added.name; }) == nullptr);
    }
    part.registry_ = this;
    parts_.push_back(&part);
}

DatasetPart* DatasetParts::find(absl::FunctionRef<bool(const PartField&)> matches) const {
    const auto found = std::ranges::find_if(
        parts_, [matches](const DatasetPart* part) { return std::ranges::any_of(part->fields_, matches); });
    return found == parts_.end() ? nullptr : *found;
}

bool DatasetParts::are_empty() const { return std::ranges::all_of(parts_, &DatasetPart::is_empty); }

bool DatasetParts::have_user_data() const {
    bool has_item = false;
    for (const DatasetPart* const part : parts_)
        part->digest([&has_item](const PartField& /*field*/, Bytes /*name*/, Bytes /*content*/) { has_item = true; });
    return has_item;
}

bool DatasetParts::describe_keys() const {
    return std::ranges::any_of(parts_,
                               [](const DatasetPart* part) { return part->describes_keys() && !part->is_empty(); });
}

Steps DatasetParts::save_in_steps(const std::function<void(Bytes, Bytes)>& emit) const {
    std::vector<Steps> sequence;
    for (const DatasetPart* const part : parts_) {
        for (const PartField& field : part->fields()) {
            if (field.kind != FieldKind::stepped) continue;
            Steps steps =
                part->save_in_steps(field.name, [emit, name = field.name](Bytes value) { emit(name, value); });
            if (!steps.has_ended()) sequence.push_back(std::move(steps));
        }
    }
    return sequence.empty() ? Steps{} : run_in_sequence(std::move(sequence));
}

}  // namespace keel
