# SPDX-License-Identifier: BSD-3-Clause
"""Makes the harness and the server fixtures of tests/e2e available to the replay tests."""
import os
import runpy

_E2E = runpy.run_path(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e", "conftest.py"))

pytest_configure = _E2E["pytest_configure"]
pytest_report_header = _E2E["pytest_report_header"]
start = _E2E["start"]
start_for_file = _E2E["start_for_file"]
