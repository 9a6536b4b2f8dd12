// SPDX-License-Identifier: BSD-3-Clause
//
// The server's rename-command lines, from --rename-command. Redis and Valkey replicate the new names.
#pragma once

#include <string>
#include <vector>

#include "protocol/base/result.h"
#include "tools/client/fields.h"

namespace keel::backup {

class CommandNames {
  public:
    static constexpr std::size_t kMaxNameBytes = 128;

    // "FLUSHALL=wipe,DEL=erase". The error does not repeat a name, which may be a secret.
    [[nodiscard]] Status add(Bytes list) {
        const std::vector<Bytes> entries = client::split(list, ",");
        for (const Bytes entry : entries) {
            const std::size_t equals = entry.find('=');
            const Bytes new_name = equals == Bytes::npos ? "" : entry.substr(equals + 1);
            if (equals == 0 || new_name.empty() || entry.find(' ') != Bytes::npos) return kInvalid;
            if (new_name.size() > kMaxNameBytes) return Error{"a name is longer than 128 bytes"};
            renames_.push_back({std::string{entry.substr(0, equals)}, std::string{new_name}});
        }
        return entries.empty() ? Status{kInvalid} : Status{};
    }

    [[nodiscard]] bool empty() const { return renames_.empty(); }
    [[nodiscard]] Bytes original(Bytes name) const {
        for (const Rename& rename : renames_) {
            if (equal_nocase(name, rename.new_name)) return rename.original;
        }
        return name;
    }
    [[nodiscard]] Bytes renamed(Bytes name) const {
        for (const Rename& rename : renames_) {
            if (equal_nocase(name, rename.original)) return rename.new_name;
        }
        return name;
    }

  private:
    static constexpr ErrorText kInvalid{"expected a list such as FLUSHALL=wipe,DEL=erase"};
    struct Rename {
        std::string original;
        std::string new_name;
    };

    std::vector<Rename> renames_;
};

}  // namespace keel::backup
