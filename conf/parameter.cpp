// SPDX-License-Identifier: BSD-3-Clause
//
// The kinds of value that many parameters share, with the exact words of the peers when a value is refused.
#include "conf/parameter.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

#include "conf/settings.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"

namespace keel {
namespace {

constexpr ErrorText kNotYesNo{"argument must be 'yes' or 'no'"};
constexpr ErrorText kNotInteger{"argument couldn't be parsed into an integer"};
constexpr ErrorText kNotOctal{"argument couldn't be parsed as an octal number"};
constexpr ErrorText kNotMemory{"argument must be a memory value"};
constexpr ErrorText kNotMemoryOrPercent{"argument must be a memory or percent value"};
constexpr ErrorText kOverHundred{"percentage argument must be less or equal to 100"};

Status out_of(std::int64_t least, std::uint64_t most) {
    return Error{fmt::format("argument must be between {} and {} inclusive", least, most)};
}

// An upper limit that is only that of the field's type is left out.
std::string range_text(Range range, bool is_size) {
    const auto text = [is_size](std::uint64_t n) { return is_size ? memory_text(n) : std::to_string(n); };
    if (range.least == kMinInt) return "may be negative";
    const std::string least =
        range.least < 0 ? std::to_string(range.least) : text(static_cast<std::uint64_t>(range.least));
    return range.most >= kMaxInt ? least + " or more" : least + " to " + text(range.most);
}

std::string value_list(std::span<const Named<std::uint8_t>> values) {
    std::vector<Bytes> names;
    for (const auto& value : values) names.push_back(value.word);
    return joined(names, ", ");
}

class YesNo final : public Kind {
  public:
    explicit YesNo(Field<bool> field) : field_(field) {}
    Status set(Settings& settings, std::span<const std::string> words, Origin) const override {
        const bool yes = equal_nocase(words[0], "yes");
        if (!yes && !equal_nocase(words[0], "no")) return kNotYesNo;
        field_.edit(settings) = yes;
        return {};
    }
    [[nodiscard]] std::string accepted_values() const override { return "yes, no"; }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        return field_.read(settings) ? "yes" : "no";
    }

  private:
    Field<bool> field_;
};

template <typename T>
class Integer final : public Kind {
  public:
    Integer(Field<T> field, Range range) : field_(field), range_(range) {}
    Status set(Settings& settings, std::span<const std::string> words, Origin) const override {
        const auto value = parse_integer(words[0]);
        if (!value) return kNotInteger;
        const bool high = *value > 0 && static_cast<std::uint64_t>(*value) > range_.most;
        if (*value < range_.least || high) return out_of(range_.least, range_.most);
        field_.edit(settings) = static_cast<T>(*value);
        return {};
    }
    [[nodiscard]] std::string accepted_values() const override { return "integer, " + range_text(range_, false); }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        return fmt::format("{}", field_.read(settings));
    }

  private:
    Field<T> field_;
    Range range_;
};

class Octal final : public Kind {
  public:
    Octal(Field<std::uint32_t> field, Range range) : field_(field), range_(range) {}
    Status set(Settings& settings, std::span<const std::string> words, Origin) const override {
        const std::string& word = words[0];
        std::uint64_t value = 0;
        const auto [end, code] = std::from_chars(word.data(), word.data() + word.size(), value, 8);
        if (code != std::errc{} || end != word.data() + word.size()) return kNotOctal;
        if (value > range_.most) {
            return Error{fmt::format("argument must be between {:o} and {:o} inclusive", range_.least, range_.most)};
        }
        field_.edit(settings) = static_cast<std::uint32_t>(value);
        return {};
    }
    [[nodiscard]] std::string accepted_values() const override {
        return fmt::format("octal, {:o} to {:o}", range_.least, range_.most);
    }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        return fmt::format("{:o}", field_.read(settings));
    }

  private:
    Field<std::uint32_t> field_;
    Range range_;
};

