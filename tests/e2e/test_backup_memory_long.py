# SPDX-License-Identifier: BSD-3-Clause
"""The test of test_backup_memory.py with 256 MB of data and the default --memory."""
import test_backup_memory
from tiers import MB

pytestmark = test_backup_memory.pytestmark


def test_a_deleted_key_and_a_whole_server_are_restored_in_200_mb(start, archive):
    test_backup_memory.check_bounded_restores(start, archive, 256 * MB, 200 * 10**6, 200 * 10**6)
