// SPDX-License-Identifier: BSD-3-Clause
//
// The keys of --key-file. The first key encrypts, and all of them decrypt.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "protocol/base/result.h"

namespace keel::backup {

class KeyRing {
  public:
    using Key = std::array<unsigned char, 32>;

    // A file without a key is an error. An error never quotes the file's contents.
    [[nodiscard]] static Result<KeyRing> load(const std::string& path);

    [[nodiscard]] bool empty() const { return keys_.empty(); }
    [[nodiscard]] const std::vector<Key>& keys() const { return keys_; }

  private:
    std::vector<Key> keys_;
};

}  // namespace keel::backup
