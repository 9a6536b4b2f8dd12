// SPDX-License-Identifier: BSD-3-Clause
//
// OwnedValue: a value that is being built, or waits to be stored. It is freed unless it is released.
#pragma once

#include <utility>

#include "datatypes/core/type.h"

namespace keel {

class OwnedValue {
  public:
    OwnedValue() = default;
    OwnedValue(const OwnedValue&) = delete;
    OwnedValue& operator=(const OwnedValue&) = delete;
    ~OwnedValue() {
        if (value_.payload != nullptr) type_ops(value_.type).destroy(value_);
    }

    // Takes over the payload. This object must be empty, or `value` must be a later state of its value.
    void adopt(const ValueRef& value) { value_ = value; }
    [[nodiscard]] const ValueRef& get() const { return value_; }
    [[nodiscard]] ValueRef release() { return std::exchange(value_, {}); }

  private:
    ValueRef value_;
};

// TypeOps::clone of a type that has clone_in_steps.
[[nodiscard]] inline ValueRef clone_at_once(const ValueRef& value) {
    OwnedValue copy;
    type_ops(value.type).clone_in_steps(value, copy).finish();
    return copy.release();
}

}  // namespace keel
