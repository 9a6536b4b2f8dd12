// SPDX-License-Identifier: BSD-3-Clause
//
// What a Sentinel asks regularly, and what it concludes.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "sentinel/group.h"

namespace keel::sentinel {

namespace {

bool begins_with_any(const std::string& text, std::initializer_list<const char*> words) {
    return std::any_of(words.begin(), words.end(), [&text](const char* word) { return text.starts_with(word); });
}

bool is_about_rights(const std::string& error) { return begins_with_any(error, {"NOAUTH", "NOPERM", "WRONGPASS"}); }

}  // namespace

// ---- Questions

void Group::ask(Watched& watched) {
    if (!watched.is_connected) return;
    const std::int64_t now_us = clock_.steady_us();
    const Times& times = common_.times;
    // That is how late a death is noticed at most.
    const std::int64_t ping_us = std::max(std::min(settings_.down_after_ms / 5, times.ping_ms) * kMsUs, kTickUs);
    if (now_us - watched.pinged_us >= ping_us) {
        watched.pinged_us = now_us;
        if (watched.unanswered_us == 0) watched.unanswered_us = now_us;
        host_.send(watched, Question::ping, {"PING"});
    }
    if (now_us - watched.greeted_us >= times.publish_ms * kMsUs) greet(watched);
    if (watched.kind == Watched::Kind::sentinel) return;
    const bool is_awaited = (state_ == State::promoting && watched.number == promoted_) || state_ == State::moving;
    const bool is_odd = is_down_ || state_ != State::none || !watched.report.link_up || watched.report.leads;
    // Where one replica joins, more may follow soon; and without one nobody could take the primary's place.
    const bool is_young = replicas_.empty() || (joined_us_ != 0 && now_us - joined_us_ < 2 * times.info_ms * kMsUs);
    const bool is_replica = watched.kind == Watched::Kind::replica;
    const bool is_close = has_lost_data_ || doubtful_us_ != 0 || (is_replica ? is_odd : is_young);
    const std::int64_t usual_us = times.info_ms * kMsUs;
    const std::int64_t info_us = is_awaited ? kHastyTickUs : is_close ? std::min(kSecondUs, usual_us) : usual_us;
    if (watched.info_asked_us != 0 && now_us - watched.info_asked_us < info_us) return;
    watched.info_asked_us = now_us;
    host_.send(watched, Question::info, {"INFO"});
}

// The peer may have lost the connection without a FIN or RST, and be reachable over a new one.
void Group::reconnect_if_silent(Watched& watched) {
    if (!watched.is_connected || watched.unanswered_us == 0) return;
    const std::int64_t now_us = clock_.steady_us();
    if (now_us - watched.connected_us < common_.times.min_link_reconnect_ms * kMsUs) return;
    const std::int64_t silent_us = now_us - std::max({watched.unanswered_us, watched.replied_us, watched.connected_us});
    if (silent_us > settings_.down_after_ms * kMsUs / 2) host_.reconnect(watched);
}

void Group::greet(Watched& watched) {
    watched.greeted_us = clock_.steady_us();
    const Hello hello{host_.own_address(watched), common_.id,   common_.epoch, name_,
                      host_.shown(current()),     config_epoch_};
    common_.announced.insert(fmt::format("{} {}", hello.from.host, hello.from.port));
    host_.send(watched, Question::hello, {"PUBLISH", std::string{kHelloChannel}, hello.text()});
}

// Whether it would take an order, while there is time to mend it. Those who may do these things get an error, and nothing is done.
void Group::ask_for_rights(Watched& watched) {
    host_.send(watched, Question::rights, {"MULTI"});
    host_.send(watched, Question::rights, {"EXEC"});
    host_.send(watched, Question::rights, {"SLAVEOF", "rights", "of-this-user"});
    host_.send(watched, Question::rights, {"CLIENT", "KILL", "TYPE", "rights-of-this-user"});
    host_.send(watched, Question::rights, {"FAILOVER", "TIMEOUT", "0"});
}

void Group::ask_opinions(bool at_once) {
    const std::int64_t now_us = clock_.steady_us();
    const std::int64_t ask_us = common_.times.ask_ms * kMsUs;
    const bool is_urgent = state_ == State::electing || !is_down_;
    const std::int64_t period_us = is_urgent ? std::min(kTickUs, ask_us) : ask_us;
    for (const auto& sentinel : sentinels_) {
        if (now_us - sentinel->said_us > 5 * ask_us) {
            sentinel->says_down = false;
            sentinel->vote.clear();
        }
        const bool is_due = at_once || now_us - sentinel->asked_us >= period_us;
        const bool wants_votes = state_ == State::electing;
        if ((!primary_->is_down && !wants_votes) || !sentinel->is_connected || !is_due) continue;
        sentinel->asked_us = now_us;
        const repl::Address at = host_.shown(primary_->address);
        // Other groups may have gone on to later epochs meanwhile.
        host_.send(*sentinel, Question::opinion,
                   {"SENTINEL", "is-master-down-by-addr", at.host, std::to_string(at.port),
                    std::to_string(wants_votes ? epoch_ : common_.epoch), wants_votes ? common_.id : "*"});
    }
}

// ---- Answers

void Group::on_answer(Watched& watched, Question question, const Answer& answer) {
    const std::int64_t now_us = clock_.steady_us();
    if (answer.is_error && is_about_rights(answer.text)) note_refusal(watched, answer);
    for (const Answer& one : answer.all) {  // of EXEC
        if (one.is_error && is_about_rights(one.text)) note_refusal(watched, one);
    }
    if (question == Question::ping) return read_pong(watched, answer);
    if (question == Question::order) watched.ordered_us = std::max(watched.ordered_us, now_us);
    if (question == Question::handover) return on_handover(answer);
    if (question == Question::info && !answer.is_error) read_info(watched, answer.text);
    if (question != Question::opinion || answer.all.size() != 3) return;
    watched.said_us = now_us;
    watched.says_down = answer.all[0].number == 1;
    if (answer.all[1].text == "*") return;
    watched.vote = answer.all[1].text;
    watched.vote_epoch = static_cast<std::uint64_t>(std::max<std::int64_t>(answer.all[2].number, 0));
}

void Group::read_pong(Watched& watched, const Answer& answer) {
    const std::int64_t now_us = clock_.steady_us();
    watched.replied_us = now_us;
    const bool is_server = watched.kind != Watched::Kind::sentinel;
    const bool is_well = !answer.is_error && answer.text == "PONG";
    const bool loads = answer.is_error && answer.text.starts_with("LOADING");
    // A Sentinel that does not let this one in can't be asked for its vote.
    const bool lives = is_well || loads || (answer.is_error && answer.text.starts_with("MASTERDOWN")) ||
                       (is_server && answer.is_error && is_about_rights(answer.text));
    if (is_well) {
        watched.was_reached = true;
        watched.refusal.clear();
    }
    if (!loads)
        watched.loading_us = 0;
    else if (watched.loading_us == 0)
        watched.loading_us = now_us;
    if (lives) {
        watched.good_us = now_us;
        watched.unanswered_us = 0;
        return;
    }
    if (!answer.text.starts_with("BUSY") || !watched.is_down || watched.was_told_to_end_script) return;
    watched.was_told_to_end_script = true;
    host_.send(watched, Question::order, {"SCRIPT", "KILL"});
}

void Group::note_refusal(Watched& watched, const Answer& answer) {
    if (std::exchange(watched.refusal, answer.text) == answer.text) return;
    const repl::Address at = host_.shown(watched.address);
    host_.note(fmt::format("{} {} of {} refuses what a failover needs: {}", kind_name(watched.kind), with_port(at),
                           name_, answer.text));
}

void Group::read_info(Watched& watched, const std::string& text) {
    const std::int64_t now_us = clock_.steady_us();
    const ServerReport before = std::exchange(watched.report, ServerReport::read(text));
    watched.info = text;
    const ServerReport& now = watched.report;
    const bool is_first = std::exchange(watched.info_us, now_us) == 0;
    if (is_first || before.leads != now.leads || before.primary != now.primary) {
        watched.role_us = now_us;
        if (!is_first && before.leads != now.leads) {
            const bool fits = now.leads == (watched.kind == Watched::Kind::primary);
            tell(Host::Level::verbose, fits ? "+role-change" : "-role-change", watched,
                 fmt::format("new reported role is {}", now.leads ? "master" : "slave"));
        }
    }
    const bool has_restarted = !is_first && before.run_id != now.run_id;
    if (has_restarted) tell(Host::Level::notice, "+reboot", watched);
    if (has_restarted || !now.leads)
        watched.was_promoted = false;
    else if (!is_first && !before.leads)
        watched.was_promoted = true;
    if (watched.kind != Watched::Kind::primary) return;
    if (now.leads)
        read_primary(watched);
    else if (now.link_up)  // this Sentinel may have missed who leads
        know_replica(host_.known_as(now.primary));
}

// A primary that came back with another history: whether that is because its data is gone. Replicas would copy what is left of it.
Group::Data Group::data_of(const Watched& primary) const {
    constexpr std::int64_t kPatienceUs = 5 * kSecondUs;
    if (histories_.empty() || belongs(primary) || !primary.report.replicas.empty()) return Data::whole;
    bool has_all_said = true;
    std::uint64_t most = 0;
    for (const auto& replica : replicas_) {
        has_all_said = has_all_said && (replica->info_us != 0 || replica->is_down);
        if (replica->info_us != 0 && belongs(*replica)) most = std::max(most, replica->report.keys);
    }
    if (primary.report.keys < most / 2 || (primary.report.keys == 0 && most > 0)) return Data::lost;
    const bool is_late = doubtful_us_ != 0 && clock_.steady_us() - doubtful_us_ > kPatienceUs;
    return has_all_said || is_late ? Data::whole : Data::unknown;
}

void Group::read_primary(const Watched& watched) {
    constexpr std::size_t kMostHistories = 64;
    const ServerReport& now = watched.report;
    const Data data = data_of(watched);
    has_lost_data_ = data == Data::lost;
    run_id_ = now.run_id;
    if (data == Data::unknown) {
        if (doubtful_us_ == 0) doubtful_us_ = clock_.steady_us();
        return;
    }
    doubtful_us_ = 0;
    if (has_lost_data_) return;
    for (const std::string& id : {now.earlier_history, now.history}) {
        if (id.empty() || id.find_first_not_of('0') == std::string::npos) continue;
        if (std::find(histories_.begin(), histories_.end(), id) != histories_.end()) continue;
        histories_.push_back(id);
        if (histories_.size() > kMostHistories) histories_.pop_front();
        host_.save();
    }
    for (const repl::Address& replica : now.replicas) know_replica(host_.known_as(replica));
    old_replicas_.clear();
    old_sentinels_.clear();
}

// ---- Conclusions

// It answers, and can't do a primary's work all the same.
bool Group::primary_fails() const {
    const std::int64_t now_us = clock_.steady_us();
    const Watched& primary = *primary_;
    // It was replaced by somebody else, whom others follow already; or it is just wrong.
    const bool is_replaced = std::any_of(replicas_.begin(), replicas_.end(), [](const auto& replica) {
        return replica->report.leads && !replica->report.replicas.empty();
    });
    const std::int64_t patience_us =
        is_replaced ? news_us() : (settings_.down_after_ms + 2 * common_.times.info_ms) * kMsUs;
    if (primary.info_us != 0 && !primary.report.leads && now_us - primary.role_us > patience_us) return true;
    if (has_lost_data_) return true;
    if (primary.loading_us == 0) return false;
    if (settings_.reboot_down_after_ms > 0) return now_us - primary.loading_us > settings_.reboot_down_after_ms * kMsUs;
    const bool others_have = std::any_of(replicas_.begin(), replicas_.end(), [this](const auto& replica) {
        return replica->is_connected && !replica->is_down && replica->loading_us == 0 && replica->report.keys > 0 &&
               replica->report.priority > 0 && belongs(*replica);
    });
    return others_have && now_us - primary.loading_us > settings_.down_after_ms * kMsUs;
}

void Group::judge(Watched& watched) {
    const std::int64_t now_us = clock_.steady_us();
    std::int64_t silent_us = 0;
    if (watched.unanswered_us != 0)
        silent_us = now_us - watched.unanswered_us;
    else if (!watched.is_connected)
        silent_us = now_us - watched.good_us;
    const bool is_down = silent_us > settings_.down_after_ms * kMsUs || (&watched == primary_.get() && primary_fails());
    if (is_down == std::exchange(watched.is_down, is_down)) return;
    watched.down_us = now_us;
    watched.was_told_to_end_script = false;
    tell(Host::Level::warning, is_down ? "+sdown" : "-sdown", watched);
    if (is_down && watched.kind == Watched::Kind::primary) ask_opinions(true);
}

void Group::judge_primary() {
    if (primary_->is_down && (!old_replicas_.empty() || !old_sentinels_.empty())) recall();
    std::size_t agree = primary_->is_down ? 1 : 0;
    for (const auto& sentinel : sentinels_) agree += sentinel->says_down ? 1 : 0;
    const bool is_down = primary_->is_down && agree >= settings_.quorum;
    if (is_down == std::exchange(is_down_, is_down)) return;
    failures_ = 0;
    idle_until_us_ = 0;
    if (!is_down) return tell(Host::Level::warning, "-odown", *primary_);
    down_us_ = clock_.steady_us();
    tell(Host::Level::warning, "+odown", *primary_, fmt::format("#quorum {}/{}", agree, settings_.quorum));
    // Not all Sentinels at once: one that is asked for its vote does not stand itself.
    constexpr std::uint64_t kSpreadUs = 300'000;
    not_before_us_ = std::max(not_before_us_, clock_.steady_us() + static_cast<std::int64_t>(random_.below(kSpreadUs)));
}

}  // namespace keel::sentinel
