// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/migration.h"

#include <fmt/core.h>

#include <array>
#include <utility>

#include "protocol/base/check.h"
#include "conf/settings/consistency_level.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "protocol/resp/request_writer.h"

namespace keel {

Migration::Migration(MigrateRequest request) : request_(std::move(request)) {}

std::string Migration::greeting() {
    std::string out;
    if (request_.login) {
        if (request_.user.empty())
            append_request(out, {"AUTH", request_.password});
        else
            append_request(out, {"AUTH", request_.user, request_.password});
        expected_.push_back({Expected::Kind::auth});
    }
    if (request_.has_voters && !request_.copy) {
        append_request(out, {"INFO", "replication"});
        expected_.push_back({Expected::Kind::info});
    }
    append_request(out, {"SELECT", integer_text(request_.db)});
    expected_.push_back({Expected::Kind::select});
    return out;
}

void Migration::restart() {
    KEEL_CHECK(!greeted_ && next_key_ == 0);
    expected_.clear();
}

void Migration::pump(MigrationSource& source, std::size_t unsent, std::string& out) {
    while (has_more(unsent + out.size())) {
        if (!parts_.empty()) {
            out += parts_.front();
            parts_.pop_front();
            continue;
        }
        if (!source.prepare(next_key_)) return;
        send_key(source, next_key_++, out);
        if (next_key_ < request_.keys.size() || required_acks_ == 0) continue;
        // MIGRATE's own timeout applies.
        append_request(parts_.empty() ? out : parts_.back(), {"WAIT", integer_text(required_acks_), "0"});
        expected_.push_back({Expected::Kind::wait});
    }
}

void Migration::queue_parts(std::span<const Bytes> words, std::size_t payload_at, std::deque<std::string> parts) {
    const auto bulks = [](std::span<const Bytes> some) {
        std::string text;
        for (const Bytes word : some) text += fmt::format("${}\r\n{}\r\n", word.size(), word);
        return text;
    };
    std::size_t bytes = 0;
    for (const std::string& part : parts) bytes += part.size();
    parts_ = std::move(parts);
    parts_.push_front(fmt::format("*{}\r\n{}${}\r\n", words.size(), bulks(words.first(payload_at)), bytes));
    parts_.push_back("\r\n" + bulks(words.subspan(payload_at + 1)));
}

void Migration::send_key(MigrationSource& source, std::size_t key, std::string& out) {
    const Bytes name = request_.keys[key];
    auto dumped = source.dump(key);
    if (!dumped) {
        const Bytes cause = dumped.error().text();
        note_error(cause.starts_with("OOM ") ? fmt::format("OOM key {}: {}", quoted(name), cause.substr(4))
                                             : fmt::format("ERR key {}: {}", quoted(name), cause));
    }
    if (!dumped || !*dumped) return;
    const std::string ttl = integer_text((*dumped)->ttl_ms);
    const std::string longest = integer_text(kMaxConsistencyTimeoutMs);  // MIGRATE's own timeout applies
    constexpr std::size_t kPrefix = 4;
    std::array<Bytes, kPrefix + 6> words{
        "CONSISTENCY", "STRONG", "TIMEOUT", longest, request_.asks ? "RESTORE-ASKING" : "RESTORE", name, ttl, (*dumped)->payload};
    std::size_t count = kPrefix + 4;
    if (request_.replace) words[count++] = "REPLACE";
    if ((*dumped)->absolute) words[count++] = "ABSTTL";
    const std::size_t skipped = restores_strongly_ ? 0 : kPrefix;
    const std::span<const Bytes> request = std::span{words}.first(count).subspan(skipped);
    if ((*dumped)->parts.empty())
        append_request(out, request);
    else
        queue_parts(request, kPrefix + 3 - skipped, std::move((*dumped)->parts));
    expected_.push_back({Expected::Kind::restore, key});
}

Status Migration::on_reply(MigrationSource& source, const ReplyValue& reply) {
    if (expected_.empty()) return Error{"unexpected reply"};
    const Expected one = expected_.front();
    expected_.pop_front();
    switch (one.kind) {
        case Expected::Kind::auth: failed_ = !expect_ok(reply); break;
        case Expected::Kind::info: on_info(reply); break;
        case Expected::Kind::select:
            failed_ = !expect_ok(reply) || failed_;
            greeted_ = !failed_;
            break;
        case Expected::Kind::restore:
            if (!expect_ok(reply) || request_.copy) break;
            if (required_acks_ == 0)
                source.remove(one.key);
            else
                stored_.push_back(one.key);
            break;
        case Expected::Kind::wait: on_wait(source, reply); break;
    }
    return {};
}

bool Migration::expect_ok(const ReplyValue& reply) {
    if (reply.kind == ReplyValue::Kind::simple) return true;
    note_error(reply.is_error() ? "ERR Target instance replied with error: " + reply.text
                                : "ERR Target instance did not reply with OK");
    return false;
}

void Migration::on_info(const ReplyValue& reply) {
    if (reply.is_error() && !failed_) {
        log_warning(
            "MIGRATE cannot check whether {}:{} has voters, and deletes keys without waiting for them. Allow INFO and "
            "WAIT for the user on the target. INFO failed with: {}",
            request_.host, request_.port, reply.text);
    }
    if (reply.text.find("\nconsistency_state:forming") != std::string::npos) {
        failed_ = true;
        return note_error("NOREPLICAS The target's group of voters has not formed. Add its replicas first");
    }
    restores_strongly_ = reply.text.find("\nconsistency_max_level:strong") != std::string::npos;
    if (restores_strongly_) return;
    constexpr Bytes kField = "\nconsistency_voters:";
    const std::size_t at = reply.text.find(kField);
    if (at == std::string::npos) return;
    const Bytes rest = Bytes{reply.text}.substr(at + kField.size());
    required_acks_ = parse_integer(rest.substr(0, rest.find('\r'))).value_or(0) / 2;
}

void Migration::on_wait(MigrationSource& source, const ReplyValue& reply) {
    if (reply.is_error()) return static_cast<void>(expect_ok(reply));
    if (reply.kind != ReplyValue::Kind::integer || reply.integer < required_acks_)
        return note_error("UNCERTAIN A majority of the target's voters did not acknowledge the keys, which stay here too");
    for (const std::size_t key : std::exchange(stored_, {})) source.remove(key);
}

void Migration::note_error(std::string text) {
    if (!error_) error_ = std::move(text);
}

}  // namespace keel
