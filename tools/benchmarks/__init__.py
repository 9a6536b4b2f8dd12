# SPDX-License-Identifier: BSD-3-Clause
"""The benchmarks that tools/bench runs. README.md lists them."""
