// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/replies/highlighter.h"

#include "datatypes/search/text/tokenizer.h"

namespace keel::search {

Highlighter::Highlighter(const Schema& schema, const Synonyms& synonyms, const SearchRequest& request)
    : definition_(schema.definition()), synonyms_(synonyms), options_(*request.highlighting) {
    add_operands(request.query.root, request.options.language.value_or(definition_.language));
}

void Highlighter::add_operands(const QueryNode& node, Language language) {
    if (node.kind == QueryNode::Kind::negation) return;
    for (const QueryNode& child : node.children) add_operands(child, language);
    if (node.kind != QueryNode::Kind::word) return;
    const Pattern& pattern = node.patterns.front();
    const bool is_expanded = pattern.kind == Pattern::Kind::exact && !node.is_verbatim;
    operands_.push_back({&node, std::string{is_expanded ? stem_of(pattern.text, language) : ""}});
}

std::optional<FieldId> Highlighter::find_field(Bytes source) const {
    for (FieldId id = 0; id < definition_.fields.size(); ++id) {
        const Field& field = definition_.fields[id];
        const auto names_field = [&field](Bytes name) { return name == field.name || name == field.identifier; };
        if (field.type != FieldType::text || !field.is_indexed || !names_field(source)) continue;
        if (options_.fields.empty() || std::ranges::any_of(options_.fields, names_field)) return id;
    }
    return std::nullopt;
}

bool Highlighter::are_synonyms(Bytes a, Bytes b) const {
    const auto first = synonyms_.find(a);
    const auto second = synonyms_.find(b);
    return first != synonyms_.end() && second != synonyms_.end() &&
           std::ranges::find_first_of(first->second, second->second) != first->second.end();
}

bool Highlighter::matches(Bytes word, FieldId field, Language language) const {
    if (definition_.stop_words.contains(word)) return false;
    const bool is_stemmed = definition_.fields[field].is_stemmed;
    const Bytes stem = is_stemmed && word.size() >= kMinStemmedBytes ? stem_of(word, language) : word;
    return std::ranges::any_of(operands_, [&](const Operand& operand) {
        const QueryNode& node = *operand.node;
        if (node.text_fields != nullptr && std::ranges::count(*node.text_fields, field) == 0) return false;
        if (node.patterns.front().matches(word)) return true;
        return !operand.stem.empty() && ((is_stemmed && (operand.stem == stem || operand.stem == word)) ||
                                         are_synonyms(node.patterns.front().text, word));
    });
}

Steps Highlighter::mark(std::string text, FieldId field, Language language, std::string& out) const {
    const char* copied = text.data();
    StepMeter meter;
    for (Tokenizer tokens{text}; out.size() <= kMaxQueryBytes && tokens.next();) {
        const std::size_t size = out.size();
        if (const Bytes source = tokens.source(); matches(tokens.word(), field, language)) {
            out.append(copied, source.data()).append(options_.open).append(source).append(options_.close);
            copied = source.data() + source.size();
        }
        if (meter.add(operands_.size() * tokens.word().size() + out.size() - size)) co_await kEndOfStep;
    }
    out.append(copied, text.c_str() + text.size());
}

}  // namespace keel::search
