# SPDX-License-Identifier: BSD-3-Clause
#
# Writes OUT, the C++ source of dashboard_files() (server/http/dashboard_files.h), with the contents of the list FILES.
set(entries "")
foreach(path ${FILES})
  get_filename_component(name ${path} NAME)
  file(SIZE ${path} size)
  file(READ ${path} content HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" content "${content}")
  string(APPEND entries "        {\"/${name}\", {\"${content}\", ${size}}},\n")
endforeach()
file(WRITE ${OUT} "#include \"server/http/dashboard_files.h\"

#pragma GCC diagnostic ignored \"-Woverlength-strings\"

std::span<const keel::DashboardFile> keel::dashboard_files() {
    static constexpr DashboardFile kFiles[] = {
${entries}    };
    return kFiles;
}
")
