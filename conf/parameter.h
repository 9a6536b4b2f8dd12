// SPDX-License-Identifier: BSD-3-Clause
//
// A parameter: a name the operator may say, the field it stands for, and what may be said. Rows are written with
// the makers below and read aloud:
//
//     integer("hz", at<&Process::hz>, {0, kMaxInt}, {kPublic, kLocal, kLive}, "Runs of periodic tasks per second.")
//
//     name, aliases | Kind: words <-> field | Traits | check of our own | help
//
// Always true:
//   1. set() either stores the value or leaves the field as it was and says why, in the words of the peers.
//   2. set() with what text() gives back changes nothing (parameters of several words: split at blanks).
//   3. The default is what a fresh Settings{} holds; a row does not repeat it.
//   4. The same holds for file_lines(): read from a file they restore the field.
//
// Not here: the rows (parameters_*.cpp), kinds of one parameter only (special_kinds.h), transactions (config.h).
#pragma once

#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <type_traits>
#include <vector>

#include "conf/traits.h"
#include "protocol/base/result.h"

namespace keel {

struct BytesOrPercent;
struct Settings;
struct SizeOrAuto;

using Words = std::vector<std::string>;

inline constexpr ErrorText kWrongCount{"wrong number of arguments"};

// The way to one field of Settings: &Settings::aof, &Aof::enabled. Rows include conf/settings.h.
template <typename T>
struct Field {
    T& (*edit)(Settings&);
    const T& (*read)(const Settings&);
};

template <typename T, typename Area>
T member_type(T Area::*);
template <typename T, typename Area>
Area area_type(T Area::*);

template <auto AreaMember, auto Member>
inline constexpr Field<decltype(member_type(Member))> field{
    [](Settings& s) -> decltype(member_type(Member))& { return s.*AreaMember.*Member; },
    [](const Settings& s) -> const decltype(member_type(Member))& { return s.*AreaMember.*Member; }};

// Where a value comes from. Some rules differ: a `save` line in a file adds to those before it.
enum class Origin : std::uint8_t { file, command };

// How words become a field, and back.
class Kind {
  public:
    Kind() = default;
    Kind(const Kind&) = delete;
    Kind& operator=(const Kind&) = delete;
    virtual ~Kind() = default;
    virtual Status set(Settings& settings, std::span<const std::string> words, Origin origin) const = 0;
    // As CONFIG GET shows it.
    [[nodiscard]] virtual std::string text(const Settings& settings) const = 0;
    // The type and range of the accepted values, for the configuration reference.
    [[nodiscard]] virtual std::string accepted_values() const = 0;
    // What follows the name in a file, ready quoted. Several entries are several lines; none: leave it out.
    [[nodiscard]] virtual std::vector<std::string> file_values(const Settings& settings) const;
};

class Parameter {
  public:
    Parameter(Bytes name, std::unique_ptr<Kind> kind, Traits traits, Bytes help)
        : name_(name), help_(help), kind_(std::move(kind)), traits_(traits) {}

    // Row decorations, in the order they are read.
    Parameter&& also(Bytes alias) &&;  // another name for the same field
    using Check = Status (*)(std::span<const std::string> words);
    Parameter&& checked(Check check) &&;  // asked before the kind sets anything

    using Adjust = void (*)(Settings& settings);
    Parameter&& adjusted(Adjust adjust) &&;  // run after a value was stored

    [[nodiscard]] Bytes name() const { return name_; }
    [[nodiscard]] const std::vector<Bytes>& aliases() const { return aliases_; }
    [[nodiscard]] Bytes help() const { return help_; }
    [[nodiscard]] bool is(ParameterFlag flag) const { return traits_.flags.has(flag); }
    [[nodiscard]] bool is_secret() const { return traits_.secrecy == Secrecy::secret; }
    [[nodiscard]] bool is_mutable() const { return traits_.application.is_mutable; }
    [[nodiscard]] bool is_ignored() const { return !traits_.application.has_effect; }
    [[nodiscard]] bool runs(Hook hook) const { return traits_.application.runs(hook); }
    [[nodiscard]] Agreement agreement() const { return traits_.agreement; }

    // One warning if the setting is ignored, or if it is lenient and `arguments` are invalid.
    [[nodiscard]] std::vector<std::string> warnings(std::span<const std::string> arguments) const;

    // `words` as the file gives them: one, unless the parameter is multi_word (then a single word may hold
    // several, parted by blanks). Truth 1.
    Status set(Settings& settings, std::span<const std::string> words, Origin origin) const;
    // One value as CONFIG SET gives it.
    Status set_text(Settings& settings, Bytes value) const;

