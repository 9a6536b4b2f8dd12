// SPDX-License-Identifier: BSD-3-Clause
//
// LongRestore: verifies and loads the payload of a RESTORE in steps, if its type can do that.
#pragma once

#include "conf/settings/encodings.h"
#include "datatypes/command/precomputation.h"
#include "datatypes/core/loading_in_steps.h"
#include "datatypes/keyspace/load_room.h"

namespace keel::rdb {

class LongRestore final : public Precomputation {
  public:
    // Even a compressed payload of this size takes less than a millisecond.
    static constexpr std::size_t kMinBytes = std::size_t{32} * 1024;

    [[nodiscard]] static std::unique_ptr<Precomputation> plan(const Context& cx, PrecomputationInputs& inputs,
                                                              Bytes payload);

    LongRestore(BlockPtr payload, const SettingsView& settings)
        : payload_(std::move(payload)), encodings_(settings.encodings), room_(settings.memory) {}

    [[nodiscard]] std::uint64_t estimated_ns() const override;
    Steps compute() override;

    // If not, nothing was loaded.
    [[nodiscard]] bool has_valid_checksum() const { return has_valid_checksum_; }
    // As restore_value().
    [[nodiscard]] Result<ValueRef> take() { return outcome_.take(); }

  private:
    const BlockPtr payload_;
    const Encodings encodings_;
    LoadRoom room_;
    LoadOutcome outcome_;
    bool has_valid_checksum_ = false;
};

}  // namespace keel::rdb
