// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/aggregation/time_zones.h"

#include <absl/time/time.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <mutex>

#include "datatypes/timeseries/aggregation/zone_aliases.h"

namespace keel::timeseries {

namespace {

constexpr ErrorText kBadZoneName{"ERR TSDB: invalid time zone name, expected an IANA name such as Europe/Berlin"};
constexpr ErrorText kBadZoneRules{"ERR TSDB: the rules of a time zone are invalid"};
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

ZoneRules rules_from_database(const absl::TimeZone& zone) {
    std::int64_t time = ZoneRules::start_of_year(ZoneRules::kFirstYear);
    const std::int64_t first_offset = zone.At(absl::FromUnixSeconds(time)).offset;
    std::int64_t offset = first_offset;
    std::vector<ZoneRules::Change> changes;
    absl::TimeZone::CivilTransition next;
    while (zone.NextTransition(absl::FromUnixSeconds(time), &next) && next.from.year() <= ZoneRules::kMaxEndYear) {
        time = std::max(next.from - absl::CivilSecond{} - offset, time + 1);
        if (next.to == next.from) continue;  // only the abbreviation changes
        offset = zone.At(absl::FromUnixSeconds(time)).offset;
        changes.push_back({time, offset});
    }
    return {first_offset, std::move(changes)};
}

Result<SharedZone> find_installed_zone(Bytes name) {
    static auto& zones = *new std::map<std::string, SharedZone, std::less<>>;
    if (const auto found = zones.find(name); found != zones.end()) return found->second;

    std::string file{name};
    if (!has_zone_file(file)) file = std::string{canonical_zone_name(name)};
    absl::TimeZone loaded = absl::UTCTimeZone();
    if (name != kUtcName && (zones.size() >= kMaxZones || !has_zone_file(file) || !absl::LoadTimeZone(file, &loaded))) {
        return Error{"ERR TSDB: unknown time zone '" + std::string{name} +
                     "': check the name and that tzdata is installed"};
    }
    NamedZone zone{std::string{name}, rules_from_database(loaded), {}};
    if (name != kUtcName) {
        zone.rules_text = zone.rules.text();
        if (!ZoneRules::parse(zone.rules_text)) return kBadZoneRules;  // a replica would refuse them
    }
    return zones.emplace(name, std::make_shared<const NamedZone>(std::move(zone))).first->second;
}

// Rules with the same zone share one copy of it.
Result<SharedZone> find_carried_zone(Bytes name, Bytes rules_text) {
    static auto& zones = *new std::map<std::size_t, std::weak_ptr<const NamedZone>>;
    const std::size_t hash = std::hash<Bytes>{}(name) ^ std::hash<Bytes>{}(rules_text);
    if (zones.size() >= kMaxZones) zones.clear();
    std::weak_ptr<const NamedZone>& known = zones[hash];
    SharedZone zone = known.lock();
    if (zone != nullptr && zone->name == name && zone->rules_text == rules_text) return zone;
    auto rules = ZoneRules::parse(rules_text);
    if (!rules) return kBadZoneRules;
    zone = std::make_shared<const NamedZone>(NamedZone{std::string{name}, *std::move(rules), std::string{rules_text}});
    known = zone;
    return zone;
}

}  // namespace

Result<SharedZone> find_time_zone(Bytes name, Bytes rules_text) {
    if (!is_zone_name(name)) return kBadZoneName;
    static std::mutex mutex;
    const std::lock_guard lock{mutex};
    return rules_text.empty() ? find_installed_zone(name) : find_carried_zone(name, rules_text);
}

}  // namespace keel::timeseries
