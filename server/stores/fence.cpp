// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/fence.h"

#include <fmt/core.h>

#include <utility>

#include "protocol/base/check.h"

namespace keel::stores {

namespace {

constexpr Bytes kFenceVersion = "1";

bool history_has(const repl::History& history, Bytes id, std::uint64_t offset = 0) {
    return history.contains({std::string{id}, offset});
}

bool history_has_any(const repl::History& history, Bytes ids) {
    while (!ids.empty()) {
        if (history_has(history, repl::take_word(ids, ','))) return true;
    }
    return false;
}

Bytes first_id(Bytes token_or_ids) { return token_or_ids.substr(0, token_or_ids.find_first_of("-,")); }

}  // namespace

std::string FenceState::text() const {
    std::string out =
        fmt::format("{} {} {:x} {}", kFenceVersion, has_acknowledged ? "behind" : "through", saved_offset, ids);
    if (config_epoch != 0 || generation != 0 || batch != 0) out += fmt::format(" {:x}", config_epoch);
    if (generation != 0 || batch != 0) out += fmt::format(" {:x}", generation);
    if (batch != 0) out += fmt::format(" {:x}", batch);
    if (batch != 0 && marked_offset) out += fmt::format(" {:x}", *marked_offset);
    return out;
}

std::optional<FenceState> FenceState::parse(Bytes text) {
    if (repl::take_word(text, ' ') != kFenceVersion) return std::nullopt;
    FenceState state;
    state.has_acknowledged = repl::take_word(text, ' ') != "through";
    if (!repl::read_hex(repl::take_word(text, ' '), state.saved_offset) || text.empty()) return std::nullopt;
    state.ids = repl::take_word(text, ' ');
    if (!repl::read_hex(repl::take_word(text, ' '), state.config_epoch)) state.config_epoch = 0;
    if (!repl::read_hex(repl::take_word(text, ' '), state.generation)) state.generation = 0;
    if (!repl::read_hex(repl::take_word(text, ' '), state.batch)) state.batch = 0;
    if (std::uint64_t offset = 0; repl::read_hex(repl::take_word(text, ' '), offset)) state.marked_offset = offset;
    return state;
}

void Fence::stop() {
    phase_ = Phase::off;
    token_.clear();
    forced_.reset();
    has_held_ = is_deposed_ = false;
}

void Fence::claim(const repl::History& history) {
    token_ = fmt::format("{}-{:016x}", history.id(), random_.next());
    phase_ = Phase::claiming;
    is_deposed_ = false;
}

void Fence::take_over(bool drops_pending, const repl::History& history) {
    KEEL_CHECK(phase_ == Phase::refused);
    forced_ = Succession{.drops_pending = drops_pending};
    claim(history);
}

void Fence::follow(const repl::History& history) {
    if (phase_ != Phase::held || token_.starts_with(history.id())) return;
    seen_token_ = token_;
    forced_ = Succession{};
    claim(history);
}

std::optional<Fence::Succession> Fence::on_row(const FenceRow& row, const repl::History& history, bool has_pending) {
    KEEL_CHECK(phase_ != Phase::off);
    const std::optional<Succession> forced = std::exchange(forced_, std::nullopt);
    const bool is_ours = !token_.empty() && row.token == token_;
    seen_token_ = row.token;
    if (is_ours && has_token()) return std::nullopt;
    if (is_ours && phase_ == Phase::claiming) {
        // Only now is the state final: the previous holder could commit until the claim.
        const std::optional<Succession> succession = forced ? forced : decide(row, history, has_pending);
        if (succession) phase_ = Phase::claimed;
        return succession;
    }
    if (is_write_through_ && has_token())
        phase_ = Phase::released;
    else if (decide(row, history, has_pending))
        claim(history);
    return std::nullopt;
}

void Fence::on_commit() {
    KEEL_CHECK(has_token());
    phase_ = Phase::held;
    has_held_ = true;
    doubts_pending_ = false;
}

// A claim keeps the state of the previous holder, whose batches have other numbers.
bool Fence::lacks_batch(const FenceRow& row, std::uint64_t batch) const {
    if (phase_ != Phase::held || row.token != token_) return false;
    const std::optional<FenceState> state = FenceState::parse(row.state);
    return !state || first_id(state->ids) != first_id(token_) || state->batch < batch;
}

std::nullopt_t Fence::refuse(Bytes reason) {
    phase_ = Phase::refused;
    refusal_ = reason;
    return std::nullopt;
}

std::optional<Fence::Succession> Fence::decide(const FenceRow& row, const repl::History& history, bool has_pending) {
    const std::optional<FenceState> state = FenceState::parse(row.state);
    const bool is_foreign = !row.token.empty() && !history_has(history, first_id(row.token));
    if (is_deposed_ && !is_foreign) return refuse("another server took the fence, and the database has lost its claim");
    // The successor may have moved slots to other shards, whose fences would not stop this server.
    if (state && state->config_epoch > config_epoch_ && !history_has(history, first_id(state->ids))) {
        is_deposed_ = is_foreign;
        return refuse("a primary with a later config epoch has the fence");
    }
    if (doubts_pending_ && has_pending) return refuse("the prefix had keys without a TTL when the store was added");
    const bool has_acknowledged = state ? state->has_acknowledged : !is_write_through_ || !row.state.empty();
    if (!has_acknowledged && is_write_through_ && (!has_pending || (state && history_has_any(history, state->ids))))
        return Succession{.drops_pending = true};
    if (is_foreign) {
        is_deposed_ = is_deposed_ || !is_write_through_;
        return refuse("another server has the fence, and the data here does not descend from that server's");
    }
    const Bytes writer = state ? first_id(state->ids) : Bytes{};
    // The row has gone back to an ancestor's, as after a restore of the database.
    if (has_held_ && (!state || history_has(history, writer))) return Succession{};
    // Offset 1 covers only the keys that the holder adopted, and its stream may be empty.
    if (state && history_has(history, writer, state->saved_offset == 1 ? 0 : state->saved_offset)) {
        return Succession{.saved_offset = state->saved_offset,
                          .has_markers = state->marked_offset && history_has(history, writer, *state->marked_offset)};
    }
    if (!has_pending) return Succession{};
    if (!state || !history_has(history, writer))
        return refuse("the prefix has keys without a TTL, which were not written for this database");
    // All data here is from before history.first(), so the database has the same values or newer ones.
    if (state->saved_offset > history.first()) return Succession{.drops_pending = true};
    return refuse("the pending keys here may be older than the rows of the database");
}

}  // namespace keel::stores
