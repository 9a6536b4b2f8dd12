// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/sites/world.h"

namespace keel::sites::sim {

namespace {

constexpr std::array<std::size_t, 14> kSiteCounts{2, 2, 2, 3, 3, 3, 3, 4, 4, 4, 5, 6, 7, 8};
constexpr std::array kMaxSkewsMs{0, 5, 50, 400};
constexpr int kAllSteps = 1 << 20;

}  // namespace

World::World(Run& run)
    : run_(run),
      clients_(run),
      ledger_(run, clients_.make_initial_keys()),
      max_skew_ms_(run.pick(kMaxSkewsMs)),
      max_step_ms_(1 + run.below(8)),
      fault_period_(8 << run.below(3)),
      exchange_period_(15 << run.below(4)),
      changes_members_(run.one_in(2)),
      restores_(run.without == Rule::none ? run.one_in(5)
                                          : run.without == Rule::restarts || run.without == Rule::current_report) {
    joins_.resize(run.pick(kSiteCounts));
    while (nodes_.size() < joins_.size()) nodes_.emplace_back(run, ledger_);
    for (Node& from : nodes_) {
        from.set_skew(run.below(max_skew_ms_ + 1));
        for (Node& to : nodes_) links_.emplace_back(run, from, to);
    }
    nodes_[0].create(draw_id(), "s0");
    for (Node& node : nodes_) {
        if (!node.is_active() && !(changes_members_ && run.one_in(2))) join(node, nodes_[0]);
    }
}

Link& World::link(const Node& from, const Node& to) { return links_[number_of(from) * nodes_.size() + number_of(to)]; }

std::vector<Node*> World::active_nodes() {
    std::vector<Node*> active;
    for (Node& node : nodes_) {
        if (node.is_active()) active.push_back(&node);
    }
    return active;
}

// Unique, and in a random order.
SiteId World::draw_id() { return static_cast<SiteId>(run_.below(10)) * 1000 + ++id_count_; }

// ---- Random steps

void World::run_steps(int steps) {
    for (; steps > 0; --steps) {
        if (run_.one_in(2)) run_.now_ms += 1 + run_.below(max_step_ms_);
        Node& node = run_.pick(nodes_);
        Node& other = nodes_[(number_of(node) + 1 + run_.random.below(nodes_.size() - 1)) % nodes_.size()];
        if (!node.is_active()) continue;
        if (!other.is_active())
            run_.one_in(4) ? join(other, node) : clients_.send_request(node);
        else if (run_.one_in(fault_period_))
            inject_fault(node, other);
        else
            step(node, other);
        if (!run_.one_in(exchange_period_)) continue;
        // Single steps would rarely advance the stable time of a large group.
        for (Node* const one : active_nodes()) {
            one->heartbeat();
            transfer(*one, node);
        }
        for (Node* const one : active_nodes()) transfer(node, *one);
    }
}

void World::step(Node& node, Node& other) {
    if (run_.adds_prefixes && run_.one_in(6)) node.answer_proposals(run_.one_in(20));
    if (run_.adds_prefixes && run_.one_in(40)) {
        if (const Bytes key = run_.pick(kKeyNames); !node.group().shares(key)) node.propose(key);
    }
    const int choice = run_.below(100);
    if (choice < 25) return clients_.send_request(node);
    if (choice < 33) return node.heartbeat();
    if (choice < 40) return node.expire_keys();
    if (choice < 52) return node.collect_garbage();
    if (choice < 54) return node.spill();
    if (choice < 56) return node.rewrite_log();
    if (choice < 62) return node.request_fsync();
    if (choice < 68) return node.finish_fsync();
    if (choice < 76) return transfer(node, other);
    if (choice < 92) link(node, other).send(link(other, node));
    if (choice >= 84) link(node, other).receive(1 + run_.below(8));
}

void World::transfer(Node& from, Node& to) {
    if (&from == &to) return;
    if (from.sendable().position != from.site().journal().end()) from.fsync();
    while (link(from, to).send(link(to, from))) {
    }
    link(from, to).receive(kAllSteps);
}

void World::inject_fault(Node& node, Node& other) {
    const int choice = run_.below(20);
    if (choice < 4) {
        run_.count("partitions");
        link(node, other).partition_until(run_.now_ms + run_.below(100 * max_step_ms_));
    } else if (choice < 7) {
        run_.count("reconnects");
        link(node, other).disconnect();
    } else if (choice < 12) {
        node.crash(run_.one_in(2));
    } else if (choice < 14 && max_skew_ms_ != 0) {
        run_.count("clock jumps");
        node.set_skew(run_.below(2 * max_skew_ms_) - max_skew_ms_);
    } else if (choice < 16 && changes_members_) {
        remove_site(node, other);
    } else if (choice >= 16 && restores_) {
        run_.one_in(2) ? node.back_up() : node.restore();
    }
    check_unsent(other);
    const Member* const member = node.group().find(other.self().id);
    if (member != nullptr && !member->is_active() && run_.one_in(2)) other.leave();  // to join again
}

// A restore loses writes that a site has confirmed.
void World::check_unsent(const Node& node) {
    if (!run_.restored.empty() || (run_.without != Rule::none && run_.without != Rule::unsent_list)) return;
    const RecordSet listed = node.unsent();
    run_.count("writes listed as unsent", listed.count());
    const RecordSet delivered = ledger_.writes_of(node.self().id) & node.known() & ~listed;
    for (const Node* const other : active_nodes()) {
        const Member* const member = node.group().find(other->self().id);
        if (member != nullptr && member->is_active() && (delivered & ~other->known()).any())
            throw Violation{Check::unsent, fmt::format("site {} lacks a write that is not listed", member->id)};
    }
}

// ---- Membership

void World::join(Node& joiner, Node& source) {
    Join& join = joins_[number_of(joiner)];
    if (join.source != source.self().id) {
        const Node& named = changes_members_ && run_.one_in(6) ? run_.pick(nodes_) : joiner;
        join = {draw_id(), source.self().id, fmt::format("s{}", number_of(named))};
    }
    if (!source.site().admit(join.id, join.name, source.now_ms())) {
        if (run_.one_in(2)) forget(source, join.name);
        join = {};
        return;
    }
    source.commit();
    if (changes_members_ && run_.one_in(5)) {
        if (run_.one_in(2)) joiner.copy_from(source, join.id, false);
        return run_.count("interrupted joins");
    }
    count_join(source, join);
    if (run_.one_in(2)) clients_.send_request(source);
    joiner.copy_from(source, std::exchange(join, {}).id, true);
}

void World::count_join(const Node& source, const Join& join) {
    run_.count("joins");
    for (const Node* const node : active_nodes()) {
        if (source.group().find(node->self().id) != nullptr) continue;
        return run_.count(node->self().name == join.name ? Event{"joins with the same name"}
                                                         : Event{"concurrent joins"});
    }
}

void World::forget(Node& node, const std::string& name) {
    if (!node.site().forget(name, node.now_ms())) return;
    run_.trace("site {} forgets {}", node.self().id, name);
    run_.count("removals");
    node.commit();
}

void World::remove_site(Node& node, Node& other) {
    if (!are_linked(node, other)) return;
    forget(node, other.self().name);
    if (run_.one_in(2)) return;
    const std::vector<Node*> active = active_nodes();
    Node& second = *run_.pick(active);
    const Node& target = *run_.pick(active);
    if (&second == &node || !are_linked(second, target)) return;
    run_.count(&second == &other && &target == &node ? Event{"mutual removals"} : Event{"concurrent removals"});
    forget(second, target.self().name);
}

// ---- After the faults

void World::finish() {
    run_.trace("the faults end");
    for (Link& one : links_) one.partition_until(0);
    for (Node& node : nodes_) node.set_skew(max_skew_ms_);
    check_joins();
    settle();
    while (remove_unreachable()) settle();
    run_.now_ms += 10'000;  // past all TTLs
    // One round each repeats the forgets, passes the TTLs, expires the keys, advances the frontiers and announces them.
    for (int round = 0; round < 5; ++round) {
        for (Node* const node : active_nodes()) {
            node->answer_proposals(false);
            node->expire_keys();
            node->heartbeat();
        }
        settle();
    }
    for (Node* const node : active_nodes()) check_cleanup(*node);
    const std::vector<Node*> active = active_nodes();
    if (active.empty()) return;
    const auto size = std::ranges::count_if(active[0]->group().members(), &Member::is_active);
    if (size == 2) run_.count("groups of 2");
    if (size == 8) run_.count("groups of 8");
}

void World::check_joins() {
    const std::vector<Node*> active = active_nodes();
    const auto has_all_sites = [](const Node* node) {
        return std::ranges::all_of(node->group().members(), &Member::is_active);
    };
    if (!run_.restored.empty() || !std::ranges::all_of(active, has_all_sites)) return;
    for (Node* const from : active) {
        for (Node* const to : active) {
            if (to->group().find(from->self().id) != nullptr ||
                !check_peer(from->group(), {to->group().id(), to->self().id}))
                continue;
            link(*from, *to).disconnect();
            transfer(*from, *to);
            if (to->group().find(from->self().id) == nullptr) throw Violation{Check::link, "a join needs its sponsor"};
        }
    }
}

void World::settle() {
    const std::vector<Node*> active = active_nodes();
    for (bool has_merged = true; std::exchange(has_merged, false);) {
        for (Node* const to : active) {
            const std::uint64_t before = to->site().journal().end();
            for (Node* const from : active) {
                transfer(*from, *to);
                if (!link(*from, *to).is_up()) transfer(*from, *to);  // an old frame may have stopped it
            }
            has_merged = has_merged || to->site().journal().end() != before;
        }
    }
    check_equality();
}

bool World::remove_unreachable() {
    const std::vector<Node*> active = active_nodes();
    for (Node* const node : active) {
        for (const Member& member : node->group().members()) {
            const auto is_reached = [&](const Node* one) {
                return one->self().id == member.id && (one == node || are_linked(*node, *one));
            };
            if (!member.is_active() || std::ranges::any_of(active, is_reached)) continue;
            if (!changes_members_ && run_.restored.empty()) throw Violation{Check::link, "a link stays down"};
            member.name == node->self().name ? node->leave() : forget(*node, member.name);
            return true;
        }
    }
    return false;
}

// As clients see the keys.
void World::check_equality() {
    const std::vector<Node*> active = active_nodes();
    for (const Node* const a : active) {
        for (const Node* const b : active) {
            if (a >= b || !are_linked(*a, *b)) continue;
            const auto is_hidden = [a](const Value& value) {
                return !value.exists() || value.has_expired(a->now_ms());
            };
            const auto is_same = [&](const Value& x, const Value& y) {
                return x == y || (is_hidden(x) && is_hidden(y));
            };
            if (a->known() != b->known() || !std::ranges::equal(a->keys(), b->keys(), is_same))
                throw Violation{Check::equality, fmt::format("sites {} and {} differ", a->self().id, b->self().id)};
            const auto is_equally_shared = [&](Bytes key) { return a->group().shares(key) == b->group().shares(key); };
            if (!std::ranges::all_of(kKeyNames, is_equally_shared))
                throw Violation{Check::prefixes, fmt::format("site {} shares other keys", a->self().id)};
            run_.count("equal pairs after the faults");
        }
    }
}

void World::check_cleanup(Node& node) const {
    const auto require = [&node](bool holds, Bytes what) {
        if (!holds) throw Violation{Check::cleanup, fmt::format("site {} still has {}", node.self().id, what)};
    };
    while (node.site().has_garbage()) node.site().collect_garbage();
    require(node.site().history().key_count() == 0 && node.site().history().memory_bytes() == 0, "a history");
    require(node.group().restarts().empty(), "restarts");
    require(node.group().proposals().empty(), "a proposal");
    run_.count("prefixes added", node.group().prefixes().size() - 1);
    require(!clients_.is_journal_full(node), "a full journal");
    for (const Member& member : node.group().members())
        require(member.state != Member::State::leaving, "a leaving site");
    for (const Value& value : node.keys()) require(value.expiry_ms == kNoExpiry, "an expired key");
    ledger_.check_keys(node.keys(), node.known());
}

}  // namespace keel::sites::sim
