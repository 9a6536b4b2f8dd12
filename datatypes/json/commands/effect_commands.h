// SPDX-License-Identifier: BSD-3-Clause
//
// EffectCommands: the changes to one document as JSON.SET and JSON.DEL with portable static paths, to be replicated
// instead of the request.
//
// Invariants:
//   1. The commands have the same effect on keel, Redis and Valkey. The exception is a name that needs escapes, in an
//      object that is too large to be sent whole within `memory-limit`.
//   2. Once they are larger than the document, or set the root, they are dropped, and the final document is sent.
#pragma once

#include "datatypes/json/commands/targets.h"

namespace keel::json {

class EffectCommands {
  public:
    // These record values after a change. A value without a portable path is sent within its nearest ancestor that has one.
    void add_value(Node root, Location location);
    void add_values(Node root, const Targets& targets);
    // Records a merge patch before it is applied, and before anything else. No target is within another. False, with
    // nothing recorded, if a path is not portable.
    [[nodiscard]] bool add_merge(Node root, const Targets& targets, Node patch);

    [[nodiscard]] bool empty() const { return commands_.empty() && !sends_document_; }
    // Call it once, when `entry` has all changes.
    void replicate(Context& cx, const Entry& entry) const;

  private:
    struct Command {
        std::string path;
        std::string value;  // empty for JSON.DEL
    };

    void add(Node root, const std::string& path, std::optional<Node> value);
    bool add_patch(Node root, std::string& path, Node target, Node patch, bool may_escape);

    std::vector<Command> commands_;
    std::size_t bytes_ = 0;
    bool sends_document_ = false;
};

}  // namespace keel::json
