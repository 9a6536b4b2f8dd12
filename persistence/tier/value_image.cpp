// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/value_image.h"

#include "conf/settings/encodings.h"
#include "datatypes/encodings/hash.h"
#include "datatypes/encodings/table.h"
#include "datatypes/string/string_value.h"
#include "persistence/forkless/tape.h"
#include "persistence/rdb/reader.h"
#include "persistence/rdb/value_loader.h"
#include "persistence/rdb/writer.h"

namespace keel::tier {

namespace {

constexpr std::size_t kImageHeaderBytes = 2;
constexpr std::size_t kOrderBytes = sizeof(std::uint64_t);

table::TableCore* member_table_of(const ValueRef& value) {
    const auto find = type_ops(value.type).member_table;
    return find == nullptr ? nullptr : const_cast<table::TableCore*>(find(value.form, value.payload));
}

cold::LoadedValue load_string(StringForm form, Bytes text) {
    if (form >= StringForm::int8) return cold::LoadedValue::owning(string::value_of(text));
    BlockPtr block{Block::copy_of(text, text.size())};
    if (form == StringForm::heap) return cold::LoadedValue::owning(string::value_of(std::move(block)));
    const ValueRef value{.form = static_cast<std::uint8_t>(form), .text = block->bytes()};
    return cold::LoadedValue::owning(value, std::move(block));
}

}  // namespace

bool has_image(const ValueRef& value) {
    if (value.type == Type::cold || value.type == Type::stream || is_indexed(value.type)) return false;
    return !members_may_expire(value.type) || type_ops(value.type).next_deadline(value) == kNoDeadline;
}

void append_image(const ValueRef& value, std::string& out) {
    constexpr std::size_t kChunkBytes = 4096;
    const TypeOps& ops = type_ops(value.type);
    const RdbTag tag = *ops.tag(value, kRedis70);
    out += static_cast<char>(tag);
    if (value.type == Type::string) {
        out += static_cast<char>(value.form);
        if (value.is_integer())
            out += integer_text(value.integer);
        else
            out += value.text;
        return;
    }
    const table::TableCore* const members = member_table_of(value);
    out += static_cast<char>(members != nullptr);
    if (members != nullptr) {
        out.resize(out.size() + kOrderBytes);
        store(&out[out.size() - kOrderBytes], members->order());
    }
    forkless::TapeWriter tape{kChunkBytes, [&out](const forkless::TapeChunk& chunk) {
                                  KEEL_CHECK(chunk.blocks.empty());  // only strings share their memory
                                  out.append(chunk.data.get(), chunk.size);
                              }};
    ops.save(value, tag, tape).finish();
    tape.flush();
}

void save_image(Bytes image, Saver& out) {
    const Bytes body = image.substr(kImageHeaderBytes);
    if (tag_of_image(image) == RdbTag::string) return out.string(body);
    for (forkless::TapeReader tape{body.substr(image[1] != 0 ? kOrderBytes : 0)}; !tape.at_end();)
        tape.replay(tape.next_op(), out);
}

Result<cold::LoadedValue> load_image(Bytes image, const Encodings& settings) {
    if (tag_of_image(image) == RdbTag::string)
        return load_string(static_cast<StringForm>(image[1]), image.substr(kImageHeaderBytes));
    Encodings limits = settings;
    if (image[1] != 0) {
        limits.hash_max_listpack_entries = limits.set_max_listpack_entries = limits.zset_max_listpack_entries = 0;
        limits.set_max_intset_entries = 0;
    }
    rdb::Writer rdb_form{{.squeeze = false, .checksum = false}, image.size() + 64};
    save_image(image, rdb_form);
    rdb::Reader in{rdb_form.bytes()};
    KEEL_TRY(const ValueRef value, rdb::load_value(tag_of_image(image), in, limits));
    if (table::TableCore* const members = member_table_of(value)) {
        // A packed value gets a table if the limits were lowered. That too must be the same each time.
        const auto order = image[1] != 0 ? load<std::uint64_t>(&image[kImageHeaderBytes]) : hash_bytes(image);
        type_ops(value.type).reorder_members(*members, order);
    }
    return cold::LoadedValue::owning(value);
}

}  // namespace keel::tier
