// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/migration_channels.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "conf/settings/replication.h"
#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "protocol/base/user_data.h"
#include "protocol/resp/request_writer.h"
#include "server/cluster/dependencies.h"
#include "server/core/waiters.h"
#include "server/net/dialer.h"
#include "server/net/socket_address.h"

namespace keel {

namespace {

template <typename Channels>
std::vector<cluster::ChannelId> ids_of(const Channels& channels) {
    std::vector<cluster::ChannelId> ids;
    ids.reserve(channels.size());
    for (const auto& [id, channel] : channels) ids.push_back(id);
    return ids;
}

void write_status(Reply& out, Bytes text) {
    if (text.starts_with('-'))
        out.error(text.substr(1));
    else
        out.simple(text);
}

std::string message_of(const ReplyValue& reply) {
    constexpr std::size_t kMaxBytes = 512;
    if (reply.is_error()) {
        const bool needs_login =
            reply.text.starts_with("NOAUTH") || reply.text.find("unauthenticated") != std::string::npos;
        return "-" + reply.text.substr(0, kMaxBytes) + (needs_login ? " (set masterauth on this node)" : "");
    }
    return (reply.elements.size() >= 3 ? reply.elements[2].text : reply.text).substr(0, kMaxBytes);
}

}  // namespace

// As Valkey does, it uses the port, the transport and the credentials of replication.
cluster::ChannelId MigrationChannels::dial(const cluster::Node& node) {
    const bool tls = deps_.dialer.uses_tls(LinkPurpose::replication);
    Outbound& channel = outbound_[++last_id_];
    channel.link = deps_.dialer.connect({node.at.ip, integer_text(tls ? node.at.tls_port : node.at.port)},
                                        LinkPurpose::replication, [] {});
    channel.client_id = deps_.clients.reserve_id();
    const Replication& settings = deps_.settings.replication;
    channel.awaits_auth = !settings.primary_auth.empty();
    std::string request;
    if (channel.awaits_auth && settings.primary_user.empty()) append_request(request, {"AUTH", settings.primary_auth});
    if (channel.awaits_auth && !settings.primary_user.empty())
        append_request(request, {"AUTH", settings.primary_user, settings.primary_auth});
    channel.link->send(std::move(request));
    return last_id_;
}

void MigrationChannels::accept(ChannelId id, Session& session) {
    KEEL_CHECK(id <= last_id_ && !inbound_.contains(id) && !outbound_.contains(id));
    deps_.waiters.suspend(session, {.reason = WaitReason::slot_order, .check = [](Session&) {}});
    inbound_.emplace(id, Inbound{.session = session.id});
}

OutgoingLink* MigrationChannels::link(ChannelId id) const {
    const auto found = outbound_.find(id);
    return found != outbound_.end() ? found->second.link.get() : nullptr;
}

void MigrationChannels::send(ChannelId id, const std::vector<std::string>& arguments) {
    std::vector<Bytes> words{"CLUSTER", "SYNCSLOTS"};
    words.insert(words.end(), arguments.begin(), arguments.end());
    if (OutgoingLink* const to = link(id)) {
        std::string request;
        append_request(request, words);
        return to->send(std::move(request));
    }
    const auto found = inbound_.find(id);
    Session* const session = found != inbound_.end() ? deps_.clients.find(found->second.session) : nullptr;
    if (session == nullptr) return;
    session->reply.set_muted(false);
    session->reply.array(words.size());
    for (const Bytes word : words) session->reply.bulk(word);
    session->reply.set_muted(true);
    deps_.clients.wrote_to(*session);
}

void MigrationChannels::reply(ChannelId id, Bytes text) {
    const auto found = inbound_.find(id);
    Session* const session = found != inbound_.end() ? deps_.clients.find(found->second.session) : nullptr;
    if (session == nullptr) return;
    if (found->second.slots == nullptr)
        return deps_.waiters.reply(session->id, [text](Reply& out) { write_status(out, text); });
    found->second.has_sent_error = text.starts_with('-');
    session->reply.set_muted(false);
    write_status(session->reply, text);
    session->reply.set_muted(true);
    deps_.clients.wrote_to(*session);
}

// Closing a socket with unread input resets the connection, and the source would lose the error.
void MigrationChannels::close(ChannelId id) {
    constexpr std::int64_t kLingerUs = 1'000'000;
    outbound_.erase(id);
    const auto found = inbound_.find(id);
    if (found == inbound_.end()) return;
    Inbound& channel = found->second;
    if (channel.slots != nullptr) channel.slots->reset();
    channel.close_us = deps_.clock.steady_us() + (channel.has_sent_error ? kLingerUs : 0);
}

void MigrationChannels::start_import(ChannelId id, const cluster::SlotSet& slots) {
    Inbound& channel = inbound_.at(id);
    channel.slots = std::make_unique<SlotFilter>(slots.filter());
    Session* const session = deps_.clients.find(channel.session);
    if (session == nullptr) return;
    channel.errors = session->reply.errors_written();
    session->import_slots = channel.slots.get();
    session->asking = Asking::next_request;  // keeps it off the router's fast path
    session->reply_mode = ReplyMode::off;
    session->db_index = 0;
    session->is_obeyed = session->no_evict = session->is_eventual = true;
    // Only keel and Valkey have this protocol.
    const auto is_from_valkey = [id](const auto& job) {
        return job->channel() == id && job->summary().kind == cluster::PeerKind::other;
    };
    session->replays_peer = session->replays_valkey = std::ranges::any_of(migrations_.jobs(), is_from_valkey);
}

bool MigrationChannels::check_import(ChannelId id, Inbound& channel, Session& session) {
    if (channel.close_us != 0) return false;
    if (std::exchange(channel.bytes_in, session.bytes_in) != session.bytes_in) migrations_.on_activity(id);
    if (channel.slots == nullptr || session.reply.errors_written() == channel.errors) return true;
    lose(id, fmt::format("A command of the migration failed on the target: {}", user_data(session.reply.last_error())));
    return false;
}

void MigrationChannels::on_message(Session& session, Bytes message) {
    // Valkey 9.1 starts its stream without SELECT if the first write is in database 0, whichever one its snapshot ended in.
    if (message == "SNAPSHOT-EOF") session.db_index = 0;
    for (auto& [id, channel] : inbound_) {
        if (channel.session != session.id) continue;
        if (check_import(id, channel, session)) migrations_.on_message(id, message);
        return;
    }
}

std::vector<std::unique_ptr<const Session>> MigrationChannels::describe_exports() const {
    const auto wall_ms_at = [this](std::int64_t steady_us) {
        return deps_.clock.wall_ms() - (deps_.clock.steady_us() - steady_us) / 1000;
    };
    std::vector<std::unique_ptr<const Session>> clients;
    for (const auto& job : migrations_.jobs()) {
        const OutgoingLink* const to = job->summary().is_export ? link(job->channel()) : nullptr;
        if (to == nullptr || to->state() != OutgoingLink::State::open) continue;
        auto client = std::make_unique<Session>(outbound_.at(job->channel()).client_id);
        client->is_slot_export = true;
        client->fd = to->descriptor();
        client->peer_address = address_text(address_of_peer(client->fd));
        client->local_address = address_text(address_of(client->fd));
        client->created_ms = wall_ms_at(job->summary().created_us);
        client->last_used_ms = wall_ms_at(job->summary().received_us);
        client->bytes_in = to->received_bytes();
        clients.push_back(std::move(client));
    }
    return clients;
}

void MigrationChannels::kill_export(std::uint64_t client_id) {
    const auto has_id = [client_id](const auto& entry) { return entry.second.client_id == client_id; };
    if (const auto found = std::ranges::find_if(outbound_, has_id); found != outbound_.end())
        lose(found->first, "Connection lost to target: it was closed with CLIENT KILL");
}

void MigrationChannels::lose(ChannelId id, const std::string& why) {
    migrations_.on_lost(id, why);
    close(id);
}

void MigrationChannels::work() {
    for (const ChannelId id : ids_of(outbound_)) read(id);
    for (const ChannelId id : ids_of(inbound_)) {
        Inbound& channel = inbound_.at(id);
        Session* const session = deps_.clients.find(channel.session);
        if (session == nullptr && channel.close_us == 0)
            lose(id,
                 "Connection lost to source. Check CLUSTER GETSLOTMIGRATIONS on the source node for more information.");
        if (session != nullptr && (check_import(id, channel, *session) || deps_.clock.steady_us() < channel.close_us))
            continue;
        if (session != nullptr) {
            static const SlotFilter kNoSlots;
            if (channel.slots != nullptr) session->import_slots = &kNoSlots;
            deps_.clients.close(*session, session->parked != Parked::blocked);
        }
        inbound_.erase(id);
    }
}

void MigrationChannels::read(ChannelId id) {
    for (auto found = outbound_.find(id); found != outbound_.end(); found = outbound_.find(id)) {
        Outbound& channel = found->second;
        const ReplyReader::Outcome outcome = channel.reader.next(channel.link->received());
        channel.link->consume(channel.reader.consumed());
        if (outcome == ReplyReader::Outcome::error) return lose(id, "The other node sent an invalid reply");
        if (outcome == ReplyReader::Outcome::incomplete) {
            if (channel.link->state() != OutgoingLink::State::ended) return;
            if (!channel.link->was_open())
                return lose(id, "Unable to connect to target node: " + channel.link->error());
            return lose(
                id,
                "Connection lost to target. Check CLUSTER GETSLOTMIGRATIONS on the target node for more information." +
                    channel.failure_hint);
        }
        const std::string message = message_of(channel.reader.take());
        if (!std::exchange(channel.awaits_auth, false))
            migrations_.on_message(id, message);
        else if (message.starts_with('-'))
            return lose(id, "Failed to AUTH to target node: " + message.substr(1));
    }
}

}  // namespace keel
