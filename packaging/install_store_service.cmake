# SPDX-License-Identifier: BSD-3-Clause
#
# Part of `cmake --install`: the unit and the configuration of keel-store.
include("${CMAKE_CURRENT_LIST_DIR}/install_filled.cmake" NO_POLICY_SCOPE)

install_filled(keel-store.conf "${KEEL_SYSCONFDIR}/keel" keep FILE_PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ)
install_filled(keel-store.service "${CMAKE_INSTALL_PREFIX}/lib/systemd/system" replace)
