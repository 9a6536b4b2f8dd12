// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/replica_sessions.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

#include <utility>

#include "protocol/base/host.h"

namespace keel {

// The connection to a replica: a client's session.
class ReplicaSessions::Output final : public repl::ReplicaOutput {
  public:
    Output(ReplicaSessions& home, Session& session) : home_(home), session_(session) {}
    void write(Bytes bytes) override {
        session_.output.append(bytes);
        home_.clients_.wrote_to(session_);
    }
    void lend(Block& block, std::size_t at, std::size_t size) override {
        session_.output.append_block(block, size, at);
        home_.clients_.wrote_to(session_);
    }
    void close() override { home_.closing_.push_back(session_.id); }
    void close_when_sent() override { home_.clients_.close(session_, true); }
    [[nodiscard]] std::size_t unsent() const override { return session_.output.bytes(); }
    [[nodiscard]] std::size_t in_flight_bytes() const override {
        int bytes = 0;
        return ::ioctl(session_.fd, SIOCOUTQ, &bytes) == 0 ? static_cast<std::size_t>(bytes) : 0;
    }
    [[nodiscard]] std::uint64_t sent() const override { return session_.bytes_out; }
    [[nodiscard]] std::uint64_t received() const override { return session_.bytes_in; }

  private:
    ReplicaSessions& home_;
    Session& session_;
};

ReplicaSessions::ReplicaSessions(Sessions& clients, repl::Node& node) : clients_(clients), node_(node) {}

ReplicaSessions::~ReplicaSessions() = default;

repl::Replica& ReplicaSessions::replica_of(Session& session) {
    auto& output = outputs_[session.id];
    if (!output) output = std::make_unique<Output>(*this, session);
    repl::Replica& replica = node_.replicas().at(session.id, *output);
    if (replica.host.empty()) replica.host = host_part(session.peer_address);  // until it announces an address
    return replica;
}

bool ReplicaSessions::remove(const Session& session) {
    if (outputs_.empty() || !outputs_.contains(session.id)) return false;
    node_.replicas().remove(session.id);
    outputs_.erase(session.id);
    return true;
}

void ReplicaSessions::close_pending() {
    for (const std::uint64_t id : std::exchange(closing_, {})) {
        if (Session* const session = clients_.find(id)) clients_.close(*session);
    }
}

std::uint64_t ReplicaSessions::unsent_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [id, output] : outputs_) bytes += output->unsent();
    return bytes;
}

}  // namespace keel
