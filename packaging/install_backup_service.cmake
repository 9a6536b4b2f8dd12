# SPDX-License-Identifier: BSD-3-Clause
#
# Part of `cmake --install`: the unit and the configuration of keel-backup.
include("${CMAKE_CURRENT_LIST_DIR}/install_filled.cmake" NO_POLICY_SCOPE)

install_filled(backup.conf "${KEEL_SYSCONFDIR}/keel" keep FILE_PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ)
install_filled(keel-backup.service "${CMAKE_INSTALL_PREFIX}/lib/systemd/system" replace)
