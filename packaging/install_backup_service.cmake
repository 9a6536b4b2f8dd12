# SPDX-License-Identifier: BSD-3-Clause
#
# Part of `cmake --install`: the unit, the user and the configuration of keel-backup.
include("${CMAKE_CURRENT_LIST_DIR}/install_filled.cmake" NO_POLICY_SCOPE)

install_service_config(keel-backup backup.conf)
install_filled(keel-backup.service "${CMAKE_INSTALL_PREFIX}/lib/systemd/system" replace)
file(INSTALL "${KEEL_SERVICE_FILES}/sysusers/keel-backup.conf" DESTINATION "${CMAKE_INSTALL_PREFIX}/lib/sysusers.d")
