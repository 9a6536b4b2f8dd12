// SPDX-License-Identifier: BSD-3-Clause
//
// Converts module data to FT commands. The parser of FT.CREATE decides later whether keel supports them.
//
// An index has no length. After one that cannot be parsed, the next is found by trying each following item.
#include <fmt/core.h>

#include <bit>

#include "datatypes/search/migration/module_data.h"
#include "datatypes/search/migration/redis_codes.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"

namespace keel::search {
namespace redis {
namespace {

using Items = std::span<const ModuleItem>;
using Arguments = std::vector<std::string>;

// After the first mismatch, all values are 0 or empty.
class ItemCursor {
  public:
    explicit ItemCursor(Items items) : rest_(items) {}

    [[nodiscard]] bool is_valid() const { return is_valid_; }
    [[nodiscard]] Items rest() const { return rest_; }
    bool expect(bool condition) { return is_valid_ = is_valid_ && condition; }

    std::uint64_t number(std::uint64_t max = UINT64_MAX) {
        const std::uint64_t value = take(ModulePart::unsigned_integer).number;
        return expect(value <= max) ? value : 0;
    }
    void skip_numbers(int count) {
        while (count-- > 0) number();
    }
    std::string real() { return fmt::format("{}", std::bit_cast<double>(take(ModulePart::float64).number)); }
    Bytes string() { return take(ModulePart::string).text; }
    // A string that ends in NUL.
    Bytes text() {
        const Bytes value = string();
        return expect(value.ends_with('\0')) ? value.substr(0, value.size() - 1) : Bytes{};
    }
    Bytes optional_text() { return number(1) == 1 ? text() : Bytes{}; }
    template <typename ReadElement>
    void list(ReadElement read_element) {
        for (std::uint64_t left = number(); left > 0 && is_valid_; --left) read_element();
    }

  private:
    const ModuleItem& take(ModulePart kind) {
        static const ModuleItem kNone{ModulePart::end};
        if (!expect(!rest_.empty() && rest_.front().kind == kind)) return kNone;
        return std::exchange(rest_, rest_.subspan(1)).front();
    }

