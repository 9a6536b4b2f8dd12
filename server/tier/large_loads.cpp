// SPDX-License-Identifier: BSD-3-Clause
#include "server/tier/large_loads.h"

#include <algorithm>

#include "conf/settings/encodings.h"
#include "datatypes/encodings/small_heap.h"
#include "datatypes/keyspace/unfreed_bytes.h"
#include "datatypes/string/string_value.h"
#include "persistence/tier/value_image.h"
#include "protocol/base/memory_use.h"
#include "server/core/cold_keys.h"
#include "server/tier/disk_reads.h"

namespace keel::tier {

namespace {
bool is_shared_string(const ValueRef& value) {
    return value.type == Type::string && static_cast<const Block*>(value.payload)->shared();
}
}  // namespace

LargeLoads::Built::~Built() { owner.lazy_free_.retire(value); }

LargeLoads::~LargeLoads() {
    thread_.reset();
    if (running_) small_heap().share(false);
}

LargeLoads::Loads::iterator LargeLoads::find(cold::View value) {
    return std::ranges::find_if(loads_, [value](const auto& load) { return value == load->stored; });
}

std::shared_ptr<LargeLoads::Load> LargeLoads::find_or_queue(cold::View value, Bytes key) {
    drop_unused();
    if (const auto found = find(value); found != loads_.end()) return *found;
    const auto load = loads_.emplace_back(std::make_shared<Load>());
    load->stored = cold::Ref{value};
    if (!value.is_on_disk() && shared_.settings.tier.mode == TierMode::disk)
        load->blob_memory = UncountedBytes{value.stored_bytes()};
    load->key = key;
    load->started_us = shared_.clock.steady_us();
    if (is_overdue_) load->status = cold::read_error(kDiskTimeout);
    return load;
}

Result<cold::LoadedValue> LargeLoads::get(cold::View value, Bytes key, bool may_time_out) {
    const std::shared_ptr<Load> load = find_or_queue(value, key);
    if (load->is_refused && !may_time_out) {
        load->is_done = load->is_refused = false;
        load->status = {};
    }
    if (!load->is_done) {
        if (value.is_on_disk()) ++shared_.counters.blocking_reads;
        shared_.wake();  // the event loop must see the other results that are taken here
    }
    while (!load->is_done && (load->status || !may_time_out)) {
        const bool is_freeing = unfreed_bytes != 0;  // such as the values of a script's earlier commands
        const std::uint64_t max_bytes = may_time_out ? loadable_bytes() : UINT64_MAX;
        if (!running_ && load->needed_bytes <= max_bytes)
            submit(load, max_bytes);
        else if (!running_ && !is_freeing)
            refuse(*load);
        if (!load->is_done) shared_.job_signal.wait();
        if (thread_) thread_->run_completions();
        check_timeout();
    }
    if (!load->status) return load->status.error();
    const ValueRef& built = load->built->value;
    if (built.type == Type::string)
        return cold::LoadedValue::owning(string::value_of(BlockPtr{static_cast<Block*>(built.payload)->share()}));
    std::erase(loads_, load);
    return cold::LoadedValue{std::move(load->built)};
}

// An unshared string can be changed in place.
void LargeLoads::note_promoted(cold::View value) {
    const auto found = find(value);
    if (found == loads_.end() || !(*found)->built) return;
    Built& built = *(*found)->built;
    LazyFree::free_now(std::exchange(built.value, {}));
    (*found)->built.reset();
    loads_.erase(found);
}

// A string stays while a reply shares it, because of invariant 2.
void LargeLoads::drop_unused() {
    std::erase_if(loads_, [](const std::shared_ptr<Load>& load) {
        return load.use_count() == 1 && !(load->built && is_shared_string(load->built->value));
    });
}

bool LargeLoads::work() {
    const bool was_lacking = std::exchange(lacking_bytes_, 0) != 0;
    if (loads_.empty()) return false;
    bool has_changed = thread_ && thread_->run_completions() != 0;
    drop_unused();
    has_changed = start_next() || has_changed;
    return check_timeout() || has_changed || (lacking_bytes_ != 0 && !was_lacking);
}

std::uint64_t LargeLoads::held_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& load : loads_) {
        if (load->built && load.use_count() > 1) bytes += load->built->memory.bytes();
    }
    return bytes;
}

// Returns true if a load is done.
bool LargeLoads::start_next() {
    constexpr std::int64_t kMaxBudgetWaitUs = 500'000;
    const auto next = std::ranges::find_if(loads_, [](const auto& load) { return !load->is_done; });
    if (running_ || next == loads_.end()) return false;
    // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): it may be erased from the list
    const std::shared_ptr<Load> load = *next;
    const std::int64_t now_us = shared_.clock.steady_us();
    if (held_bytes() <= max_request_load_bytes(shared_.settings)) {
        over_budget_us_ = 0;
        if (has_room_for(*load)) submit(load, loadable_bytes());
    } else if (over_budget_us_ == 0) {
        over_budget_us_ = now_us;
    } else if (now_us - over_budget_us_ > kMaxBudgetWaitUs) {
        // One request holds them all. It is refused for that; any other asks again.
        load->is_done = true;
        std::erase(loads_, load);
    }
    return load->is_done;
}

// Cooling goes first, and a value takes up to twice its size for that.
std::uint64_t LargeLoads::loadable_bytes() const { return saturating_minus(allocatable_bytes(), 2 * cooling_bytes_()); }

