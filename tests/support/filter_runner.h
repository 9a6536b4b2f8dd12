// SPDX-License-Identifier: BSD-3-Clause
//
// Helpers for the tests of Bloom and cuckoo filters. The filter under test is at the key `k`.
#pragma once

#include <algorithm>
#include <catch2/catch.hpp>

#include "conf/settings/filters.h"
#include "conf/settings/memory.h"
#include "datatypes/core/rdb_tags.h"
#include "tests/support/dump_runner.h"
#include "tests/support/rdb_bytes.h"

namespace keel::test {

// Pairs of a command and its reply, with a space for each inner line break.
using FilterScript = std::initializer_list<std::pair<const char*, const char*>>;

inline void check_filter_script(CommandRunner& keel, FilterScript script) {
    for (const auto& [command, expected] : script) {
        std::string reply = keel(command);
        std::erase(reply, '\r');
        reply.pop_back();
        std::ranges::replace(reply, '\n', ' ');
        CAPTURE(command);
        CHECK(reply == expected);
        if (reply[0] == '-') CHECK(keel.dirty() == 0);
    }
}

class FilterRunner : public DumpRunner {
  public:
    // With settings that would change the results if a replica used them.
    void become_replica() {
        caller.is_obeyed = true;
        filters = {0.2, 3, 0, 16, 7, 1, 0, 1};
        memory.max_bytes = 1;
    }

    void replay_last_command(const CommandRunner& primary) {
        for (const std::string& command : primary.replicated())
            REQUIRE((*this)(command).find('-') == std::string::npos);
    }

    // Copies `k` to `copy` with SCANDUMP and LOADCHUNK, and returns the chunks. `family` is BF or CF.
    Strings copy_in_chunks(const std::string& family) {
        run({"DEL", "copy"});
        Strings chunks;
        for (std::string cursor = "0";;) {
            const std::string reply = run({family + ".SCANDUMP", "k", cursor});
            cursor = std::to_string(std::stoll(reply.substr(reply.find(':') + 1, 20)));
            if (cursor == "0") break;
            const std::size_t start = reply.find('\n', reply.find('$')) + 1;
            chunks.push_back(reply.substr(start, reply.size() - start - 2));
            REQUIRE(run({family + ".LOADCHUNK", "copy", cursor, chunks.back()}) == "+OK\r\n");
        }
        CHECK(digest("copy") == digest("k"));
        return chunks;
    }

    // `load` creates `copy` from corrupted versions of `valid`. Whatever it accepts must work, and must load again.
    template <typename Load>
    void check_corruptions(const std::string& family, const std::string& valid, Load load) {
        memory.policy = EvictionPolicy::allkeys_lru;
        memory.max_bytes = 1;
        for (std::size_t at = 0; at < valid.size(); ++at) {
            CAPTURE(at);
            REQUIRE(load(valid.substr(0, at))[0] == '-');
            for (const char byte : {'\0', '\x03', '\xff'}) {
                std::string corrupt = valid;
                corrupt[at] = byte;
                if (load(corrupt)[0] == '-') continue;
                const bool is_added = run({family + ".ADD", "copy", "new"})[0] == ':';
                const std::string before = digest("copy");
                REQUIRE(restore("copy", dump("copy")) == "+OK\r\n");
                REQUIRE(digest("copy") == before);
                if (is_added) REQUIRE(run({family + ".EXISTS", "copy", "new"}) == ":1\r\n");
                run({"DEL", "copy"});
            }
        }
    }

    void check_corrupt_payloads(const std::string& family) {
        constexpr std::size_t kTagAndFooterBytes = 11;
        const std::string payload = dump("k");
        check_corruptions(family, payload.substr(1, payload.size() - kTagAndFooterBytes), [this](Bytes body) {
            return restore("copy", RdbBytes{body}.payload(static_cast<unsigned>(RdbTag::module)));
        });
    }

    void check_corrupt_headers(const std::string& family) {
        const std::string header = copy_in_chunks(family)[0];
        run({"DEL", "copy"});
        check_corruptions(family, header, [&](Bytes chunk) {
            return run({family + ".LOADCHUNK", "copy", "1", chunk});
        });
    }
};

}  // namespace keel::test
