"""ovn-northd's unixctl command `pyovn/why`. ovn-northd has both databases in memory, so it answers for a pair of VMs faster than a
client can fetch the logical flows.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from functools import lru_cache

from pyovn.cli.why.replies import about_pair
from pyovn.diagnostics.database.fetch import Fetch, fetch_in, with_sessions
from pyovn.diagnostics.database.memory import KEPT_ROWS, RowListCache
from pyovn.diagnostics.database.sessions import Sessions
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.ovsdb.partial_rows import typed_rows
from pyovn.ovsdb.store import Store


@lru_cache(maxsize=1)
def _readers(northbound: Store, southbound: Store) -> tuple[Fetch, Fetch, RowListCache]:
    return fetch_in(northbound, KEPT_ROWS), fetch_in(southbound, KEPT_ROWS), RowListCache(KEPT_ROWS)


def reply(northbound: Store, southbound: Store, remotes: Sequence[str], request: str) -> str:
    """Answer a `pyovn why` request with the exit status and output, as JSON.

    An empty reply makes the client compute the answer itself. That happens if the question is about other databases than those at
    `remotes`, if the replicas may be out of date or lack the columns of a newer release, or if a question about groups would block
    `ovn-northd` for too long. The client also tests the fix.
    """
    asked, words, options, interfaces, *sessions = json.loads(request)
    if asked != list(remotes) or not all(store.connected and store.synced for store in (northbound, southbound)):
        return ""
    north, south, indexes = _readers(northbound, southbound)
    for row in typed_rows(Sessions, sessions):
        south = with_sessions(south, row)
    network = ReadNetwork(north, south, indexes=indexes)
    try:
        result = None if network.newer_release else about_pair(network, words, options, interfaces, None)
    except Unclear:
        return ""
    finally:
        # The results and the network form a reference cycle. `ovn-northd` seldom runs the garbage collector, so break the cycle here.
        network.memory.results.clear()
    return json.dumps(result) if result else ""