    Items rest_;
    bool is_valid_ = true;
};

void append(Arguments& out, std::initializer_list<Bytes> arguments) {
    for (const Bytes argument : arguments) out.emplace_back(argument);
}

void append_list(Arguments& out, Bytes name, const Arguments& values) {
    append(out, {name, std::to_string(values.size())});
    out.insert(out.end(), values.begin(), values.end());
}

// ---- Fields

void read_hnsw(ItemCursor& in, unsigned version, Arguments& out) {
    append(out, {"M", std::to_string(in.number())});
    append(out, {"EF_CONSTRUCTION", std::to_string(in.number())});
    if (const std::uint64_t ef = in.number(); ef != kDefaultEfRuntime && ef != 0)
        append(out, {"EF_RUNTIME", std::to_string(ef)});
    if (version >= kEpsilonVersion) {
        if (const std::string epsilon = in.real(); epsilon != "0") append(out, {"EPSILON", epsilon});
    }
    if (version >= kNewestVersion) in.number();
}

void read_vector(ItemCursor& in, unsigned version, Arguments& out) {
    const std::uint64_t blob_bytes = in.number();
    std::uint64_t algorithm = in.number();
    if (algorithm != kFlat) {
        in.expect(algorithm == kTiered);
        algorithm = in.number();
        in.number();  // a threshold for background work
    }
    VectorOptions vector;
    vector.type = static_cast<ElementType>(in.number(static_cast<std::uint64_t>(ElementType::uint8)));
    vector.dimension = static_cast<std::uint32_t>(in.number(UINT32_MAX));
    vector.metric = static_cast<Metric>(in.number(static_cast<std::uint64_t>(Metric::cosine)));
    in.expect(blob_bytes == vector.blob_bytes());
    in.number(1);  // whether the path can match several vectors
    if (version < kEpsilonVersion) in.skip_numbers(algorithm == kFlat ? 2 : 1);  // capacity and block size

    Arguments options;
    append(options, {"TYPE", name_of(vector.type), "DIM", std::to_string(vector.dimension), "DISTANCE_METRIC",
                     name_of(vector.metric)});
    if (algorithm == kHnsw) {
        vector.algorithm = VectorAlgorithm::hnsw;
        read_hnsw(in, version, options);
    } else if (algorithm != kFlat && in.expect(algorithm == kVamana)) {
        vector.algorithm = VectorAlgorithm::vamana;
        in.skip_numbers(5);  // these and the epsilon tune another kind of graph
        in.real();
    }
    append_list(out, name_of(vector.algorithm), options);
}

void read_tag(ItemCursor& in, Arguments& out) {
    if ((in.number() & kTagCaseSensitive) != 0) out.emplace_back("CASESENSITIVE");
    const Bytes separator = in.string();
    if (in.expect(separator.size() == 1) && separator[0] != '\0') append(out, {"SEPARATOR", separator});
}

void append_field_options(std::uint64_t options, Arguments& out) {
    // In the order that Redis requires.
    static constexpr std::pair<std::uint64_t, Bytes> kKeywords[] = {
        {kNoStem, "NOSTEM"},         {kSuffixTrie, "WITHSUFFIXTRIE"},
        {kIndexEmpty, "INDEXEMPTY"}, {kIndexMissing, "INDEXMISSING"},
        {kSortable, "SORTABLE"},     {kSortable | kUnnormalized, "UNF"},
        {kNoIndex, "NOINDEX"}};
    if ((options & kPhonetic) != 0) append(out, {"PHONETIC", "dm:en"});  // the matcher is not saved
    for (const auto& [bits, keyword] : kKeywords) {
        if ((options & bits) == bits) out.emplace_back(keyword);
    }
}

void read_field(ItemCursor& in, unsigned version, Arguments& out) {
    const Bytes name = in.text();
    const Bytes path = in.optional_text();
    const std::uint64_t type_bit = in.number(1U << static_cast<unsigned>(FieldType::geoshape));
    const std::uint64_t options = in.number(2 * kIndexMissing - 1);
    in.number();  // the sort column
    if (!in.expect(std::has_single_bit(type_bit))) return;
    const auto type = static_cast<FieldType>(std::countr_zero(type_bit));
    append(out, {path.empty() ? name : path, "AS", name, name_of(type)});
    if (type == FieldType::text) {
        in.number();  // its bit in field masks
        append(out, {"WEIGHT", in.real()});
    }
    if (type == FieldType::tag) read_tag(in, out);
    if (type == FieldType::vector) read_vector(in, version, out);
    if (type == FieldType::geoshape) out.emplace_back(in.number(1) == 0 ? "FLAT" : "SPHERICAL");
    append_field_options(options, out);
}

// ---- Indexes

void read_index_options(ItemCursor& in, unsigned version, std::uint64_t flags, Arguments& out) {
    if ((flags & kSkippedScan) != 0) out.emplace_back("SKIPINITIALSCAN");
    append(out, {"ON", in.text()});
    in.expect(equal_nocase(out.back(), "HASH") || equal_nocase(out.back(), "JSON"));
    Arguments prefixes;
    in.list([&] { prefixes.emplace_back(in.text()); });
    append_list(out, "PREFIX", prefixes);
    for (const Bytes option : {"FILTER", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD"}) {
        if (const Bytes value = in.optional_text(); !value.empty()) append(out, {option, value});
    }
    append(out, {"SCORE", in.real()});
    append(out, {"LANGUAGE", kLanguages[in.number(std::size(kLanguages) - 1)]});
    if (version >= kIndexAllVersion) in.number(1);
    if ((flags & kManyTextFields) != 0) out.emplace_back("MAXTEXTFIELDS");
    if ((flags & kOffsets) == 0) out.emplace_back("NOOFFSETS");
    if ((flags & kHighlighting) == 0) out.emplace_back("NOHL");
    if ((flags & kFieldMasks) == 0) out.emplace_back("NOFIELDS");
    if ((flags & kFrequencies) == 0) out.emplace_back("NOFREQS");
    if ((flags & kStopWords) == 0) return;
    Arguments words;
    in.list([&] { words.emplace_back(in.string()); });
    append_list(out, "STOPWORDS", words);
}

std::optional<ConvertedField> read_index(ItemCursor& in, unsigned version) {
    const Bytes name = in.text();
    const std::uint64_t flags = in.number();
    Arguments schema{"SCHEMA"};
    in.list([&] { read_field(in, version, schema); });
    if (!in.is_valid()) return std::nullopt;
    Arguments create{"FT.CREATE", std::string{name}};
    read_index_options(in, version, flags, create);
    create.insert(create.end(), schema.begin(), schema.end());
    SavedIndex::Commands commands;
    commands.emplace_back(create.begin(), create.end());
    if ((flags & kSynonyms) != 0) {
        in.list([&] {
            const Bytes word = in.text();
            in.list([&] { commands.push_back({"FT.SYNUPDATE", name, in.text(), word}); });
        });
    }
    in.number();  // the timeout of TEMPORARY
    in.list([&] { commands.push_back({"FT.ALIASADD", in.text(), name}); });
    if (!in.is_valid()) return std::nullopt;
    return ConvertedField{kIndexField, SavedIndex::encode(0, name, commands), (flags & kTemporary) != 0};
}

ConvertedField keep_unreadable(Bytes name, Bytes module, unsigned version, Items items) {
    std::string data;
    for (const ModuleItem& item : items) {
        data += fmt::format("{}:{} ", static_cast<unsigned>(item.kind),
                            item.kind == ModulePart::string ? keel::quoted(item.text) : std::to_string(item.number));
    }
    const std::string reason = fmt::format("keel cannot parse this module data ('{}', version {})", module, version);
    return {kIndexField, SavedIndex::encode_unreadable(name, reason, data)};
}

std::vector<ConvertedField> read_indexes(unsigned version, Items items) {
    if (version < kOldestVersion || version > kNewestVersion)
        return {keep_unreadable(kRedisIndexData, kRedisIndexData, version, items)};
    std::vector<ConvertedField> fields;
    std::size_t parsed_end = 1;  // behind the count
    const auto keep_until = [&](std::size_t end) {
        const Items skipped = items.subspan(parsed_end, end - parsed_end);
        if (skipped.empty()) return;
        const Bytes name = ItemCursor{skipped}.text();
        fields.push_back(keep_unreadable(name.empty() ? kRedisIndexData : name, kRedisIndexData, version, skipped));
    };
    for (std::size_t at = parsed_end; at < items.size(); at = std::max(at + 1, parsed_end)) {
        ItemCursor in{items.subspan(at)};
        std::optional<ConvertedField> index = read_index(in, version);
        if (!index) continue;
        keep_until(at);
        fields.push_back(*std::move(index));
        parsed_end = items.size() - in.rest().size();
    }
    keep_until(items.size());
    return fields;
}

std::vector<ConvertedField> read_dictionaries(unsigned version, Items items) {
    std::vector<ConvertedField> fields;
    ItemCursor in{items};
    in.list([&] {
        const Bytes name = in.text();
        SavedIndex::Commands add{{kDictionaryCommand, name}};
        in.list([&] {
            add[0].push_back(in.text());
            in.real();
        });
        if (in.is_valid() && add[0].size() > 2) fields.push_back({kDictionaryField, SavedIndex::encode(0, name, add)});
    });
    if (!in.expect(in.rest().empty()))
        fields.push_back(keep_unreadable(kRedisDictionaryData, kRedisDictionaryData, version, items));
    return fields;
}

}  // namespace
}  // namespace redis

std::vector<ConvertedField> convert_module_data(Bytes module, unsigned version, std::span<const ModuleItem> items) {
    if (module == kValkeyIndexData)
        return {{kIndexField,
                 SavedIndex::encode_unreadable(
                     module, "keel cannot read the indexes of Valkey; send their FT.CREATE commands again", {})}};
    // Redis Stack writes its records even if search is not used.
    if (items.empty() || (items.size() == 1 && items[0].number == 0 && items[0].text.empty())) return {};
    return module == kRedisIndexData ? redis::read_indexes(version, items) : redis::read_dictionaries(version, items);
}

void warn_of_temporary(Bytes index) {
    log_warning(
        "The TEMPORARY search index {} of Redis is permanent on this server. Remove it and its keys with FT.DROPINDEX "
        "DD",
        user_data(keel::quoted(index)));
}

}  // namespace keel::search
