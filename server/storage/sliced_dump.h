// SPDX-License-Identifier: BSD-3-Clause
//
// SlicedDump: the DUMP payload of a large collection for MIGRATE, written in slices and kept in parts, so that it is never
// copied as a whole. The key is locked against writers. If its value changes all the same, the dump is spoiled.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "datatypes/keyspace/keyspace.h"
#include "persistence/rdb/writer.h"
#include "protocol/base/slice_pacer.h"

namespace keel {

class SlicedDump final : public ValuePin, private rdb::ByteSink {
  public:
    [[nodiscard]] static bool is_worthwhile(const Entry& entry);

    SlicedDump(Database& db, const Entry& entry, const SettingsView& settings);
    ~SlicedDump() override = default;

    // Returns false when it has ended, for whatever reason.
    bool run_slice(SlicePacer& pacer);
    // Whether its result is that of this entry.
    [[nodiscard]] bool is_of(const Entry& entry) const;
    [[nodiscard]] Result<std::deque<std::string>> take_parts();

    void hurry() override {}
    void finish() override;
    [[nodiscard]] bool delays_writers() const override { return false; }

  private:
    Status write(Bytes bytes) override;
    Steps write_payload(ValueRef value, RdbDialect dialect, rdb::Writer::Options options);

    const std::uint64_t max_bytes_;
    std::uint64_t bytes_ = 0;
    std::deque<std::string> parts_;
    Status status_;
    Steps steps_;
};

}  // namespace keel
