// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/key_file_check.h"

#include <utility>

#include "conf/config.h"
#include "conf/settings/process.h"
#include "persistence/posix_file_system.h"

namespace keel {

namespace {

// Reads regular files, and has a working directory of its own, so that `dir` does not affect the process.
class ReadOnlyMachine final : public Machine {
  public:
    explicit ReadOnlyMachine(std::string directory) : directory_(std::move(directory)) {}

    [[nodiscard]] std::string absolute(const std::string& path) const {
        return path.starts_with('/') ? path : join_path(directory_, path);
    }

    bool exists(const std::string& path) override { return real_.exists(absolute(path)); }
    Result<std::string> read(const std::string& path) override {
        if (const auto opened = system_files().open_read(absolute(path)); !opened) return Error{opened.error()};
        return real_.read(absolute(path));
    }
    Result<std::string> read_standard_input() override { return Error{"Standard input cannot be read again"}; }
    Result<std::vector<std::string>> matches(const std::string& pattern) override {
        return real_.matches(absolute(pattern));
    }
    Result<std::string> working_directory() override { return directory_; }
    Status enter(const std::string& directory) override {
        directory_ = absolute(directory);
        return {};
    }
    Status replace(const std::string& /*path*/, Bytes /*text*/) override { return Error{"Files are read-only"}; }

  private:
    RealMachine real_;
    std::string directory_;
};

}  // namespace

Result<encryption::KeyRing> load_key_file(const std::string& path) {
    if (const auto opened = system_files().open_read(path); !opened) return Error{opened.error()};
    return encryption::KeyRing::load(path);
}

std::optional<std::string> configured_key_file(const StartCommand& command) {
    if (command.arguments.empty() || command.directory.empty()) return std::nullopt;
    std::vector<const char*> arguments;
    arguments.reserve(command.arguments.size());
    for (const std::string& argument : command.arguments) arguments.push_back(argument.c_str());
    ReadOnlyMachine machine{command.directory};
    Config config{machine, ""};
    if (!config.load_arguments(arguments)) return std::nullopt;
    const std::string& path = config.settings().process.encryption_key_file;
    return path.empty() ? path : machine.absolute(path);
}

}  // namespace keel
