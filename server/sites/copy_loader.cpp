// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/copy_loader.h"

#include "server/memory/limit.h"
#include "server/sites/copy_writer.h"
#include "server/sites/peer_connection.h"

namespace keel::sites {

namespace {

constexpr ErrorText kInvalidCopy{"the copy of the shared keys is corrupt"};

// What rdb::write_commands makes of the types that can be shared.
bool is_copy_command(std::span<const Bytes> command) {
    const Bytes name = command[0];
    const std::size_t count = command.size();
    if (count < 3) return false;
    if (name == "MSET" || name == "SET") return count % 2 == 1;
    if (name == "HSET" || name == "ZADD") return count % 2 == 0;
    return name == "SADD" || name == "PEXPIREAT" || (name == "RESTORE" && count == 5);
}

}  // namespace

Status apply_joining_part(LocalSite& site, Bytes part, SiteId id, const std::vector<std::string>& prefixes) {
    KEEL_TRY(const Part parsed, parse_part(part));
    KEEL_TRY(const Group group, Group::decode(parsed.content));
    if (parsed.kind != PartKind::joining || group.self().id != id || group.prefixes() != prefixes)
        return Error{"the other site has changed its group during the join"};
    return site.apply(part);
}

// The sponsor has accepted the values already, so proto-max-bulk-len does not apply.
CopyLoader::CopyLoader(const Dependencies& deps, LocalSite& site, SharedData& data)
    : deps_(deps), site_(site), data_(data), parser_({.max_bulk_bytes = std::size_t{1} << 62}) {}

Status CopyLoader::add_frame(Bytes compressed) {
    KEEL_TRY(const std::string frame, decompress_frame(deps_.settings, compressed));
    input_.erase(0, std::exchange(parsed_bytes_, 0));
    if (input_.empty()) clear_buffer(input_);
    input_ += frame;
    needs_frame_ = false;
    return {};
}

Status CopyLoader::parse_command() {
    arguments_.clear();
    const RequestParser::Outcome outcome = parser_.next(Bytes{input_}.substr(parsed_bytes_), arguments_);
    if (outcome == RequestParser::Outcome::error) return kInvalidCopy;
    parsed_bytes_ += parser_.consumed();
    needs_frame_ = outcome == RequestParser::Outcome::incomplete;
    if (!needs_frame_) command_ = arguments_.view(parser_.request().first, parser_.request().count);
    return {};
}

Result<Progress> CopyLoader::step() {
    if (command_.empty()) {
        KEEL_TRY(parse_command());
        if (command_.empty()) return Progress::continues;
    }
    const Room room = deps_.memory_limit.ask();
    if (room == Room::none) return Error{"the shared keys do not fit into maxmemory"};
    if (room == Room::coming) return Progress::waits;
    const bool is_part = command_.size() == 2 && command_[0] == kPartCommand;
    KEEL_TRY(const Progress progress, is_part ? apply_part(command_[1]) : apply_command());
    if (progress != Progress::waits) command_ = {};
    return progress;
}

Result<Progress> CopyLoader::apply_part(Bytes bytes) {
    if (!std::exchange(has_group_, true)) {
        KEEL_TRY(apply_joining_part(site_, bytes, site_->group().self().id, site_->group().prefixes()));
        return Progress::continues;
    }
    KEEL_TRY(const Part part, parse_part(bytes));
    const bool is_journal = part.kind == PartKind::journal || part.kind == PartKind::compressed;
    if (!is_journal && bytes != make_part(PartKind::joined)) return kInvalidCopy;
    KEEL_TRY(site_.apply(bytes));
    return site_->is_joining() ? Progress::continues : Progress::done;
}

Result<Progress> CopyLoader::apply_command() {
    if (command_.size() == 2 && command_[0] == "SELECT" && command_[1] == "0") return Progress::continues;
    if (!is_copy_command(command_)) return kInvalidCopy;
    const std::size_t keys_end = command_[0] == "MSET" ? command_.size() : 2;
    for (std::size_t i = 1; i < keys_end; i += 2) {
        if (!deps_.keyspace.shared.has_prefix(command_[i])) return kInvalidCopy;
        if (!data_.prepare(command_[i])) return Progress::waits;
    }
    if (const Status stored = data_.run(command_); !stored)
        return Error{std::string{"cannot store a shared key: "}.append(stored.error().text())};
    return Progress::continues;
}

}  // namespace keel::sites
