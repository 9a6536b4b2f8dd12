// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/replies/profile_reply.h"

#include <fmt/core.h>

#include "datatypes/search/replies/search_reply.h"

namespace keel::search {

namespace {

constexpr Bytes kEstimateName = "Estimated number of matches";

void write_time(Reply& reply, Bytes name, std::int64_t time_us) {
    named(reply, name).number(static_cast<double>(time_us) / 1000);
}
void write_counter(Reply& reply, Bytes name, std::size_t count) {
    named(reply, name).integer(static_cast<std::int64_t>(count));
}

// One matcher reads all terms of an operand, so they have no times of their own.
void write_union_terms(const Profile::Iterator& iterator, bool is_limited, Reply& reply) {
    if (is_limited || iterator.terms.size() < iterator.term_count)
        return reply.simple(fmt::format("The number of iterators in the union is {}", iterator.term_count));
    reply.array(iterator.terms.size());
    for (const auto& [term, documents] : iterator.terms) {
        reply.map(3);
        named(reply, "Type").simple(iterator.type);
        named(reply, "Term").bulk(term);
        write_counter(reply, kEstimateName, documents);
    }
}

Steps write_iterator(const Profile::Iterator& iterator, bool is_limited, Reply& reply) {
    const bool is_union = iterator.term_count > 1;
    reply.map(4 + std::min<std::size_t>(iterator.term_count, 2) + (iterator.children.empty() ? 0 : 1));
    named(reply, "Type").simple(is_union ? "UNION" : iterator.type);
    if (is_union) named(reply, "Query type").simple(iterator.type);
    if (iterator.term_count == 1) named(reply, "Term").bulk(iterator.terms.front().first);
    write_time(reply, "Time", iterator.time_us);
    write_counter(reply, "Number of reading operations", iterator.matches);
    write_counter(reply, kEstimateName, iterator.estimate);
    if (is_union) write_union_terms(iterator, is_limited, named(reply, "Child iterators"));
    if (iterator.type == "INTERSECT" || iterator.type == "UNION")
        named(reply, "Child iterators").array(iterator.children.size());
    else if (!iterator.children.empty())
        reply.simple("Child iterator");
    for (const Profile::Iterator& child : iterator.children) {
        KEEL_AWAIT(write_iterator(child, is_limited, reply));
        co_await kEndOfStep;
    }
}

void write_processors(const Profile& profile, Reply& reply) {
    named(reply, "Result processors profile").array(profile.processors.size());
    for (const Profile::Processor& processor : profile.processors) {
        reply.map(3);
        named(reply, "Type").simple(processor.type);
        write_time(reply, "Time", processor.time_us);
        write_counter(reply, "Results processed", processor.rows);
    }
}

}  // namespace

void begin_profile_reply(std::size_t shard_count, Reply& reply) {
    OutputBuffer results = std::exchange(reply.output(), {});
    if (reply.protocol() == 3) {
        reply.map(2);
        named(reply, "Results").output().append(std::move(results));
        reply.simple("Profile");
    } else {
        reply.array(2);
        reply.output().append(std::move(results));
    }
    reply.map(2);
    named(reply, "Shards").array(shard_count);
}

Steps write_shard_profile(const Execution& execution, Reply& reply) {
    const Profile& profile = *execution.profile;
    const std::size_t root_count = profile.is_hybrid ? 2 : 1;
    reply.map(5 + root_count);
    write_time(reply, "Total profile time", profile.clock.steady_us() - profile.started_us);
    write_time(reply, "Parsing time", profile.parsing_us);
    write_time(reply, "Pipeline creation time", profile.planning_us);
    named(reply, "Warning").simple(execution.is_partial() ? kQueryTimeout.text : "None");
    auto root = profile.roots.begin();
    for (std::size_t i = 0; i < root_count; ++i, ++root) {
        if (profile.is_hybrid) named(reply, i == 0 ? "SEARCH" : "VSIM").map(1);
        KEEL_AWAIT(write_iterator(*root, profile.is_limited, named(reply, "Iterators profile")));
    }
    write_processors(profile, reply);
}

void end_profile_reply(const Execution& execution, Reply& reply) {
    const Profile& profile = *execution.profile;
    reply.simple("Coordinator");
    if (execution.limits().has_reader) return reply.map(0);
    reply.map(2);
    write_time(reply, "Total Coordinator time", profile.clock.steady_us() - profile.started_us);
    write_processors(profile, reply);
}

}  // namespace keel::search
