// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/aof/base_file.h"

#include <fmt/core.h>

#include <array>
#include <string>

#include "persistence/aof/rewrite.h"
#include "persistence/rdb/command_writer.h"
#include "persistence/rdb/dump.h"
#include "persistence/rdb/snapshot_file.h"
#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"

namespace keel::aof {

namespace {

// Also true if the file is unreadable, which the replay reports.
bool is_begun_by_other_server(FileSystem& files, const std::string& path) {
    const auto file = files.open_read(path);
    if (!file) return true;
    std::array<char, Chain::kStart.size()> buffer{};
    if (!(*file)->read(buffer)) return true;
    const Bytes start{buffer.data(), buffer.size()};
    return !Chain::kStart.starts_with(start.substr(0, start.find('\0')));
}

// Whether the incremental files continue a log of keel, whose rewrite therefore wrote the base. False for an empty AOF of
// Redis that keel has appended to, as those writes begin at stream offset 0.
bool follows_own_rewrite(FileSystem& files, const std::string& directory, const Manifest& manifest) {
    constexpr Bytes kVersionAndZeroOffset = "1:0:";
    for (const LogFile& later : manifest.incremental()) {
        const auto file = files.open_read(join_path(directory, later.name));
        std::array<char, Chain::kStart.size() + kVersionAndZeroOffset.size()> buffer{};
        if (!file || !(*file)->read(buffer)) return false;
        if (buffer.back() == '\0') continue;  // it has no writes
        const Bytes start{buffer.data(), buffer.size()};
        return start.starts_with(Chain::kStart) && !start.ends_with(kVersionAndZeroOffset);
    }
    return false;
}

struct RestorePayload final : rdb::ByteSink {
    explicit RestorePayload(std::uint64_t max) : max_bytes(max) {}

    Status write(Bytes more) override {
        if (bytes.size() + more.size() > max_bytes)
            return Error{fmt::format("{}. Set aof-use-rdb-preamble to yes", rdb::argument_too_large(max_bytes).text())};
        bytes += more;
        return {};
    }

    const std::uint64_t max_bytes;
    std::string bytes;
};

Status write_part_value(BaseWriter& out, const PartField& field, Bytes value) {
    const auto write = [&out](std::span<const Bytes> arguments) {
        std::string text;
        append_request(text, arguments);
        out.write(text);
    };
    if (field.to_command != nullptr)
        field.to_command(value, write);
    else
        write(std::array<Bytes, 2>{"PING", std::string{field.name}.append(" ").append(value)});
    return out.status();
}

// The functions come first. Module data has no command.
Status write_part_fields(BaseWriter& out, const rdb::SnapshotPlan& plan) {
    for (const bool functions : {true, false}) {
        for (const rdb::SnapshotPlan::SavedField& saved : plan.fields) {
            if ((saved.field.kind == FieldKind::function) != functions || is_module(saved.field.kind)) continue;
            KEEL_TRY(saved.values.each([&](Bytes value) { return write_part_value(out, saved.field, value); }));
        }
    }
    return {};
}

}  // namespace

Status write_base(AppendFile& file, rdb::SnapshotStream& stream, const Aof& settings, std::int64_t now_s) {
    if (stream.plan().dialect) {
        KEEL_TRY(rdb::write_snapshot_file(file, stream, settings.rewrite_incremental_fsync));
        return {};
    }
    BaseWriter out{file};
    if (settings.timestamps) out.timestamp(now_s);
    std::string text;
    const auto write = [&](std::initializer_list<Bytes> words) {
        text.clear();
        append_request(text, words);
        out.write(text);
    };
    KEEL_TRY(write_part_fields(out, stream.plan()));
    stream.stepped_sink = [&out](Bytes name, Bytes value) { return write_part_value(out, {.name = name}, value); };
    int selected = -1;
    RestorePayload payload{stream.plan().max_argument_bytes / 4 * 3};  // BaseWriter makes a further copy
    KEEL_TRY(stream.each_key([&](const rdb::SavedKey& key, rdb::SnapshotStream::SaveValue save_value) -> Status {
        if (key.header.db != selected) write({"SELECT", integer_text(selected = key.header.db)});
        payload.bytes.clear();
        rdb::Writer writer{
            {.squeeze = stream.plan().options.squeeze, .checksum = true, .max_squeezed_bytes = payload.max_bytes},
            payload};
        rdb::write_payload(writer, key.header.tag, key.header.version, save_value);
        writer.flush();
        KEEL_TRY(writer.status());
        const UnixMs deadline = key.header.deadline != kNoDeadline ? key.header.deadline : 0;
        write({"RESTORE", key.name, integer_text(deadline), payload.bytes, "REPLACE", "ABSTTL"});
        return out.status();
    }));
    return out.finish();
}

Status refuse_emptied_base(FileSystem& files, const std::string& manifest_path, const Manifest& manifest) {
    const std::optional<LogFile>& base = manifest.base();
    if (!base || !manifest.sealed()) return {};
    const std::string directory = folder_of(manifest_path);
    if (!has_emptied_base(files, directory, manifest)) return {};
    return Error{fmt::format(
        "The AOF base file {} is empty, so the data from before the last rewrite is missing. Restore the file. On a "
        "replica, you can move the AOF directory away instead. To load only the later writes, delete the line "
        "#KEEL-MANIFEST from {}",
        join_path(directory, base->name), manifest_path)};
}

bool may_have_emptied_base(FileSystem& files, const std::string& directory, const Manifest& manifest) {
    const std::optional<LogFile>& base = manifest.base();
    if (!base || files.underlying().size(join_path(directory, base->name)).value_or(1) != 0) return false;
    if (manifest.is_base_marked()) return true;
    // The manifest's checksum is no evidence: keel also adds it when it updates the manifest of another server.
    const std::vector<LogFile>& later = manifest.incremental();
    return later.empty() || !is_begun_by_other_server(files, join_path(directory, later.front().name));
}

bool has_emptied_base(FileSystem& files, const std::string& directory, const Manifest& manifest) {
    const std::optional<LogFile>& base = manifest.base();
    if (!base || !may_have_emptied_base(files, directory, manifest)) return false;
    // Without the RDB preamble, Redis writes an empty base for an empty dataset.
    return base->name.ends_with(".base.rdb") || manifest.is_base_marked() ||
           follows_own_rewrite(files, directory, manifest);
}

bool is_empty_rdb_base(FileSystem& files, const std::string& path) {
    return path.ends_with(".base.rdb") && files.underlying().size(path).value_or(1) == 0;
}

}  // namespace keel::aof
