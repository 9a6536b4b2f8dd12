// SPDX-License-Identifier: BSD-3-Clause
//
// A replica whose primary says anything behind the handshake: whole, and cut into pieces whose sizes are taken from the
// input, it must come to the same data and position, or give the link up.
//
//     | piece sizes, 4 bytes | the reply to PSYNC, a snapshot, the stream |
#include <cstdint>
#include <string>
#include <utility>

#include "conf/settings.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "replication/node.h"
#include "tests/sim/model_data.h"

using namespace keel;

namespace {

constexpr Bytes kGreeting = "+PONG\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n";

class Replica final : public repl::Node::Host {
  public:
    Replica() : node_(*this, data_, {.node = "fuzzed", .version = "7.4.0"}, settings_, clock_, random_) {
        node_.follow({"primary", 6379});
        node_.tick();
        node_.link().on_connected();
        say(kGreeting);
    }

    // False: the link was given up.
    bool say(Bytes bytes) {
        input_ += bytes;
        for (bool more = true; more && linked_;) {
            node_.link().take_stored(1 << 20);
            if (std::exchange(calls_second_, false)) node_.link().on_second_connected();
            const bool by_second = has_second_;
            const std::size_t taken = by_second ? node_.link().take_second(input_) : node_.link().take(input_, 1 << 20);
            KEEL_CHECK(taken <= input_.size());
            input_.erase(0, taken);
            more = taken > 0;
            if (!loads_) continue;
            loads_ = false;
            data_.keys = sim::ModelKeys::parse(snapshot_);
            node_.on_loaded({}, 0);
            more = true;
        }
        return linked_;
    }
    [[nodiscard]] std::string outcome() const {
        return data_.keys.text() + node_.history().id() + std::to_string(node_.history().offset());
    }

    void connect(const repl::Address&) override { linked_ = true; }
    void send(Bytes) override {}
    void disconnect() override { linked_ = false; }
    // From now on all that comes is the second connection's, until it is over.
    void connect_second(const repl::Address&) override { has_second_ = calls_second_ = true; }
    void disconnect_second() override { has_second_ = calls_second_ = false; }
    Status begin_storing() override { return snapshot_.clear(), Status{}; }
    Status store(Bytes bytes) override { return snapshot_ += bytes, Status{}; }
    void stop_storing() override {}
    void load(const repl::Position&) override { loads_ = true; }
    bool begin_snapshot(const repl::SnapshotRequest&) override { return false; }
    void stop_snapshot() override {}
    void tell_replicas(Bytes) override {}
    void need_stream(bool) override {}
    void on_became_primary() override {}
    void on_new_id() override {}
    void on_applied(const repl::AppliedPart&) override {}
    [[nodiscard]] std::string new_id() override { return std::string(40, 'a'); }

  private:
    static const SettingsView& settings() {
        static const Settings all = [] {
            Settings made;
            made.replication.dual_channel = made.replication.rdb_channel = true;
            return made;
        }();
        static const SettingsView view{all};
        return view;
    }
    const SettingsView settings_ = settings();
    ManualClock clock_;
    Random random_{1};
    sim::ModelData data_;
    std::string input_;
    std::string snapshot_;
    bool linked_ = false;
    bool loads_ = false;
    bool has_second_ = false;
    bool calls_second_ = false;
    repl::Node node_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    log_level(LogLevel::nothing);
    if (size < 5) return 0;
    const Bytes input{reinterpret_cast<const char*>(data + 4), size - 4};
    Replica whole;
    const bool good = whole.say(input);
    Replica cut;
    bool cut_good = true;
    for (std::size_t at = 0, i = 0; at < input.size() && cut_good; ++i) {
        const std::size_t piece = 1 + data[i % 4] % 64;
        cut_good = cut.say(input.substr(at, piece));
        at += piece;
    }
    // With a second connection it depends on the cut what each of them gets.
    if (input.find("CHANNELSYNC") != Bytes::npos) return 0;
    // The mark behind a snapshot is one only where nothing follows yet: that depends on the cut.
    if (input.find("$EOF:") != Bytes::npos) return 0;
    KEEL_CHECK(good == cut_good);
    if (good) KEEL_CHECK(whole.outcome() == cut.outcome());
    return 0;
}
