// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/vector_set/commands.h"

#include <fmt/core.h>

#include <cmath>
#include <cstring>

namespace keel::vector_set {

namespace {
constexpr ErrorText kInvalidWidth{"ERR invalid EF"};
constexpr ErrorText kNotFinite{"ERR invalid vector specification: its values and its length must be finite"};
}  // namespace

Result<std::size_t> read_bounded(Args& args, std::int64_t min, std::int64_t max, const ErrorText& error) {
    const std::optional<std::int64_t> value = parse_integer(args.next<Bytes>());
    if (!value || *value < min || *value > max) return error;
    return static_cast<std::size_t>(*value);
}

Result<std::size_t> read_width(Args& args) { return read_bounded(args, 1, 1'000'000, kInvalidWidth); }

Result<std::vector<float>> read_vector(Args& args) {
    if (args.accept_with_value("FP32")) {
        const auto blob = args.next<Bytes>();
        if (blob.empty() || blob.size() % sizeof(float) != 0 || blob.size() / sizeof(float) > hnsw::kMaxDimension)
            return kInvalidVector;
        std::vector<float> values(blob.size() / sizeof(float));
        std::memcpy(values.data(), blob.data(), blob.size());
        return values;
    }
    if (!args.accept_with_value("VALUES")) return kInvalidVector;
    KEEL_TRY(const std::size_t count, read_bounded(args, 1, hnsw::kMaxDimension, kInvalidVector));
    if (count > args.left()) return kInvalidVector;
    std::vector<float> values(count);
    for (float& value : values) {
        const std::optional<double> parsed = parse_double(args.next<Bytes>());
        if (!parsed) return kInvalidVector;
        value = static_cast<float>(*parsed);
    }
    return values;
}

Error dimension_mismatch(const VectorSet& set, std::size_t given) {
    return Error{fmt::format("ERR Vector dimension mismatch - got {} but set has {}", given, set.space().dimension())};
}

Error input_dimension_mismatch(const VectorSet& set, std::size_t given) {
    return Error{fmt::format("ERR Input dimension mismatch for projection - got {} but projection expects {}", given,
                             set.projection().input_dimension)};
}

Result<std::string> encode_vector(const Context& cx, const VectorSet& set, std::vector<float> values) {
    if (values.size() == set.projection().input_dimension) values = set.projection().apply(values);
    std::string point = set.space().encode(std::move(values));
    if (!std::isfinite(hnsw::Space::scale_of(point.data()).norm) && !cx.args.logged()) return kNotFinite;
    return point;
}

void reply_with_attributes(Reply& reply, const Element* element) {
    if (element == nullptr || element->attributes().empty()) return reply.null();
    reply.bulk(element->attributes());
}

void yield_to_other_clients(const Context& cx) {
    if (cx.slicer != nullptr) cx.slicer->yield(cx);
}

}  // namespace keel::vector_set
