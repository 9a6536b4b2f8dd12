// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/archive/catalog.h"

#include <algorithm>

namespace keel::backup {

namespace {

constexpr std::int64_t kMaxRecordNumber = std::int64_t{1} << 56;  // so that the next number does not overflow

}  // namespace

bool Timeline::is_pruned(const ObjectName& name) const {
    if (!expiry.covers(name)) return false;
    if (name.kind == ObjectName::Kind::log) return !logs.contains(name.number);
    const auto parts = base_parts.find(name.number);
    return parts == base_parts.end() || !parts->second.contains(name.part);
}

Result<Catalog> Catalog::load(const Archive& archive) {
    Catalog catalog{archive};
    KEEL_TRY(catalog.reload());
    return catalog;
}

// A listing is not atomic, and during retention it can show holes that never existed. Only a loss appears twice.
Status Catalog::reload() {
    constexpr int kMaxListings = 10;
    std::set<ObjectName> earlier;
    for (int listings = 0; listings < kMaxListings; ++listings) {
        KEEL_TRY(read_listing());
        std::set<ObjectName> missing = missing_objects();
        if (std::ranges::includes(earlier, missing)) break;
        earlier = std::move(missing);
    }
    return {};
}

std::set<ObjectName> Catalog::missing_objects() const {
    std::set<ObjectName> names;
    for (const auto& [number, timeline] : timelines_) {
        for (const auto& [name, defect] : timeline.defects) {
            if (defect.kind == Defect::Kind::missing) names.insert(name);
        }
    }
    return names;
}

Status Catalog::read_listing() {
    timelines_.clear();
    policy_names_.clear();
    expired_.clear();
    headers_.clear();
    std::set<std::int64_t> marked;
    std::map<std::int64_t, std::set<std::int64_t>> records;
    KEEL_TRY(archive_.store().list([&](const ObjectStore::Entry& entry) {
        if (const auto name = ObjectName::parse(entry.name)) {
            add_name(*name).stored_bytes += entry.size;
            return;
        }
        if (entry.name.starts_with(kPolicyPrefix)) policy_names_.insert(entry.name);
        const std::int64_t timeline = std::strtoll(entry.name.c_str(), nullptr, 10);
        const std::int64_t number = std::strtoll(entry.name.c_str() + (entry.name.rfind('-') + 1), nullptr, 10);
        if (entry.name == expiry_marker_name(timeline)) marked.insert(timeline);
        if (entry.name == retention_record_name(timeline, number) && number < kMaxRecordNumber)
            records[timeline].insert(number);
    }));
    for (auto& [number, timeline] : timelines_) {
        timeline.records = std::move(records[number]);
        KEEL_TRY(read_expiry(timeline));
    }
    for (const std::int64_t number : marked) {
        KEEL_TRY(read_marker(number));
    }
    return refresh();
}

// None unless it is authenticated, and was written for this timeline. Another archive may have the same key.
Result<std::optional<Header>> Catalog::read_own_record(const Timeline& timeline, const std::string& name) {
    KEEL_TRY(std::optional<Header> record, archive_.read_record(name));
    if (!record || timeline.logs.last() == 0) return record;
    for (const std::int64_t number : {timeline.logs.last(), timeline.logs.first()}) {
        KEEL_TRY(const Archive::Reading reading, archive_.read_header(ObjectName::log(timeline.number, number)));
        const Header* const log = std::get_if<Header>(&reading);
        if (log != nullptr && log->timeline_id == record->timeline_id) return record;
    }
    return std::optional<Header>{};
}

// Also asks for the next number: retention may have replaced the record since the listing.
Status Catalog::read_expiry(Timeline& timeline) {
    if (timeline.records.empty()) return {};
    std::vector<std::int64_t> numbers{timeline.records.rbegin(), timeline.records.rend()};
    numbers.insert(numbers.begin() + 1, numbers.front() + 1);
    for (const std::int64_t number : numbers) {
        KEEL_TRY(const auto record, read_own_record(timeline, retention_record_name(timeline.number, number)));
        if (!record) continue;
        timeline.records.insert(number);
        timeline.expiry = {record->last_base, record->first_log, record->retained};
        break;
    }
    return {};
}

Status Catalog::read_marker(std::int64_t number) {
    const auto found = timelines_.find(number);
    Timeline rest;
    rest.number = number;
    Timeline& timeline = found == timelines_.end() ? rest : found->second;
    KEEL_TRY(const auto marker, read_own_record(timeline, expiry_marker_name(number)));
    timeline.has_unverified_marker = !marker;
    if (!marker) return {};
    expired_.push_back(std::move(timeline));
    timelines_.erase(number);
    return {};
}

Status Catalog::read_new_logs() {
    const std::int64_t next = timelines_.empty() ? 1 : timelines_.rbegin()->first + 1;
    KEEL_TRY(const auto new_timeline, archive_.store().read_start(ObjectName::log(next, 1).text(), 1));
    if (new_timeline) return reload();
    for (const auto& [number, timeline] : timelines_) {
        for (ObjectName name = ObjectName::log(number, timeline.logs.last() + 1);; ++name.number) {
            KEEL_TRY(const auto start, archive_.store().read_start(name.text(), 1));
            if (!start) break;
            add_name(name);
        }
    }
    return refresh();
}

Timeline& Catalog::add_name(const ObjectName& name) {
    Timeline& timeline = timelines_[name.timeline];
    timeline.number = name.timeline;
    if (name.kind == ObjectName::Kind::log)
        timeline.logs.insert(name.number);
    else
        timeline.base_parts[name.number].insert(name.part);
    return timeline;
}

// Also asks for names that were not listed: a listing can miss an object that is created while it runs.
Result<const Header*> Catalog::header(const ObjectName& name) {
    if (const Timeline& timeline = timelines_.at(name.timeline);
        timeline.defects.contains(name) || timeline.is_pruned(name))
        return nullptr;
    if (const auto cached = headers_.find(name); cached != headers_.end()) return &cached->second;
    KEEL_TRY(Archive::Reading reading, archive_.read_header(name));
    if (const Defect* const defect = std::get_if<Defect>(&reading)) {
        record_defect(name, *defect);
        return nullptr;
    }
    add_name(name);
    return &(headers_[name] = std::get<Header>(std::move(reading)));
}

Status Catalog::check_last_base(std::int64_t timeline, const Header& log) {
    const auto& bases = timelines_.at(timeline).base_parts;
    const bool has_expired = !bases.empty() && log.last_base < bases.begin()->first;
    if (log.last_base == 0 || has_expired) return {};
    // Earlier releases wrote an empty marker, and then deleted the closing objects. They never deleted the last timeline.
    if (timelines_.at(timeline).has_unverified_marker && timeline != timelines_.rbegin()->first) return {};
    KEEL_TRY(header(ObjectName::base(timeline, log.last_base)));
    return {};
}

void Catalog::record_defect(const ObjectName& name, const Defect& defect) {
    Timeline& timeline = timelines_.at(name.timeline);
    if (!timeline.is_pruned(name)) timeline.defects.emplace(name, defect);
}

Status Catalog::refresh() {
    for (auto& [number, timeline] : timelines_) {
        std::size_t known_defects = 0;
        std::int64_t known_last_log = 0;
        do {
            known_defects = timeline.defects.size();
            known_last_log = timeline.logs.last();
            KEEL_TRY(analyze(timeline));
        } while (timeline.defects.size() != known_defects || timeline.logs.last() != known_last_log);
    }
    return {};
}

Status Catalog::analyze(Timeline& timeline) {
    timeline.spans.clear();
    timeline.head = timeline.tail = std::nullopt;
    if (timeline.logs.last() != 0) {
        KEEL_TRY(const Header* const head, header(ObjectName::log(timeline.number, timeline.logs.first())));
        KEEL_TRY(const Header* const tail, header(ObjectName::log(timeline.number, timeline.logs.last())));
        if (head != nullptr) timeline.head = *head;
        if (tail != nullptr) {
            timeline.tail = *tail;
            KEEL_TRY(check_last_base(timeline.number, *tail));
        }
    }
    for (const RetainedBase& retained : timeline.expiry.retained) {  // records a defect if one of them is lost
        KEEL_TRY(header(ObjectName::base(timeline.number, retained.base)));
        KEEL_TRY(header(ObjectName::log(timeline.number, retained.last_log)));
    }
    for (const auto& [number, parts] : timeline.base_parts) {
        KEEL_TRY(const Header* const base, complete_base(timeline, number));
        if (base == nullptr) continue;
        KEEL_TRY(const std::int64_t last, last_usable_log(timeline, *base));
        if (last == 0) continue;
        const ObjectName last_log = ObjectName::log(timeline.number, last);
        if (headers_.at(last_log).end_offset < base->end_offset) {
            KEEL_TRY(header(ObjectName::log(timeline.number, last + 1)));  // uploaded before the closing object
            continue;
        }
        if (timeline.spans.empty() || timeline.spans.back().last_log != last_log)
            timeline.spans.push_back({{}, last_log, headers_.at(last_log), {}, {}});
        timeline.spans.back().bases.push_back({ObjectName::base(timeline.number, number), *base});
    }
    for (Span& span : timeline.spans) {
        KEEL_TRY(read_exclusions(span));
    }
    return {};
}

Result<const Header*> Catalog::complete_base(Timeline& timeline, std::int64_t number) {
    const NumberSet& parts = timeline.base_parts.at(number);
    if (!parts.contains(0)) return nullptr;
    KEEL_TRY(const Header* const base, header(ObjectName::base(timeline.number, number)));
    if (base == nullptr) return nullptr;
    for (std::int64_t part = 1; part <= base->parts; ++part) {
        const ObjectName name = ObjectName::base(timeline.number, number, part);
        if (!parts.contains(part)) {
            KEEL_TRY(header(name));
        }
        if (timeline.defects.contains(name) || timeline.is_pruned(name)) return nullptr;
    }
    return base;
}

Result<bool> Catalog::is_usable_log(const ObjectName& name, const Header& base) {
    KEEL_TRY(const Header* const log, header(name));
    if (log == nullptr) return false;
    if (log->timeline_id != base.timeline_id) record_defect(name, foreign_object());
    return log->timeline_id == base.timeline_id;
}

// 0 if there is none.
Result<std::int64_t> Catalog::last_usable_log(Timeline& timeline, const Header& base) {
    const ObjectName first = ObjectName::log(timeline.number, base.first_log);
    KEEL_TRY(const bool has_first, is_usable_log(first, base));
    if (!has_first) return 0;
    std::int64_t end = timeline.logs.next_absent(first.number);
    for (; end < timeline.logs.last(); end = timeline.logs.next_absent(end)) {
        KEEL_TRY(const Header* const unlisted, header(ObjectName::log(timeline.number, end)));
        if (unlisted == nullptr) break;
    }
    if (const auto defect = timeline.defects.lower_bound(first); defect != timeline.defects.end())
        end = std::min(end, defect->first.number);
    // Usually the first probe succeeds. Without the newest key, thousands of logs at the end are unusable.
    std::int64_t usable = first.number;
    for (std::int64_t probe = end - 1; probe > usable; probe = (usable + end) / 2) {
        KEEL_TRY(const bool is_usable, is_usable_log(ObjectName::log(timeline.number, probe), base));
        (is_usable ? usable : end) = probe;
    }
    return usable;
}

Status Catalog::read_exclusions(Span& span) {
    const std::int64_t first = span.bases.front().header.first_log;
    for (ObjectName name = span.last_log;;) {
        KEEL_TRY(const Header* const log, header(name));
        if (log == nullptr) return {};  // refresh() starts over
        span.exclusions.insert(span.exclusions.end(), log->exclusions.begin(), log->exclusions.end());
        span.slots.emplace(log->begin_ms + 1, log->slots);
        if (name.number <= first) return {};
        name.number = std::max(log->previous_exclusion_log, first);
    }
}

}  // namespace keel::backup
