# SPDX-License-Identifier: BSD-3-Clause
#
# Part of `cmake --install`: the unit, the user and the configuration of keel-store.
include("${CMAKE_CURRENT_LIST_DIR}/install_filled.cmake" NO_POLICY_SCOPE)

install_service_config(keel-store keel-store.conf)
install_filled(keel-store.service "${CMAKE_INSTALL_PREFIX}/lib/systemd/system" replace)
file(INSTALL "${KEEL_SERVICE_FILES}/sysusers/keel-store.conf" DESTINATION "${CMAKE_INSTALL_PREFIX}/lib/sysusers.d")
