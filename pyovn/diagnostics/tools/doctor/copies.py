"""Checks copies of the databases."""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import command
from pyovn.core.listing import counted
from pyovn.diagnostics.model.network.provenance import Copy, Provenance
from pyovn.diagnostics.tools.doctor.daemons import unanswered_databases
from pyovn.diagnostics.tools.doctor.findings import (
    host_fault,
)
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, SOUTHBOUND, Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck


def database_files(node: Node) -> Iterator[Fault]:
    """Check that the southbound flows are those of the rows in the northbound file."""
    # Import late, because these modules load slowly and only files need them.
    from pyovn.diagnostics.engine.comparison.differences import all_differences
    from pyovn.diagnostics.model.network.view import ReadNetwork

    if not node.names_southbound:
        raise CannotCheck("name the southbound file with --sb")
    yield from unanswered_databases(node)
    northbound = node.remote(NORTHBOUND)
    southbound = node.remote(SOUTHBOUND)
    provenance = Provenance(Copy(northbound), Copy(southbound))
    network = ReadNetwork(node.fetch_of(NORTHBOUND), node.fetch_of(SOUTHBOUND), provenance=provenance)
    if found := all_differences(network):
        problem = f"the two databases differ in {counted(len(found), 'row')}"
        listing = command("pyovn", "problems", f"--nb={northbound}", f"--sb={southbound}")
        yield host_fault(
            problem, found[0].sentence, listing.but(advice="lists them; if new copies differ too, check ovn-northd")
        )
