// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/dump_commands.h"

#include "conf/settings/snapshot.h"
#include "datatypes/array/compatibility.h"
#include "datatypes/array/type.h"
#include "datatypes/command/peer_rules.h"
#include "datatypes/command/slicer.h"
#include "datatypes/command/value_replication.h"
#include "datatypes/extension/module_format.h"
#include "datatypes/json/type.h"
#include "datatypes/keyspace/lazy_free.h"
#include "datatypes/keyspace/load_room.h"
#include "datatypes/timeseries/type.h"
#include "persistence/rdb/dump.h"
#include "persistence/rdb/long_restore.h"
#include "persistence/rdb/reader.h"
#include "persistence/rdb/snapshot_stream.h"
#include "persistence/rdb/writer.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"

namespace keel {

namespace {

constexpr ErrorText kBadTtl{"ERR Invalid TTL value, must be >= 0"};
constexpr ErrorText kBadIdle{"ERR Invalid IDLETIME value, must be >= 0"};
constexpr ErrorText kBadFrequency{"ERR Invalid FREQ value, must be >= 0 and <= 255"};
constexpr ErrorText kBadFormat{"ERR Bad data format"};
constexpr std::int64_t kNotSaid = -1;

struct RestoreOptions {
    bool replace = false;
    bool absolute = false;  // the TTL is a moment
    std::int64_t idle_s = kNotSaid;
    std::int64_t frequency = kNotSaid;
};

Result<RestoreOptions> read_options(Args& args) {
    RestoreOptions options;
    while (args.more()) {
        if (args.accept("REPLACE")) {
            options.replace = true;
        } else if (args.accept("ABSTTL")) {
            options.absolute = true;
        } else if (options.frequency == kNotSaid && args.accept_with_value("IDLETIME")) {
            options.idle_s = args.next<std::int64_t>();
            KEEL_TRY(args.checked());
            if (options.idle_s < 0) return kBadIdle;
        } else if (options.idle_s == kNotSaid && args.accept_with_value("FREQ")) {
            options.frequency = args.next<std::int64_t>();
            KEEL_TRY(args.checked());
            if (options.frequency < 0 || options.frequency > 255) return kBadFrequency;
        } else {
            return errors::kSyntax;
        }
    }
    return options;
}

// The moment that a TTL stands for; kNoDeadline for none.
Result<UnixMs> deadline_of(std::int64_t ttl, const RestoreOptions& options, UnixMs now) {
    if (ttl < 0) return kBadTtl;
    if (ttl == 0) return kNoDeadline;
    if (options.absolute) return ttl;
    const auto moment = add_checked(ttl, now);
    if (!moment) return kBadTtl;
    return *moment;
}

void set_age(Context& cx, Entry& entry, const RestoreOptions& options) {
    const Ages& ages = cx.keyspace.ages_of(cx.db().index(), entry.key());
    if (ages.lfu() && options.frequency != kNotSaid)
        entry.set_age(ages.from_frequency(static_cast<std::uint8_t>(options.frequency)));
    else if (!ages.lfu() && options.idle_s != kNotSaid)
        entry.set_age(ages.from_idle(static_cast<std::uint64_t>(options.idle_s)));
    else
        entry.set_age(ages.fresh());
}

// What came is due already: nothing is kept, and what was there goes.
void drop_restored(Context& cx, const Key& key, Entry* existing, const ValueRef& value) {
    if (value.payload != nullptr) LazyFree::free_now(value);
    if (existing == nullptr) return;
    cx.db().erase(key, existing, cx.keyspace.lazy_overwrite);
    cx.changed(key.text, events::kDel);
    cx.effects.replicate_as(cx.db().index(), {"DEL", key.text});
}

// A TTL that counts from now is told as the moment that it means.
void replicate_moment(Context& cx, UnixMs deadline, std::span<const Bytes> words) {
    if (!cx.effects.heard()) return;
    const std::string moment = integer_text(deadline);
    std::vector<Bytes> told(words.begin(), words.end());
    told[2] = moment;
    told.emplace_back("ABSTTL");
    cx.effects.replicate_words(cx.db().index(), told, cx.block_of(words[3]));
}

struct Restored {
    ValueRef value;
    bool is_portable = true;  // every replica loads the payload, and to this value
};

// Valkey and Redis before 8.8 cannot load a JSON document in CBOR, and earlier keel releases read other digits from its
// FP32 arrays. Only those releases have propagated such a payload.
Result<Restored> load_payload(const Context& cx, Bytes payload, rdb::LongRestore* loaded, std::string& scratch) {
    KEEL_TRY(const ValueRef value, loaded != nullptr ? loaded->take() : rdb::restore_value(payload, cx.settings, scratch));
    if (value.type != Type::json) return Restored{value};
    rdb::Reader in{payload.substr(sizeof(RdbTag))};
    ModuleLoader document{in, in.length().value_or(0)};
    if (!json::is_cbor(document)) return Restored{value};
    if (!replays_keel(cx)) return Restored{value, false};
    LazyFree::free_now(value);
    KEEL_TRY(const ValueRef exact, json::load_with_exact_floats(document));
    return Restored{exact, false};
}

// Collects a payload in a block that the reply can share. It fails if the block cannot grow within `memory-limit`.
class BlockSink final : public rdb::ByteSink {
  public:
    BlockSink(std::size_t capacity, bool is_limited) : block_(Block::make(capacity)), is_limited_(is_limited) {}

