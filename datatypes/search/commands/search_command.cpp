// SPDX-License-Identifier: BSD-3-Clause
//
// FT.SEARCH.
#include "conf/settings/search.h"
#include "datatypes/search/commands/common.h"
#include "datatypes/search/replies/search_reply.h"

namespace keel::search {

namespace {

Steps answer_search(Execution& execution, const SearchRequest& request, Reply& reply) {
    ResultPage page;
    KEEL_AWAIT(rank(execution, request, page));
    execution.reader().unfreeze();
    KEEL_AWAIT(write_search_reply(execution, request, page, reply));
}

Status ft_search(Context& cx) {
    KEEL_TRY(std::shared_ptr<Index> index, next_queried_index(cx));
    KEEL_TRY(SearchRequest request, parse_search(cx.args, index->definition(), cx.settings.search.default_dialect));
    const std::optional<std::int64_t> timeout_ms = request.options.timeout_ms;
    return run_query(cx, std::move(index), timeout_ms,
                     [request = std::move(request)](Execution& execution, Reply& reply) {
                         return answer_search(execution, request, reply);
                     });
}

constexpr CommandSpec kSearchSpecs[] = {
    {.name = "ft.search",
     .run = ft_search,
     .arity = at_least(3),
     .flags = Flag::readonly | Flag::touches_arbitrary_keys | Flag::uses_index,
     .categories = Category::search,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(N) where N is the number of matches",
     .summary = "Returns the documents of an index that match a query.",
     .syntax = "index query [NOCONTENT] [VERBATIM] [NOSTOPWORDS] [WITHSCORES] [WITHPAYLOADS] [WITHSORTKEYS] "
               "[FILTER field min max] [GEOFILTER field longitude:double latitude:double radius:double unit] "
               "[INKEYS count:integer name [name ...]] [INFIELDS count:integer field [field ...]] "
               "[RETURN count:integer field [field ...]] "
               "[HIGHLIGHT [FIELDS count:integer field [field ...]] [TAGS open close]] [SLOP slop:integer] "
               "[TIMEOUT timeout:integer] [INORDER] [LANGUAGE language] [SCORER scorer] [PAYLOAD payload] "
               "[SORTBY field [ASC|DESC]] [LIMIT offset:integer count:integer] "
               "[PARAMS count:integer name value [name value ...]] [DIALECT dialect:integer]"},
};

}  // namespace

const std::span<const CommandSpec> kSearchCommands = kSearchSpecs;

}  // namespace keel::search
