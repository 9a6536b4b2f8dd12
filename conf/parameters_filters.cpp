// SPDX-License-Identifier: BSD-3-Clause
//
// Parameter definitions: Bloom and cuckoo filters.
#include "conf/parameters.h"
#include "conf/settings.h"
#include "protocol/base/number.h"

namespace keel {
namespace {

template <auto Member>
constexpr auto filter_field = field<&Settings::filters, Member>;

class ProbabilityKind final : public Kind {
  public:
    explicit ProbabilityKind(Field<double> target) : field_(target) {}

    Status set(Settings& settings, std::span<const std::string> words, Origin /*origin*/) const override {
        const double value = parse_double(words[0]).value_or(0);
        if (value <= 0 || value >= 1) return Error{"argument must be a " + accepted_values()};
        field_.edit(settings) = value;
        return {};
    }
    [[nodiscard]] std::string text(const Settings& settings) const override {
        return double_text(field_.read(settings));
    }
    [[nodiscard]] std::string accepted_values() const override { return "number above 0 and below 1"; }

  private:
    Field<double> field_;
};

Parameter probability(Bytes name, Field<double> target, Traits traits, Bytes help) {
    return {name, std::make_unique<ProbabilityKind>(target), traits, help};
}

}  // namespace

void add_filter_rows(Rows& rows) {
    rows.push_back(
        probability("bf-error-rate", filter_field<&FilterSettings::bloom_error_rate>, {kPublic, kLocal, kLive},
                    "Default false positive rate of a new Bloom filter. A rate above 0.25 is treated as 0.25."));
    rows.push_back(integer("bf-initial-size", filter_field<&FilterSettings::bloom_capacity>, {1, kMaxFilterCapacity},
                           {kPublic, kLocal, kLive}, "Default capacity of a new Bloom filter."));
    rows.push_back(integer("bf-expansion-factor", filter_field<&FilterSettings::bloom_expansion>,
                           {0, kMaxFilterExpansion}, {kPublic, kLocal, kLive},
                           "Default growth factor of a new Bloom filter. 0 makes it non-scaling."));
    rows.push_back(integer("cf-initial-size", filter_field<&FilterSettings::cuckoo_capacity>, {2, kMaxFilterCapacity},
                           {kPublic, kLocal, kLive},
                           "Default capacity of a new cuckoo filter. A filter has at least two buckets."));
    rows.push_back(integer("cf-bucket-size", filter_field<&FilterSettings::cuckoo_bucket_size>,
                           {1, kMaxCuckooBucketSize}, {kPublic, kLocal, kLive},
                           "Default number of items in each bucket of a new cuckoo filter."));
    rows.push_back(integer("cf-max-iterations", filter_field<&FilterSettings::cuckoo_max_iterations>,
                           {1, kMaxCuckooIterations}, {kPublic, kLocal, kLive},
                           "Default number of items that a new cuckoo filter moves to free a slot, before it grows."));
    rows.push_back(
        integer("cf-expansion-factor", filter_field<&FilterSettings::cuckoo_expansion>, {0, kMaxFilterExpansion},
                {kPublic, kLocal, kLive},
                "Default growth factor of a new cuckoo filter, rounded up to a power of two. 0 makes it non-scaling."));
    rows.push_back(integer("cf-max-expansions", filter_field<&FilterSettings::cuckoo_max_sub_filters>,
                           {1, kMaxSubFilters}, {kPublic, kLocal, kLive},
                           "A cuckoo filter that has grown to this many sub-filters refuses further items."));
}

}  // namespace keel
