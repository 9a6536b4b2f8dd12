// SPDX-License-Identifier: BSD-3-Clause
//
// GroupEdit: a long command on consumer groups, computed in steps. It changes a copy of all groups of each of its streams,
// and the handler exchanges those with the originals. The command uses the time of its plan: no write can come between.
//
// Invariant: after apply(), this object owns the former groups.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "datatypes/command/precomputation.h"
#include "datatypes/stream/group_output.h"

namespace keel::stream {

class GroupEdit : public Precomputation {
  public:
    // From how many changed entries on a command is worth the copy, in time and in memory.
    [[nodiscard]] static std::uint64_t min_changes(const Stream& stream);

    // `entries` is an upper bound of those that the command reads or changes.
    GroupEdit(const Context& cx, std::uint64_t entries);

    [[nodiscard]] std::uint64_t estimated_ns() const final;
    Steps compute() final;
    [[nodiscard]] std::uint64_t garbage_bytes() const final { return garbage_bytes_; }

    // For the plan. A stream may be added twice.
    void add_stream(const Stream& stream, Stream::Omitted omitted = {});

    // False if the result cannot be propagated. The command then runs at once.
    [[nodiscard]] bool is_complete(const Context& cx) const { return commands_.is_complete(cx); }
    // For each of the streams, after its lookup for writing.
    void apply(Stream& stream);
    // The reply and the propagation.
    void send(Context& cx);

  protected:
    // What the command does to the copies, beyond leaving out what is omitted.
    virtual Steps edit(GroupOutput& /*out*/) { return {}; }
    [[nodiscard]] Group& copy_of(const Stream& stream, Bytes group) const;
    // The request again, from a copy that lives as long as this object.
    [[nodiscard]] Args arguments() const { return Args{views_, 1, is_replayed_}; }

  private:
    struct Copy {
        const Stream* stream;
        Stream::Omitted omitted;
        std::unique_ptr<Stream::CountedGroups> groups;
        bool is_applied = false;
    };

    Steps copy_groups(Copy& copy);

    const std::vector<std::string> words_;
    const std::vector<Bytes> views_;
    const bool is_replayed_;
    const std::uint64_t entries_;
    PrecomputedReply reply_;
    PrecomputedCommands commands_;
    GroupOutput out_;
    std::vector<Copy> copies_;
    std::uint64_t garbage_bytes_ = 0;
};

}  // namespace keel::stream
