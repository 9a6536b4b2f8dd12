// SPDX-License-Identifier: BSD-3-Clause
//
// Refresh: a scan that adds something to an Index which is already built, while queries continue. It adds the fields of
// FT.ALTER, the synonyms of FT.SYNUPDATE, or the replacement of a vector field.
//
//     idle ─> scanning ─┬─> idle
//                ^      `─ no memory ─> abandoned ── enough memory ─.
//                `──────────────────────────────────────────────────'
//
// Invariants:
//   1. A refresh changes nothing in the complete fields, except that it adds the keys that SKIPINITIALSCAN left out, and
//      removes the documents that are invalid for a new field.
//   2. No query reads the structure of an incomplete field or synonym group.
//   3. Documents are indexed without the abandoned fields, also if the whole index is built again.
//   4. A load or a replica exceeds maxmemory only for fields that the primary has built, because it gets UnbuiltFields.
#pragma once

#include <set>
#include <string>

#include "datatypes/search/index/schema.h"

namespace keel::search {

class Index;

// The added fields whose build has not ended. Snapshots, the AOF and replicas receive it (saved_indexes.h).
struct UnbuiltFields {
    FieldId first = kMaxFields;    // none
    std::size_t needed_bytes = 0;  // for the next attempt. 0: the build is running

    bool operator==(const UnbuiltFields&) const = default;
};

class Refresh {
  public:
    explicit Refresh(Index& index) : index_(index) {}

    // Whether the last scan of the index was started here.
    [[nodiscard]] bool owns_scan() const { return owns_scan_; }
    [[nodiscard]] bool adds_keys() const { return adds_keys_; }
    [[nodiscard]] bool is_abandoned() const { return abandoned_.first != kMaxFields; }
    // Whether the first incomplete field waits for free memory.
    [[nodiscard]] bool awaits_memory() const;
    // Whether fields were only left out during a load, and resume() can build them now.
    [[nodiscard]] bool can_resume() const;
    // Whether the scan adds a field in which a word without a field name would be searched.
    [[nodiscard]] bool adds_text() const { return is_building() && has_text_from(first_incomplete_); }
    // The fields with lower ids are complete.
    [[nodiscard]] FieldId complete_fields() const;
    [[nodiscard]] bool is_unfinished() const;
    // Only if it is unfinished.
    [[nodiscard]] bool adds_group(Bytes synonym_group) const { return incomplete_groups_.contains(synonym_group); }
    // Whether new queries wait for some steps of the scan, so that a small index is exact and a busy one makes progress.
    [[nodiscard]] bool holds_queries() const { return owed_steps_ != 0; }

    void add_fields(FieldId first);
    void add_synonyms(Bytes group);
    // Begins work that has waited for memory, if that fits now.
    void start_if_fitting(std::size_t free_bytes, bool may_replace_vectors);
    // Frees what it has added, as far as that is not complete.
    void abandon(std::size_t free_bytes);
    // The same for fields that are complete here, but not announced as built, as after a failover.
    void abandon_unconfirmed(std::size_t free_bytes);
    // The whole index is built again.
    void reset();
    void resume() { begin(/*adds_keys=*/true); }

    // ---- Invariant 4

    [[nodiscard]] UnbuiltFields unbuilt() const;
    // From a file or the primary.
    void restore(const UnbuiltFields& saved);

    UnbuiltFields announced;  // what the AOF and the replicas have received

    // ---- For the steps of the index

    // Invariant 3
    void remove_abandoned_values(Record& record) const;
    // Whether the scan may pass more keys to the backlog.
    [[nodiscard]] bool may_scan(bool has_memory) const;
    void note_step();
    void note_frozen();
    void note_waiting_query();
    void note_started_query();

  private:
    [[nodiscard]] bool is_building() const;
    [[nodiscard]] bool is_first_build() const;
    [[nodiscard]] bool has_text_from(FieldId first) const;
    [[nodiscard]] FieldId first_incomplete() const;
    void begin(bool adds_keys);
    void leave_out(const UnbuiltFields& fields, bool continues_scan);
    [[nodiscard]] std::size_t report_abandoned(std::size_t estimated_bytes) const;
    void end_scan();
    void replace_vectors(FieldId field, std::size_t free_bytes);

    Index& index_;
    FieldId first_incomplete_ = kMaxFields;  // of the running scan
    FieldId first_added_ = kMaxFields;       // of FT.ALTER, while the whole index is being built
    UnbuiltFields abandoned_;
    std::set<std::string, std::less<>> incomplete_groups_;
    std::size_t bytes_before_ = 0;  // of the contents, without the incomplete parts
    std::size_t owed_steps_ = 0;
    UnixMs stepped_ms_ = 0;
    UnixMs awaited_ms_ = 0;
    bool owns_scan_ = false;
    bool is_running_ = false;  // until the last scanned key has been applied
    bool adds_keys_ = true;
};

}  // namespace keel::search
