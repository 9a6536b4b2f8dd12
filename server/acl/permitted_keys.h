// SPDX-License-Identifier: BSD-3-Clause
//
// The keys that a request may reach without naming them: those of the selectors that permit the request.
// Handlers ask through KeyAccess (datatypes/command/key_access.h), which also reports denials.
#pragma once

#include <vector>

#include "server/acl/selector.h"

namespace keel::acl {

class User;

class PermittedKeys {
  public:
    // Both borrow the user's selectors, which any ACL change invalidates.
    PermittedKeys(const User& user, Request& request);
    // For a report that stands in for `command` in all databases.
    PermittedKeys(const User& user, const Command& command);
    PermittedKeys(const PermittedKeys&) = delete;
    PermittedKeys& operator=(const PermittedKeys&) = delete;

    [[nodiscard]] bool has_key(int db, Bytes key, Use use) const;
    // Every possible key that begins with `prefix`.
    [[nodiscard]] bool has_prefix(int db, Bytes prefix, Use use) const;
    [[nodiscard]] bool has_database(int db) const;
    // In all databases.
    [[nodiscard]] bool has_all_keys(Use use) const;

    // Replaces the borrowed selectors with copies.
    void detach();

  private:
    std::vector<const Selector*> selectors_;
    std::vector<Selector> copies_;
};

}  // namespace keel::acl
