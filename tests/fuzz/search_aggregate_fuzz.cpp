// SPDX-License-Identifier: BSD-3-Clause
//
// The input is used as an expression, and as the clauses of FT.AGGREGATE. Whatever parses is run on a few rows.
#include "datatypes/search/expression/document_filter.h"
#include "tests/datatypes/search/aggregation/table_source.h"

namespace keel::search::aggregation {
namespace {

void run_filter(Bytes text) {
    const auto filter = DocumentFilter::parse(text);
    if (!filter) return;
    const auto names = filter->property_names();
    static_cast<void>(filter->accepts(std::vector<DocumentFilter::Property>(names.begin(), names.end())));
}

void run_clauses(Bytes text) {
    constexpr std::size_t kPageRows = 5;
    const auto plan = plan_of(text);
    if (!plan) return;
    TableSource source{12, sample_cell};
    Pipeline pipeline{*plan, source};
    for (int steps_left = 200; !pipeline.has_ended() && --steps_left > 0;) {
        for (Steps steps = pipeline.pull(kPageRows); steps.step();) {
            if (--steps_left == 0) return;
        }
        if (!pipeline.status()) return;
        const Batch& batch = pipeline.batch();
        KEEL_CHECK(batch.size <= kPageRows && batch.size <= pipeline.total());
        for (const Property& output : plan->outputs) KEEL_CHECK(batch.columns[output.column].size() == batch.size);
        source.deleted.insert(7);
    }
}

}  // namespace
}  // namespace keel::search::aggregation

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const keel::Bytes input{reinterpret_cast<const char*>(data), size};
    keel::search::aggregation::run_filter(input);
    keel::search::aggregation::run_clauses(input);
    return 0;
}
