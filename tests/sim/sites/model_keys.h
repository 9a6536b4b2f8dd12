// SPDX-License-Identifier: BSD-3-Clause
//
// The shared keys of a simulated site. A string is a key with one cell, whose name is empty.
#pragma once

#include <map>
#include <string>

#include "replication/sites/data.h"
#include "tests/sim/sites/run.h"

namespace keel::sites::sim {

struct Value {
    CellType type = CellType::string;
    std::map<Bytes, std::string> cells{};  // the names are those of kCellNames
    UnixMs expiry_ms = kNoExpiry;

    [[nodiscard]] bool exists() const { return !cells.empty(); }
    [[nodiscard]] bool has_expired(UnixMs now_ms) const { return expiry_ms != kNoExpiry && expiry_ms <= now_ms; }
    bool operator==(const Value&) const = default;
};

// Few, so that writes collide.
inline constexpr std::array<Bytes, 4> kKeyNames{"k0", "k1", "k2", "k3"};
inline constexpr std::array<Bytes, 3> kCellNames{"0", "1", "2"};

// A missing key is Value{}.
using Keys = std::array<Value, kKeyNames.size()>;

[[nodiscard]] inline std::size_t index_of(Bytes name) { return static_cast<std::size_t>(name.back() - '0'); }
[[nodiscard]] std::string describe(const Value& value);

class ModelKeys final : public Data {
  public:
    ModelKeys(Run& run, Keys& keys) : run_(run), keys_(keys) {}

    [[nodiscard]] UnixMs expiry_of(Bytes key) const override;
    void put(const CellRef& cell, Bytes value, std::optional<UnixMs> expiry_ms) override;
    void remove(const CellRef& cell) override;
    void add(const CellRef& cell, std::int64_t delta, UnixMs expiry_ms) override;
    void erase(Bytes key, bool has_expired) override;
    void set_expiry(Bytes key, UnixMs expiry_ms) override;
    void retain(Bytes key, CellType type, absl::FunctionRef<bool(Bytes name)> keeps) override;
    // As a client's command does.
    void apply(const Change& change);

  private:
    Value& value_of_type(const CellRef& cell);

    Run& run_;
    Keys& keys_;
};

}  // namespace keel::sites::sim
