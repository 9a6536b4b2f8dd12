// SPDX-License-Identifier: BSD-3-Clause
//
// INFO users
#include <algorithm>

#include "protocol/base/setting_profile.h"
#include "server/info/sections.h"
#include "server/server.h"

namespace keel::info {

namespace {

// A colon would end the name of the field.
std::string user_field(Bytes user) {
    std::string field = "user_";
    for (const char c : profile::escape(user)) field += c == ':' ? Bytes{"%3A"} : Bytes{&c, 1};
    return field;
}

void write_user(const Shares::Report& report, MetricSink& out) {
    const Labels labels{{"user", report.user}};
    std::string line;
    const auto add = [&](Bytes name, MetricId id, std::uint64_t value) {
        line += fmt::format("{}{}={}", line.empty() ? "" : ",", name, value);
        out.sample(id, labels, value);
    };
    add("connections", "keel_user_connections", report.connections);
    add("requests", "keel_user_requests_total", report.usage.requests);
    add("cpu_usec", "keel_user_cpu_seconds_total", report.usage.cpu_ns / 1000);
    add("bytes_in", "keel_user_input_bytes_total", report.usage.bytes_in);
    add("bytes_out", "keel_user_output_bytes_total", report.usage.bytes_out);
    add("throttled_clients", "keel_user_throttled_clients", report.throttled_clients);
    add("throttled_usec", "keel_user_throttled_seconds_total", report.throttled_us);
    add("refused_connections", "keel_user_refused_connections_total", report.refused_connections);
    out.line(user_field(report.user), "{}", line);
}

}  // namespace

void users(const Server& server, MetricSink& out) {
    constexpr std::size_t kMaxSampledUsers = 1000;
    const std::vector<Shares::Report> reports = server.clients.shares().report();
    const bool merges = !out.wants_lines() && reports.size() > kMaxSampledUsers;
    Shares::Report other{.user = "(other users)"};  // no user's name has a space
    for (const Shares::Report& report : reports) {
        if (report.limit == nullptr && server.users.find(report.user) == nullptr) continue;
        if (report.limit != nullptr || !merges) {
            write_user(report, out);
            continue;
        }
        other.connections += report.connections;
        other.usage.add_difference(report.usage, {});
    }
    if (merges) write_user(other, out);
}

}  // namespace keel::info
