// SPDX-License-Identifier: BSD-3-Clause
//
// What a cluster node reads. The first byte says which:
//
//     m   a packet of the bus, as it stands
//     f   nodes.conf: what was read is written so that it reads back
//     n   events for a node among others, a few bytes each: messages from any of them, orders of operators, connections, time
//
// The node's list of owners and replicas stays whole, whatever it is told.
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "cluster/this_node.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"

using namespace keel;
using namespace keel::cluster;

namespace {

constexpr int kNodes = 6;

std::string id_of(unsigned number) { return std::string(kIdChars, static_cast<char>('a' + number % kNodes)); }

// Takes from the front; zeros when nothing is left.
class Draws {
  public:
    explicit Draws(Bytes bytes) : left_(bytes) {}
    [[nodiscard]] bool empty() const { return left_.empty(); }
    unsigned next() {
        if (left_.empty()) return 0;
        const auto value = static_cast<unsigned char>(left_[0]);
        left_.remove_prefix(1);
        return value;
    }
    std::string id() { return id_of(next()); }
    SlotSet slots() {
        SlotSet slots;
        const unsigned first = next() * 64;
        const unsigned count = next();
        for (unsigned slot = first; slot < std::min(first + count, kSlotCount); ++slot) slots.set(slot);
        return slots;
    }

  private:
    Bytes left_;
};

class FuzzedNode final : public Host {
  public:
    FuzzedNode() : node_(std::make_unique<ThisNode>(*this, settings_, clock_, random_)) {
        settings_.node_timeout_ms = 1000;
        node_->begin();
    }

    void run(Draws draws) {
        while (!draws.empty()) {
            step(draws);
            check();
        }
    }
    void restore(const SavedNodes& saved) {
        node_->restore(saved);
        node_->begin();
        check();
        const auto again = read_nodes(node_->file_text(), false);
        KEEL_CHECK(again.has_value());
        KEEL_CHECK(again->nodes.size() == saved.nodes.size());
        node_->tick();
        check();
    }

    LinkId connect(const Node& /*node*/) override {
        links_[++last_link_] = false;
        return last_link_;
    }
    void close(LinkId link) override { KEEL_CHECK(links_.erase(link) == 1); }
    void send(LinkId link, const Packet& packet) override {
        KEEL_CHECK(links_.contains(link));
        KEEL_CHECK(parse_message(*packet).has_value());
    }
    [[nodiscard]] DataState data() const override {
        return {.offset = offset_, .is_empty = offset_ == 0, .has_synced = offset_ % 2 == 0, .is_link_up = true};
    }
    void replicate_from(const Node& /*primary*/) override { leads_ = false; }
    void promote() override { leads_ = true; }
    [[nodiscard]] bool is_primary() const override { return leads_; }
    void pause_writes(bool /*on*/) override {}
    [[nodiscard]] bool has_keys(unsigned slot) const override { return slot % 2 == 0; }
    std::uint64_t save() override { return ++saves_; }
    [[nodiscard]] Saved saved(std::uint64_t /*save*/) const override { return static_cast<Saved>(offset_ % 3); }
    void on_change() override {}
    void on_publish(Bytes /*channel*/, Bytes /*text*/, bool /*to_shard*/) override {}

