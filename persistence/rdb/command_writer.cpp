// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/rdb/command_writer.h"

#include <fmt/format.h>

#include <array>
#include <bit>
#include <utility>

#include "datatypes/encodings/listpack.h"
#include "datatypes/encodings/lzf.h"
#include "datatypes/extension/module_format.h"
#include "persistence/rdb/dump.h"
#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"

namespace keel::rdb {

namespace {

// Collects the arguments of a variadic command, and whole commands into chunks.
class CommandBatch {
  public:
    CommandBatch(CommandSink& sink, std::uint64_t max_argument_bytes)
        : sink_(sink), max_argument_bytes_(max_argument_bytes) {}

    // `key` may be null. Both must stay valid until the next begin() or flush().
    void begin(Bytes command, const Bytes* key) {
        end_command();
        command_ = command;
        key_ = key;
    }
    [[nodiscard]] bool continues(Bytes command) const { return command_ == command; }
    // False: it does not fit, and the batch has failed.
    [[nodiscard]] bool expect_argument(std::size_t bytes) {
        if (bytes <= kChunkBytes) return true;
        if (bytes > max_argument_bytes_ && status_) status_ = argument_too_large(max_argument_bytes_);
        if (status_) sink_.expect_argument(bytes);
        return status_.has_value();
    }
    void add(Bytes argument) {
        append_bulk(arguments_, argument);
        ++count_;
    }
    // The command could end here.
    void end_element() {
        constexpr std::size_t kMaxArguments = 256;
        constexpr std::size_t kMaxBytes = 8192;
        if (count_ >= kMaxArguments || arguments_.size() >= kMaxBytes) end_command();
    }
    void write(std::initializer_list<Bytes> words) {
        end_command();
        append_request(chunk_, words);
        emit_from(kChunkBytes);
    }
    void end_command() {
        if (count_ == 0) return;
        fmt::format_to(std::back_inserter(chunk_), "*{}\r\n", std::exchange(count_, 0) + (key_ != nullptr ? 2 : 1));
        append_bulk(chunk_, command_);
        if (key_ != nullptr) append_bulk(chunk_, *key_);
        chunk_ += arguments_;
        arguments_.clear();
        emit_from(kChunkBytes);
    }
    void flush() {
        end_command();
        emit_from(1);
    }
    [[nodiscard]] const Status& status() const { return status_; }

  private:
    static constexpr std::size_t kChunkBytes = std::size_t{64} * 1024;

    static void append_bulk(std::string& out, Bytes text) {
        std::array<char, kIntegerChars + 3> head{'$'};
        const std::size_t end = 1 + write_unsigned(&head[1], text.size());
        head.at(end) = '\r';
        head.at(end + 1) = '\n';
        out.append(head.data(), end + 2).append(text).append("\r\n");
    }
    void emit_from(std::size_t bytes) {
        if (chunk_.size() < bytes) return;
        if (status_) status_ = sink_.write(std::move(chunk_));
        chunk_ = {};
        chunk_.reserve(kChunkBytes + kChunkBytes / 4);
    }

    CommandSink& sink_;
    const std::uint64_t max_argument_bytes_;
    Status status_;
    Bytes command_;
    const Bytes* key_ = nullptr;
    std::string arguments_;
    std::size_t count_ = 0;
    std::string chunk_;
};

// Translates the RDB encoding of one value, as its type saves it, into arguments.
class ElementSaver final : public Saver {
  public:
    ElementSaver(CommandBatch& out, RdbTag tag, Bytes key, UnixMs deadline)
        : out_(out), tag_(tag), key_(key), deadline_(deadline) {}

    // Empty: the value is sent with RESTORE.
    static Bytes command_for(RdbTag tag) {
        switch (tag) {
            case RdbTag::string: return "MSET";
            case RdbTag::list_quicklist2: return "RPUSH";
            case RdbTag::set: return "SADD";
            case RdbTag::zset: return "ZADD";
            case RdbTag::array: return "ARMSET";
            case RdbTag::hash:
            case RdbTag::hash_timed:
            case RdbTag::hash_timed_valkey: return "HSET";
            default: return {};
        }
    }

