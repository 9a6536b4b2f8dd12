// SPDX-License-Identifier: BSD-3-Clause
//
// The path of the clone, for tests that read its files. Only source_path.cpp is compiled with that path, so that the
// compiler cache serves all other tests in any clone.
#pragma once

#include <string>

namespace keel::test {

std::string source_dir();

}  // namespace keel::test
