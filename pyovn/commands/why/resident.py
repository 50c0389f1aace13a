"""ovn-northd's unixctl command `pyovn/why`. ovn-northd has both databases in memory, so it answers for a pair of VMs
faster than a client can fetch the logical flows.
"""

from __future__ import annotations

import gc
import json
from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING

from pyovn.commands.why.local_host import INTERFACE_COLUMNS
from pyovn.commands.why.replies import about_pair
from pyovn.diagnostics.model.database.fetch import Fetch, fetch_in, with_sessions
from pyovn.diagnostics.model.database.memory import KEPT_ROWS, RowListCache
from pyovn.diagnostics.model.database.sessions import Sessions
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.provenance import Copy, Provenance
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.ovsdb.partial_rows import typed_rows
from pyovn.ovsdb.store import Store
from pyovn.schemas import nb, sb

if TYPE_CHECKING:
    from pyovn.diagnostics.tools.policy.preview import Preview
    from pyovn.northd.northd import Northd


@lru_cache(maxsize=1)
def _readers(northbound: Store, southbound: Store) -> tuple[Fetch, Fetch, RowListCache]:
    return fetch_in(northbound, KEPT_ROWS), fetch_in(southbound, KEPT_ROWS), RowListCache(KEPT_ROWS)


def reply(
    northbound: Store, southbound: Store, remotes: Sequence[str], request: str, *, is_compiled: bool = True
) -> str:
    """Answer a `pyovn why` request with the exit status and output, as JSON.

    An empty reply makes the client compute the answer itself. That happens if the question is about other databases
    than those at `remotes`, if the replicas may be out of date or lack the columns of a newer release, or if a question
    about groups would block `ovn-northd` for too long. The fix is not tested.

    Unless this `ovn-northd` has written all flows itself (`is_compiled`), the databases are compared along the path. If
    they differ, the reply is empty too, because only the client can wait for the flows.
    """
    provenance = None if is_compiled else Provenance(Copy(remotes[0], is_live=True), Copy(remotes[1], is_live=True))
    return _reply(northbound, southbound, remotes, request, None, provenance=provenance)


def with_tested_fix(compiler: Northd, remotes: Sequence[str], request: str) -> str:
    """Like `reply`, with the test of the fix. It runs in a disposable fork of `ovn-northd`, which has to compile only
    the fix.
    """
    from pyovn.diagnostics.model.database.scratch import copy_of
    from pyovn.diagnostics.tools.policy.preview import Preview

    # The fork ends soon, and a collection would make it copy the memory of the whole daemon.
    gc.disable()
    return _reply(
        compiler.nb,
        compiler.sb,
        remotes,
        request,
        lambda: Preview(copy_of(nb, compiler.nb), copy_of(sb, compiler.sb), compiler),
    )


def _reply(
    northbound: Store,
    southbound: Store,
    remotes: Sequence[str],
    request: str,
    copy: Callable[[], Preview] | None,
    *,
    provenance: Provenance | None = None,
) -> str:
    asked, words, options, interfaces, *sessions = json.loads(request)
    if asked != list(remotes) or not all(store.connected and store.synced for store in (northbound, southbound)):
        return ""
    if not all(set(INTERFACE_COLUMNS) <= row.keys() for row in interfaces):
        # The client is of another version.
        return ""
    north, south, indexes = _readers(northbound, southbound)
    for row in typed_rows(Sessions, sessions):
        south = with_sessions(south, row)
    network = ReadNetwork(north, south, indexes=indexes, provenance=provenance)
    try:
        result = None if network.newer_release else about_pair(network, words, options, interfaces, copy)
    except Unclear:
        return ""
    finally:
        # The results and the network form a reference cycle. `ovn-northd` seldom runs the garbage collector, so break
        # the cycle here.
        network.memory.results.clear()
    if result is None or network.differing:
        return ""
    return result.encode()
