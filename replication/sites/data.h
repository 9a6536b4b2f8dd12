// SPDX-License-Identifier: BSD-3-Clause
//
// The shared keys, as a merge changes them. Expired keys exist like any other.
//
// put(), remove() and add() first delete a key of another type. A key without cells does not exist.
#pragma once

#include <absl/functional/function_ref.h>

#include "replication/sites/record.h"

namespace keel::sites {

struct CellRef {
    Bytes key;
    CellType type;
    Bytes name{};
};

class Data {
  public:
    // kNoExpiry also if the key does not exist.
    [[nodiscard]] virtual UnixMs expiry_of(Bytes key) const = 0;
    // Afterwards the key has `expiry_ms`. Without one it exists, and keeps its own.
    virtual void put(const CellRef& cell, Bytes value, std::optional<UnixMs> expiry_ms) = 0;
    virtual void remove(const CellRef& cell) = 0;
    // Modulo 2^64. A missing cell counts as 0, and one that is not an integer stays as it is.
    virtual void add(const CellRef& cell, std::int64_t delta, UnixMs expiry_ms) = 0;
    // The following do nothing if the key does not exist.
    virtual void erase(Bytes key, bool has_expired) = 0;
    virtual void set_expiry(Bytes key, UnixMs expiry_ms) = 0;
    virtual void retain(Bytes key, CellType type, absl::FunctionRef<bool(Bytes name)> keeps) = 0;

  protected:
    ~Data() = default;
};

}  // namespace keel::sites
