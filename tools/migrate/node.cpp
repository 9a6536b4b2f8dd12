// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/node.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "protocol/resp/request_writer.h"
#include "tools/migrate/console.h"

namespace keel::migrate {

namespace {

constexpr Bytes kTemporaryPrefix = "temporary failure: ";

std::string command_name(const client::Command& command) {
    constexpr std::array<Bytes, 6> kContainers = {"ACL", "CLIENT", "CLUSTER", "CONFIG", "FUNCTION", "SENTINEL"};
    return std::ranges::contains(kContainers, command[0]) ? command[0] + " " + command[1] : command[0];
}

}  // namespace

Error temporary_error(Bytes text) { return Error{fmt::format("{}{}", kTemporaryPrefix, text)}; }

bool is_temporary(const Error& error) { return error.text().starts_with(kTemporaryPrefix); }

bool is_temporary_reply(const ReplyValue& reply) {
    constexpr std::array<Bytes, 11> kCodes = {"MOVED",      "ASK",      "TRYAGAIN",    "CLUSTERDOWN",
                                              "LOADING",    "BUSY",     "READONLY",    "MASTERDOWN",
                                              "NOREPLICAS", "NOQUORUM", "NOMASTERLINK"};
    return reply.is_error() && std::ranges::contains(kCodes, Bytes{reply.text}.substr(0, reply.text.find(' ')));
}

Result<Node> Node::connect(const client::Connector& connector, Bytes role, const client::Address& address) {
    auto connection = connector.connect(address);
    // A frozen target must not keep the source paused. The source has to be awaited, to resume its writes.
    if (connection && role == "target") (*connection)->yield_to_signals();
    if (connection) return Node{role, address, *std::move(connection)};
    const Bytes cause = connection.error().text();
    std::string text = fmt::format("cannot connect to the {} {}: {}", role, address.text(), cause);
    const bool is_permanent = cause.contains("WRONGPASS") || cause.contains("certificate");
    return is_permanent ? Error{std::move(text)} : temporary_error(text);
}

bool Node::is_loopback() const { return connection_->ip().starts_with("127.") || connection_->ip() == "::1"; }

std::string Node::name() const { return fmt::format("the {} {}", role_, address_.text()); }

Result<ReplyValue> Node::ask(const client::Command& command) {
    queue(std::vector<Bytes>{command.begin(), command.end()});
    return receive();
}

Result<ReplyValue> Node::call(const client::Command& command) {
    KEEL_TRY(ReplyValue reply, ask(command));
    if (reply.is_error()) return refusal(command_name(command), reply);
    return reply;
}

Error Node::refusal(Bytes command, const ReplyValue& reply) const {
    // This error repeats the arguments.
    const Bytes cause = reply.text.starts_with("ERR unknown command") ? "it lacks the command" : Bytes{reply.text};
    std::string text = fmt::format("{} refuses {}: {}", name(), command, cause);
    if (cause.starts_with("NOAUTH"))
        text += fmt::format(" Put the password into the URL, or into KEEL_{}_PASSWORD", upper(role_));
    return is_temporary_reply(reply) ? temporary_error(text) : Error{std::move(text)};
}

Result<client::InfoFields> Node::info(Bytes section) {
    KEEL_TRY(const ReplyValue reply, call({"INFO", std::string{section}}));
    return client::InfoFields{reply.text};
}

Result<std::optional<std::string>> Node::setting(Bytes name) {
    KEEL_TRY(const ReplyValue reply, ask({"CONFIG", "GET", std::string{name}}));
    if (is_temporary_reply(reply)) return refusal("CONFIG GET", reply);
    return reply.elements.size() == 2 ? std::optional{reply.elements[1].text} : std::nullopt;
}

Status Node::select(std::int64_t database) {
    if (database == database_) return {};
    KEEL_TRY(call({"SELECT", integer_text(database)}));
    database_ = database;
    return {};
}

void Node::queue(std::span<const Bytes> arguments) { append_request(output_, arguments); }

Status Node::flush() {
    if (output_.empty()) return {};
    const Status written = connection_->write(output_);
    output_.clear();
    return written ? Status{} : lost_connection(written.error());
}

Status Node::flush_if_full() {
    constexpr std::size_t kFullBytes = 16 * 1024;
    return output_.size() >= kFullBytes ? flush() : Status{};
}

Result<ReplyValue> Node::receive() {
    KEEL_TRY(flush());
    Result<ReplyValue> reply = connection_->receive();
    if (!reply) return lost_connection(reply.error());
    return reply;
}

Result<std::optional<std::size_t>> Node::receive_array_header() {
    KEEL_TRY(flush());
    while (true) {
        const Bytes input = connection_->input();
        if (!input.empty() && input.front() != '*') return std::optional<std::size_t>{};
        if (const std::size_t end = input.find("\r\n"); end != Bytes::npos) {
            const std::optional<std::size_t> length = parse_unsigned(input.substr(1, end - 1));
            if (length) connection_->consume(end + 2);
            return length;
        }
        if (const Status read = connection_->read_more(); !read) return lost_connection(read.error());
    }
}

Error Node::lost_connection(const Error& cause) const {
    return temporary_error(fmt::format("lost the connection to {}: {}", name(), cause.text()));
}

std::int64_t integer_field(const client::InfoFields& info, Bytes name) {
    return parse_integer(info.text(name)).value_or(0);
}

void warn_if_unsaved(const Node& node, const ReplyValue& reply, Bytes consequence) {
    if (!reply.is_error()) return;
    print_warning(fmt::format("{}. {}", node.refusal("CONFIG REWRITE", reply).text(), consequence));
}

Status save_configuration(Node& node, Bytes consequence) {
    KEEL_TRY(const ReplyValue reply, node.ask({"CONFIG", "REWRITE"}));
    warn_if_unsaved(node, reply, consequence);
    return {};
}

}  // namespace keel::migrate
