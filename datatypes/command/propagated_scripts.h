// SPDX-License-Identifier: BSD-3-Clause
//
// The scripts that keel propagates in place of a command that a replica of another kind may lack or refuse.
//
// Invariant: their texts do not change. keel-backup recognizes them in archives (tools/backup/restore/command_keys.h).
#pragma once

#include "protocol/base/bytes.h"

namespace keel {

// KEYS: the source and the destination. ARGV: the destination's database and expiry time.
inline constexpr Bytes kCopyScript =
    "if type(redis.pcall('COPY', KEYS[1], KEYS[2], 'DB', ARGV[1], 'REPLACE')) == 'number' then return end "
    "local payload = redis.call('DUMP', KEYS[1]) "
    "redis.call('SELECT', ARGV[1]) "
    "redis.call('RESTORE', KEYS[2], ARGV[2], payload, 'REPLACE', 'ABSTTL')";

// ARGV: the group, then pairs of ID and delivery count.
inline constexpr Bytes kNackScript =
    "local k,g=KEYS[1],ARGV[1] for i=2,#ARGV,2 do local id,n=ARGV[i],ARGV[i+1] "
    "if type(redis.pcall('XNACK',k,g,'FAIL','IDS',1,id,'RETRYCOUNT',n,'FORCE'))=='table' then "
    "redis.call('XCLAIM',k,g,'',0,id,'TIME',0,'RETRYCOUNT',n,'FORCE','JUSTID') end end";

// ARGV of both: the name of a command, then its arguments after the key.
inline constexpr Bytes kCallIgnoringErrorsScript = "redis.pcall(ARGV[1], KEYS[1], unpack(ARGV, 2))";
// The error is "Unknown Redis command called from script" in Redis and keel, and lacks "Redis" in Valkey.
inline constexpr Bytes kCallIfKnownScript =
    "local r=redis.pcall(ARGV[1],KEYS[1],unpack(ARGV,2)) "
    "if type(r)=='table' and r.err and not r.err:find('Unknown .*command') then return r end";

}  // namespace keel
