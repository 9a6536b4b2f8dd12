// SPDX-License-Identifier: BSD-3-Clause
//
// What an archive contains, derived from a listing and a few headers. There is no index that could disagree with it.
//
//     timeline   base A          base B                        base C
//                log 1 | log 2 | log 3 | log 4 | (missing) | log 6 | log 7
//                `------------ span ----------´             `--- span ---´
//
// Invariants:
//   1. A span has at least one complete base, and unbroken logs from that base's offset on.
//   2. After refresh(), no span includes an object with a known defect. Payloads are checked only when they are read,
//      so spans can shrink during a restore.
//   3. Only an authenticated marker hides a timeline, and only an authenticated record excuses a hole in it.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "tools/backup/archive/archive.h"
#include "tools/backup/archive/expiry.h"
#include "tools/backup/archive/number_set.h"

namespace keel::backup {

struct Base {
    ObjectName name;
    Header header;
};

struct Span {
    std::vector<Base> bases;  // oldest first
    ObjectName last_log;
    Header last;
    std::vector<Exclusion> exclusions;
    std::map<UnixMs, SlotMap> slots;  // by the time from which they apply

    [[nodiscard]] TimeRange times() const { return {bases.front().header.end_ms, last.end_ms}; }
    [[nodiscard]] bool has_offset(std::int64_t offset) const {
        return bases.front().header.end_offset <= offset && offset <= last.end_offset;
    }
};

struct Timeline {
    std::int64_t number = 0;
    std::uint64_t stored_bytes = 0;
    NumberSet logs;
    std::map<std::int64_t, NumberSet> base_parts;  // by base; part 0 is the closing object
    std::map<ObjectName, Defect> defects;
    std::optional<Header> head;  // of the first and the last log, if those are usable
    std::optional<Header> tail;
    std::vector<Span> spans;             // oldest first
    std::set<std::int64_t> records;      // the numbers of its retention records
    Expiry expiry;                       // of the last valid one
    bool has_unverified_marker = false;  // an empty one of an earlier release, or a forged one

    // Whether retention has deleted it, and has left a hole.
    [[nodiscard]] bool is_pruned(const ObjectName& name) const;

    // Whether a log at or beyond that end of `logs` is missing or unusable.
    [[nodiscard]] bool has_lost_start() const {
        const auto first = defects.lower_bound(ObjectName::log(number, 0));
        return first != defects.end() && (logs.first() == 0 || first->first.number <= logs.first());
    }
    [[nodiscard]] bool has_lost_end() const {
        return defects.lower_bound(ObjectName::log(number, logs.last())) != defects.end();
    }
    // The span that reaches the last log, or null.
    [[nodiscard]] const Span* current_span() const {
        return !spans.empty() && spans.back().last_log.number == logs.last() ? &spans.back() : nullptr;
    }
};

[[nodiscard]] inline Defect foreign_object() { return {Defect::Kind::corrupt, "belongs to another backup"}; }

class Catalog {
  public:
    [[nodiscard]] static Result<Catalog> load(const Archive& archive);

    [[nodiscard]] const Archive& archive() const { return archive_; }
    [[nodiscard]] const std::map<std::int64_t, Timeline>& timelines() const { return timelines_; }

    // Timelines whose deletion has begun. Only their names are known.
    [[nodiscard]] const std::vector<Timeline>& expired() const { return expired_; }

    [[nodiscard]] const std::set<std::string>& policy_names() const { return policy_names_; }
    // Those that are known so far. Another process's retention may have deleted them after the listing.
    [[nodiscard]] std::set<ObjectName> missing_objects() const;

    // Null if the object has a defect, which is then recorded.
    [[nodiscard]] Result<const Header*> header(const ObjectName& name);
    // Records a defect if the base that this log reports as complete has lost its closing object.
    [[nodiscard]] Status check_last_base(std::int64_t timeline, const Header& log);
    void record_defect(const ObjectName& name, const Defect& defect);
    // Adds the logs that have been written since. It lists the archive again only if there is a new timeline.
    [[nodiscard]] Status read_new_logs();
    // Computes the spans again.
    [[nodiscard]] Status refresh();

  private:
    explicit Catalog(const Archive& archive) : archive_(archive) {}

    Status reload();
    Status read_listing();
    Result<std::optional<Header>> read_own_record(const Timeline& timeline, const std::string& name);
    Status read_expiry(Timeline& timeline);
    Status read_marker(std::int64_t number);
    Timeline& add_name(const ObjectName& name);
    Status analyze(Timeline& timeline);
    Result<const Header*> complete_base(Timeline& timeline, std::int64_t number);
    Result<bool> is_usable_log(const ObjectName& name, const Header& base);
    Result<std::int64_t> last_usable_log(Timeline& timeline, const Header& base);
    Status read_exclusions(Span& span);

    const Archive& archive_;
    std::map<std::int64_t, Timeline> timelines_;
    std::vector<Timeline> expired_;
    std::set<std::string> policy_names_;
    std::map<ObjectName, Header> headers_;
};

}  // namespace keel::backup
