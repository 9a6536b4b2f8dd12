// SPDX-License-Identifier: BSD-3-Clause
//
// The label index of one database: an ordered set of (hash of name and value, address of the series). It stores no
// text, so its users check each candidate against the labels of the series.
//
// Invariants:
//   1. There is a posting for each label of each series in the database, including expired and hidden keys.
//   2. Observers are notified before a series changes or leaves, and after it enters or gets new labels.
#pragma once

#include <absl/container/btree_set.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "datatypes/keyspace/key_index.h"
#include "datatypes/timeseries/series.h"

namespace keel::timeseries {

[[nodiscard]] std::uint64_t label_hash(Bytes name, Bytes value);

class LabelIndex final : public KeyIndex {
  public:
    using Posting = std::pair<std::uint64_t, const Series*>;
    using Postings = absl::btree_set<Posting>;

    class Observer {
      public:
        virtual void before_change(const Series& series) = 0;
        virtual void before_removal(const Entry& entry) = 0;
        virtual void after_addition(const Series& series) = 0;

      protected:
        ~Observer() = default;
    };

    void add(Entry& entry) override;
    void remove(const Entry& entry) override;
    [[nodiscard]] std::size_t memory_bytes() const override;
    void relocate_payload(Entry& entry) override;
    bool compact() override;

    void add_postings(const Series& series);
    void remove_postings(const Series& series);
    void notify_change(const Series& series);

    void attach(Observer& observer) { observers_.push_back(&observer); }
    void detach(Observer& observer) { std::erase(observers_, &observer); }
    [[nodiscard]] const Postings& postings() const { return postings_; }

  private:
    Postings postings_;
    Posting next_compacted_{};  // only compared
    std::vector<Observer*> observers_;
};

}  // namespace keel::timeseries
