// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/command/precomputed_commands.h"

#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"

namespace keel {

namespace {

// Removes a line such as "*3" or "$5" from `text`, which append_request() has written.
std::size_t take_length(Bytes& text) {
    const std::size_t end = text.find('\r');
    const auto length = static_cast<std::size_t>(parse_integer(text.substr(1, end - 1)).value_or(0));
    text.remove_prefix(end + 2);
    return length;
}

}  // namespace

void PrecomputedCommands::add(std::span<const Bytes> words) {
    if (!is_heard_) return;
    append_request(open_, words);
    if (unit_ == Unit::transaction || open_.size() >= kMinSplicedBytes) end_block();
}

void PrecomputedCommands::end_block() {
    if (open_.empty()) return;
    blocks_.emplace_back(Block::copy_of(open_, open_.size()));
    open_.clear();
}

void PrecomputedCommands::send(Context& cx) {
    KEEL_CHECK(is_complete(cx));
    end_block();
    for (BlockPtr& block : std::exchange(blocks_, {}))
        cx.effects.replicate_encoded(cx.db().index(), std::move(block), unit_ == Unit::independent);
}

void CommandSeries::add(std::initializer_list<Bytes> arguments) {
    constexpr std::size_t kMinFramingBytes = 6;
    if (!out_.is_heard()) return;
    for (const Bytes argument : arguments) {
        text_ += argument;
        sizes_.push_back(argument.size());
    }
    if (text_.size() + kMinFramingBytes * sizes_.size() >= kMinSplicedBytes) flush();
}

void CommandSeries::flush() {
    if (sizes_.empty()) return;
    std::vector<Bytes> words{name_, key_};
    words.reserve(words.size() + sizes_.size());
    Bytes rest = text_;
    for (const std::size_t size : sizes_) {
        words.push_back(rest.substr(0, size));
        rest.remove_prefix(size);
    }
    out_.add(words);
    text_.clear();
    sizes_.clear();
}

void each_command(const Rewrite& rewrite, absl::FunctionRef<void(std::span<const Bytes>)> visit) {
    std::vector<Bytes> words(rewrite.words.begin(), rewrite.words.end());
    if (!rewrite.is_encoded()) {
        if (rewrite.block) words[rewrite.block_word] = rewrite.block->bytes();
        return visit(words);
    }
    for (Bytes text = rewrite.block->bytes(); !text.empty();) {
        words.resize(take_length(text));
        for (Bytes& word : words) {
            const std::size_t size = take_length(text);
            word = text.substr(0, size);
            text.remove_prefix(size + 2);
        }
        visit(words);
    }
}

}  // namespace keel
