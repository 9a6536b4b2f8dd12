// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/model_data.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "protocol/base/number.h"
#include "protocol/base/random.h"
#include "replication/history.h"

namespace keel::sim {

void ModelData::reset() {
    db_ = 0;
    queueing_ = false;
    queue_.clear();
}

Applier::Outcome ModelData::apply(ArgumentList& words, std::span<const Request> batch) {
    Outcome out;
    for (const Request& request : batch) {
        if (!run(words.view(request.first, request.count))) {
            out.status = Error{"Unknown command"};
            return out;
        }
        ++out.applied;
    }
    return out;
}

bool ModelData::run(std::span<const Bytes> words) {
    const Bytes name = words[0];
    if (name == "MULTI") return queueing_ = true;
    if (name == "EXEC") {
        queueing_ = false;
        bool good = true;
        for (const auto& one : std::exchange(queue_, {}))
            good = run(std::vector<Bytes>{one.begin(), one.end()}) && good;
        return good;
    }
    if (queueing_) {
        queue_.emplace_back(words.begin(), words.end());
        return true;
    }
    const bool is_number = words.size() > 1 && parse_integer(words.back()).has_value();
    const std::int64_t number = words.size() > 1 ? parse_integer(words.back()).value_or(0) : 0;
    if (name == "SELECT" && is_number && words.size() == 2) {
        db_ = static_cast<int>(number);
    } else if (name == "SET" && is_number && words.size() == 3) {
        keys.set(db_, words[1], static_cast<std::uint64_t>(number));
    } else if (name == "INCR" && words.size() == 2) {
        keys.set(db_, words[1], keys.get(db_, words[1]) + 1);
    } else if (name == "DEL" && words.size() == 2) {
        keys.erase(db_, words[1]);
    } else {
        return false;
    }
    return true;
}

std::uint64_t ModelKeys::Entry::hash() const { return Random{Random{key}.next() + value}.next(); }

std::uint64_t ModelKeys::pack(int db, Bytes name) {
    std::uint64_t key = 0;
    for (const char c : name) key = key << 8U | static_cast<unsigned char>(c);
    if (name.size() >= sizeof(key)) key = std::hash<Bytes>{}(name);  // only the fuzz targets use such names
    return key << 8U | static_cast<unsigned char>(db);
}

std::uint64_t ModelKeys::get(int db, Bytes name) const {
    const std::uint64_t key = pack(db, name);
    const auto at = std::ranges::lower_bound(entries_, key, {}, &Entry::key);
    return at != entries_.end() && at->key == key ? at->value : 0;
}

void ModelKeys::put(const Entry& entry) {
    const auto at = std::ranges::lower_bound(entries_, entry.key, {}, &Entry::key);
    digest_ += entry.hash();
    if (at != entries_.end() && at->key == entry.key)
        digest_ -= std::exchange(*at, entry).hash();
    else
        entries_.insert(at, entry);
}

void ModelKeys::erase(int db, Bytes name) {
    const std::uint64_t key = pack(db, name);
    const auto at = std::ranges::lower_bound(entries_, key, {}, &Entry::key);
    if (at == entries_.end() || at->key != key) return;
    digest_ -= at->hash();
    entries_.erase(at);
}

std::string ModelKeys::text() const {
    std::string out;
    for (const Entry& entry : entries_) out += fmt::format("{:x} {:x}\n", entry.key, entry.value);
    return out;
}

ModelKeys ModelKeys::parse(Bytes text) {
    ModelKeys keys;
    Entry entry{};
    while (repl::read_hex(repl::take_word(text, ' '), entry.key) &&
           repl::read_hex(repl::take_word(text, '\n'), entry.value))
        keys.put(entry);
    return keys;
}

}  // namespace keel::sim
