# SPDX-License-Identifier: BSD-3-Clause
"""tools/chaos --sites: three active-active sites that all take writes.

    group        the deployment: one shard for each site
    clients      the writers and the reader of a site
    deliveries   the record of acknowledged writes, and of those that were listed as lost
    increments   the record of all increments, and its comparison with the counters
    suite        the checks after each step
"""