template <typename T>
class MemorySize final : public Kind {
  public:
    MemorySize(Field<T> field, Range range) : field_(field), range_(range) {}
    Status set(Settings& settings, std::span<const std::string> words, Origin) const override {
        if (range_.least < 0 && words[0] == "-1") {
            field_.edit(settings) = static_cast<T>(-1);
            return {};
        }
        const auto value = parse_memory(words[0]);
        if (!value) return kNotMemory;
        const auto least = static_cast<std::uint64_t>(std::max<std::int64_t>(range_.least, 0));
        if (*value < least || *value > range_.most) return out_of(range_.least, range_.most);
        field_.edit(settings) = static_cast<T>(*value);
        return {};
    }
    [[nodiscard]] std::string accepted_values() const override { return "size, " + range_text(range_, true); }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        return fmt::format("{}", field_.read(settings));
    }
    [[nodiscard]] std::vector<std::string> file_values(const Settings& settings) const override {
        const T value = field_.read(settings);
        if constexpr (std::is_signed_v<T>) {
            if (value < 0) return {"-1"};
        }
        return {memory_text(static_cast<std::uint64_t>(value))};
    }

  private:
    Field<T> field_;
    Range range_;
};

class MemoryOrPercent final : public Kind {
  public:
    explicit MemoryOrPercent(Field<BytesOrPercent> field) : field_(field) {}
    Status set(Settings& settings, std::span<const std::string> words, Origin) const override {
        Bytes word = words[0];
        BytesOrPercent value;
        if (word.ends_with('%')) {
            word.remove_suffix(1);
            const auto percent = parse_unsigned(word);
            if (!percent) return kNotMemoryOrPercent;
            if (*percent > 100) return kOverHundred;
            value.percent = static_cast<std::uint32_t>(*percent);
        } else {
            const auto bytes = parse_memory(word);
            if (!bytes) return kNotMemoryOrPercent;
            if (*bytes > kMaxLong) return out_of(0, kMaxLong);
            value.bytes = *bytes;
        }
        field_.edit(settings) = value;
        return {};
    }
    [[nodiscard]] std::string accepted_values() const override { return "size, or percentage of maxmemory"; }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        const BytesOrPercent& value = field_.read(settings);
        return value.percent != 0 ? fmt::format("{}%", value.percent) : fmt::format("{}", value.bytes);
    }
    [[nodiscard]] std::vector<std::string> file_values(const Settings& settings) const override {
        const BytesOrPercent& value = field_.read(settings);
        return {value.percent != 0 ? fmt::format("{}%", value.percent) : memory_text(value.bytes)};
    }

  private:
    Field<BytesOrPercent> field_;
};

class MemoryOrAuto final : public Kind {
  public:
    explicit MemoryOrAuto(Field<SizeOrAuto> field) : field_(field) {}
    Status set(Settings& settings, std::span<const std::string> words, Origin /*origin*/) const override {
        const bool is_auto = equal_nocase(words[0], "auto");
        const auto bytes = parse_memory(words[0]);
        if (!is_auto && !bytes) return kNotMemory;
        field_.edit(settings) = {.bytes = is_auto ? 0 : *bytes, .is_auto = is_auto};
        return {};
    }
    [[nodiscard]] std::string accepted_values() const override { return "size, or auto"; }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        const SizeOrAuto& value = field_.read(settings);
        return value.is_auto && value.bytes == 0 ? "auto" : fmt::format("{}", value.bytes);
    }
    [[nodiscard]] std::vector<std::string> file_values(const Settings& settings) const override {
        const SizeOrAuto& value = field_.read(settings);
        return {value.is_auto ? "auto" : memory_text(value.bytes)};
    }

  private:
    Field<SizeOrAuto> field_;
};

class Text final : public Kind {
  public:
    explicit Text(Field<std::string> field) : field_(field) {}
    Status set(Settings& settings, std::span<const std::string> words, Origin) const override {
        field_.edit(settings) = words[0];
        return {};
    }
    [[nodiscard]] std::string accepted_values() const override { return "string"; }
    [[nodiscard]] std::string text(const Settings& settings) const override { return field_.read(settings); }
    [[nodiscard]] std::vector<std::string> file_values(const Settings& settings) const override {
        return {quoted(field_.read(settings))};
    }

