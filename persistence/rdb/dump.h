// SPDX-License-Identifier: BSD-3-Clause
//
// One value as DUMP gives it and RESTORE takes it:
//
//     | tag u8 | value | version of the format u16 | CRC-64 of all before it u64 |
#pragma once

#include <string>

#include "conf/settings_view.h"
#include "datatypes/core/type.h"

namespace keel {
class LoadRoom;
}

namespace keel::rdb {

// The payload, in the dialect that the settings ask for. An error if that cannot hold the value. O(value).
[[nodiscard]] Result<std::string> dump_value(const ValueRef& value, const SettingsView& settings);

// The same, but it fails with an OOM error unless the payload fits `copies` times into the free memory.
[[nodiscard]] Result<std::string> dump_within_memory(const ValueRef& value, const SettingsView& settings,
                                                     std::size_t copies);

// Whether the footer is one of ours or of those we read: an error that clients know if not. O(payload).
[[nodiscard]] Status check_footer(Bytes payload, const SettingsView& settings, bool check_sum);

// The value in a payload whose footer was checked; the payload of the value is the caller's, text views are good
// as long as `scratch` (which may be anything before). The error is the reason, for the log, or LoadRoom::reply().
[[nodiscard]] Result<ValueRef> restore_value(Bytes payload, const SettingsView& settings, std::string& scratch);

// The parts of restore_value(): a reader for the tag and the value, and the error if it has bytes left.
class Reader;
[[nodiscard]] Reader reader_of(Bytes payload, LoadRoom& room);
inline constexpr ErrorText kBehindValue{"bytes follow behind the value"};

inline constexpr ErrorText kNoMemoryForPayload{"OOM the serialized value needs more memory than is free within 'memory-limit'"};

// A whole payload. `out` must be empty, and compute a checksum.
class Writer;
void write_payload(Writer& out, RdbTag tag, std::uint16_t version, absl::FunctionRef<void(Saver&)> save_value);
// What follows the tag and the value.
void write_footer(Writer& out, std::uint16_t version);

}  // namespace keel::rdb
