# SPDX-License-Identifier: BSD-3-Clause
"""The scheduler of `tools/test --long` (docs/testing.md).

entries.py     which ctest entries are long tests, and what they need (tests/long_parts.txt)
sources.py     which files concern an entry (tests/area_sources.txt)
history.py     the last pass and failure of each entry on this machine
scheduler.py   what starts when, within the time budget
processes.py   runs entries and builds, each under supervisor.py
results.py     judges, records and prints the result of an entry
prepare        makes one build
"""