    // The number of elements, and then the container of a list node or the TTL of a field.
    void length(std::uint64_t value) override { last_length_ = value; }
    void string(Bytes text) override {
        if (!out_.expect_argument(text.size())) return;
        switch (tag_) {
            case RdbTag::string: return add_string(text);
            case RdbTag::list_quicklist2: return add_list_node(text);
            case RdbTag::set: return add_element(text);
            case RdbTag::zset: member_ = text; return;
            default: return add_to_hash(text);
        }
    }
    void integer_string(std::int64_t integer) override { string(integer_text(integer)); }
    void squeezed_string(Bytes lzf, std::size_t bytes) override {
        if (!out_.expect_argument(bytes)) return;
        std::string text(bytes, '\0');
        KEEL_CHECK(lzf_unfold(lzf, text.data(), bytes, bytes));
        string(text);
    }
    void raw(Bytes bytes) override {
        KEEL_CHECK(bytes.size() == sizeof(std::uint64_t));
        const auto number = load_le<std::uint64_t>(bytes.data());
        if (tag_ == RdbTag::zset) {
            out_.add(fmt::format("{}", std::bit_cast<double>(number)));
            add_element(member_);
        } else if (tag_ == RdbTag::hash_timed) {
            earliest_ = static_cast<UnixMs>(number);
        } else {
            expire_field(static_cast<UnixMs>(number));
        }
    }

  private:
    void add_element(Bytes text) {
        out_.add(text);
        out_.end_element();
    }
    void add_string(Bytes text) {
        constexpr std::size_t kMaxBatchedBytes = 4096;
        if (deadline_ != kNoDeadline) return out_.write({"SET", key_, text, "PXAT", integer_text(deadline_)});
        if (text.size() > kMaxBatchedBytes) return out_.write({"SET", key_, text});
        out_.add(key_);
        add_element(text);
    }
    void add_list_node(Bytes node) {
        constexpr std::uint64_t kPlainContainer = 1;
        if (last_length_ == kPlainContainer) return add_element(node);
        const ListpackView pack{node.data()};
        std::array<char, 24> scratch{};
        for (ListpackView::Place at = pack.first(); at != nullptr; at = pack.next(at))
            add_element(pack.get(at).as_text(scratch));
    }
    void add_to_hash(Bytes text) {
        has_field_ = !has_field_;
        if (has_field_) {
            if (tag_ != RdbTag::hash) member_ = text;
            return out_.add(text);
        }
        add_element(text);
        if (tag_ == RdbTag::hash_timed && last_length_ != 0)
            expire_field(earliest_ + static_cast<UnixMs>(last_length_) - 1);
    }
    void expire_field(UnixMs deadline) {
        if (deadline != kNoDeadline) out_.write({"HPEXPIREAT", key_, integer_text(deadline), "FIELDS", "1", member_});
    }

    CommandBatch& out_;
    const RdbTag tag_;
    const Bytes key_;
    const UnixMs deadline_;
    std::uint64_t last_length_ = 0;
    UnixMs earliest_ = 0;
    std::string member_;
    bool has_field_ = false;
};

// The same for an array, whose encoding datatypes/array/serde.h describes.
class ArraySaver final : public Saver {
  public:
    explicit ArraySaver(CommandBatch& out) : out_(out) {}

    void length(std::uint64_t value) override {
        constexpr std::uint64_t kCursorField = 2;
        if (lengths_++ == kCursorField && last_length_ != 0) cursor_ = value + 1;
        index_ = std::exchange(last_length_, value);
    }
    void string(Bytes text) override {
        if (!out_.expect_argument(text.size())) return;
        out_.add(std::to_string(index_));
        out_.add(text);
        out_.end_element();
    }
    void integer_string(std::int64_t integer) override { string(integer_text(integer)); }
    void squeezed_string(Bytes /*lzf*/, std::size_t /*bytes*/) override { KEEL_CHECK(false); }  // only lists have them
    void raw(Bytes bytes) override {
        KEEL_CHECK(bytes.size() == sizeof(std::uint64_t));
        integer_string(static_cast<std::int64_t>(load_le<std::uint64_t>(bytes.data())));
    }
    [[nodiscard]] std::uint64_t cursor() const { return cursor_; }

