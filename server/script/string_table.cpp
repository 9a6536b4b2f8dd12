// SPDX-License-Identifier: BSD-3-Clause
#include "server/script/string_table.h"

#include <xxhash.h>

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <limits>
#include <new>

#include "protocol/base/check.h"
#include "server/script/lua.h"

namespace keel::script {

// Lua's TString. The bytes and a terminating zero follow it.
struct InternedString {
    InternedString* next;
    std::uint8_t type;
    std::uint8_t color;    // for the collector
    std::uint8_t keyword;  // for the lexer; 0: none
    std::uint32_t hash;
    std::size_t size;

    [[nodiscard]] Bytes bytes() const { return {reinterpret_cast<const char*>(this + 1), size}; }
};

// Internal functions of the library, and the replacement, under the names that the linker knows.
InternedString* intern_with_lua_hash(lua_State* lua, const char* text,
                                     std::size_t size) asm("__real__Z12luaS_newlstrP9lua_StatePKcm");
InternedString* intern_string(lua_State* lua, const char* text,
                              std::size_t size) asm("__wrap__Z12luaS_newlstrP9lua_StatePKcm");
void resize_string_table(lua_State* lua, int chains) asm("_Z11luaS_resizeP9lua_Statei");
// Counts the bytes for the collector, and raises Lua's error if there is no memory.
void* reallocate_in_lua(lua_State* lua, void* old, std::size_t old_size,
                        std::size_t size) asm("_Z13luaM_realloc_P9lua_StatePvmm");

namespace {

static_assert(Bytes{LUA_RELEASE} == "Lua 5.1.5", "compare the structures in this file with those of this release");

constexpr std::size_t kMinLongStringBytes = 32;
// The collector has two whites. New objects get the current one; during a sweep, the other one marks garbage.
constexpr unsigned kBothWhites = 0b11;

// The first fields of Lua's global_State.
struct SharedLuaState {
    InternedString** chains;
    std::uint32_t string_count;
    std::int32_t chain_count;  // a power of two
    lua_Alloc allocate;
    void* allocator;
    std::uint8_t white_flags;

    [[nodiscard]] InternedString*& chain_of(std::uint32_t hash) const {
        return chains[hash & static_cast<std::uint32_t>(chain_count - 1)];
    }
    [[nodiscard]] std::uint8_t current_white() const { return white_flags & kBothWhites; }
};

SharedLuaState& shared_state_of(lua_State* lua) {
    constexpr std::size_t kOffset = 4 * sizeof(void*);  // behind the object header, and the top and base of the stack
    return *static_cast<SharedLuaState*>(load<void*>(reinterpret_cast<const char*>(lua) + kOffset));
}

std::uint32_t hash_long_string(Bytes text) { return static_cast<std::uint32_t>(XXH3_64bits(text.data(), text.size())); }

InternedString* find_interned(const SharedLuaState& state, Bytes text, std::uint32_t hash) {
    InternedString* string = state.chain_of(hash);
    while (string != nullptr && (string->hash != hash || string->bytes() != text)) string = string->next;
    return string;
}

InternedString* insert_interned(lua_State* lua, Bytes text, std::uint32_t hash) {
    SharedLuaState& state = shared_state_of(lua);
    auto* const memory =
        static_cast<char*>(reallocate_in_lua(lua, nullptr, 0, sizeof(InternedString) + text.size() + 1));
    std::memcpy(memory + sizeof(InternedString), text.data(), text.size());
    memory[sizeof(InternedString) + text.size()] = '\0';
    InternedString*& chain = state.chain_of(hash);
    auto* const string = new (memory) InternedString{.next = chain,
                                                     .type = LUA_TSTRING,
                                                     .color = state.current_white(),
                                                     .keyword = 0,
                                                     .hash = hash,
                                                     .size = text.size()};
    chain = string;
    const bool is_crowded = ++state.string_count > static_cast<std::uint32_t>(state.chain_count);
    if (is_crowded && state.chain_count <= std::numeric_limits<int>::max() / 2)
        resize_string_table(lua, 2 * state.chain_count);
    return string;
}

[[gnu::noinline]] InternedString* intern_long_string(lua_State* lua, Bytes text) {
    const SharedLuaState& state = shared_state_of(lua);
    const std::uint32_t hash = hash_long_string(text);
    InternedString* const found = find_interned(state, text, hash);
    if (found == nullptr) return insert_interned(lua, text, hash);
    // Garbage that the sweep has not reached yet is in use again.
    const unsigned garbage_white = state.current_white() ^ kBothWhites;
    if ((found->color & garbage_white) != 0) found->color ^= kBothWhites;
    return found;
}

}  // namespace

InternedString* intern_string(lua_State* lua, const char* text, std::size_t size) {
    return size < kMinLongStringBytes ? intern_with_lua_hash(lua, text, size) : intern_long_string(lua, {text, size});
}

void check_string_table(lua_State* lua) {
    const SharedLuaState& state = shared_state_of(lua);
    void* allocator = nullptr;
    const lua_Alloc allocate = lua_getallocf(lua, &allocator);
    KEEL_CHECK(allocate == state.allocate && allocator == state.allocator);

    constexpr Bytes kShort = "a string that Lua creates";
    const InternedString* const own = intern_with_lua_hash(lua, kShort.data(), kShort.size());
    KEEL_CHECK(own->type == LUA_TSTRING && own->color == state.current_white());
    KEEL_CHECK(find_interned(state, kShort, own->hash) == own);

    constexpr Bytes kLong = "a string that is long enough for the other hash function";
    push_bytes(lua, kLong);
    KEEL_CHECK(find_interned(state, kLong, hash_long_string(kLong)) != nullptr);
    lua_pop(lua, 1);
}

}  // namespace keel::script
