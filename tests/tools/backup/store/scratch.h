// SPDX-License-Identifier: BSD-3-Clause
//
// A temporary directory for the tests of keel-backup, and helpers to unwrap results.
#pragma once

#include <catch2/catch.hpp>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "persistence/temp_file.h"

namespace keel::backup::testing {

template <typename T>
std::string error_of(const Result<T>& result) {
    return result ? "no error" : std::string{result.error().text()};
}

template <typename T>
T value_of(Result<T> result) {
    if (!result) FAIL(error_of(result));
    return *std::move(result);
}

inline std::string contents(const TempFile& file) {
    std::string bytes(file.size() + 1, '\0');
    bytes.resize(value_of(file.read(0, bytes.data(), bytes.size())));
    return bytes;
}

class Scratch {
  public:
    Scratch() { REQUIRE(::mkdtemp(root_.data()) != nullptr); }
    Scratch(const Scratch&) = delete;
    ~Scratch() { std::filesystem::remove_all(root_); }

    [[nodiscard]] std::string path(const std::string& name) const { return root_ + '/' + name; }

    // Returns the path.
    std::string write(const std::string& name, Bytes text) const {
        std::filesystem::create_directories(std::filesystem::path{path(name)}.parent_path());
        std::ofstream{path(name)} << text;
        return path(name);
    }

    [[nodiscard]] TempFile temp_file(Bytes bytes = "") const {
        TempFile file = value_of(TempFile::create(root_));
        REQUIRE(file.append(bytes));
        return file;
    }

  private:
    std::string root_ = std::filesystem::temp_directory_path() / "keel-backup-test-XXXXXX";
};

}  // namespace keel::backup::testing
