# SPDX-License-Identifier: BSD-3-Clause
"""tools/chaos --queries: queries over all shards, compared with one server.

    dataset   the keys, the queries, and when two replies are equal
    clients   the readers, the writer of documents, and the client that creates and drops indexes
    suite     the reference server, and the checks between the steps
"""
