// SPDX-License-Identifier: BSD-3-Clause
//
// Continues a long sequential read on a thread, so that a file is decrypted while the caller parses it. The caller gets
// the same bytes and errors, in the same order. If no thread can be created, the caller's thread reads.
#pragma once

#include <deque>
#include <future>

#include "persistence/file_system.h"
#include "protocol/base/background.h"

namespace keel::encryption {

class ReadAheadFile final : public ReadFile {
  public:
    // The thread starts after so many bytes without a seek.
    static constexpr std::uint64_t kStartBytes = 4 << 20;

    // The size(), torn_bytes() and path() of `file` must be safe to call during a read().
    explicit ReadAheadFile(std::unique_ptr<ReadFile> file) : file_(std::move(file)) {}

    [[nodiscard]] Result<std::size_t> read(std::span<char> to) override;
    [[nodiscard]] Status seek(std::uint64_t offset) override;
    [[nodiscard]] Result<std::uint64_t> size() override { return file_->size(); }
    [[nodiscard]] std::uint64_t torn_bytes() const override { return file_->torn_bytes(); }
    [[nodiscard]] const std::string& path() const override { return file_->path(); }

  private:
    struct Chunk {
        std::vector<char> buffer;
        std::future<Result<std::size_t>> count;
    };

    void start();
    void request(std::vector<char> buffer);

    std::unique_ptr<ReadFile> file_;
    std::uint64_t sequential_bytes_ = 0;
    std::deque<Chunk> requested_;
    std::vector<char> current_;
    Bytes unread_;                      // of current_
    std::optional<Background> thread_;  // last, because its jobs use the other members
};

}  // namespace keel::encryption
