// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/cluster_member.h"

#include <fmt/core.h>

#include <algorithm>

#include "cluster/nodes_file.h"
#include "protocol/base/log.h"
#include "tests/sim/cluster_world.h"

namespace keel::sim {

void ShardData::add(const Write& write) {
    log.push_back(write);
    newest.resize(kSlotCount);
    std::uint32_t* link = &newest[write.slot];
    older.push_back(*link);
    if (write.removes == 0) {
        *link = static_cast<std::uint32_t>(log.size());
        ++key_count;
        return;
    }
    while (*link != 0 && log[*link - 1].id != write.removes) link = &older[*link - 1];
    if (*link == 0) return;
    *link = older[*link - 1];
    --key_count;
}

std::vector<std::uint64_t> ShardData::keys_in(unsigned slot) const {
    std::vector<std::uint64_t> ids;
    for (std::uint32_t link = first_link(slot); link != 0; link = older[link - 1]) ids.push_back(log[link - 1].id);
    std::ranges::reverse(ids);
    return ids;
}

// ---- Clocks

std::int64_t ClusterMember::ProcessClock::wall_us() const {
    constexpr std::int64_t kUnixUs = 1'700'000'000'000'000;
    return kUnixUs + member_.world_.now_us() + member_.wall_skew_us;
}

std::int64_t ClusterMember::ProcessClock::steady_us() const {
    if (caught_up_us != 0) return caught_up_us;
    const std::int64_t skew_us = member_.world_.plan().lacks(Rule::steady_clock) ? member_.wall_skew_us : 0;
    return static_cast<std::int64_t>(static_cast<double>(member_.world_.now_us()) * member_.speed) + skew_us;
}

// ---- The process

ClusterMember::ClusterMember(ClusterWorld& world, int member_number)
    : number(member_number), world_(world), random_(world.random().next()) {}

bool ClusterMember::is_paused() const { return world_.now_us() < paused_until_us_; }

void ClusterMember::start() {
    ++life_;
    world_.note_life_change();
    node_ = std::make_unique<cluster::ThisNode>(*this, world_.settings, clock_, random_);
    log_role(static_cast<char>('0' + number));
    primary_id_.clear();
    leads_us_ = paused_until_us_ = 0;
    is_promoting_ = is_held_ = has_synced_ = is_link_up_ = is_loading_ = false;
    full_copy_us_ = snapshot_us_ = nominated_until_us_ = 0;
    had_primary_us_ = world_.now_us();
    writing_.reset();
    failed_save_ = done_save_ = wanted_save_;
    if (!file.empty()) {
        const auto saved = cluster::read_nodes(file, false);
        if (!saved) return world_.fail(fmt::format("{} can't read its own file: {}", number, saved.error().text()));
        node_->restore(*saved);
    }
    constexpr std::uint16_t kPort = 6379;
    constexpr std::uint16_t kBusPort = 16379;
    node_->configure_self({.ip = {}, .port = kPort, .tls_port = 0, .bus_port = kBusPort}, "",
                          world_.has_names() ? world_.name_of(number) : "", "", false);
    node_->begin();
    next_tick_us_ = clock_.steady_us();
}

void ClusterMember::crash() {
    last_id_ = id();
    node_.reset();
    world_.note_life_change();
    writing_.reset();
}

void ClusterMember::pause(std::int64_t us) { paused_until_us_ = world_.now_us() + us; }

void ClusterMember::forget_data() {
    data_ = {};
    data_shard_.clear();
}

void ClusterMember::step() {
    if (!runs()) return;
    log_role(static_cast<char>('0' + number));
    write_file();
    copy_data();
    finish_promotion();
    if (world_.plan().has_voters && needs_new_primary()) nominated_until_us_ = world_.now_us() + 2 * kSecondUs;
    if (is_primary() && self().is_voting_primary() && !node_->is_silent()) data_shard_ = self().shard;
    if (clock_.steady_us() >= next_tick_us_) tick();
}

void ClusterMember::tick() {
    const std::int64_t now = clock_.steady_us();
    if (world_.plan().lacks(Rule::pauses_forgiven)) {  // as if it had been there all the time
        for (std::int64_t at = next_tick_us_; at < now; at += cluster::ThisNode::kTickUs) {
            clock_.caught_up_us = at;
            node_->tick();
        }
        clock_.caught_up_us = 0;
    }
    node_->tick();
    next_tick_us_ = now + cluster::ThisNode::kTickUs;
}

// ---- nodes.conf

void ClusterMember::write_file() {
    const std::int64_t now = world_.now_us();
    if (writing_ && !is_disk_hung && now >= writing_->done_us) {
        if (is_disk_full) {
            failed_save_ = writing_->save;
        } else {
            done_save_ = writing_->save;
            if (!file.empty() && !world_.plan().single_faults && world_.random().below(8) == 0)
                older_volumes.push_back({file, data_, data_shard_});
            file = std::move(writing_->text);
        }
        writing_.reset();
        node_->on_saved();
    }
    if (writing_ || wanted_save_ <= std::max(done_save_, failed_save_)) return;
    const auto takes_us = static_cast<std::int64_t>(world_.random().below(world_.plan().is_busy ? 400'000 : 60'000));
    writing_ = std::make_unique<Writing>(Writing{wanted_save_, now + takes_us, node_->file_text()});
}

void ClusterMember::save_now() {
    if (has_disk_fault()) return;
    writing_.reset();
    done_save_ = wanted_save_;
    file = node_->file_text();
}

void ClusterMember::erase_volume() {
    file.clear();
    older_volumes.clear();
    forget_data();
}

void ClusterMember::restore_volume(const Volume& volume, bool with_data) {
    file = volume.file;
    if (!with_data) return;
    data_ = volume.data;
    data_shard_ = volume.data_shard;
}

cluster::Saved ClusterMember::saved(std::uint64_t save) const {
    if (save <= done_save_ || world_.plan().lacks(Rule::votes_on_disk)) return cluster::Saved::yes;
    return save <= failed_save_ ? cluster::Saved::no : cluster::Saved::not_yet;
}

cluster::Safeguards ClusterMember::safeguards() const {
    return {.tracks_shard_of_copy = !world_.plan().lacks(Rule::shard_of_copy),
            .waits_before_handover = !world_.plan().lacks(Rule::handover_wait),
            .records_foreign_data = !world_.plan().is_replay};  // its save would change the recorded histories
}

// ---- Connections

cluster::LinkId ClusterMember::connect(const cluster::Node& node) {
    return world_.connect(number, world_.address_of(node), node.at.bus_port);
}

void ClusterMember::close(cluster::LinkId link) { world_.close(number, link); }

void ClusterMember::send(cluster::LinkId link, const cluster::Packet& packet) { world_.send(number, link, packet); }

// ---- Data

bool ClusterMember::write(unsigned slot) {
    if (!runs() || is_held_ || !is_primary() || !node_->serves(slot)) return false;
    data_.add({world_.new_write(), slot, 0});
    return true;
}

cluster::DataState ClusterMember::data() const {
    const bool pretends = world_.plan().lacks(Rule::whole_data) && !primary_id_.empty();
    return {.offset = data_.log.size(),
            .is_empty = data_.key_count == 0,
            .is_complete = !is_loading_ || pretends,
            .has_synced = has_synced_ || pretends,
            .is_link_up = is_link_up_ || pretends,
            .link_down_us = copied_us_,
            .is_voter = world_.plan().has_voters,
            .voter_majority = world_.plan().voter_majority(),
            .is_nominated = world_.now_us() < nominated_until_us_ && !world_.plan().lacks(Rule::nomination),
            .is_unfit = world_.plan().has_voters && has_disk_fault()};
}

void ClusterMember::replicate_from(const cluster::Node& primary) {
    world_.trace(fmt::format("{} copies from {}", number, primary.at.ip));
    is_promoting_ = has_synced_ = is_link_up_ = false;
    primary_id_ = primary.id;
    primary_ip_ = primary.at.ip;
    full_copy_us_ = snapshot_us_ = 0;
}

ClusterMember* ClusterMember::find_primary() {
    if (last_primary_ == nullptr || last_primary_->ip != primary_ip_) last_primary_ = world_.at_address(primary_ip_);
    return last_primary_ != nullptr && last_primary_->is_alive() ? last_primary_ : nullptr;
}

void ClusterMember::allow_any_data(std::int64_t us) { any_data_until_us_ = world_.now_us() + us; }

bool ClusterMember::has_data_of_shard() const {
    if (data_shard_ == self().shard) return true;
    if (data_shard_.empty() || self().shard != primary_id_) return false;
    // It has never learned the shard id. Its data is foreign if its primary holds that of another shard by now.
    return std::ranges::none_of(world_.members(), [this](const auto& other) {
        return other->id() == primary_id_ && !other->data_shard_.empty() && other->data_shard_ != data_shard_;
    });
}

void ClusterMember::promote() {
    if (primary_id_.empty()) return;
    world_.trace(fmt::format("{} becomes primary with {} writes", number, data_.log.size()));
    led_without_data_ = (is_loading_ || !has_data_of_shard()) && world_.now_us() > any_data_until_us_ &&
                        world_.settings.replica_validity_factor != 0;
    primary_id_.clear();
    has_synced_ = is_link_up_ = is_loading_ = false;
    world_.note_promotion();
    is_promoting_ = true;
    const auto limit_us = static_cast<std::uint64_t>(world_.promotion_limit_us());
    leads_us_ = world_.now_us() + static_cast<std::int64_t>(world_.random().below(limit_us));
}

bool ClusterMember::shares_voters_with(const ClusterMember& other) const {
    return !data_shard_.empty() && other.data_shard_ == data_shard_;
}

bool ClusterMember::is_connected_to(const ClusterMember& other) const {
    return world_.reaches(number, other.number) && world_.reaches(other.number, number);
}

bool ClusterMember::needs_new_primary() {
    const std::int64_t now = world_.now_us();
    if (!has_disk_fault()) disk_worked_us_ = now;
    if (is_primary() || is_promoting_) had_primary_us_ = now;
    if (primary_id_.empty()) return false;
    const ClusterMember* const primary = find_primary();
    if (primary != nullptr && primary->runs() && (is_link_up_ || full_copy_us_ != 0 || snapshot_us_ != 0)) {
        had_primary_us_ = now;
        return is_link_up_ && !has_disk_fault() && primary->has_disk_fault() &&
               now - primary->disk_worked_us_ > kSecondUs;
    }
    if (has_disk_fault() || now - had_primary_us_ < world_.node_timeout_us()) return false;
    std::size_t votes = 0;
    for (const auto& other : world_.members()) {
        if (!other->runs() || !shares_voters_with(*other) || !is_connected_to(*other)) continue;
        if (now - other->had_primary_us_ < kSecondUs / 2) return false;
        ++votes;
    }
    return votes >= world_.plan().voter_majority();
}

void ClusterMember::finish_promotion() {
    if (!is_promoting_ || world_.now_us() < leads_us_) return;
    if (world_.plan().has_voters) {
        int reached = 0;
        int unreached = 0;
        const ClusterMember* newest = this;
        for (const auto& other : world_.members()) {
            if (other->data_shard_ != self().shard && other.get() != this) continue;
            const bool replies =
                other->runs() && world_.reaches(number, other->number) && world_.reaches(other->number, number);
            ++(replies ? reached : unreached);
            if (replies && newest->data_.is_beginning_of(other->data_)) newest = other.get();
        }
        if (reached <= unreached) return;
        if (newest != this) data_ = newest->data_;
    }
    is_promoting_ = false;
}

bool ClusterMember::is_primary() const { return primary_id_.empty() && !is_promoting_; }

void ClusterMember::delay_replication(std::int64_t us) { delayed_until_us_ = world_.now_us() + us; }

bool ClusterMember::has_keys(unsigned slot) const { return data_.first_link(slot) != 0; }

bool ClusterMember::awaits_snapshot() {
    if (full_copy_us_ != 0) return false;
    is_link_up_ = false;
    if (snapshot_us_ == 0) snapshot_us_ = world_.now_us() + world_.timing.sync_delay_us;
    if (world_.now_us() < snapshot_us_) return true;
    snapshot_us_ = 0;
    return false;
}

void ClusterMember::copy_data() {
    if (primary_id_.empty()) return;
    const std::int64_t now = world_.now_us();
    ClusterMember* const from = find_primary();
    if (from != nullptr && from->is_paused()) return;  // the link stays as it is
    const bool is_there = from != nullptr && from != this && !from->node().is_silent() &&
                          world_.reaches(number, from->number) && world_.reaches(from->number, number);
    // A replica serves a sync only while its own link is up.
    const bool is_served =
        is_there && from->self().id == primary_id_ && (from->primary_id_.empty() || from->is_link_up_);
    if (!is_served) {
        is_link_up_ = false;
        full_copy_us_ = snapshot_us_ = 0;
        return;
    }
    if (now < delayed_until_us_) return;
    if (is_loading_ || !data_.is_beginning_of(from->data_)) {
        if (!(is_link_up_ && data_.log.empty()) && awaits_snapshot()) return;
        is_link_up_ = false;
        if (full_copy_us_ == 0) {
            is_loading_ = true;
            forget_data();
            full_copy_us_ = now + 1 + world_.up_to(world_.timing.max_sync_us);
        }
        if (now < full_copy_us_ && !from->data_.log.empty()) return;
        data_ = from->data_;
        is_loading_ = false;
        full_copy_us_ = 0;
    }
    has_synced_ = is_link_up_ = true;
    // A replica can sync before it learns the shard id, and uses its primary's node id until then.
    data_shard_ = self().shard == primary_id_ ? from->self().shard : self().shard;
    copied_us_ = clock_.steady_us();
    if (world_.random().below(4) == 0) return;
    for (std::size_t i = data_.log.size(); i < from->data_.log.size(); ++i) data_.add(from->data_.log[i]);
}

}  // namespace keel::sim
