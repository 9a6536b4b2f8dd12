// SPDX-License-Identifier: BSD-3-Clause
//
// Lua 5.1 and what all our functions for it share.
//
// The library is the one built as C++: an error in Lua is a C++ exception, so the destructors of our frames run when a
// script fails underneath them. So nothing that may raise an error stands in a noexcept function, and nothing that a
// script can reach catches what it does not know.
#pragma once

#include <lua.hpp>

#include "protocol/base/bytes.h"

namespace keel::script {

// The string (or number, which becomes one) at this place of the stack; valid while it stands there.
inline Bytes bytes_at(lua_State* lua, int index) {
    std::size_t size = 0;
    const char* text = lua_tolstring(lua, index, &size);
    return text == nullptr ? Bytes{} : Bytes{text, size};
}
// The same for an argument that must be one.
inline Bytes check_bytes(lua_State* lua, int index) {
    std::size_t size = 0;
    const char* text = luaL_checklstring(lua, index, &size);
    return {text, size};
}
inline void push_bytes(lua_State* lua, Bytes bytes) { lua_pushlstring(lua, bytes.data(), bytes.size()); }

// Replaces the key and the value at the top of the stack with a table that holds them. Lua grows a table through every
// power of two. Starting at two string keys skips those steps, and still gives the layout that they would give; a larger
// start would change the order of pairs() and cjson.encode().
inline void start_table(lua_State* lua, bool has_two_string_keys) {
    lua_createtable(lua, 0, has_two_string_keys ? 2 : 0);
    lua_insert(lua, -3);
    lua_rawset(lua, -3);
}

}  // namespace keel::script
