// SPDX-License-Identifier: BSD-3-Clause
//
// The replication ids that this server's data has gone by, and from which offset on.
//
//     parts:   | id A, from 0, epoch 1 | id B, from 5200, epoch 2 |      offset: 9000
//                                       ^ here another server became primary
//
// A replica at (A, 5000) can go on with our stream. A replica at (A, 5300) can't: those bytes are not in our history.
//
// Invariants:
//   1. An id and an offset name one state of the data, on every server that has them. A change of the data that is not
//      in the stream begins a new history.
//   2. The last part is the current one. At most kMaxParts are kept.
//
// Not here: the bytes themselves (backlog.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"
#include "replication/position.h"

namespace keel::repl {

class History {
  public:
    struct Part {
        std::string id;
        std::uint64_t first = 0;  // offset at which it begins
        std::uint64_t epoch = 0;  // grows with each new primary
        bool operator==(const Part&) const = default;
    };
    static constexpr std::size_t kMaxParts = 8;

    explicit History(std::string id) { begin(std::move(id), 0); }

    // Forgets all earlier ids.
    void begin(std::string id, std::uint64_t offset, std::uint64_t epoch = 0);
    // The same data goes on under a new id: this server became primary, or its primary did.
    void branch(std::string id, std::uint64_t epoch);
    void advance(std::uint64_t bytes) { offset_ += bytes; }
    // The stream says where a part of it began: the current one, or one of a primary in between, whose id was never ours.
    void note_part(const std::string& id, std::uint64_t epoch, std::uint64_t first);

    // Whether our stream led through this position.
    [[nodiscard]] bool contains(const Position& position) const;
    // The offset up to which this history and another are known to be the same; 0 if they have no id in common.
    [[nodiscard]] std::uint64_t common_offset(const History& other) const;
    // Where the last part of this epoch ends; none: there is no such part.
    [[nodiscard]] std::optional<std::uint64_t> end_of_epoch(std::uint64_t epoch) const;
    [[nodiscard]] Position position() const { return {id(), offset_}; }
    [[nodiscard]] const std::string& id() const { return parts_.back().id; }
    [[nodiscard]] std::uint64_t offset() const { return offset_; }
    [[nodiscard]] std::uint64_t epoch() const { return parts_.back().epoch; }
    // "<id>,<id>": of all parts, the current one first.
    [[nodiscard]] std::string ids() const;
    // The part before the current one, which INFO calls master_replid2; null: there is none.
    [[nodiscard]] const Part* previous() const { return parts_.size() < 2 ? nullptr : &parts_[parts_.size() - 2]; }
    // Where the current part begins.
    [[nodiscard]] std::uint64_t first() const { return parts_.back().first; }

    // All parts as one word: "<id>,<first>,<epoch>;...", numbers hexadecimal. Under 600 bytes.
    [[nodiscard]] std::string text() const;
    // Nothing if the text has another form.
    [[nodiscard]] static std::optional<History> parse(Bytes text, std::uint64_t offset);

  private:
    // Where the part with this id ends.
    [[nodiscard]] std::optional<std::uint64_t> end_of(const std::string& id) const;

    std::vector<Part> parts_;
    std::uint64_t offset_ = 0;
};

// Where a server's data is in a history: what is saved with snapshot and AOF.
struct Place {
    History history;
    int db;                    // selected there
    bool is_modified = false;  // the data also has local writes or evictions
};

// What a file has instead of History::text() if its data is not exactly that of the stream. No release parses these as a history.
//
//     diverged-from:<replication ID>     there is no position
//     modified:<offset>:<history>        a voter: it needs a full resync, but its vote must report what it acknowledged
inline constexpr Bytes kDivergedPrefix = "diverged-from:";
[[nodiscard]] std::string modified_text(const History& history);
// `later_bytes`: the stream that follows the text in the file.
[[nodiscard]] std::optional<Place> parse_modified(Bytes text, std::uint64_t later_bytes, int db);

// Whether it has the form of a replication id.
[[nodiscard]] bool is_id(Bytes text);
// Takes the text up to `end` off the front; all of it if `end` does not follow.
[[nodiscard]] Bytes take_word(Bytes& text, char end);
// A whole hexadecimal number.
[[nodiscard]] bool read_hex(Bytes text, std::uint64_t& value);

}  // namespace keel::repl
