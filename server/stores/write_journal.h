// SPDX-License-Identifier: BSD-3-Clause
//
// The latest writes of a write-behind store in their order, with their values. A batch has only final values, and no
// order of those exchanges two values of a unique column. It is read only after rejections (replay_plan.h).
//
//     older segment, newer segment:   | Header | key | content | Header | key | content | ...
//
// Not persistent, and bounded: a full newer segment replaces the older one.
#pragma once

#include <absl/functional/function_ref.h>

#include <map>
#include <vector>

#include "server/stores/pending_writes.h"

namespace keel::stores {

class WriteJournal {
  public:
    static constexpr std::size_t kMaxContentBytes = 1024;
    // Builds KeyChange::content for a hash. A deleted field has no value.
    static void append_field(std::string& content, Bytes name, std::optional<Bytes> value);

    void add(PendingWrites::Key& pending, const KeyChange& change, bool is_created);
    void clear();

    // Consecutive writes of one key, as one row of a batch.
    struct Step {
        PendingWrites::Position write;
        bool is_last = false;  // of its key: the present value takes its place
        bool is_delete = false;
        bool is_created = false;
        std::string text{};
        std::map<std::string, std::optional<std::string>, std::less<>> fields{};
    };
    using Group = std::map<std::string, PendingWrites::Position, std::less<>>;
    // The unsaved writes of these keys. A key that has none left here has no step.
    [[nodiscard]] std::vector<Step> steps(const Group& group, bool has_hashes) const;

  private:
    enum class Kind : std::uint8_t { change, creation, removal, too_large };
    struct Header {
        std::uint64_t number;
        std::uint16_t key_size;
        std::uint16_t content_size;
        Kind kind;
    };
    void each(absl::FunctionRef<void(const Header&, Bytes key, Bytes content)> visit) const;

    std::string older_;
    std::string newer_;
    std::uint64_t last_number_ = 0;
};

}  // namespace keel::stores
