// SPDX-License-Identifier: BSD-3-Clause
//
// Saving, loading and hashing JSON documents.
#include "datatypes/json/type.h"

#include "datatypes/core/rdb_tags.h"
#include "datatypes/digest/value_digest.h"
#include "datatypes/json/cbor.h"
#include "datatypes/json/printer.h"
#include "persistence/rdb/writer.h"
#include "tests/datatypes/json/replicated_runner.h"

namespace keel::test {
namespace {

// JSON text, or "invalid".
std::string decode_cbor_hex(Bytes hex) {
    std::string bytes;
    for (; !hex.empty(); hex.remove_prefix(2)) {
        bytes += static_cast<char>(std::stoi(std::string{hex.substr(0, 2)}, nullptr, 16));
    }
    const auto value = json::parse_cbor(bytes);
    return value ? json::to_text(value->node()) : "invalid";
}

TEST_CASE("json: CBOR loads with typed arrays, unless it is truncated or not JSON") {
    constexpr std::pair<Bytes, Bytes> kCases[] = {
        {"a2616183f4f5f662c3a93903e7", R"({"a":[false,true,null],"é":-1000})"},
        {"1bffffffffffffffff", "18446744073709551615"},
        {"84f9c400f90001fa47c35000fb3ff199999999999a", "[-4.0,5.960464477539063e-8,100000.0,1.1]"},
        {"82d8404201ffd8484201ff", "[[1,255],[1,-1]]"},
        {"82d84542feffd84d42feff", "[[65534],[-2]]"},
        {"82d8464400000080d84e4400000080", "[[2147483648],[-2147483648]]"},
        {"82d84748ffffffffffffffffd84f48ffffffffffffffff", "[[18446744073709551615],[-1]]"},
        {"84d85442003ed855440000c03fd85648000000000000f83fda0001000042c03f", "[[1.5],[1.5],[1.5],[1.5]]"},
        {"f97c00", "invalid"},              // infinity
        {"61ff", "invalid"},                // not UTF-8
        {"a10101", "invalid"},              // an integer as a name
        {"d8454101", "invalid"},            // half an element
        {"9bffffffffffffffff", "invalid"},  // an impossible count
    };
    for (const auto& [hex, text] : kCases) {
        CHECK(decode_cbor_hex(hex) == text);
        CHECK(decode_cbor_hex(std::string{hex} + "00") == "invalid");
        for (std::size_t size = 0; size < hex.size(); size += 2)
            CHECK(decode_cbor_hex(hex.substr(0, size)) == "invalid");
    }
    std::string deep = "80";
    for (int depth = 1; depth < 512; ++depth) deep.insert(0, "81");
    CHECK(decode_cbor_hex(deep) == nested_arrays(512));
    CHECK(decode_cbor_hex("81" + deep) == "invalid");
}

TEST_CASE("json: a large document of any shape is saved in steps, and loads again") {
    const std::string text = '"' + std::string(100'000, 'x') + R"(\n")";
    std::string array = "[[0";
    while (array.size() < text.size()) array += R"(,{"name":"a value that is long enough to need few elements"})";
    DumpRunner keel;
    for (const std::string& document : {text, '{' + text + ":1}", array + "]]"}) {
        REQUIRE(keel.run({"JSON.SET", "k", "$", document}) == "+OK\r\n");
        rdb::Writer out{rdb::Writer::Options{}};
        Steps saving = json::kOps.save(keel.keyspace.db(0).peek(Key{"k"})->value(), RdbTag::module, out);
        int steps = 0;
        while (saving.step()) ++steps;
        CHECK(steps >= 20);
        REQUIRE(keel.restore("copy", keel.dump("k")) == "+OK\r\n");
        CHECK(keel("JSON.GET copy").ends_with('\n' + document + "\r\n"));
    }
}

TEST_CASE("json: the content hash does not depend on the encoding") {
    CommandRunner keel;
    const auto hash = [&] {
        HashChain chain{1};
        json::kOps.hash_content(keel.keyspace.db(0).peek(Key{"k"})->value(), chain).finish();
        return chain.value();
    };
    // Packed at first, with text that spans several blocks.
    std::string document = "[\"";
    for (int i = 0; i < 3000; ++i) document += "\\u0001";
    keel.run({"JSON.SET", "k", "$", document + "\",1]"});
    const std::uint64_t packed = hash();
    keel.run({"JSON.ARRAPPEND", "k", "$", document + "\"]"});
    CHECK(hash() != packed);
    keel("JSON.ARRPOP k");
    CHECK(hash() == packed);
}

}  // namespace
}  // namespace keel::test