  private:
    Field<std::string> field_;
};

class AnyOf final : public Kind {
  public:
    AnyOf(Field<std::uint8_t> field, std::span<const Named<std::uint8_t>> words) : field_(field), words_(words) {}
    Status set(Settings& settings, std::span<const std::string> words, Origin) const override {
        if (words.empty()) return refusal();
        std::uint8_t bits = 0;
        for (const std::string& said : words) {
            const auto* known = find(said);
            // The word for "none" beside another one contradicts it.
            if (known == nullptr || (known->value == 0 && words.size() > 1)) return refusal();
            bits |= known->value;
        }
        field_.edit(settings) = bits;
        return {};
    }
    [[nodiscard]] std::string accepted_values() const override {
        return fmt::format("{}, or any of {}", words_[0].word, value_list(words_.subspan(1)));
    }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        std::uint8_t bits = field_.read(settings);
        if (bits == 0) return std::string{words_[0].word};
        std::string out;
        for (const auto& [word, value] : words_) {
            if (value == 0 || (bits & value) != value) continue;
            bits ^= value;  // a name may stand for several bits
            if (!out.empty()) out += ' ';
            out += word;
        }
        return out;
    }

  private:
    [[nodiscard]] const Named<std::uint8_t>* find(Bytes said) const {
        for (const auto& entry : words_) {
            if (equal_nocase(said, entry.word)) return &entry;
        }
        return nullptr;
    }
    [[nodiscard]] Status refusal() const {
        std::vector<Bytes> known;
        for (const auto& entry : words_) known.push_back(entry.word);
        return Error{one_of_text(known)};
    }

    Field<std::uint8_t> field_;
    std::span<const Named<std::uint8_t>> words_;
};

// A command's value: blanks part the words and count, "1  2" has an empty word in the middle, as for the peers. A file's
// (save "900 1  300 10") is split like a line of its own, so that it may hold quotes, too.
Words split_value(Bytes value, Origin origin) {
    Words words;
    if (origin == Origin::file && split_words(value, words) && !words.empty()) return words;
    words.clear();
    std::size_t from = 0;
    for (std::size_t at = 0; at <= value.size(); ++at) {
        if (at < value.size() && value[at] != ' ') continue;
        words.emplace_back(value.substr(from, at - from));
        from = at + 1;
    }
    return words;
}

const Settings& defaults() {
    static const Settings settings;
    return settings;
}

}  // namespace

std::string one_of_text(std::span<const Bytes> words) {
    return "argument(s) must be one of the following: " + joined(words, ", ");
}

Status ChoiceKind::set(Settings& settings, std::span<const std::string> words, Origin) const {
    for (const auto& [word, value] : words_) {
        if (words.size() == 1 && equal_nocase(words[0], word)) {
            write(settings, value);
            return {};
        }
    }
    std::vector<Bytes> known;
    for (const auto& entry : words_) known.push_back(entry.word);
    return Error{one_of_text(known)};
}

std::string ChoiceKind::text(const Settings& settings) const {
    for (const auto& [word, value] : words_) {
        if (value == read(settings)) return std::string{word};
    }
    return {};
}

std::string ChoiceKind::accepted_values() const { return value_list(words_); }

std::string file_word(Bytes word) {
    const auto plain = [](char c) { return c > ' ' && c < 0x7f && c != '"' && c != '\'' && c != '\\'; };
    return !word.empty() && std::all_of(word.begin(), word.end(), plain) ? std::string{word} : quoted(word);
}

std::string memory_text(std::uint64_t bytes) {
    constexpr std::uint64_t kKb = 1024;
    if (bytes != 0 && bytes % (kKb * kKb * kKb) == 0) return fmt::format("{}gb", bytes / (kKb * kKb * kKb));
    if (bytes != 0 && bytes % (kKb * kKb) == 0) return fmt::format("{}mb", bytes / (kKb * kKb));
    if (bytes != 0 && bytes % kKb == 0) return fmt::format("{}kb", bytes / kKb);
    return fmt::format("{}", bytes);
}

