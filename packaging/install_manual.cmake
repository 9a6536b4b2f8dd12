# SPDX-License-Identifier: BSD-3-Clause
#
# Part of `cmake --install`: builds the manual as a site, if mkdocs is present, and installs it next to the Markdown pages.
# The site is optional, so neither a missing nor a failing mkdocs fails the installation.
include("${CMAKE_CURRENT_LIST_DIR}/install_filled.cmake" NO_POLICY_SCOPE)  # makes KEEL_DOCDIR absolute

find_program(KEEL_MKDOCS mkdocs)
if(NOT KEEL_MKDOCS)
  message(STATUS "mkdocs is not installed, so the manual is installed only as Markdown")
  return()
endif()

# The installation may run as root, so it leaves no files in the build directory or the source tree.
string(RANDOM suffix)
set(site "${KEEL_MADE_FILES}/manual-${suffix}")
execute_process(
  COMMAND "${CMAKE_COMMAND}" -E env PYTHONDONTWRITEBYTECODE=1
          "${KEEL_MKDOCS}" build --quiet --config-file "${CMAKE_CURRENT_LIST_DIR}/../mkdocs.yml" --site-dir "${site}"
  RESULT_VARIABLE status OUTPUT_VARIABLE output ERROR_VARIABLE output)
if(status EQUAL 0)
  file(INSTALL "${site}/" DESTINATION "${KEEL_DOCDIR}/html" PATTERN "__pycache__" EXCLUDE)
else()
  message(WARNING "mkdocs failed, so the manual is installed only as Markdown:\n${output}")
endif()
file(REMOVE_RECURSE "${site}")
