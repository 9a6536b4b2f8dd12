# SPDX-License-Identifier: BSD-3-Clause
#
# Part of `cmake --install`: fills paths into the service's files and installs them. With the prefix /usr the configuration
# goes to /etc, with any other prefix to PREFIX/etc. Configuration files that exist already are kept.
cmake_policy(VERSION 3.22)

foreach(name KEEL_BINDIR KEEL_DOCDIR KEEL_SYSCONFDIR)
  if(NOT IS_ABSOLUTE "${${name}}")
    if(name STREQUAL "KEEL_SYSCONFDIR" AND CMAKE_INSTALL_PREFIX STREQUAL "/usr")
      set(${name} "/${${name}}")
    else()
      set(${name} "${CMAKE_INSTALL_PREFIX}/${${name}}")
    endif()
  endif()
endforeach()

function(install_filled file folder mode)
  configure_file("${KEEL_SERVICE_FILES}/${file}.in" "${KEEL_MADE_FILES}/${file}" @ONLY)
  if(mode STREQUAL "keep" AND EXISTS "$ENV{DESTDIR}${folder}/${file}")
    message(STATUS "Keeping: $ENV{DESTDIR}${folder}/${file}")
  else()
    file(INSTALL "${KEEL_MADE_FILES}/${file}" DESTINATION "${folder}" ${ARGN})
  endif()
endfunction()

# For a service with a user of its own. If an earlier release has left the file in the server's directory, no default is
# installed: the service must not start with that instead.
function(install_service_config service file)
  set(folder "${KEEL_SYSCONFDIR}/${service}")
  if(EXISTS "$ENV{DESTDIR}${KEEL_SYSCONFDIR}/keel/${file}" AND NOT EXISTS "$ENV{DESTDIR}${folder}/${file}")
    file(MAKE_DIRECTORY "$ENV{DESTDIR}${folder}")
    message(WARNING "Move ${KEEL_SYSCONFDIR}/keel/${file} to ${folder}: see \"Service users\" in docs/guides/install.md")
  else()
    install_filled(${file} "${folder}" keep FILE_PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ)
  endif()
endfunction()
