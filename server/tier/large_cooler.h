// SPDX-License-Identifier: BSD-3-Clause
//
// Turns large values into blobs without blocking the event loop.
//
//     pinned ── in steps ──> pieces of its image ── on the cooler's thread ──> blob ──> `on_blob`
//
// The value stays hot and readable until then. A write to it cancels the job, unless memory is above maxmemory: then the
// writer waits, or a steady stream of writes such as LPOP could keep all other writers waiting.
//
// With `tier-mode compress`, a value that takes much of maxmemory stays hot if it does not shrink. As a blob it could
// be too large to become hot again, and every read would load all of it.
// In any mode, a value stays hot if its image and its blob do not fit in `memory-limit`.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "persistence/tier/value_image.h"
#include "protocol/base/background.h"
#include "server/tier/shared.h"

namespace keel::tier {

class LargeCooler {
  public:
    // The key still has the value of the blob.
    using OnBlob = std::function<void(Entry&, PendingValue)>;
    LargeCooler(Shared& shared, Background& thread, Compressor& compressor, OnBlob on_blob,
                std::function<bool()> is_over_limit)
        : shared_(shared),
          thread_(thread),
          compressor_(compressor),
          on_blob_(std::move(on_blob)),
          is_over_limit_(std::move(is_over_limit)) {}

    // Does nothing if the value already has a job.
    void start(Database& db, const Entry& entry, unsigned traits);
    // Whether a recent job has left this value hot. `bytes` is its estimated size.
    [[nodiscard]] bool is_incompressible(const Entry& entry, std::size_t bytes) const;
    [[nodiscard]] bool has_steps() const;
    // Requires has_steps().
    void step();
    // The memory of the values that have a job.
    [[nodiscard]] std::uint64_t pending_bytes() const { return pending_bytes_; }

  private:
    // The part of a job that the thread owns for a while.
    struct Image {
        UncountedBytes pieces_memory;
        UncountedBytes blob_memory;
        ImagePieces pieces;
        cold::Ref blob;
    };
    struct Job final : ValuePin {
        Job(LargeCooler& parent, Database& db, const Entry& entry, unsigned value_traits);
        using ValuePin::pinned_value;
        void hurry() override;
        void finish() override;
        [[nodiscard]] bool has_value(const ValueRef& value) const { return pinned_value().payload == value.payload; }

        LargeCooler& owner;
        PendingValue key;
        const unsigned traits;
        const std::size_t bytes;
        std::shared_ptr<Image> image = std::make_shared<Image>();
        Steps steps;
        bool is_recorded = false;
    };
    enum class Reason : std::uint8_t { no_gain, no_memory };
    // Writes to the value are not tracked, and its address can be reused. So the record expires.
    struct Incompressible {
        const void* payload;
        std::string key;
        std::size_t bytes;
        std::int64_t expires_us;
        Reason reason;
    };
    [[nodiscard]] bool should_stay_hot(const Entry& entry, const cold::Ref& blob) const;
    [[nodiscard]] bool has_room_for(Job& job);
    void give_up(Job& job);
    void remember_incompressible(const ValueRef& value, Bytes key, std::size_t image_bytes, Reason reason);
    void compress(const std::shared_ptr<Image>& image, unsigned traits);
    void on_compressed(const Image& image);
    void remove(const Job& job);

    Shared& shared_;
    Background& thread_;
    Compressor& compressor_;  // only for that thread
    OnBlob on_blob_;
    std::function<bool()> is_over_limit_;
    std::list<Job> jobs_;
    std::vector<Incompressible> incompressible_;
    std::uint64_t pending_bytes_ = 0;
    std::int64_t short_since_us_ = 0;  // 0 if a job has fitted since
};

}  // namespace keel::tier
