"""Column docstrings are extracted from the source."""

from __future__ import annotations

from pyovn.ovsdb.manual import column_docs
from pyovn.schemas import nb, vswitch
from tests.ovsdb.sample import Room


def test_column_docstrings_are_read() -> None:
    assert column_docs(nb.HAChassis)["chassis_name"] == "The name of the southbound Chassis."
    assert column_docs(vswitch.CTTimeoutPolicy)["timeouts"].startswith("The timeouts in seconds by protocol and state")
    assert column_docs(Room) == {"number": "", "label": "", "ports": "", "next": ""}
