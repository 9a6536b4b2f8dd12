# SPDX-License-Identifier: BSD-3-Clause
"""tools/chaos --consistency: clients that use QUORUM, STRONG and session tokens, and the checks of what they saw.

    suite                  creates the clients of a run, and runs the checks after each step
    history                the record of all operations on registers
    linearizability        the checker of that record
    register_client        reads, writes and compare-and-set at a consistency level; controls has the clients that must fail
    session                what a session must see; session_client sends its requests
    routing, connection    finding a primary, and a connection that never repeats a request
"""
