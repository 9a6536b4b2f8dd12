// SPDX-License-Identifier: BSD-3-Clause
//
// Data that is not a key: function libraries, search definitions, the state of a site, the slot migration ledger.
// Snapshots, AOF bases, full resynchronizations, VERIFY and DEBUG DIGEST loop over the registered parts.
//
//     class Motto final : public DatasetPart {
//       public:
//         explicit Motto(Keyspace& keyspace) : DatasetPart({{.name = "keel-motto"}}) { keyspace.parts.add(*this); }
//         SavedValues save(Bytes /*field*/) const override {
//             return text_.empty() ? SavedValues{} : SavedValues{{text_}};
//         }
//         Status load(Bytes /*field*/, Bytes value) override {
//             text_ = value;
//             return {};
//         }
//         void clear() override { text_.clear(); }
//         ...
//
// Invariants:
//   1. An empty part saves nothing, so the files of a server that does not use the feature are unchanged.
//   2. Equal state gives equal values in the same order, unless the part overrides digest().
//   3. A field belongs to one part. Its name and the format of its values are a file format.
//   4. A part is registered before any data is loaded, and is destroyed before its keyspace.
//
// Not here: changes between snapshots. They are write commands or such PINGs, which reach the AOF and replicas
// through Effects.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "conf/settings_view.h"
#include "datatypes/core/steps.h"
#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

namespace keel {

class Database;
class DatasetParts;
class Loader;
class Saver;

// How an RDB file holds a field, in the order of the file. Fields of one kind are in the order of registration.
enum class FieldKind : std::uint8_t {
    header,              // an AUX field that even a snapshot without keys has
    aux,                 // an AUX field, which other servers skip
    uncompressed,        // the same without LZF
    module_before_keys,  // the record of a Redis module, whose type has the field's name
    function,            // the code of a library
    stepped,             // an uncompressed AUX field that save_in_steps() produces
    module_after_keys,
};

[[nodiscard]] constexpr bool is_module(FieldKind kind) {
    return kind == FieldKind::module_before_keys || kind == FieldKind::module_after_keys;
}

struct PartField {
    using CommandSink = absl::FunctionRef<void(std::span<const Bytes> arguments)>;

    Bytes name;  // a literal without spaces
    FieldKind kind = FieldKind::aux;
    // The command that restores a value, for an AOF base without the RDB preamble. It may run on any thread.
    // Null: PING "name value", which other servers ignore. The name must then begin with "keel-".
    void (*to_command)(Bytes value, CommandSink write) = nullptr;
};

// The values of one field at one moment. They are read later, on any thread or in a forked child.
class SavedValues {
  public:
    using Sink = absl::FunctionRef<Status(Bytes value)>;
    // For values that are too large to copy. It must not refer to state that can change.
    using Producer = std::function<Status(Sink)>;

    SavedValues() = default;
    explicit SavedValues(std::vector<std::string> values) : values_(std::move(values)) {}
    [[nodiscard]] static SavedValues from(Producer producer);

    [[nodiscard]] bool empty() const { return values_.empty() && !producer_; }
    Status each(Sink sink) const;

  private:
    std::vector<std::string> values_;
    Producer producer_;
};

enum class LoadMode : std::uint8_t {
    fresh,
    merge,  // DEBUG RELOAD MERGE: values of the file replace existing ones
    trial,  // a forked child tests a received snapshot: check() is called instead of load()
};

// The data of a module in a snapshot. `in` is at its first item.
struct ModuleRecord {
    Loader& in;
    std::uint64_t id;
    bool is_from_keel;  // so it only repeats the part's other fields
    LoadMode mode;
};

class DatasetPart {
  public:
    using DigestVisitor = absl::FunctionRef<void(const PartField& field, Bytes name, Bytes content)>;

    DatasetPart(const DatasetPart&) = delete;
    DatasetPart& operator=(const DatasetPart&) = delete;

    [[nodiscard]] std::span<const PartField> fields() const { return fields_; }

    // ---- Required

    // Not called for modules and stepped fields. It blocks the event loop, except in a forked child.
    [[nodiscard]] virtual SavedValues save(Bytes field) const = 0;
    // Takes the values in their order, before the keys. They come from a file or a peer: an error ends the load.
    virtual Status load(Bytes field, Bytes value) = 0;
    // The dataset is about to be replaced. The databases have been flushed.
    virtual void clear() = 0;

    // ---- Flushes. By default, a part survives them, as function libraries do.

    // Whether FLUSHALL calls clear().
    [[nodiscard]] virtual bool describes_keys() const { return false; }
    // All keys of the database are about to be removed, for any reason.
    virtual void on_flush(const Database& /*db*/) {}

    // ---- These are derived from save() by default.

    [[nodiscard]] virtual bool is_empty() const;
    // The named items that VERIFY and DEBUG DIGEST compare; by default, one for each field. Nodes of different
    // releases compare them, so state that an older release holds but does not report must be left out.
    virtual void digest(DigestVisitor visit) const;

    // ---- For special formats

    // Around a snapshot. end_load() follows only a successful load, and no trial.
    virtual void begin_load(LoadMode /*mode*/) {}
    virtual void end_load() {}
    // In a trial. After an error here, a replica keeps its old data; after one of load() alone, it has none until the next
    // synchronization. Override it if a value can be checked without building the state.
    virtual Status check(Bytes /*field*/, Bytes /*value*/) { return {}; }
    // Sees the PINGs and other control commands of an AOF or a replication stream. Loads PING "field value".
    virtual Status replay(std::span<const Bytes> arguments);
    // For data that can be rebuilt, as the part may change between the steps. Each step emits at most one value.
    virtual Steps save_in_steps(Bytes field, const std::function<void(Bytes value)>& emit) const;
    // Writes the record behind its opcode, or nothing.
    virtual void save_module(Bytes /*field*/, const SettingsView& /*settings*/, Saver& /*out*/) const {}
    // Reads the record up to its end mark.
    virtual Status load_module(const ModuleRecord& /*record*/) { return {}; }

  protected:
    explicit DatasetPart(std::vector<PartField> fields) : fields_(std::move(fields)) {}
    // Ends the registration.
    ~DatasetPart();

  private:
    friend class DatasetParts;

    const std::vector<PartField> fields_;
    DatasetParts* registry_ = nullptr;
};

// Keyspace::parts
class DatasetParts {
  public:
    DatasetParts() = default;
    ~DatasetParts();
    DatasetParts(const DatasetParts&) = delete;
    DatasetParts& operator=(const DatasetParts&) = delete;

    void add(DatasetPart& part);

    [[nodiscard]] std::span<DatasetPart* const> all() const { return parts_; }
    // The part that has such a field, or null.
    [[nodiscard]] DatasetPart* find(absl::FunctionRef<bool(const PartField&)> matches) const;
    [[nodiscard]] bool are_empty() const;
    // Whether a digest has an item. Bookkeeping, such as the state of a site or a tombstone, has none.
    [[nodiscard]] bool have_user_data() const;
    // Whether FLUSHALL would clear more than keys.
    [[nodiscard]] bool describe_keys() const;
    // Of all stepped fields. The moment is now. Has ended already if there is nothing to save.
    Steps save_in_steps(const std::function<void(Bytes field, Bytes value)>& emit) const;

  private:
    friend class DatasetPart;

    std::vector<DatasetPart*> parts_;
};

}  // namespace keel
