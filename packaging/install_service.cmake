# SPDX-License-Identifier: BSD-3-Clause
#
# Part of `cmake --install`: the units and the configuration of the server and of Sentinel.
include("${CMAKE_CURRENT_LIST_DIR}/install_filled.cmake" NO_POLICY_SCOPE)

install_filled(keel.conf "${KEEL_SYSCONFDIR}/keel" keep)
install_filled(sentinel.conf "${KEEL_SYSCONFDIR}/keel" keep)
install_filled(keel-server.service "${CMAKE_INSTALL_PREFIX}/lib/systemd/system" replace)
install_filled(keel-sentinel.service "${CMAKE_INSTALL_PREFIX}/lib/systemd/system" replace)
file(INSTALL "${KEEL_SERVICE_FILES}/sysusers/keel.conf" DESTINATION "${CMAKE_INSTALL_PREFIX}/lib/sysusers.d")
if(NOT EXISTS "$ENV{DESTDIR}${KEEL_SYSCONFDIR}/logrotate.d/keel")
  file(INSTALL "${KEEL_SERVICE_FILES}/logrotate/keel" DESTINATION "${KEEL_SYSCONFDIR}/logrotate.d")
endif()
