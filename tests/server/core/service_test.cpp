// SPDX-License-Identifier: BSD-3-Clause
#include "server/core/service.h"

#include <catch2/catch.hpp>
#include <functional>
#include <optional>
#include <string>
#include <utility>

namespace keel {
namespace {

// Appends its letter to `calls`: in lower case for work(), and in upper case for cron().
class LetterService final : public Service {
  public:
    LetterService(Services& services, Order order, char letter, std::string& calls)
        : Service(services, order), letter_(letter), calls_(calls) {}

    using Service::set_enabled;
    bool work() override {
        calls_ += letter_;
        return on_work();
    }
    void cron() override { calls_ += static_cast<char>(letter_ - 'a' + 'A'); }
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const override { return now_us + letter_; }
    [[nodiscard]] std::uint64_t pool_bytes() const override { return 10; }

    std::function<bool()> on_work = [] { return false; };

  private:
    char letter_;
    std::string& calls_;
};

struct ThreeServices {
    std::string run() {
        has_changed = services.work();
        services.cron();
        return std::exchange(calls, {});
    }

    Services services;
    std::string calls;
    bool has_changed = false;
    LetterService c{services, Service::Order::other, 'c', calls};
    LetterService a{services, Service::Order::stores, 'a', calls};
    LetterService d{services, Service::Order::other, 'd', calls};
};

TEST_CASE_METHOD(ThreeServices, "services: they run by order and then by age, as long as they exist") {
    std::optional<LetterService> b{std::in_place, services, Service::Order::tier, 'b', calls};
    CHECK(run() == "abcdABCD");
    b.reset();
    CHECK(run() == "acdACD");
}

TEST_CASE_METHOD(ThreeServices, "services: a disabled one gets only the periodic and administrative calls") {
    a.set_enabled(false);
    CHECK(run() == "cdACD");
    CHECK(services.next_work_us(1000) == 1000 + 'c');
    CHECK(services.pool_bytes() == 20);
    a.set_enabled(true);
    CHECK(run() == "acdACD");
    CHECK(services.next_work_us(1000) == 1000 + 'a');
}

TEST_CASE_METHOD(ThreeServices, "services: all run after one has changed data, or has disabled a later one") {
    a.on_work = [this] { return c.set_enabled(false), true; };
    CHECK(run() == "adACD");
    CHECK(has_changed);
}

}  // namespace
}  // namespace keel
