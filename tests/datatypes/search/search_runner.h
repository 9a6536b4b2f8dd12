// SPDX-License-Identifier: BSD-3-Clause
//
// A CommandRunner with search, and queries that a test runs step by step.
#pragma once

#include <fmt/core.h>

#include <catch2/catch.hpp>

#include "datatypes/search/replies/search_reply.h"
#include "datatypes/search/saved_definitions.h"
#include "tests/support/command_runner.h"

namespace keel::test {

class SearchRunner {
  public:
    std::string operator()(Bytes line) { return report(commands(line)); }
    std::string run(Strings words) { return report(commands.run(std::move(words))); }
    void finish_background_work() {
        while (catalog.step() == search::Progress::working) {
        }
    }
    std::shared_ptr<search::Index> index(Bytes name = "i") { return catalog.find(commands.keyspace.db(0), name); }

    CommandRunner commands;
    LazyFree lazy_free{nullptr};
    search::Catalog catalog{commands.keyspace, lazy_free};
    search::SavedDefinitions definitions{commands.keyspace};

  private:
    std::string report(std::string reply) {
        commands.keyspace.changes.report(ChangeCause::command);
        return reply;
    }
};

// FT.SEARCH on the index `i`.
class SteppedSearch {
  public:
    SteppedSearch(SearchRunner& keel, const std::vector<Bytes>& words, search::Execution::Limits limits = {})
        : execution(keel.catalog, keel.index(), keel.commands.clock, limits) {
        Args args{words, 0};
        auto request = search::parse_search(args, keel.index()->definition(), 2);
        REQUIRE(request.has_value());
        request_ = std::move(*request);
        steps_ = execution.run([this](search::Execution&) { return attempt(); });
    }

    bool step() { return steps_.step(); }
    // The reply, or the error.
    std::string finish() {
        steps_.finish();
        if (!execution.status()) return std::string{execution.status().error().text()};
        std::string text;
        for (iovec piece{}; output_.gather(&piece, 1) == 1; output_.consume(piece.iov_len))
            text.append(static_cast<const char*>(piece.iov_base), piece.iov_len);
        return text;
    }

    search::Execution execution;
    search::ResultPage page;
    Strings keys;

  private:
    Steps attempt() {
        output_.clear();
        page = {};
        keys.clear();
        KEEL_AWAIT(search::rank(execution, request_, page));
        execution.reader().unfreeze();
        for (const search::Hit& hit : page.hits) keys.emplace_back(execution.reader().key(hit.doc));
        KEEL_AWAIT(search::write_search_reply(execution, request_, page, reply_));
    }

    search::SearchRequest request_;
    OutputBuffer output_;
    Reply reply_{output_};
    Steps steps_;
};

inline Strings found_keys(SearchRunner& keel, const std::vector<Bytes>& words) {
    SteppedSearch search{keel, words};
    const std::string reply = search.finish();
    INFO(reply);
    REQUIRE(reply.starts_with('*'));
    return search.keys;
}

}  // namespace keel::test
