// SPDX-License-Identifier: BSD-3-Clause
#include "server/sentinel/sentinel_file.h"

#include <utility>

#include "conf/config.h"
#include "conf/file_text.h"
#include "protocol/base/log.h"

namespace keel {

StateFile::Hooks sentinel_file_hooks(Config& config, std::function<std::string(Bytes old_text)> rewrite) {
    Machine& machine = config.machine();
    const auto read = [&machine](const std::string& path) {
        return machine.exists(path) ? machine.read(path) : Result<std::string>{std::string{}};
    };
    const auto render = [rewrite = std::move(rewrite)](Bytes old_text) -> Result<std::string> {
        KEEL_TRY(const Bytes content, after_mark(old_text));
        std::string text = rewrite(content);
        if (text == content) return std::string{old_text};  // a byte order mark alone is no reason to write
        return text;
    };
    const auto replace = [&machine](const std::string& path, Bytes text) { return machine.replace(path, text); };
    const auto log_change = [&config](const Status& status, bool failed_before) {
        if (!status && !failed_before)
            log_warning(
                "Sentinel was not able to save its state in {}: {}. Continuing with the state in memory and retrying",
                config.file(), status.error().text());
        if (status && failed_before) log_notice("Sentinel saved its state in {} after earlier failures", config.file());
    };
    return {.read = read, .render = render, .replace = replace, .on_done = log_change};
}

}  // namespace keel
