// SPDX-License-Identifier: BSD-3-Clause
//
// An AppendFile whose contents are a string.
#pragma once

#include "persistence/file_system.h"

namespace keel {

struct MemoryAppendFile final : AppendFile {
    std::string bytes;
    std::string name = "memory";

    Result<std::size_t> append(Bytes more) override {
        bytes += more;
        return more.size();
    }
    Status sync() override { return {}; }
    Status truncate(std::uint64_t size) override {
        KEEL_CHECK(size <= bytes.size());
        bytes.resize(size);
        return {};
    }
    [[nodiscard]] const std::string& path() const override { return name; }
    [[nodiscard]] Result<std::unique_ptr<AppendFile>> reopen() const override { return Error{"not supported"}; }
};

}  // namespace keel
