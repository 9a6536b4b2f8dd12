// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/model_data.h"

#include <sstream>

#include "protocol/base/number.h"

namespace keel::sim {

void ModelData::reset() {
    db_ = 0;
    queueing_ = false;
    queue_.clear();
}

Applier::Outcome ModelData::apply(ArgumentList& words, std::span<const Request> batch) {
    Outcome out;
    for (const Request& request : batch) {
        std::vector<std::string> command;
        for (const Bytes word : words.view(request.first, request.count)) command.emplace_back(word);
        if (!run(command)) {
            out.status = Error{"Unknown command"};
            return out;
        }
        ++out.applied;
    }
    return out;
}

bool ModelData::run(const std::vector<std::string>& words) {
    const std::string& name = words[0];
    if (name == "MULTI") return queueing_ = true;
    if (name == "EXEC") {
        queueing_ = false;
        bool good = true;
        for (const auto& one : std::exchange(queue_, {})) good = run(one) && good;
        return good;
    }
    if (queueing_) {
        queue_.push_back(words);
        return true;
    }
    text_.clear();
    const bool is_number = words.size() > 1 && parse_integer(words.back()).has_value();
    const std::int64_t number = words.size() > 1 ? parse_integer(words.back()).value_or(0) : 0;
    if (name == "SELECT" && is_number && words.size() == 2) {
        db_ = static_cast<int>(number);
    } else if (name == "SET" && is_number && words.size() == 3) {
        numbers_[{db_, words[1]}] = static_cast<unsigned long>(number);
    } else if (name == "INCR" && words.size() == 2) {
        ++numbers_[{db_, words[1]}];
    } else if (name == "DEL" && words.size() == 2) {
        numbers_.erase({db_, words[1]});
    } else {
        return false;
    }
    return true;
}

std::string ModelData::text() const {
    if (!text_.empty()) return text_;
    for (const auto& [key, number] : numbers_) {
        text_.append(std::to_string(key.first)).append(1, ' ').append(key.second).append(1, ' ');
        text_.append(std::to_string(number)).append(1, '\n');
    }
    return text_;
}

void ModelData::load(Bytes text) {
    numbers_.clear();
    text_.clear();
    std::istringstream in{std::string{text}};
    int db = 0;
    std::string name;
    unsigned long number = 0;
    while (in >> db >> name >> number) numbers_[{db, name}] = number;
}

}  // namespace keel::sim
