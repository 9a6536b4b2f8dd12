// SPDX-License-Identifier: BSD-3-Clause
//
// Checks that the tests of count-min, top-k and t-digest share.
#pragma once

#include <catch2/catch.hpp>
#include <sstream>
#include <variant>

#include "datatypes/extension/module_format.h"
#include "persistence/rdb/writer.h"
#include "tests/support/dump_runner.h"
#include "tests/support/rdb_bytes.h"

namespace keel::test::sketches {

// The lines of a reply, separated by spaces, without the lengths of arrays and bulk strings.
inline std::string flatten(const std::string& reply) {
    std::string flat;
    std::istringstream lines{reply};
    for (std::string line; std::getline(lines, line);) {
        line.pop_back();
        if (line == "$-1") line = "nil";
        if (line.starts_with('$') || line.starts_with('*')) continue;
        flat += (flat.empty() ? "" : " ") + line;
    }
    return flat;
}

struct Exchange {
    const char* command;
    const char* reply;
    const char* event = "";  // empty if nothing may change
};

inline void check_exchanges(CommandRunner& keel, std::initializer_list<Exchange> exchanges) {
    for (const Exchange& exchange : exchanges) {
        INFO(exchange.command);
        CHECK(flatten(keel(exchange.command)) == exchange.reply);
        CHECK(keel.events() == (*exchange.event == '\0' ? Strings{} : Strings{exchange.event}));
    }
}

// A primary, and a replica that serves no reads and now and then reloads or copies the key "k".
class Replicated {
  public:
    DumpRunner primary;

    void write(const std::string& command) {
        const std::string reply = primary(command);
        REQUIRE(reply.front() != '-');
        REQUIRE(replica_(command) == reply);
        if (++writes_ % kWritesPerReload != 1) return;
        check_equal();
        REQUIRE(replica_.restore("loaded", primary.dump("k")) == "+OK\r\n");
        replica_("COPY loaded k REPLACE");
    }
    void check_equal() {
        REQUIRE(replica_.dump("k") == primary.dump("k"));
        REQUIRE(replica_.digest("k") == primary.digest("k"));
    }

  private:
    static constexpr unsigned kWritesPerReload = 97;
    DumpRunner replica_;
    unsigned writes_ = 0;
};

using Part = std::variant<std::int64_t, double, std::string>;
using Parts = std::vector<Part>;

inline std::string module_payload(Bytes name, const Parts& parts, unsigned version = 0) {
    rdb::Writer writer{{}};
    ModuleSaver out{writer, name, version};
    for (const Part& part : parts) {
        if (const auto* number = std::get_if<std::int64_t>(&part)) out.number(static_cast<std::uint64_t>(*number));
        if (const auto* real = std::get_if<double>(&part)) out.real(*real);
        if (const auto* text = std::get_if<std::string>(&part)) out.string(*text);
    }
    out.end();
    return RdbBytes{writer.bytes()}.payload(static_cast<unsigned>(RdbTag::module));
}

// Restores `valid` as "k". Each corruption replaces one part, and must be refused.
inline void check_loader(DumpRunner& keel, Bytes name, const Parts& valid,
                         std::initializer_list<std::pair<std::size_t, Part>> corruptions) {
    REQUIRE(keel.restore("k", module_payload(name, valid)) == "+OK\r\n");
    CHECK(keel.restore("bad", module_payload(name, valid, 1)).front() == '-');
    for (const auto& corruption : corruptions) {
        Parts parts = valid;
        parts.at(corruption.first) = corruption.second;
        INFO("part " << corruption.first);
        CHECK(keel.restore("bad", module_payload(name, parts)).front() == '-');
    }
}

}  // namespace keel::test::sketches