bool LargeLoads::has_room_for(Load& load) {
    constexpr std::int64_t kMaxWaitUs = 10'000'000;
    constexpr std::int64_t kMaxIdleWaitUs = 2'000'000;
    constexpr std::int64_t kMinHoardingUs = 500'000;
    constexpr std::uint64_t kCooledBytesPerUs = 100;
    const std::uint64_t held = held_bytes();
    if (held <= shared_.keyspace.pool.size_bytes / 4) hoarding_since_us_ = 0;
    if (load.needed_bytes <= loadable_bytes()) return true;
    const std::int64_t now_us = shared_.clock.steady_us();
    // A request for many values would otherwise wait for each in turn, and all other loads behind it.
    if (hoarding_since_us_ == 0) hoarding_since_us_ = now_us;
    const bool has_hoarded =
        now_us - hoarding_since_us_ > kMinHoardingUs + static_cast<std::int64_t>(held / kCooledBytesPerUs);
    if (load.waits_since_us == 0) load.waits_since_us = load.progress_us = now_us;
    if (cooling_bytes_() != 0 || unfreed_bytes != 0) load.progress_us = now_us;
    const std::uint64_t lacking = saturating_minus(load.needed_bytes, allocatable_bytes());
    if (has_hoarded || lacking > shared_.settings.memory.max_bytes || now_us - load.progress_us > kMaxIdleWaitUs ||
        now_us - load.waits_since_us > kMaxWaitUs) {
        refuse(load);
    } else {
        lacking_bytes_ = lacking;
        return_freed_pages();
    }
    return false;
}

void LargeLoads::refuse(Load& load) {
    hoarding_since_us_ = 0;
    load.is_done = load.is_refused = true;
    load.status = kNoMemoryForColdValues;
}

void LargeLoads::submit(const std::shared_ptr<Load>& load, std::uint64_t max_bytes) {
    return_freed_pages();
    running_ = load;
    building_ = std::make_unique<Built>(*this);
    small_heap().share(true);
    const auto job = [this, encodings = shared_.settings.encodings, max_bytes] {
        return build(*running_, encodings, max_bytes, *building_);
    };
    if (!thread_ || !thread_->started()) thread_ = std::make_unique<Background>(shared_.wake, "tier_load");
    if (thread_->started())
        thread_->submit(job, [this](const Status& status) { complete(*running_, status); });
    else
        complete(*load, job());
}

// On the thread. Each stage tells the size of the next.
Status LargeLoads::build(const Load& load, const Encodings& encodings, std::uint64_t max_bytes, Built& built) {
    const auto exceeds = [&](std::uint64_t bytes) {
        if (bytes > max_bytes) built.needed_bytes = bytes;
        return bytes > max_bytes;
    };
    UncountedBytes extent_memory;
    Extent extent;
    Bytes envelope;
    if (load.stored.is_on_disk()) {
        const cold::Location location = load.stored.location();
        if (exceeds(2 * location.bytes)) return {};
        extent_memory = UncountedBytes{location.bytes};
        extent = Extent{location};
        const CallTimer::Scope call{timer_};
        const int error = shared_.storage->file.read(extent, &timer_);
        KEEL_TRY(envelope, LogFile::envelope_in(extent, error, location));
    } else {
        envelope = load.stored.envelope();
    }
    KEEL_TRY(const std::size_t size, Decompressor::image_size(envelope));
    if (exceeds(extent_memory.bytes() + size)) return {};
    UncountedBytes image_memory{size};
    BlockPtr image{Block::make(size)};
    image->size = size;
    KEEL_TRY(Decompressor{shared_.storage->dictionaries}.write_image(envelope, {image->data(), size}));
    extent = {};
    extent_memory = {};
    if (tag_of_image(image->bytes()) == RdbTag::string) {
        built.value = string_from_image(std::move(image));
        built.memory = std::move(image_memory);
        return {};
    }
    if (exceeds(size + usual_bytes_to_load(image->bytes()))) return {};
    built.memory = UncountedBytes{bytes_to_load(image->bytes())};
    KEEL_TRY(cold::LoadedValue value, load_image(image->bytes(), encodings));
    built.value = value.release();
    built.memory = UncountedBytes{estimated_bytes(built.value)};
    return {};
}

void LargeLoads::complete(Load& load, const Status& status) {
    small_heap().share(false);
    const std::int64_t now_us = shared_.clock.steady_us();
    if (load.stored.is_on_disk()) {
        ++shared_.counters.reads;
        shared_.counters.read_us += static_cast<std::uint64_t>(now_us - load.started_us);
    }
    if (building_->needed_bytes != 0) {
        load.needed_bytes = building_->needed_bytes;
        building_.reset();
        running_.reset();
        return;
    }
    load.is_done = true;
    load.status = status ? Status{} : Status{cold::read_error(status.error())};
    if (status) {
        load.built = std::move(building_);
    } else {
        building_.reset();
        ++shared_.counters.errors;
        if (load.stored.is_on_disk() && warnings_.allows(now_us))
            log_unreadable_record(shared_.storage->file, load.stored, load.key, status.error());
    }
    running_.reset();
}

// Returns true if the state has changed.
bool LargeLoads::check_timeout() {
    const bool is_overdue = timer_.exceeds(shared_.settings.tier.timeout_ms);
    if (std::exchange(is_overdue_, is_overdue) == is_overdue) return false;
    for (const auto& load : loads_) {
        if (!load->is_done) load->status = is_overdue ? Status{cold::read_error(kDiskTimeout)} : Status{};
    }
    if (is_overdue) {
        ++shared_.counters.errors;
        if (warnings_.allows(shared_.clock.steady_us())) log_overdue_read(shared_.storage->file);
    }
    return true;
}

}  // namespace keel::tier
