// SPDX-License-Identifier: BSD-3-Clause
#include "tools/rdb_checker/site_report.h"

#include <fmt/core.h>

#include "protocol/base/words.h"
#include "tools/json_text.h"

namespace keel::check_rdb {

namespace {

std::vector<std::string> active_site_names(const sites::Group& group) {
    std::vector<std::string> names;
    for (const sites::Member& member : group.members()) {
        if (member.is_active()) names.push_back(member.name);
    }
    return names;
}

std::string quoted_list(std::vector<std::string> items, const auto& quote) {
    for (std::string& item : items) item = quote(item);
    return joined(items, ", ");
}

Bytes state_of(const sites::Site& site) { return site.is_joining() ? "joining" : "active"; }

}  // namespace

Status SiteReport::add(Bytes part) {
    if (const auto loaded = sites::Site::load(site_, part); !loaded)
        return Error{fmt::format("in the field {}: {}", kSiteField, loaded.error().text())};
    if (site_ == nullptr) return {};
    sites::Journal& journal = site_->journal();
    journal.close_chunk();
    while (journal.memory_bytes() != 0) journal.set_spilled(journal.end() - journal.memory_bytes(), nullptr);
    return {};
}

std::string SiteReport::text() const {
    const sites::Group& group = site_->group();
    return fmt::format("site {} ({}) of the group {}; shared prefixes {}; {} bytes of journal for {} keys",
                       group.self().name, state_of(*site_), joined(active_site_names(group), ", "),
                       quoted_list(group.prefixes(), keel::quoted), site_->journal().bytes(),
                       site_->history().key_count());
}

std::string SiteReport::json() const {
    const sites::Group& group = site_->group();
    return fmt::format(
        R"({{"name": "{}", "state": "{}", "sites": [{}], "prefixes": [{}], "journal_bytes": {}, "journal_keys": {}}})",
        group.self().name, state_of(*site_), quoted_list(active_site_names(group), json_text),
        quoted_list(group.prefixes(), json_text), site_->journal().bytes(), site_->history().key_count());
}

}  // namespace keel::check_rdb
