// SPDX-License-Identifier: BSD-3-Clause
//
// Copies of loaded rows, for the requests that have waited for them. With these, a miss is answered even if its row cannot
// be cached, or is evicted before the request runs. A row belongs to its load, and is freed when no request holds that.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

namespace keel::stores {

class LoadedRows {
  public:
    struct Row {
        std::string key;
        std::vector<std::string> words;
        UnixMs deadline;
    };
    using RowPtr = std::shared_ptr<const Row>;

    // Null if the rows in use take too much memory. One row may have any size.
    [[nodiscard]] RowPtr add(Bytes key, std::span<const Bytes> words, UnixMs deadline) {
        forget(key);
        std::size_t bytes = key.size() + kBytesPerRow;
        for (const Bytes word : words) bytes += word.size() + sizeof(std::string);
        if (index_->bytes != 0 && index_->bytes + bytes > kMaxBytes) return nullptr;
        // A request may hold its load for longer than the store exists.
        const auto release = [index = index_, bytes](const Row* row) {
            const auto found = index->by_key.find(row->key);
            if (found != index->by_key.end() && found->second.expired()) index->by_key.erase(found);
            index->bytes -= bytes;
            delete row;
        };
        RowPtr row{new Row{std::string{key}, std::vector<std::string>(words.begin(), words.end()), deadline}, release};
        index_->bytes += bytes;
        index_->by_key.emplace(row->key, row);
        return row;
    }
    [[nodiscard]] RowPtr find(Bytes key) const {
        if (index_->by_key.empty()) return nullptr;
        const auto found = index_->by_key.find(key);
        return found == index_->by_key.end() ? nullptr : found->second.lock();
    }
    void forget(Bytes key) {
        if (!index_->by_key.empty()) index_->by_key.erase(key);
    }
    void forget_all() { index_->by_key.clear(); }

  private:
    static constexpr std::size_t kMaxBytes = std::size_t{64} << 20;
    static constexpr std::size_t kBytesPerRow = 192;
    struct Index {
        std::unordered_map<Bytes, std::weak_ptr<const Row>> by_key;  // a key points into its row
        std::size_t bytes = 0;
    };
    const std::shared_ptr<Index> index_ = std::make_shared<Index>();
};

}  // namespace keel::stores
