// SPDX-License-Identifier: BSD-3-Clause
//
// Removes the secrets from a configuration line, so that an error can quote it. The line is usually malformed, so the
// rules also cover misspelled names, unbalanced quotes, and a setting that follows another one on the same line.
//
// Secrets are the values of sensitive settings, the passwords of `user`, `sentinel` and `loadmodule`, the new name of
// `rename-command`, and a URL with credentials or a query.
#pragma once

#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel {

inline constexpr Bytes kRedactedText = "(redacted)";

// Whether an ACL rule has a password or its hash. After a quoting mistake, one argument has several rules.
[[nodiscard]] bool has_password_rule(Bytes rule);
[[nodiscard]] inline Bytes redacted_rule(Bytes rule) { return has_password_rule(rule) ? kRedactedText : rule; }

// For a name that keel does not know: whether it looks like that of a secret.
[[nodiscard]] bool suggests_secret(Bytes name);

// It has a user or a query, which may hold a token.
[[nodiscard]] bool is_url_with_secret(Bytes argument);

class RedactedLine {
  public:
    explicit RedactedLine(Bytes line);

    // A line without a secret is unchanged.
    [[nodiscard]] const std::string& text() const { return text_; }
    // An error about this line, without the secrets that it has in single quotes.
    [[nodiscard]] std::string redact_error(Bytes error) const;

  private:
    std::string text_;
    std::vector<std::string> secrets_;
};

}  // namespace keel
