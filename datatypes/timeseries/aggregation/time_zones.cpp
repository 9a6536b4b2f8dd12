// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/aggregation/time_zones.h"

#include <sys/stat.h>

#include <cstdlib>
#include <map>
#include <mutex>

namespace keel::timeseries {

namespace {

constexpr ErrorText kBadZoneName{"ERR TSDB: invalid time zone name, expected an IANA name such as Europe/Berlin"};
constexpr std::size_t kMaxZoneNameBytes = 64;
// The database has about 600 names, but a case-insensitive file system accepts far more.
constexpr std::size_t kMaxZones = 2048;

// Each part of an IANA name starts with a capital letter. The other files of the database (posixrules, right/) do not.
bool is_zone_name(Bytes name) {
    if (name.size() > kMaxZoneNameBytes || equal_nocase(name, "localtime")) return false;
    bool starts_part = true;
    for (const char c : name) {
        const bool is_capital = c >= 'A' && c <= 'Z';
        const bool may_follow = (c >= 'a' && c <= 'z') || Bytes{"0123456789_+-/"}.find(c) != Bytes::npos;
        if (!is_capital && (starts_part || !may_follow)) return false;
        starts_part = c == '/';
    }
    return !starts_part;
}

bool has_zone_file(const std::string& name) {
    const char* const configured = std::getenv("TZDIR");
    const std::string directory = configured != nullptr && *configured != '\0' ? configured : "/usr/share/zoneinfo";
    struct stat status {};
    return ::stat((directory + '/' + name).c_str(), &status) == 0 && S_ISREG(status.st_mode);
}

}  // namespace

Result<const NamedZone*> find_time_zone(Bytes name) {
    if (!is_zone_name(name)) return kBadZoneName;
    static std::mutex mutex;
    static auto& zones = *new std::map<std::string, NamedZone, std::less<>>;
    const std::lock_guard lock{mutex};
    if (const auto found = zones.find(name); found != zones.end()) return &found->second;

    NamedZone zone{std::string{name}, absl::UTCTimeZone()};
    const bool is_loaded = name == kUtcName || (zones.size() < kMaxZones && has_zone_file(zone.name) &&
                                                absl::LoadTimeZone(zone.name, &zone.rules));
    if (!is_loaded)
        return Error{"ERR TSDB: unknown time zone '" + zone.name + "': check the name and that tzdata is installed"};
    return &zones.emplace(name, std::move(zone)).first->second;
}

}  // namespace keel::timeseries
