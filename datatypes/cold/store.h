// SPDX-License-Identifier: BSD-3-Clause
//
// The tier, as the layers below the server see it. server/tier implements it, and Keyspace::cold_store points to it.
//
// Handlers do not need it for the keys that their command declares: those are loaded before they run. Other code that
// reads values uses value_of().
#pragma once

#include <absl/functional/function_ref.h>

#include <memory>
#include <span>
#include <utility>

#include "datatypes/cold/cold_value.h"
#include "datatypes/core/serde.h"
#include "datatypes/keyspace/key_load.h"
#include "datatypes/keyspace/keyspace.h"

namespace keel::cold {

// A value in its ordinary form, which is freed at the end if it is a copy.
class LoadedValue {
  public:
    [[nodiscard]] static LoadedValue view_of(const ValueRef& value) { return {value, nullptr, false}; }
    // `text` holds the bytes of a string without a payload.
    [[nodiscard]] static LoadedValue owning(const ValueRef& value, BlockPtr text = nullptr) {
        return {value, std::move(text), true};
    }
    // Owns a large value, and frees it without blocking.
    struct Holder {
        virtual ~Holder() = default;
        ValueRef value;  // without its payload after release()
    };
    explicit LoadedValue(std::unique_ptr<Holder> holder)
        : value_(holder->value), holder_(std::move(holder)), is_owner_(false) {}
    LoadedValue(LoadedValue&& other) noexcept
        : value_(other.value_),
          text_(std::move(other.text_)),
          holder_(std::move(other.holder_)),
          is_owner_(std::exchange(other.is_owner_, false)) {}
    ~LoadedValue() {
        if (is_owner_) LazyFree::free_now(value_);
    }

    [[nodiscard]] const ValueRef& get() const { return value_; }
    // The payload is the caller's. Text stays valid while this object lives.
    [[nodiscard]] const ValueRef& release() {
        is_owner_ = false;
        if (holder_) holder_->value.payload = nullptr;
        return value_;
    }

  private:
    LoadedValue(const ValueRef& value, BlockPtr text, bool is_owner)
        : value_(value), text_(std::move(text)), is_owner_(is_owner) {}

    ValueRef value_;
    BlockPtr text_;
    std::unique_ptr<Holder> holder_;
    bool is_owner_;
};

// Reads many values for a snapshot. It blocks, and works on any thread and in a forked child.
class BulkReader {
  public:
    struct Saved {
        RdbTag tag;  // valid in every dialect
        absl::FunctionRef<void(Saver&)> save;
    };
    using Visitor = absl::FunctionRef<Status(std::size_t index, const Result<Saved>& saved)>;

    virtual ~BulkReader() = default;
    // Visits each value once, in the order that is fastest to read. Stops at the first error that `visit` returns.
    virtual Status read(std::span<const View> values, Visitor visit) const = 0;
};

// A key on disk is among the oldest, but frees only its entry. So a little missing memory can cost much data.
enum class DiskEviction : std::uint8_t {
    by_policy,
    in_proportion,  // no more bytes than from memory, while there are keys in memory to evict
    never,          // client buffers have taken the memory, and will return it
};

class Store {
  public:
    // Requires View::needs_prefetch(). While the result is held, load() of that value does not block once it is done. Of
    // a large collection, that holds for one load().
    [[nodiscard]] virtual std::shared_ptr<const KeyLoad> prefetch(View value, Bytes key) = 0;
    // Blocks until a result of prefetch() for a small value is done. Other reads proceed meanwhile.
    virtual void wait_for(const KeyLoad& load) = 0;
    // Of all results for small values that are held.
    [[nodiscard]] virtual std::uint64_t prefetched_bytes() const = 0;
    // A copy of the value. The error is a reply; `key` is for the log.
    virtual Result<LoadedValue> load(View value, Bytes key) = 0;
    // Of all values that were loaded for commands so far.
    [[nodiscard]] virtual std::uint64_t loaded_bytes() const = 0;
    [[nodiscard]] virtual std::shared_ptr<const BulkReader> bulk_reader() const = 0;

    // Whether memory above maxmemory is being freed by cooling, so that no key should be evicted for it.
    [[nodiscard]] virtual bool is_making_room() const = 0;
    // The same, and memory is above maxmemory now.
    [[nodiscard]] virtual bool must_writers_wait() const = 0;
    [[nodiscard]] virtual DiskEviction disk_eviction() const = 0;
    // Blocks until memory is so far below maxmemory, or cooling cannot help. For loading. Invalidates all Entry pointers.
    virtual void make_room_now(std::uint64_t free_bytes) = 0;
    // About how much memory cooling can still free.
    [[nodiscard]] virtual std::uint64_t coolable_bytes() const = 0;
    // About how much more data fits without eviction, beyond the free memory.
    [[nodiscard]] virtual std::uint64_t spare_bytes() const = 0;

  protected:
    ~Store() = default;
};

inline Error read_error(const Error& cause) {
    return Error{std::string{"IOERR can't read the value from the tier: "}.append(cause.text())};
}

// The value of any entry. May block for a disk read.
inline Result<LoadedValue> value_of(const Keyspace& keyspace, const Entry& entry) {
    if (!entry.is_cold()) return LoadedValue::view_of(entry.value());
    return keyspace.cold_store->load(View{entry.payload()}, entry.key());
}

[[nodiscard]] inline bool is_on_disk(const Entry* entry) {
    return entry != nullptr && entry->is_cold() && View{entry->payload()}.is_on_disk();
}

}  // namespace keel::cold