    Status write(Bytes bytes) override {
        const std::size_t size = block_->size + bytes.size();
        if (size > block_->capacity) {
            const std::size_t max_capacity = is_limited_ ? PoolRoom::free_bytes() : SIZE_MAX;
            if (size > max_capacity) return kNoMemoryForRead;
            resize(std::min(size + size / 2, max_capacity));
        }
        std::memcpy(block_->data() + block_->size, bytes.data(), bytes.size());
        block_->size = size;
        return {};
    }

    Block& finish() {
        resize(block_->size);
        return *block_;
    }

  private:
    void resize(std::size_t capacity) { block_.reset(Block::resized(block_.release(), capacity)); }

    BlockPtr block_;
    const bool is_limited_;
};

class SlicedSink final : public rdb::ByteSink {
  public:
    explicit SlicedSink(SlicedOutput& out) : out_(out) {}

    Status write(Bytes bytes) override {
        out_.append_to_bulk(bytes);
        return {};
    }

  private:
    SlicedOutput& out_;
};

Steps dump_in_steps(ValueRef value, RdbTag tag, std::uint16_t version, rdb::Writer::Options options,
                    SlicedOutput& out) {
    SlicedSink sink{out};
    rdb::Writer writer{options, sink};
    writer.byte(static_cast<std::uint8_t>(tag));
    KEEL_AWAIT(type_ops(value.type).save(value, tag, writer));
    rdb::write_footer(writer, version);
    writer.flush();
}

// The payload of a large value is written in slices, or into a block that is sent without another copy.
Status reply_payload(Context& cx, const Entry& entry) {
    constexpr std::size_t kLargeValueBytes = kLongReplyBytes;
    const ValueRef value = entry.value();
    const TypeOps& ops = type_ops(value.type);
    if (value.payload == nullptr || ops.memory(value) < kLargeValueBytes) {
        KEEL_TRY(const std::string payload, rdb::dump_value(value, cx.settings));
        cx.reply().bulk(payload);
        return {};
    }
    const RdbDialect dialect = rdb::dialect_for(cx.settings.snapshot.compatible_with, value);
    KEEL_TRY(const RdbTag tag, ops.tag(value, dialect));
    const bool is_limited = !cx.caller->is_obeyed && !cx.args.logged();
    rdb::Writer::Options options{.squeeze = cx.settings.snapshot.compression, .checksum = true};
    if (is_limited) options.max_squeezed_bytes = PoolRoom::free_bytes() / 2;  // the other half is for the reply
    if (value.type != Type::string && may_slice(cx)) {
        return cx.slicer->reply(cx, ReplyKind::bulk, &entry, [&](SlicedOutput& out) {
            return dump_in_steps(value, tag, dialect.version, options, out);
        });
    }
    BlockSink sink{kLargeValueBytes, is_limited};
    rdb::Writer out{options, sink};
    rdb::write_payload(out, tag, dialect.version, [&](Saver& to) { ops.save(value, tag, to).finish(); });
    out.flush();
    KEEL_TRY(out.status());
    cx.reply().bulk(sink.finish());
    return {};
}

// RESTORE key ttl payload ...
Release release_for_restore(std::span<const Bytes> arguments) {
    const Bytes payload = arguments[3];
    if (payload.starts_with(static_cast<char>(RdbTag::array))) return Release::v0_2;
    if (!payload.starts_with(static_cast<char>(RdbTag::module))) return Release::v0_1;
    rdb::Reader reader{payload.substr(1)};
    const ModuleLoader value{reader, reader.length().value_or(0)};
    const bool has_zone_rules = value.name() == timeseries::kOwnTypeName && value.version() > 1;
    const bool is_new_type = value.name() == "vectorset" || value.name() == "trietype0";
    return has_zone_rules || is_new_type ? Release::v0_2 : Release::v0_1;
}

// The result does not depend on the key.
std::unique_ptr<Precomputation> plan_restore(Context& cx, PrecomputationInputs& inputs) {
    const Key key = cx.next_key();
    cx.args.skip(1);
    const Bytes payload = cx.args.next<Bytes>();
    const Result<RestoreOptions> options = read_options(cx.args);
    if (!options || (!options->replace && PrecomputationInputs{cx}.read(key) != nullptr)) return nullptr;
    return rdb::LongRestore::plan(cx, inputs, payload);
}

bool has_long_payload(std::span<const Bytes> arguments) { return arguments[3].size() >= rdb::LongRestore::kMinBytes; }

}  // namespace

// DUMP key
Status DumpCommands::dump(Context& cx) {
    const Entry* entry = cx.read(cx.next_key());
    if (entry == nullptr) {
        cx.reply().null();
        return {};
    }
    Status replied = reply_payload(cx, *entry);
    if (replied || replied.error().text() == kNoMemoryForRead.text) return replied;
    return Error{std::string{"ERR "}.append(replied.error().text())};
}

// RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]
Status DumpCommands::restore(Context& cx) {
    const std::span<const Bytes> words = cx.args.words();
    const Key key = cx.next_key();
    const Bytes ttl_word = cx.args.next<Bytes>();
    const Bytes payload = cx.args.next<Bytes>();
    KEEL_TRY(const RestoreOptions options, read_options(cx.args));

    auto loaded = take_precomputed<rdb::LongRestore>(cx);
    if (loaded && !loaded->has_valid_checksum()) loaded.reset();
    Entry* existing = cx.write(key);
    if (existing != nullptr && !options.replace) return errors::kBusyKey;
    const auto ttl = parse_integer(ttl_word);
    if (!ttl) return errors::kNotInteger;
    KEEL_TRY(const UnixMs deadline, deadline_of(*ttl, options, cx.now()));
    // Redis propagates the keys of an atomic slot migration with a checksum of zero.
    const bool no_checksum = cx.args.logged() && payload.ends_with(std::string(sizeof(std::uint64_t), '\0'));
    KEEL_TRY(rdb::check_footer(payload, cx.settings, !skip_checksums_ && !no_checksum && !loaded));
    if (payload.starts_with(static_cast<char>(RdbTag::array))) {
        KEEL_TRY(array::check_creation(cx));
    }
    std::string scratch;
    const Result<Restored> restored = load_payload(cx, payload, loaded.get(), scratch);
    if (!restored) {
        log_verbose("RESTORE of {} refused: {}", user_data(quoted(key.text)), restored.error().text());
        return restored.error().text().starts_with(kNoRoomToLoad.text) ? restored.error() : Error{kBadFormat};
    }
    const ValueRef& value = restored->value;

    const bool past = deadline != kNoDeadline && deadline <= cx.now();
    if (past && cx.keyspace.due_keys == DueKeys::remove) {
        drop_restored(cx, key, existing, value);
    } else {
        const Type old_type = existing != nullptr ? existing->logical_type() : value.type;
        Entry* entry = cx.db().put(key, existing, value, deadline);
        set_age(cx, *entry, options);
        cx.keyspace.changes.report_restore(cx.db(), *entry);
        if (existing == nullptr) cx.appeared(key.text);
        cx.changed(key.text, events::kRestore);
        if (value.type == Type::array) ++array::g_changes;
        if (existing != nullptr) cx.overwrote(cx.db(), key.text, old_type, value.type);
        const bool is_replaced = !restored->is_portable && replicate_value(cx, cx.db(), *entry);
        if (!is_replaced && deadline != kNoDeadline && !options.absolute) replicate_moment(cx, deadline, words);
    }
    cx.reply().ok();
    return {};
}

std::span<const CommandSpec> DumpCommands::rows() {
    static constexpr CommandSpec kRows[] = {
        {.name = "dump",
         .run = method<&DumpCommands::dump>,
         .arity = exactly(2),
         .flags = Flag::readonly,
         .categories = Category::keyspace,
         .keys = one_key(Use::read),
         .group = Group::generic,
         .since = "2.6.0",
         .complexity = "O(N) where N is the size of the value",
         .summary = "Serializes the value of a key for RESTORE.",
         .syntax = "key",
         .tips = kVarying},
        {.name = "restore",
         .run = method<&DumpCommands::restore>,
         .arity = at_least(4),
         .flags = Flag::write | Flag::denyoom,
         .categories = Category::keyspace | Category::dangerous,
         .keys = one_key(Use::ow | Use::update),
         .precompute = plan_restore,
         .may_be_long = has_long_payload,
         .find_release = release_for_restore,
         .group = Group::generic,
         .since = "2.6.0",
         .complexity = "O(N) where N is the size of the value; O(N*log(N)) for sorted sets that come in no order",
         .summary = "Creates a key from a DUMP payload.",
         .syntax = "key ttl:integer serialized-value:string [REPLACE] [ABSTTL] [IDLETIME seconds:integer] "
                   "[FREQ frequency:integer]"},
        {.name = "restore-asking",
         .run = method<&DumpCommands::restore>,
         .arity = at_least(4),
         .flags = Flag::write | Flag::denyoom | Flag::asking,
         .categories = Category::keyspace | Category::dangerous,
         .keys = one_key(Use::ow | Use::update),
         .precompute = plan_restore,
         .may_be_long = has_long_payload,
         .find_release = release_for_restore,
         .group = Group::server,
         .since = "3.0.0",
         .complexity = "O(N) where N is the size of the value; O(N*log(N)) for sorted sets that come in no order",
         .summary = "Restores a key into a slot that this node is importing. Used by MIGRATE.",
         .syntax = "key ttl:integer serialized-value:string [REPLACE] [ABSTTL] [IDLETIME seconds:integer] "
                   "[FREQ frequency:integer]",
         .internal = true},
    };
    return kRows;
}

}  // namespace keel