std::vector<std::string> Kind::file_values(const Settings& settings) const { return {text(settings)}; }

Parameter&& Parameter::also(Bytes alias) && {
    aliases_.push_back(alias);
    return std::move(*this);
}

Parameter&& Parameter::checked(Check check) && {
    check_ = check;
    return std::move(*this);
}

Parameter&& Parameter::adjusted(Adjust adjust) && {
    adjust_ = adjust;
    return std::move(*this);
}

std::vector<std::string> Parameter::warnings(std::span<const std::string> arguments) const {
    if (is_ignored()) return {fmt::format("The setting '{}' is ignored. {}", name_, help_)};
    if (const Status valid = is(ParameterFlag::lenient) ? check_(arguments) : Status{}; !valid)
        return {fmt::format("The value of '{}' is ignored. {}.", name_, valid.error().text())};
    return {};
}

Status Parameter::set(Settings& settings, std::span<const std::string> words, Origin origin) const {
    if (words.size() != 1 && !is(ParameterFlag::multi_word)) return kWrongCount;
    if (words.size() == 1 && is(ParameterFlag::multi_word)) {
        const Words split = split_value(words[0], origin);
        return store(settings, split, origin);
    }
    return store(settings, words, origin);
}

Status Parameter::store(Settings& settings, std::span<const std::string> words, Origin origin) const {
    if (const Status valid = check_ != nullptr ? check_(words) : Status{}; !valid)
        return origin == Origin::file && is(ParameterFlag::lenient) ? Status{} : valid;
    KEEL_TRY(kind_->set(settings, words, origin));
    if (adjust_ != nullptr) adjust_(settings);
    return {};
}

Status Parameter::set_text(Settings& settings, Bytes value) const {
    const std::string word{value};
    return set(settings, {&word, 1}, Origin::command);
}

std::string Parameter::default_text() const { return text(defaults()); }

bool Parameter::is_default(const Settings& settings) const { return file_values(settings) == file_values(defaults()); }

Parameter yes_no(Bytes name, Field<bool> field, Traits traits, Bytes help) {
    return {name, std::make_unique<YesNo>(field), traits, help};
}

template <typename T>
Parameter integer(Bytes name, Field<T> field, Range range, Traits traits, Bytes help) {
    return {name, std::make_unique<Integer<T>>(field, range), traits, help};
}
template Parameter integer(Bytes, Field<std::int32_t>, Range, Traits, Bytes);
template Parameter integer(Bytes, Field<std::uint32_t>, Range, Traits, Bytes);
template Parameter integer(Bytes, Field<std::int64_t>, Range, Traits, Bytes);
template Parameter integer(Bytes, Field<std::uint64_t>, Range, Traits, Bytes);

Parameter octal(Bytes name, Field<std::uint32_t> field, Range range, Traits traits, Bytes help) {
    return {name, std::make_unique<Octal>(field, range), traits, help};
}

template <typename T>
Parameter memory(Bytes name, Field<T> field, Range range, Traits traits, Bytes help) {
    return {name, std::make_unique<MemorySize<T>>(field, range), traits, help};
}
template Parameter memory(Bytes, Field<std::int64_t>, Range, Traits, Bytes);
template Parameter memory(Bytes, Field<std::uint64_t>, Range, Traits, Bytes);

Parameter memory_or_percent(Bytes name, Field<BytesOrPercent> field, Traits traits, Bytes help) {
    return {name, std::make_unique<MemoryOrPercent>(field), traits, help};
}

Parameter memory_or_auto(Bytes name, Field<SizeOrAuto> field, Traits traits, Bytes help) {
    return {name, std::make_unique<MemoryOrAuto>(field), traits, help};
}

Parameter string(Bytes name, Field<std::string> field, Traits traits, Bytes help) {
    return {name, std::make_unique<Text>(field), traits, help};
}

Parameter any_of(Bytes name, Field<std::uint8_t> field, std::span<const Named<std::uint8_t>> words, Traits traits,
                 Bytes help) {
    return {name, std::make_unique<AnyOf>(field, words), traits, help};
}

}  // namespace keel
