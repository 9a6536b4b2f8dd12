// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/write_journal.h"

#include <algorithm>
#include <cstring>
#include <set>

namespace keel::stores {

namespace {

constexpr std::size_t kJournalSegmentBytes = std::size_t{512} * 1024;

void read_journal_fields(Bytes content, WriteJournal::Step& step) {
    while (const std::optional<Bytes> name = take_counted(content)) {
        std::optional<std::string>& value = step.fields[std::string{*name}];
        value = take_counted(content);
        if (!value) content.remove_prefix(1);
    }
}

}  // namespace

void WriteJournal::append_field(std::string& content, Bytes name, std::optional<Bytes> value) {
    append_counted(content, name);
    if (value) return append_counted(content, *value);
    content += '-';
}

void WriteJournal::add(PendingWrites::Key& pending, const KeyChange& change, bool is_created) {
    const Bytes key = pending.name;
    if (key.size() > kMaxContentBytes) return;
    const bool fits = change.content && change.content->size() <= kMaxContentBytes;
    const Bytes content = fits ? *change.content : Bytes{};
    Header header{++last_number_, static_cast<std::uint16_t>(key.size()), static_cast<std::uint16_t>(content.size()),
                  is_created ? Kind::creation : Kind::change};
    if (!fits) header.kind = change.is_delete ? Kind::removal : Kind::too_large;
    pending.first_in_journal = std::min(pending.first_in_journal, header.number);
    const std::size_t size = sizeof header + key.size() + content.size();
    if (newer_.size() + size > kJournalSegmentBytes) {
        older_.swap(newer_);
        newer_.clear();
    }
    if (newer_.size() + size > newer_.capacity())
        newer_.reserve(newer_.empty() ? kJournalSegmentBytes / 32 : kJournalSegmentBytes);
    newer_.append(reinterpret_cast<const char*>(&header), sizeof header).append(key).append(content);
}

void WriteJournal::clear() {
    if (newer_.empty()) return;
    std::string{}.swap(older_);
    std::string{}.swap(newer_);
}

void WriteJournal::each(absl::FunctionRef<void(const Header&, Bytes key, Bytes content)> visit) const {
    for (Bytes rest : {Bytes{older_}, Bytes{newer_}}) {
        while (!rest.empty()) {
            Header header{};
            std::memcpy(&header, rest.data(), sizeof header);
            rest.remove_prefix(sizeof header);
            visit(header, rest.substr(0, header.key_size), rest.substr(header.key_size, header.content_size));
            rest.remove_prefix(std::size_t{header.key_size} + header.content_size);
        }
    }
}

std::vector<WriteJournal::Step> WriteJournal::steps(const Group& group, bool has_hashes) const {
    std::vector<Step> found;
    std::vector<bool> is_known;
    each([&](const Header& header, Bytes key, Bytes content) {
        const auto member = group.find(key);
        if (member == group.end() || header.number < member->second->keys.front().first_in_journal) return;
        const bool is_delete = header.kind == Kind::removal;
        if (found.empty() || found.back().write != member->second || found.back().is_delete || is_delete) {
            found.push_back(
                {.write = member->second, .is_delete = is_delete, .is_created = header.kind == Kind::creation});
            is_known.push_back(false);
        }
        if (header.kind == Kind::too_large) return;
        is_known.back() = true;
        if (has_hashes) return read_journal_fields(content, found.back());
        found.back().text = content;
    });
    std::vector<Step> result;
    std::set<const PendingWrites::Write*> seen;
    for (std::size_t i = found.size(); i-- > 0;) {
        found[i].is_last = seen.insert(&*found[i].write).second;
        if (found[i].is_last || is_known[i]) result.push_back(std::move(found[i]));
    }
    std::ranges::reverse(result);
    return result;
}

}  // namespace keel::stores
