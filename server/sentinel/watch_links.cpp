// SPDX-License-Identifier: BSD-3-Clause
#include "server/sentinel/watch_links.h"

#include <algorithm>
#include <set>
#include <utility>

#include "protocol/resp/request_writer.h"
#include "sentinel/common.h"
#include "sentinel/hello.h"
#include "server/net/outgoing_link.h"

namespace keel {

using sentinel::Answer;
using sentinel::Instance;
using sentinel::RequestKind;

namespace {

constexpr std::size_t kMaxExpected = 200;  // pending replies per group
constexpr std::size_t kMaxUnsent = std::size_t{1} << 20;
constexpr std::int64_t kRetryUs = sentinel::kSecondUs / 2;
constexpr std::int64_t kSilenceUs = 15 * sentinel::kSecondUs;  // own hellos come back every two seconds
constexpr ReplyLimits kLimits{.max_depth = 8, .max_bytes = std::size_t{8} << 20};

Answer answer_of(const ReplyValue& value) {
    Answer out;
    out.is_error = value.is_error();
    out.text = value.text;
    out.number = value.integer;
    for (const ReplyValue& one : value.elements) out.all.push_back(answer_of(one));
    return out;
}

}  // namespace

WatchLinks::WatchLinks(Owner& owner) : owner_(owner) {}

WatchLinks::~WatchLinks() = default;

const WatchLinks::Link* WatchLinks::find(std::uint64_t number) const {
    const auto found = links_.find(number);
    return found == links_.end() ? nullptr : found->second.get();
}

void WatchLinks::watch(const std::string& group, const Instance& instance) {
    const Member member{group, instance.number};
    if (instance.kind == Instance::Kind::sentinel) {
        for (const auto& [number, link] : links_) {
            if (link->id != instance.id || link->address != instance.address) continue;
            const std::shared_ptr<Link> shared = link;
            shared->members.push_back(member);
            links_[instance.number] = shared;
            return;  // work() reports whether it is open
        }
    }
    auto link = std::make_shared<Link>();
    link->address = instance.address;
    link->kind = instance.kind;
    link->id = instance.id;
    link->members.push_back(member);
    link->commands.reader = link->hello.reader = ReplyReader{kLimits};
    links_[instance.number] = std::move(link);
}

void WatchLinks::forget(std::uint64_t number) {
    const auto found = links_.find(number);
    if (found == links_.end()) return;
    std::erase_if(found->second->members, [number](const Member& member) { return member.number == number; });
    links_.erase(found);
}

void WatchLinks::reconnect(std::uint64_t number) {
    const auto found = links_.find(number);
    if (found == links_.end()) return;
    for (Connection* const connection : {&found->second->commands, &found->second->hello}) {
        connection->link.reset();  // work() reports the loss
        connection->begun_us = 0;
    }
}

// ---- Requests

void WatchLinks::ask(Link& link, Connection& connection, Expected expected, const std::vector<std::string>& words) {
    std::vector<std::string> said = words;
    if (link.kind != Instance::Kind::sentinel) said[0] = owner_.command_name(link.members.front().group, words[0]);
    const std::vector<Bytes> views{said.begin(), said.end()};
    std::string out;
    append_request(out, views);
    connection.link->send(std::move(out));
    connection.expected.push_back(std::move(expected));
}

void WatchLinks::send(std::uint64_t number, RequestKind request, const std::vector<std::string>& words) {
    const auto found = links_.find(number);
    if (found == links_.end() || !found->second->commands.takes()) return;
    Link& link = *found->second;
    Connection& commands = link.commands;
    if (request == RequestKind::ping && link.members.size() > 1) {
        for (auto at = commands.expected.rbegin(); at != commands.expected.rend(); ++at) {
            if (at->request != RequestKind::ping || at->numbers.empty()) continue;
            if (std::find(at->numbers.begin(), at->numbers.end(), number) == at->numbers.end())
                at->numbers.push_back(number);
            return;
        }
    }
    // Requests to a peer that does not read are dropped until it replies or the connection ends.
    if (commands.expected.size() >= kMaxExpected * link.members.size() || commands.link->unsent() > kMaxUnsent) return;
    ask(link, commands, {{number}, request}, words);
}

void WatchLinks::log_in(Link& link, Connection& connection, std::int64_t now_us) {
    const WatchLinks::Credentials login = owner_.credentials(link.members.front().group, link.kind);
    if (login.password.empty()) return;
    connection.login_us = now_us;
    std::vector<std::string> words{"AUTH", login.user, login.password};
    if (login.user.empty()) words.erase(words.begin() + 1);
    ask(link, connection, {{link.members.front().number}, RequestKind::command}, words);
}

void WatchLinks::greet(Link& link, Connection& connection, const char* what, std::int64_t now_us) {
    log_in(link, connection, now_us);
    ask(link, connection, {{}, RequestKind::command}, {"CLIENT", "SETNAME", owner_.client_name(what)});
}

// ---- Connections

bool WatchLinks::keep_open(const std::shared_ptr<Link>& link, Connection& connection, const char* what,
                           std::int64_t now_us) {
    constexpr int kUnconfirmedMs = 1500;
    using State = OutgoingLink::State;
    if (connection.link != nullptr) {
        // An unanswered attempt is restarted, because the kernel's SYN retries back off.
        const std::int64_t patience_us = kRetryUs << (connection.failures % 3);
        const State state = connection.link->state();
        if (state == State::open) {
            if (std::exchange(connection.is_open, true)) return true;
            connection.failures = 0;
            connection.heard_us = now_us;
            greet(*link, connection, what, now_us);
            return true;
        }
        if (state != State::ended && now_us - connection.begun_us < patience_us) return false;
        connection.link.reset();
        ++connection.failures;
    }
    connection.is_open = false;
    connection.expected.clear();
    connection.reader.reset();
    if (now_us - connection.begun_us < kRetryUs && connection.begun_us != 0) return false;
    connection.begun_us = now_us;
    connection.link = owner_.open(link->address, [this, noisy = std::weak_ptr<Link>{link}] {
        const std::shared_ptr<Link> there = noisy.lock();
        if (there != nullptr && !std::exchange(there->has_news, true)) noisy_.push_back(noisy);
    });
    if (connection.link != nullptr) connection.link->end_unconfirmed_after(kUnconfirmedMs);
    return false;
}

void WatchLinks::work(std::int64_t now_us) {
    constexpr std::int64_t kLookUs = sentinel::kSecondUs / 20;
    for (const std::weak_ptr<Link>& noisy : std::exchange(noisy_, {})) {
        if (const std::shared_ptr<Link> link = noisy.lock()) look_at(link, now_us);
    }
    if (now_us - looked_us_ < kLookUs) return;
    looked_us_ = now_us;
    std::set<std::shared_ptr<Link>> links;  // answers may change the map, and some are there twice
    for (const auto& [number, link] : links_) links.insert(link);
    for (const auto& link : links) look_at(link, now_us);
}

void WatchLinks::look_at(const std::shared_ptr<Link>& link, std::int64_t now_us) {
    link->has_news = false;
    if (!link->members.empty()) look_at_commands(link, now_us);
    if (!link->members.empty() && link->kind != Instance::Kind::sentinel) look_at_hello(link, now_us);
}

void WatchLinks::look_at_commands(const std::shared_ptr<Link>& link, std::int64_t now_us) {
    Connection& commands = link->commands;
    const bool was_open = commands.is_open;
    const bool is_open = keep_open(link, commands, "cmd", now_us);
    const std::vector<Member> members = link->members;
    if (was_open && !is_open) {
        for (Member& member : link->members) member.is_told = false;
        for (const Member& member : members) owner_.on_lost(member.group, member.number);
    }
    if (!is_open) return;
    for (const Member& member : members) {
        const auto same = std::find_if(link->members.begin(), link->members.end(),
                                       [&member](const Member& one) { return one.number == member.number; });
        if (same == link->members.end() || std::exchange(same->is_told, true)) continue;
        owner_.on_connected(member.group, member.number);
    }
    read(commands, now_us, [&](const ReplyValue& value) { hand_out(link, value, now_us); });
}

void WatchLinks::hand_out(const std::shared_ptr<Link>& link, const ReplyValue& value, std::int64_t now_us) {
    if (link->commands.expected.empty()) return;  // more answers than questions
    const Expected expected = std::move(link->commands.expected.front());
    link->commands.expected.pop_front();
    const Answer answer = answer_of(value);
    // The peer was given a password after the connection was opened.
    const bool is_refused = answer.is_error && answer.text.starts_with("NOAUTH");
    if (is_refused && !link->members.empty() && now_us - link->commands.login_us > sentinel::kSecondUs)
        log_in(*link, link->commands, now_us);
    const std::vector<Member> members = link->members;
    for (const Member& member : members) {
        if (std::find(expected.numbers.begin(), expected.numbers.end(), member.number) != expected.numbers.end())
            owner_.on_answer(member.group, member.number, expected.request, answer);
    }
}

void WatchLinks::look_at_hello(const std::shared_ptr<Link>& link, std::int64_t now_us) {
    Connection& hello = link->hello;
    const bool was_open = hello.is_open;
    if (!keep_open(link, hello, "pubsub", now_us)) {
        link->is_subscribed = false;
        return;
    }
    if (!was_open)
        ask(*link, hello, {{link->members.front().number}, RequestKind::acl_probe},
            {"SUBSCRIBE", std::string{sentinel::kHelloChannel}});
    read(hello, now_us, [&](const ReplyValue& value) {
        const auto& words = value.elements;
        if (words.size() == 3 && words[0].text == "message") return owner_.on_message(words[2].text);
        if (words.size() == 3 && words[0].text == "subscribe") link->is_subscribed = true;
        if (!value.is_error() || link->members.empty()) return;
        const Member member = link->members.front();
        owner_.on_answer(member.group, member.number, RequestKind::acl_probe, answer_of(value));
    });
    if (hello.link != nullptr && now_us - hello.heard_us > kSilenceUs) hello.link.reset();
}

template <class Take>
void WatchLinks::read(Connection& connection, std::int64_t now_us, const Take& take) {
    while (connection.link != nullptr && !connection.link->received().empty()) {
        const OutgoingLink* const link = connection.link.get();
        const ReplyReader::Outcome outcome = connection.reader.next(link->received());
        connection.link->consume(connection.reader.consumed());
        if (outcome == ReplyReader::Outcome::error) {
            connection.link.reset();
            return;
        }
        if (outcome == ReplyReader::Outcome::incomplete) {
            if (connection.reader.consumed() == 0) return;
            continue;
        }
        connection.heard_us = now_us;
        take(connection.reader.take());
    }
}

// ---- What clients are shown

bool WatchLinks::is_ready(std::uint64_t number) const {
    const Link* const link = find(number);
    return link != nullptr && link->commands.is_open && (link->kind == Instance::Kind::sentinel || link->is_subscribed);
}

std::size_t WatchLinks::unanswered(std::uint64_t number) const {
    const Link* const link = find(number);
    return link == nullptr ? 0 : link->commands.expected.size();
}

std::size_t WatchLinks::sharers(std::uint64_t number) const {
    const Link* const link = find(number);
    return link == nullptr ? 0 : link->members.size();
}

std::string WatchLinks::local_address(std::uint64_t number) const {
    const Link* const link = find(number);
    return link == nullptr || !link->commands.takes() ? std::string{} : link->commands.link->local_address();
}

}  // namespace keel
