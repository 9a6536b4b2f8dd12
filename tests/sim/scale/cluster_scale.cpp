// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/scale/cluster_scale.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "cluster/this_node.h"

namespace keel::sim {

namespace {

using cluster::LinkId;

constexpr std::int64_t kStepMs = 10;
constexpr std::int64_t kStepsPerTick = cluster::ThisNode::kTickUs / 1000 / kStepMs;
constexpr const char* kIp = "10.0.0.1";  // nodes differ in their ports

// A connection has the link ids 2n (its client) and 2n + 1.
class ScaleNetwork {
  public:
    enum class Type : std::uint8_t { accepted, connected, packet, lost };
    struct Event {
        std::size_t node;
        LinkId link;
        Type type;
        cluster::Packet packet;
    };

    LinkId connect(std::size_t from, std::size_t to) {
        const LinkId link = ends_.size();
        ends_.push_back({.node = from});
        ends_.push_back({.node = to});
        post(link + 1, Type::accepted);
        return link;
    }
    void send(LinkId link, const cluster::Packet& packet) {
        bytes += packet->size();
        ++messages;
        post(link ^ 1, Type::packet, packet);
    }
    void close(LinkId link) {
        if (std::exchange(ends_[link].is_open, false)) post(link ^ 1, Type::lost);
    }
    void close_all_of(std::size_t node) {
        for (LinkId link = 2; link < ends_.size(); ++link) {
            if (ends_[link].node == node) close(link);
        }
    }
    void post(LinkId link, Type type, cluster::Packet packet = {}) {
        events_.push_back({ends_[link].node, link, type, std::move(packet)});
    }
    [[nodiscard]] bool is_open(LinkId link) const { return ends_[link].is_open; }
    // Grouped by node, which keeps its node table in the CPU's cache.
    [[nodiscard]] std::vector<Event> take_events() {
        std::stable_sort(events_.begin(), events_.end(),
                         [](const Event& a, const Event& b) { return a.node < b.node; });
        return std::exchange(events_, {});
    }

    std::uint64_t bytes = 0;
    std::uint64_t messages = 0;

  private:
    struct End {
        std::size_t node = 0;
        bool is_open = true;
    };
    std::vector<End> ends_{2};  // link 0 means none
    std::vector<Event> events_;
};

class ScaleMember final : public cluster::Host {
  public:
    ScaleMember(std::size_t number, ScaleNetwork& network, const keel::Cluster& settings, const Clock& clock,
                Random& random)
        : node(*this, settings, clock, random), number_(number), network_(network) {
        node.configure_self(endpoint(), "", "", "", false);
        node.begin();
    }

    [[nodiscard]] cluster::Endpoint endpoint() const {
        const auto port = static_cast<std::uint16_t>(number_ + 1);
        return {.ip = kIp, .port = port, .tls_port = 0, .bus_port = port};
    }
    [[nodiscard]] const cluster::Node& self() const { return node.nodes().self(); }
    void finish_save() {
        if (std::exchange(done_save_, wanted_save_) != wanted_save_) node.on_saved();
    }
    void handle(const ScaleNetwork::Event& event) {
        using Type = ScaleNetwork::Type;
        if (state == State::frozen || !network_.is_open(event.link)) return;
        if (state == State::killed) return network_.close(event.link);
        switch (event.type) {
            case Type::accepted:
                node.on_accepted(event.link, kIp, kIp);
                return network_.post(event.link ^ 1, Type::connected);
            case Type::connected: return node.on_connected(event.link, kIp);
            case Type::packet:
                if (!node.on_packet(event.link, *event.packet)) network_.close(event.link);
                return;
            case Type::lost: network_.close(event.link); return node.on_lost(event.link);
        }
    }

    LinkId connect(const cluster::Node& to) override { return network_.connect(number_, to.at.bus_port - 1U); }
    void close(LinkId link) override { network_.close(link); }
    void send(LinkId link, const cluster::Packet& packet) override { network_.send(link, packet); }
    [[nodiscard]] cluster::DataState data() const override {
        return {.offset = 1, .has_synced = is_replica_, .is_link_up = is_replica_};
    }
    void replicate_from(const cluster::Node& /*primary*/) override { is_replica_ = true; }
    void promote() override { is_replica_ = false; }
    [[nodiscard]] bool is_primary() const override { return !is_replica_; }
    void pause_writes(bool /*on*/) override {}
    [[nodiscard]] bool has_keys(unsigned /*slot*/) const override { return false; }
    std::uint64_t save() override { return ++wanted_save_; }
    [[nodiscard]] cluster::Saved saved(std::uint64_t save) const override {
        return save <= done_save_ ? cluster::Saved::yes : cluster::Saved::not_yet;
    }
    void on_change() override {}
    void on_publish(Bytes /*channel*/, Bytes /*text*/, bool /*to_shard*/) override {}

    enum class State : std::uint8_t { running, frozen, killed };
    State state = State::running;
    cluster::ThisNode node;

  private:
    const std::size_t number_;
    ScaleNetwork& network_;
    bool is_replica_ = false;
    std::uint64_t wanted_save_ = 0;
    std::uint64_t done_save_ = 0;
};

class ScaleWorld {
  public:
    ScaleWorld(std::uint64_t seed, const ScalePlan& plan) : plan_(plan), random_(seed) {
        settings_.node_timeout_ms = plan.node_timeout_ms;
        for (std::size_t i = 0; i < static_cast<std::size_t>(plan.nodes); ++i)
            members_.push_back(std::make_unique<ScaleMember>(i, network_, settings_, clock_, random_));
    }