    [[nodiscard]] std::string text(const Settings& settings) const { return kind_->text(settings); }
    [[nodiscard]] std::string accepted_values() const { return kind_->accepted_values(); }
    [[nodiscard]] std::string default_text() const;
    [[nodiscard]] bool is_default(const Settings& settings) const;
    [[nodiscard]] std::vector<std::string> file_values(const Settings& settings) const {
        return kind_->file_values(settings);
    }

  private:
    Status store(Settings& settings, std::span<const std::string> words, Origin origin) const;

    Bytes name_;
    std::vector<Bytes> aliases_;
    Bytes help_;
    std::unique_ptr<Kind> kind_;
    Check check_ = nullptr;
    Adjust adjust_ = nullptr;
    Traits traits_;
};

// ---- Makers of rows, by kind -------------------------------------------------------------------------------

struct Range {
    std::int64_t least = 0;
    std::uint64_t most = 0;
};
inline constexpr std::uint64_t kMaxInt = std::numeric_limits<std::int32_t>::max();
inline constexpr std::uint64_t kMaxUint = std::numeric_limits<std::uint32_t>::max();
inline constexpr std::uint64_t kMaxLong = std::numeric_limits<std::int64_t>::max();
inline constexpr std::uint64_t kMaxUlong = std::numeric_limits<std::uint64_t>::max();
inline constexpr std::int64_t kMinInt = std::numeric_limits<std::int32_t>::min();
inline constexpr Range kPort{0, 65535};

// A name and the value it stands for. Of two names of one value the first is shown.
template <typename T>
struct Named {
    Bytes word;
    T value;
};

Parameter yes_no(Bytes name, Field<bool> field, Traits traits, Bytes help);
template <typename T>
Parameter integer(Bytes name, Field<T> field, Range range, Traits traits, Bytes help);
Parameter octal(Bytes name, Field<std::uint32_t> field, Range range, Traits traits, Bytes help);
// A memory size ("64mb"). With an int64 field and a least of -1, "-1" is a value too.
template <typename T>
Parameter memory(Bytes name, Field<T> field, Range range, Traits traits, Bytes help);
Parameter memory_or_percent(Bytes name, Field<BytesOrPercent> field, Traits traits, Bytes help);
// CONFIG GET shows the bytes of `auto`, if the field has them.
Parameter memory_or_auto(Bytes name, Field<SizeOrAuto> field, Traits traits, Bytes help);
Parameter string(Bytes name, Field<std::string> field, Traits traits, Bytes help);
// One word out of a list. T is an enum class or bool.
template <typename T, std::size_t N>
Parameter choice(Bytes name, Field<T> field, const Named<T> (&words)[N], Traits traits, Bytes help);
// Any of the words of a list; the first word stands for none of them and goes alone.
Parameter any_of(Bytes name, Field<std::uint8_t> field, std::span<const Named<std::uint8_t>> words, Traits traits,
                 Bytes help);

// "must be one of" and the words, for choice().
std::string one_of_text(std::span<const Bytes> words);

// `word` as a file may hold it: bare if that reads back, else in quotes (so no control character gets into a file).
std::string file_word(Bytes word);

// 64mb, 1gb: the largest unit that divides it.
std::string memory_text(std::uint64_t bytes);

// One word out of a list, for fields of one byte: what does not depend on the field's type is compiled once.
class ChoiceKind : public Kind {
  public:
    Status set(Settings& settings, std::span<const std::string> words, Origin origin) const final;
    [[nodiscard]] std::string text(const Settings& settings) const final;
    [[nodiscard]] std::string accepted_values() const final;

  protected:
    void add(Bytes word, std::uint8_t value) { words_.push_back({word, value}); }

  private:
    virtual void write(Settings& settings, std::uint8_t value) const = 0;
    [[nodiscard]] virtual std::uint8_t read(const Settings& settings) const = 0;

    std::vector<Named<std::uint8_t>> words_;
};

template <typename T>
class Choice final : public ChoiceKind {
  public:
    template <std::size_t N>
    Choice(Field<T> field, const Named<T> (&words)[N]) : field_(field) {
        static_assert(sizeof(T) == 1);
        for (const Named<T>& known : words) add(known.word, static_cast<std::uint8_t>(known.value));
    }

  private:
    void write(Settings& settings, std::uint8_t value) const override { field_.edit(settings) = static_cast<T>(value); }
    [[nodiscard]] std::uint8_t read(const Settings& settings) const override {
        return static_cast<std::uint8_t>(field_.read(settings));
    }

    Field<T> field_;
};

template <typename T, std::size_t N>
Parameter choice(Bytes name, Field<T> field, const Named<T> (&words)[N], Traits traits, Bytes help) {
    return {name, std::unique_ptr<Kind>(new Choice<T>(field, words)), traits, help};
}

}  // namespace keel
