// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/refresh.h"

#include "datatypes/search/index/index.h"
#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"

namespace keel::search {

bool Refresh::is_building() const {
    return is_running_ && (index_.is_scanning() || index_.pending_keys() != 0 || !index_.unreadable_.empty());
}

bool Refresh::is_first_build() const { return index_.is_scanning() && !owns_scan_; }
bool Refresh::is_unfinished() const { return is_abandoned() || is_building(); }
bool Refresh::awaits_memory() const { return abandoned_.needed_bytes != 0 && first_incomplete() == abandoned_.first; }

// Fields that are still being built would count as a part of the next attempt, and be abandoned with it.
bool Refresh::can_resume() const {
    return is_abandoned() && abandoned_.needed_bytes == 0 && !index_.is_scanning() && !is_building();
}

bool Refresh::has_text_from(FieldId first) const {
    const std::vector<FieldId>& text_fields = index_.schema()->text_fields();
    return !text_fields.empty() && text_fields.back() >= first;
}

FieldId Refresh::first_incomplete() const {
    return is_building() ? std::min(first_incomplete_, abandoned_.first) : abandoned_.first;
}

FieldId Refresh::complete_fields() const {
    return std::min(first_incomplete(), static_cast<FieldId>(index_.definition().fields.size()));
}

void Refresh::reset() {
    if (is_building()) first_added_ = std::min(first_added_, first_incomplete_);
    first_incomplete_ = kMaxFields;
    incomplete_groups_.clear();
    owed_steps_ = 0;
    owns_scan_ = is_running_ = false;
    adds_keys_ = true;
}

// ---- Starting

// The first build of an index is only started again.
void Refresh::begin(bool adds_keys) {
    constexpr std::size_t kMaxSmallKeys = 4096;
    constexpr std::size_t kSmallSteps = 5 * kMaxSmallKeys;
    if (is_first_build()) return index_.start_scan();
    if (!is_unfinished()) reset();
    if (!owns_scan_ || is_abandoned()) bytes_before_ = index_.contents().memory();
    first_incomplete_ = first_incomplete();
    abandoned_ = {};
    owns_scan_ = is_running_ = true;
    adds_keys_ = adds_keys;
    stepped_ms_ = index_.keyspace_.now();
    owed_steps_ = adds_keys && index_.db().size() <= kMaxSmallKeys ? kSmallSteps : 0;
    index_.rewind_scan();
    is_running_ = is_building();
}

void Refresh::add_fields(FieldId first) {
    begin(/*adds_keys=*/true);
    first_incomplete_ = std::min(first_incomplete_, first);
    if (is_first_build()) first_added_ = std::min(first_added_, first);
}

void Refresh::add_synonyms(Bytes group) {
    begin(/*adds_keys=*/true);
    incomplete_groups_.emplace(group);
}

void Refresh::start_if_fitting(std::size_t free_bytes, bool may_replace_vectors) {
    if (index_.is_scanning()) return;
    if (is_abandoned()) {
        if (can_resume()) return resume();
        if (free_bytes < abandoned_.needed_bytes || is_building()) return;
        log_notice("There is now enough memory to build the added fields of the search index {}",
                   user_data(keel::quoted(index_.definition().name)));
        return resume();
    }
    if (!may_replace_vectors || index_.rebuilt_ != nullptr || !index_.unreadable_.empty()) return;
    for (const FieldId id : index_.contents().vector_fields()) replace_vectors(id, free_bytes);
}

// Half of the free memory stays for the writes of clients.
void Refresh::replace_vectors(FieldId id, std::size_t free_bytes) {
    constexpr std::size_t kAddedBytesPerElement = sizeof(float) - 1;
    const FieldIndex& field = index_.contents().field(id);
    const VectorIndex& vectors = *field.vectors;
    if (!vectors.needs_float_codes() || field.replacement != nullptr) return;
    const std::size_t count = vectors.linked().graph.size() + vectors.unlinked().graph.size();
    const std::size_t bytes = vectors.memory() + kAddedBytesPerElement * vectors.options().dimension * count;
    if (bytes > free_bytes / 2) return;
    log_notice(
        "One byte per dimension cannot distinguish the vectors in field {} of the search index {}. The field is "
        "rebuilt "
        "with four, in about {} bytes. search-vector-rebuild turns this off",
        user_data(keel::quoted(index_.definition().fields[id].name)), user_data(keel::quoted(index_.definition().name)),
        bytes);
    index_.contents_->start_replacement(id);
    begin(/*adds_keys=*/false);
}

// ---- Abandoning

void Refresh::end_scan() {
    index_.scan_cursor_.reset();
    index_.queued_scan_keys_.clear();
}

void Refresh::abandon(std::size_t free_bytes) {
    constexpr double kMinShare = 0.01;
    owed_steps_ = 0;
    Contents& contents = *index_.contents_;
    const bool builds_all = first_added_ != kMaxFields && is_first_build() && index_.readers_.empty();
    const bool has_fields = !is_abandoned() && (builds_all || complete_fields() != index_.definition().fields.size());
    if (!has_fields && !contents.has_replacement()) return;
    index_.interrupt_readers();
    index_.finish_job();
    if (contents.has_replacement()) {
        log_warning("The rebuild of a vector field of the search index {} does not fit in maxmemory, and is abandoned",
                    user_data(keel::quoted(index_.definition().name)));
        contents.drop_replacements();
        if (owns_scan_ && !adds_keys_) end_scan();
        return;
    }
    const std::size_t added = std::max(contents.memory(), bytes_before_) - bytes_before_;
    const double projected = static_cast<double>(added) / std::max(index_.scanned_share(), kMinShare);
    const std::size_t needed_bytes =
        report_abandoned(std::max(static_cast<std::size_t>(projected), 2 * (added + free_bytes)));
    announced = {};  // a replica may have begun this attempt too
    if (!builds_all) return leave_out({first_incomplete_, needed_bytes}, /*continues_scan=*/false);
    // A scan could not remove their words, because it waits for memory itself.
    abandoned_ = {std::exchange(first_added_, kMaxFields), needed_bytes};
    const bool was_replayed = index_.is_scan_replayed_;
    index_.postpone_build(/*frees_contents=*/true);
    index_.is_scan_replayed_ = was_replayed;
}

void Refresh::abandon_unconfirmed(std::size_t free_bytes) {
    if (announced.first >= complete_fields() || announced.needed_bytes != 0 || index_.is_scanning()) return;
    index_.interrupt_readers();
    index_.finish_job();
    const std::size_t added = std::max(index_.contents().memory(), bytes_before_) - bytes_before_;
    leave_out({announced.first, report_abandoned(2 * (added + free_bytes))}, /*continues_scan=*/false);
}

// Returns the free memory that the next attempt needs.
std::size_t Refresh::report_abandoned(std::size_t estimated_bytes) const {
    constexpr std::size_t kMarginBytes = std::size_t{1} << 20;
    log_warning(
        "The fields that were added to the search index {} do not fit in maxmemory. Its other fields keep working, "
        "and the build starts again when {} bytes are free",
        user_data(keel::quoted(index_.definition().name)), estimated_bytes + kMarginBytes);
    return estimated_bytes + kMarginBytes;
}

void Refresh::leave_out(const UnbuiltFields& fields, bool continues_scan) {
    abandoned_ = fields;
    index_.contents_->clear_fields(fields.first);
    // The words of all fields share their postings, so each document has to remove its own.
    const bool removes_words = has_text_from(fields.first) && index_.contents().keys().size() != 0;
    if (!continues_scan) {
        first_incomplete_ = kMaxFields;
        owns_scan_ = is_running_ = true;
        adds_keys_ = false;
        owed_steps_ = 0;
        end_scan();
    }
    if (removes_words) index_.rewind_scan();
}

void Refresh::remove_abandoned_values(Record& record) const {
    if (!is_abandoned()) return;
    for (FieldValues& values : std::span{record.fields}.subspan(abandoned_.first)) values.clear();
}

// ---- Files and replicas

// A replayed build does not stop at maxmemory, so it counts as ended.
UnbuiltFields Refresh::unbuilt() const {
    if (is_abandoned()) return abandoned_;
    if (first_added_ != kMaxFields && !index_.is_scan_replayed_) return UnbuiltFields{first_added_};
    const bool may_be_abandoned = complete_fields() != index_.definition().fields.size() && !index_.is_scan_replayed_;
    return may_be_abandoned ? UnbuiltFields{first_incomplete_} : UnbuiltFields{};
}

void Refresh::restore(const UnbuiltFields& saved) {
    const bool are_all_built = saved.first >= index_.definition().fields.size();
    announced = are_all_built ? UnbuiltFields{} : saved;
    // The documents lack fields that the primary has built since.
    if (abandoned_.first < announced.first) {
        if (is_first_build()) abandoned_ = {};
        resume();
    }
    const bool builds_others = is_first_build() || (is_building() && adds_keys_ &&
                                                    (first_incomplete_ < saved.first || !incomplete_groups_.empty()));
    const bool has_begun = !is_abandoned() && !builds_others && index_.contents().keys().size() != 0;
    if (!are_all_built && saved.needed_bytes == 0 && has_begun) {
        index_.is_scan_replayed_ = false;
        return;
    }
    if (!are_all_built) {
        index_.interrupt_readers();
        index_.finish_job();
        index_.rebuilt_.reset();
        index_.contents_->drop_replacements();
        leave_out(saved, /*continues_scan=*/builds_others);
    }
    index_.is_scan_replayed_ = true;
}

// ---- Sharing the index with queries

// A query waits until the backlog is empty, which it never would be while the scan loads keys from the tier.
bool Refresh::may_scan(bool has_memory) const {
    constexpr UnixMs kMaxPauseMs = 10;
    if (!owns_scan_ || holds_queries()) return has_memory;
    return (has_memory || (is_abandoned() && !adds_keys_)) && index_.keyspace_.now() - awaited_ms_ > kMaxPauseMs;
}

void Refresh::note_waiting_query() { awaited_ms_ = index_.keyspace_.now(); }

void Refresh::note_started_query() {
    awaited_ms_ = 0;
    is_running_ = is_building();
}

void Refresh::note_step() {
    if (!index_.is_scanning()) first_added_ = kMaxFields;
    if (!is_running_) return;
    is_running_ = is_building();
    stepped_ms_ = index_.keyspace_.now();
    if (owed_steps_ != 0) --owed_steps_;
}

// Overlapping queries could keep the index frozen forever.
void Refresh::note_frozen() {
    constexpr UnixMs kMaxFrozenMs = 1000;
    constexpr std::size_t kOwedSteps = 2000;
    if (is_running_ && index_.keyspace_.now() - stepped_ms_ > kMaxFrozenMs) owed_steps_ = kOwedSteps;
}

}  // namespace keel::search