  private:
    CommandBatch& out_;
    std::uint64_t lengths_ = 0;
    std::uint64_t last_length_ = 0;
    std::uint64_t index_ = 0;  // the length before the last one
    std::uint64_t cursor_ = 0;
};

void write_array(Bytes key, SnapshotStream::SaveValue save_value, CommandBatch& out) {
    ArraySaver saver{out};
    save_value(saver);
    if (saver.cursor() != 0) out.write({"ARSEEK", key, std::to_string(saver.cursor())});
}

// Only a stream or a value of an extension type can be large.
std::string payload_of(const SavedKey::Header& header, SnapshotStream::SaveValue save_value, CommandBatch& out) {
    struct GrowingPayload final : ByteSink {
        explicit GrowingPayload(CommandBatch& batch) : out(batch) {}
        Status write(Bytes more) override {
            if (!out.expect_argument(bytes.size() + more.size())) return out.status();
            bytes += more;
            return {};
        }
        CommandBatch& out;
        std::string bytes;
    };
    constexpr Writer::Options kOptions{.squeeze = false, .checksum = true};
    GrowingPayload large{out};
    const bool may_be_large = type_of(header.tag) == Type::stream || header.tag == RdbTag::module;
    Writer writer = may_be_large ? Writer{kOptions, large} : Writer{kOptions};
    write_payload(writer, header.tag, header.version, save_value);
    if (!may_be_large) return std::string{writer.bytes()};
    writer.flush();
    return std::move(large.bytes);
}

// The payload begins with the tag and a 64-bit RDB length, which is a marker and a big-endian number.
std::string module_type_of(Bytes payload) {
    std::uint64_t id = 0;
    for (const char byte : payload.substr(2, sizeof(id))) id = id << 8 | static_cast<unsigned char>(byte);
    return module_name(id);
}

}  // namespace

Error argument_too_large(std::uint64_t max_bytes) {
    return Error{fmt::format("a value exceeds the {} bytes that can be copied within memory-limit", max_bytes)};
}

Status write_commands(SnapshotStream& stream, CommandSink& sink) {
    CommandBatch out{sink, stream.plan().max_argument_bytes};
    int db = -1;
    std::uint16_t slot = 0;
    std::string name;
    KEEL_TRY(stream.each_key([&](const SavedKey& key, SnapshotStream::SaveValue save_value) -> Status {
        const SavedKey::Header header = key.header;
        if (header.db != db) out.write({"SELECT", integer_text(db = header.db)});
        name = key.name;  // the key's view ends when the value is read
        const Bytes own_name = name;
        const Bytes command = ElementSaver::command_for(header.tag);
        const bool has_ttl = header.deadline != kNoDeadline;
        ElementSaver saver{out, header.tag, own_name, header.deadline};
        if (header.tag == RdbTag::string) {
            const std::uint16_t previous = std::exchange(slot, slot_of(own_name));
            if (previous != slot || !out.continues(command)) out.begin(command, nullptr);
            save_value(saver);
        } else if (command.empty()) {
            const std::string payload = payload_of(header, save_value, out);
            KEEL_TRY(out.status());
            if (header.tag == RdbTag::module) sink.expect_module_type(module_type_of(payload));
            out.write({"RESTORE", own_name, integer_text(has_ttl ? header.deadline : 0), payload, "ABSTTL"});
        } else {
            out.begin(command, &own_name);
            if (header.tag == RdbTag::array) {
                sink.expect_module_type("array");
                write_array(own_name, save_value, out);
            } else {
                save_value(saver);
            }
            out.begin({}, nullptr);
            if (has_ttl) out.write({"PEXPIREAT", own_name, integer_text(header.deadline)});
        }
        return out.status();
    }));
    out.flush();
    return out.status();
}

}  // namespace keel::rdb
