# SPDX-License-Identifier: BSD-3-Clause
"""--namespaces: a flooded cache, and orders and locks whose namespaces make them STRONG. No client asks for a level.

    clients    the writers of the cache, the orders and the locks
    consumer   rebuilds the orders from their change feed
    suite      the clients of one run, and the checks
"""