    ScaleResult run() {
        result_.formation = measure([this] { form(); });
        wait(plan_.node_timeout_ms + static_cast<std::int64_t>(random_.below(plan_.node_timeout_ms)));
        result_.idle = measure([this] { wait(plan_.node_timeout_ms); });
        result_.recovery = measure([this] { lose_primaries(); });
        return result_;
    }

  private:
    [[nodiscard]] std::size_t shards() const { return members_.size() / 2; }

    void step() {
        clock_.advance_ms(kStepMs);
        ++steps_;
        for (std::size_t i = 0; i < members_.size(); ++i) {
            if (members_[i]->state == ScaleMember::State::running) members_[i]->finish_save();
        }
        for (ScaleNetwork::Event& event : network_.take_events()) {
            members_[event.node]->handle(event);
            event.packet.reset();
        }
        for (auto i = static_cast<std::size_t>(steps_ % kStepsPerTick); i < members_.size(); i += kStepsPerTick) {
            if (members_[i]->state == ScaleMember::State::running) members_[i]->node.tick();
        }
    }

    void wait(std::int64_t ms) {
        for (; ms > 0 && result_.error.empty(); ms -= kStepMs) step();
    }

    // Until each running member has met the condition once.
    void await_all(const char* what, const std::function<bool(const ScaleMember&)>& is_so) {
        const std::int64_t last_step = steps_ + 10 * plan_.node_timeout_ms / kStepMs;
        for (const auto& member : members_) {
            while (result_.error.empty() && member->state == ScaleMember::State::running && !is_so(*member)) {
                if (steps_ >= last_step) result_.error = fmt::format("timeout while waiting until {}", what);
                step();
            }
        }
    }

    ScalePhase measure(const std::function<void()>& phase) {
        const std::int64_t first_step = steps_;
        network_.bytes = network_.messages = 0;
        if (result_.error.empty()) phase();
        const auto nodes = static_cast<double>(members_.size());
        return {.seconds = static_cast<double>((steps_ - first_step) * kStepMs) / 1000,
                .bytes_per_node = static_cast<double>(network_.bytes) / nodes,
                .messages_per_node = static_cast<double>(network_.messages) / nodes};
    }

    // As `redis-cli --cluster create` does.
    void form() {
        for (std::size_t i = 0; i < members_.size(); ++i) {
            cluster::ThisNode& node = members_[i]->node;
            if (!node.set_epoch(static_cast<std::int64_t>(i) + 1)) result_.error = "SET-CONFIG-EPOCH is refused";
            cluster::SlotSet slots;
            for (std::size_t slot = i * kSlotCount / shards(); i < shards() && slot < (i + 1) * kSlotCount / shards();
                 ++slot)
                slots.set(static_cast<unsigned>(slot));
            if (i < shards()) node.add_slots(slots);
            if (i > 0) node.meet(members_[0]->endpoint());
        }
        await_all("all nodes know all others", [this](const ScaleMember& member) {
            const auto is_known = [&](const auto& other) {
                return member.node.nodes().find(other->self().id) != nullptr;
            };
            return member.node.is_up() && std::all_of(members_.begin(), members_.end(), is_known);
        });
        for (std::size_t i = shards(); i < members_.size() && result_.error.empty(); ++i) {
            if (!members_[i]->node.replicate(members_[i % shards()]->self().id)) result_.error = "REPLICATE is refused";
        }
        await_all("all nodes know all roles", [this](const ScaleMember& member) {
            const std::vector<cluster::Node*>& others = member.node.nodes().others();
            const auto has_role = [](const cluster::Node* node) {
                return node->is_up() && (node->primary != nullptr || node->slot_count > 0);
            };
            return others.size() + 1 == members_.size() && std::all_of(others.begin(), others.end(), has_role);
        });
    }

    void lose_primaries() {
        std::vector<std::size_t> failed;
        for (std::size_t i = 0; i < shards(); i += 5) {
            if (members_[i]->self().slot_count == 0) result_.error = "a healthy primary has been replaced";
            members_[i]->state = plan_.freezes ? ScaleMember::State::frozen : ScaleMember::State::killed;
            if (!plan_.freezes) network_.close_all_of(i);
            failed.push_back(i);
        }
        await_all("all slots are served again", [&](const ScaleMember& member) {
            const auto is_replaced = [&](std::size_t primary) {
                const cluster::Node* const successor =
                    member.node.nodes().find(members_[primary + shards()]->self().id);
                return successor != nullptr && successor->slots == members_[primary]->self().slots;
            };
            return member.node.is_up() && std::all_of(failed.begin(), failed.end(), is_replaced);
        });
    }

    const ScalePlan plan_;
    Random random_;
    ManualClock clock_;
    keel::Cluster settings_;
    ScaleNetwork network_;
    std::vector<std::unique_ptr<ScaleMember>> members_;
    std::int64_t steps_ = 0;
    ScaleResult result_;
};

}  // namespace

ScaleResult run_at_scale(std::uint64_t seed, const ScalePlan& plan) { return ScaleWorld{seed, plan}.run(); }

}  // namespace keel::sim