  private:
    void step(Draws& draws) {
        switch (draws.next() % 8) {
            case 0:
                clock_.advance_ms(10 * draws.next());
                node_->tick();
                break;
            case 1: connections(draws); break;
            case 2: order(draws); break;
            case 3: offset_ = draws.next(); break;
            default: message(draws); break;
        }
    }
    // The link that `draws` names; 0: there is none.
    LinkId link(Draws& draws) {
        if (links_.empty()) return 0;
        return std::next(links_.begin(), static_cast<std::ptrdiff_t>(draws.next() % links_.size()))->first;
    }
    void connections(Draws& draws) {
        const unsigned kind = draws.next();
        const LinkId chosen = link(draws);
        if (kind % 3 == 0 || chosen == 0) {
            links_[++last_link_] = true;
            node_->on_accepted(last_link_, "10.0.0." + std::to_string(draws.next() % kNodes), "10.0.0.99");
        } else if (kind % 3 == 1) {
            if (!std::exchange(links_[chosen], true)) node_->on_connected(chosen, "10.0.0.99", "10.0.0.7");
        } else {
            links_.erase(chosen);
            node_->on_lost(chosen);
        }
    }
    void order(Draws& draws) {
        const unsigned kind = draws.next();
        const std::string id = draws.id();
        const SlotSet slots = draws.slots();
        SetSlot slot{.action = static_cast<SetSlot::Action>(kind % 4), .slot = draws.next(), .node = id};
        switch (kind / 4 % 12) {
            case 0: node_->meet({.ip = "10.0.0.9", .port = 1, .tls_port = 0, .bus_port = 2}); break;
            case 1: static_cast<void>(node_->forget(id)); break;
            case 2: static_cast<void>(node_->replicate(id)); break;
            case 3: static_cast<void>(node_->fail_over(ThisNode::FailoverKind::coordinated)); break;
            case 4: static_cast<void>(node_->fail_over(ThisNode::FailoverKind::forced)); break;
            case 5: static_cast<void>(node_->fail_over(ThisNode::FailoverKind::takeover)); break;
            case 6:
                if (!node_->nodes().self().is_replica) node_->add_slots(slots);
                break;
            case 7: node_->release_slots(slots); break;
            case 8: static_cast<void>(node_->bump_epoch()); break;
            case 9: node_->reset(kind % 2 == 0); break;
            default:
                if (node_->migration().check(slot)) node_->set_slot(slot);
        }
    }
    void message(Draws& draws) {
        Message message;
        constexpr unsigned kWrittenKinds = 9;
        message.kind = static_cast<Kind>(draws.next() % kWrittenKinds);
        const LinkId from = link(draws);
        if (from == 0 || !links_[from]) return;
        message.sender = draws.id();
        const unsigned marks = draws.next();
        if (marks & 1U) message.primary = draws.id();
        message.flags = marks & 1U ? wire::kReplica : wire::kPrimary;
        message.is_paused = (marks & 2U) != 0;
        message.forces_vote = (marks & 4U) != 0;
        message.is_keel = (marks & 8U) != 0;
        message.reads_compact = message.is_keel;
        message.sends_extensions = (marks & 16U) != 0;
        message.port = message.bus_port = 7;
        message.epoch = draws.next() % 16;
        message.current_epoch = draws.next() % 16;
        message.offset = draws.next();
        message.slots = draws.slots();
        message.subject = draws.id();
        message.subject_epoch = draws.next() % 16;
        message.subject_slots = draws.slots();
        if (marks & 32U)
            message.gossip.push_back({.id = draws.id(),
                                      .ip = "10.0.0." + std::to_string(draws.next() % kNodes),
                                      .port = 7,
                                      .bus_port = 7,
                                      .flags = static_cast<std::uint16_t>(draws.next())});
        if (marks & 64U) message.extensions.shard = draws.id();
        if (marks & 128U) message.extensions.forgotten.push_back({draws.id(), draws.next()});
        if (!node_->on_packet(from, write_message(message)) && links_.erase(from) == 1) node_->on_lost(from);
    }
    void check() const {
        const Nodes& nodes = node_->nodes();
        unsigned owned = 0;
        for (const auto& one : nodes.all()) {
            const Node* const node = one.second.get();
            KEEL_CHECK(node->id == one.first);
            KEEL_CHECK(node->slot_count == node->slots.count());
            KEEL_CHECK(node->primary != node);
            owned += node->slot_count;
            node->slots.each([&](unsigned slot) { KEEL_CHECK(nodes.owner(slot) == node); });
            for (const Node* const replica : node->replicas) KEEL_CHECK(replica->primary == node);
            if (node->primary != nullptr) KEEL_CHECK(nodes.find(node->primary->id) == node->primary);
        }
        KEEL_CHECK(owned <= kSlotCount);
        KEEL_CHECK(nodes.others().size() + 1 == nodes.size());
        for (const Node* const node : nodes.pfail()) KEEL_CHECK(node->is_pfail && nodes.find(node->id) == node);
    }

    keel::Cluster settings_;
    ManualClock clock_;
    Random random_{1};
    std::map<LinkId, bool> links_;  // whether they stand
    LinkId last_link_ = 0;
    std::uint64_t offset_ = 0;
    std::uint64_t saves_ = 0;
    bool leads_ = true;
    std::unique_ptr<ThisNode> node_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    log_level(LogLevel::nothing);
    const Bytes input{reinterpret_cast<const char*>(data), size};
    if (input.empty()) return 0;
    const Bytes rest = input.substr(1);
    if (input[0] == 'm') {
        if (const auto message = parse_message(rest)) {
            const auto standard = parse_message(write_message(*message));
            const auto compact = parse_message(write_message(*message, Encoding::compact));
            KEEL_CHECK(standard.has_value() == compact.has_value());
            if (compact) KEEL_CHECK(write_message(*compact) == write_message(*standard));
        }
    } else if (input[0] == 'f') {
        if (const auto saved = read_nodes(rest, false)) FuzzedNode{}.restore(*saved);
    } else {
        FuzzedNode{}.run(Draws{rest});
    }
    return 0;
}
