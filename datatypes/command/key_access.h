// SPDX-License-Identifier: BSD-3-Clause
//
// The ACL check for keys that a handler reaches although the key specs of its command do not name them.
//
//     const KeyAccess access = cx.key_access();
//     if (!access.allows(key, Use::read)) continue;  // a listing leaves the key out
//     KEEL_TRY(access.require(key, Use::update));    // anything else fails
//
// Invariants:
//   1. Only the selectors that permit the request itself count.
//   2. A failed require...() has been reported to ACL LOG, INFO and the audit log. The handler returns that error, and
//      has changed nothing.
//   3. A KeyAccess ends with its handler, unless detach() was called.
#pragma once

#include <memory>

#include "datatypes/command/spec.h"
#include "protocol/resp/errors.h"

namespace keel {

// The permissions of one request of a restricted user, in one database.
class KeyPermissions {
  public:
    virtual ~KeyPermissions() = default;
    [[nodiscard]] virtual bool allows_key(Bytes key, Use use) const = 0;
    [[nodiscard]] virtual bool allows_prefix(Bytes prefix, Use use) const = 0;
    [[nodiscard]] virtual bool allows_database() const = 0;
    virtual void report_key(Bytes key) const = 0;
    virtual void report_database() const = 0;
    virtual void detach() = 0;
};

class KeyAuthorizer {
  public:
    // Null if the request may use every key.
    [[nodiscard]] virtual std::unique_ptr<KeyPermissions> permissions_of(const Context& cx, int db) = 0;

  protected:
    ~KeyAuthorizer() = default;
};

class KeyAccess {
  public:
    explicit KeyAccess(std::unique_ptr<KeyPermissions> permissions) : permissions_(std::move(permissions)) {}

    [[nodiscard]] bool is_restricted() const { return permissions_ != nullptr; }
    [[nodiscard]] bool allows(Bytes key, Use use) const { return !permissions_ || permissions_->allows_key(key, use); }

    // `denial` must begin with NOPERM, or be listed in errors::is_acl_denial().
    Status require(Bytes key, Use use, const ErrorText& denial = errors::kNoPermKey) const;
    // Every possible key that begins with `prefix`, which may be empty.
    Status require_prefix(Bytes prefix, Use use, const ErrorText& denial = errors::kNoPermKey) const;
    // The database, whatever the key patterns are.
    Status require_database() const;

    // For a command that continues in slices. Copies the request and the permissions: later ACL changes do not apply.
    void detach() {
        if (permissions_) permissions_->detach();
    }

  private:
    std::unique_ptr<KeyPermissions> permissions_;
};

}  // namespace keel
