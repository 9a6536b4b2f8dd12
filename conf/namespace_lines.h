// SPDX-License-Identifier: BSD-3-Clause
//
// The text form of a namespace: NAME PREFIX [OPTION VALUE ...]
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "conf/settings/namespaces.h"
#include "protocol/base/result.h"

namespace keel {

inline constexpr std::size_t kMaxNamespaces = 256;

[[nodiscard]] Result<NamespaceSettings> parse_namespace(std::span<const std::string> words);
// Changes the options that `words` name. The `feed-group`s among them replace the earlier ones.
[[nodiscard]] Status set_namespace_options(NamespaceSettings& space, std::span<const std::string> words);
// Quoted as in a configuration file, and without the options that have their defaults.
[[nodiscard]] std::string namespace_line(const NamespaceSettings& space);
// Fails if a key would belong to two namespaces, or if there are too many.
[[nodiscard]] Status add_namespace(std::vector<NamespaceSettings>& all, NamespaceSettings space);

}  // namespace keel
